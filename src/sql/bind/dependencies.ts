/** Finds the objects that a stored expression or query depends on. */
import { firstExtensionOid } from '../types/oids.ts'
import { forEachUngrouped } from './grouping.ts'

export interface Uses {
  readonly relations: Map<number, Set<number>>
  readonly functions: Set<number>
  readonly operators: Set<number>
  readonly types: Set<number>
}

/** What a stored expression or query mentions. `self` is the table whose columns bare column references mean. */
export function usesOf(tree: unknown, self: number | undefined): Uses {
  const uses: Uses = { relations: new Map(), functions: new Set(), operators: new Set(), types: new Set() }
  const relation = (oid: number, column: number) => {
    const columns = uses.relations.get(oid) ?? new Set()
    uses.relations.set(oid, columns.add(column))
  }
  /** @param levels the entries of the queries around, innermost first. */
  const visit = (value: any, levels: readonly (readonly any[])[]): void => {
    if (value === null || typeof value !== 'object') return
    if (Array.isArray(value)) {
      for (const v of value) visit(v, levels)
      return
    }
    // A join's entry lists all that could be named through it; what is, stands where it is read.
    if (value.kind === 'join' && value.vars !== undefined) return
    const inner = Array.isArray(value.entries) && value.command !== undefined ? [value.entries, ...levels] : levels
    if (value.kind === 'var') {
      const entry = levels[value.up]?.[value.entry]
      const oid = value.up >= levels.length ? self : entry?.kind === 'relation' ? entry.relation : undefined
      if (oid !== undefined) relation(oid, Math.max(0, value.column))
    }
    if (value.kind === 'relation' && typeof value.relation === 'number' && value.columns !== undefined)
      relation(value.relation, 0)
    for (const written of [value.modify, value.modify?.conflict, ...(value.modify?.merge ?? [])])
      for (const c of written?.columns ?? []) relation(value.modify.relation, c)
    if (value.kind === 'nextval') relation(value.sequence, 0)
    if (value.kind === 'const' && value.type === 2205 && /^\d+$/.test(value.text ?? '')) relation(Number(value.text), 0)
    if (value.operator >= firstExtensionOid) uses.operators.add(value.operator)
    else if (value.func >= firstExtensionOid) uses.functions.add(value.func)
    if (value.type >= firstExtensionOid) uses.types.add(value.type)
    for (const key of Object.keys(value)) visit(value[key], inner)
  }
  visit(tree, [])
  return uses
}

/** Tables whose primary keys a stored query relies on: it groups by them, and reads other columns. */
export function groupedByKey(tree: any, found = new Set<number>()): Set<number> {
  if (tree === null || typeof tree !== 'object') return found
  if (tree.groupBy?.length > 0) forEachUngrouped(tree, (v) => found.add(tree.entries[v.entry].relation))
  for (const part of Object.values(tree)) groupedByKey(part, found)
  return found
}
