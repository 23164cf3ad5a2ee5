/** The layout of a quorum table, from its options and primary key. */

import { DbError, getOrInsert } from '../../base/index.ts'
import type { QuorumNode, Ring } from '../../replication/quorum/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf, replicationOf, type TableKind } from '../../sql/catalog/table-traits.ts'

export const defaultReplicas = 3
const maxReplicas = 9

export interface QuorumTable {
  readonly descriptor: RelationDescriptor
  readonly replicas: number
  /** The primary key's attribute numbers: the partition key, then the clustering columns. */
  readonly key: readonly number[]
  readonly partitionColumns: number
  /** The clustering columns that are stored in descending order. */
  readonly descending: ReadonlySet<number>
  readonly counters: ReadonlySet<number>
}

/** Release 0.0.1 accepted the option on a partition and ignored it, so such a partition holds consensus rows. */
export function hasQuorumMode(relation: TableKind): boolean {
  return replicationOf(relation) === 'quorum' && relation.partitionOf === undefined
}

export function isQuorumTable(relation: TableKind | undefined): boolean {
  return relation?.relkind === 'r' && hasQuorumMode(relation)
}

export function invalidOption(message: string, hint: string): DbError {
  return new DbError('invalid_parameter_value', message, { hint })
}

/** Set once `replicas` has changed: the count that the table's keys still hold. Dumps omit it. */
export const firstReplicasOption = 'first_replicas'

export const hasFork = (table: Pick<RelationDescriptor, 'options'>): boolean =>
  optionOf(table, firstReplicasOption) !== undefined

/** Returns the replica count in the table's keys. */
export function replicasOfTable(table: Pick<RelationDescriptor, 'options'>): number {
  return hasFork(table) ? Number(optionOf(table, firstReplicasOption)) : wantedReplicas(table)
}

export function ringOfTable(replica: QuorumNode['replica'] | undefined, table: RelationDescriptor): Ring | undefined {
  return replica?.ring(table.storage) ?? replica?.ring(replicasOfTable(table))
}

export function wantedReplicas(table: Pick<RelationDescriptor, 'options'>): number {
  const text = optionOf(table, 'replicas') ?? String(defaultReplicas)
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= maxReplicas) return Number(text)
  throw invalidOption(`invalid value for option "replicas": ${text}`, `Use a number from 1 to ${maxReplicas}.`)
}

const tables = new WeakMap<RelationDescriptor, QuorumTable>()

/** Throws invalid_parameter_value if the options do not fit the primary key. */
export function quorumTable(descriptor: RelationDescriptor): QuorumTable {
  return getOrInsert(tables, descriptor, () => describe(descriptor))
}

function describe(descriptor: RelationDescriptor): QuorumTable {
  const key = descriptor.constraints.find(({ type }) => type === 'p')!.columns
  const names = key.map((number) => descriptor.columns[number - 1].name)
  const list = (option: string): string[] =>
    optionOf(descriptor, option)
      ?.split(',')
      .map((item) => item.trim()) ?? []
  const partition = list('partition_key')
  if (partition.some((name, i) => name !== names[i]))
    throw invalidOption(
      `partition_key "${partition}" is not a prefix of the primary key (${names.join(', ')})`,
      'List the partition columns first in the primary key, in the same order.',
    )
  const partitionColumns = Math.max(1, partition.length)
  const descending = new Set<number>()
  for (const item of list('clustering_order')) {
    const [, name, direction] = /^(.*?)(?:\s+(asc|desc))?$/is.exec(item)!
    if (names.indexOf(name) < partitionColumns)
      throw invalidOption(
        `"${name}" in clustering_order is not a clustering column`,
        "Name primary key columns that follow the partition key, as in clustering_order = 'at desc'.",
      )
    if (direction?.toLowerCase() === 'desc') descending.add(key[names.indexOf(name)])
  }
  const counters = descriptor.columns.filter(
    ({ name, dropped }) => !dropped && optionOf(descriptor, `merge.${name}`) === 'counter',
  )
  return {
    descriptor,
    replicas: replicasOfTable(descriptor),
    key,
    partitionColumns,
    descending,
    counters: new Set(counters.map(({ number }) => number)),
  }
}
