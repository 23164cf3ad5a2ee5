/** The locks that PostgreSQL's DDL takes beside its own table: on that table's sequences, and on the far side of its foreign keys. */
import { accessExclusive, shareRowExclusive } from '../../transaction/index.ts'
import type { Catalog, Change } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { ancestorsOf, withParts } from '../catalog/partitions.ts'
import { referencesTo } from '../execute/constraints/foreign-keys.ts'

type Lock = readonly [relation: number, mode: number]

function* ofForeignKeys(catalog: Catalog, before: RelationDescriptor, after?: RelationDescriptor): Iterable<Lock> {
  const isRetyped = (n: number): boolean => before.columns[n - 1].type !== after!.columns[n - 1]?.type
  for (const { oid, foreign, partOf, columns, notEnforced } of before.constraints) {
    // A key that is not enforced has no triggers on the far side, so DROP TABLE leaves that side alone.
    if (foreign === undefined || (notEnforced && after === undefined)) continue
    const kept = after?.constraints.find((c) => c.oid === oid)
    // ATTACH PARTITION may renumber the columns.
    const isRemade =
      kept === undefined ||
      (kept.notEnforced && !notEnforced) ||
      (`${kept.columns}` === `${columns}` && columns.some(isRetyped))
    if (partOf === undefined ? !isRemade : kept === undefined || kept.partOf !== undefined) continue
    for (const part of withParts(catalog, foreign.table))
      yield [part.oid, partOf === undefined ? accessExclusive : shareRowExclusive]
  }
}

function* ofSequences(catalog: Catalog, before: RelationDescriptor, after: RelationDescriptor): Iterable<Lock> {
  if (before.owner !== after.owner || before.schema !== after.schema || before.persistence !== after.persistence)
    for (const { oid, sequence } of catalog.mentioning('relation', before.oid))
      if (sequence?.ownedTable === before.oid) yield [oid, accessExclusive]
  for (const [i, { identity, identitySequence }] of before.columns.entries())
    if (identitySequence !== undefined && identity !== after.columns[i]?.identity)
      yield [identitySequence, shareRowExclusive]
}

function* ofPartitions(catalog: Catalog, before: RelationDescriptor, after: RelationDescriptor): Iterable<Lock> {
  const growth = (after.partitioning?.parts.length ?? 0) - (before.partitioning?.parts.length ?? 0)
  if (growth === 0) return
  for (const { oid } of [before, ...ancestorsOf(catalog, before)])
    for (const { child, constraint } of referencesTo(catalog, oid))
      if (constraint.partOf === undefined) yield [child.oid, growth > 0 ? shareRowExclusive : accessExclusive]
}

/** @param catalog as it was before the changes */
export function* neighbourLocks(catalog: Catalog, changes: Iterable<Change>): Iterable<Lock> {
  for (const { kind, oid, descriptor } of changes) {
    const before = kind === 'relation' ? catalog.relation(oid) : undefined
    if (before?.relkind !== 'r') continue
    const after = descriptor as RelationDescriptor | undefined
    yield* ofForeignKeys(catalog, before, after)
    if (after === undefined) continue
    yield* ofSequences(catalog, before, after)
    yield* ofPartitions(catalog, before, after)
  }
}
