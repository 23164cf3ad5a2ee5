/**
 * The depth-first search for the objects that a DROP removes. As in PostgreSQL, the newest dependent is followed first,
 * which decides the order of the report and the object that each one is said to depend on.
 */
import type { Catalog } from '../../catalog/catalog.ts'
import { type CatalogObject, DependencyGraph } from './dependency-graph.ts'

export interface Reached {
  readonly object: CatalogObject
  /** The first object that it was reached from. Undefined for an object that the command names. */
  readonly from: CatalogObject | undefined
  /** The command names it, or one of its dependencies on a dropped object is automatic. It needs no CASCADE. */
  isSilent: boolean
}

const keyOf = ({ kind, oid, column = 0 }: CatalogObject): string => `${kind} ${oid} ${column}`

/** Returns the roots and all their dependents, each after its own dependents. */
export function findDependents(catalog: Catalog, roots: readonly CatalogObject[]): Reached[] {
  const graph = new DependencyGraph(catalog)
  const seen = new Map<string, Reached>()
  const found: Reached[] = []
  const visit = (object: CatalogObject, from: CatalogObject | undefined, isSilent: boolean): void => {
    const known = seen.get(keyOf(object))
    if (known !== undefined) return void (known.isSilent ||= isSilent)
    const reached = { object, from, isSilent }
    seen.set(keyOf(object), reached)
    // Defaults and generation expressions are as old as their columns.
    const age = ({ column = 0 }: CatalogObject): number => (object.kind === 'type' ? -column : column)
    for (const dependent of graph.dependentsOf(object).sort((a, b) => b.oid - a.oid || age(b) - age(a)))
      visit(dependent, object, dependent.isAutomatic)
    found.push(reached)
  }
  for (const root of roots) visit(root, undefined, true)
  return found.filter(
    ({ object: { oid, column } }) => column === undefined || !seen.has(keyOf({ kind: 'relation', oid })),
  )
}
