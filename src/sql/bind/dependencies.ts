/** Finds the objects that a stored expression or query depends on. */

import type { Entry, Modify, Query } from '../query.ts'
import { firstUserOid, isCoreOid, regconfigOid, regdictionaryOid } from '../types/oids.ts'
import { forEachUngrouped } from './grouping.ts'
import { isTargetVersion, tableOidColumn } from './scope.ts'

export interface Uses {
  /** Attribute numbers by relation. 0 is the relation as a whole. Of the system columns, only the `tableoid` of `self` is listed. */
  readonly relations: Map<number, Set<number>>
  readonly functions: Set<number>
  readonly operators: Set<number>
  readonly types: Set<number>
  /** Users' text search configurations and dictionaries. */
  readonly searchObjects: Set<number>
}

/** The fields that the walk reads, of whichever kind of node has them. */
interface TreeNode {
  readonly kind?: string
  readonly vars?: unknown
  readonly command?: string
  readonly entries?: readonly TreeNode[]
  readonly columns?: readonly number[]
  readonly modify?: Modify
  readonly text?: string
  readonly up: number
  readonly entry: number
  readonly column: number
  readonly relation: number
  readonly sequence: number
  readonly operator: number
  readonly func: number
  readonly type: number
}

/** What a stored expression or query mentions. `self` is the table whose columns bare column references mean. */
export function usesOf(tree: unknown, self: number | undefined): Uses {
  const uses: Uses = {
    relations: new Map(),
    functions: new Set(),
    operators: new Set(),
    types: new Set(),
    searchObjects: new Set(),
  }
  const relation = (oid: number, column: number) => {
    const columns = uses.relations.get(oid) ?? new Set()
    uses.relations.set(oid, columns.add(column))
  }
  /** @param levels the entries of the queries around, innermost first. */
  const visit = (node: unknown, levels: readonly (readonly TreeNode[])[]): void => {
    if (node === null || typeof node !== 'object') return
    if (Array.isArray(node)) {
      for (const v of node) visit(v, levels)
      return
    }
    const value = node as TreeNode
    // A join's entry lists all that could be named through it; what is, stands where it is read.
    if (value.kind === 'join' && value.vars !== undefined) return
    const inner = Array.isArray(value.entries) && value.command !== undefined ? [value.entries, ...levels] : levels
    if (value.kind === 'var') {
      const entries = levels[value.up]
      const entry = entries?.[isTargetVersion(entries[value.entry] as unknown as Entry) ? 0 : value.entry]
      const oid = value.up >= levels.length ? self : entry?.kind === 'relation' ? entry.relation : undefined
      if (oid !== undefined)
        relation(oid, oid === self && value.column === tableOidColumn ? tableOidColumn : Math.max(0, value.column))
    }
    if (value.kind === 'relation' && typeof value.relation === 'number' && value.columns !== undefined)
      relation(value.relation, 0)
    for (const written of [value.modify, value.modify?.conflict, ...(value.modify?.merge ?? [])])
      for (const c of written?.columns ?? []) relation(value.modify!.relation, c)
    if (value.kind === 'nextval') relation(value.sequence, 0)
    if (value.kind === 'const' && value.type === 2205 && /^\d+$/.test(value.text ?? '')) relation(Number(value.text), 0)
    if (
      value.kind === 'const' &&
      [regconfigOid, regdictionaryOid].includes(value.type) &&
      Number(value.text) >= firstUserOid
    )
      uses.searchObjects.add(Number(value.text))
    if (!isCoreOid(value.operator ?? 0)) uses.operators.add(value.operator)
    else if (!isCoreOid(value.func ?? 0)) uses.functions.add(value.func)
    if (!isCoreOid(value.type ?? 0)) uses.types.add(value.type)
    // A table's entry lists all its columns, and only those that are read count. A descriptor has the same kind, and uses all.
    const isEntry = (value.kind === 'relation' && !('constraints' in value)) || value.kind === 'returned'
    const unread = isEntry ? value.columns : undefined
    for (const part of Object.values(value)) if (part !== unread) visit(part, inner)
  }
  visit(tree, [])
  return uses
}

/** Tables whose primary keys a stored query relies on: it groups by them, and reads other columns. */
export function groupedByKey(tree: unknown, found = new Set<number>()): Set<number> {
  if (tree === null || typeof tree !== 'object') return found
  const query = tree as Query
  if (query.groupBy?.length)
    forEachUngrouped(query, (v) => found.add((query.entries[v.entry] as { relation: number }).relation))
  for (const part of Object.values(tree)) groupedByKey(part, found)
  return found
}
