/** CREATE OR REPLACE VIEW can make views read each other. As in PostgreSQL, that fails when one of them is used. */
import { DbError } from '../../base/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { isQueryTree, mapTree } from '../catalog/tree.ts'
import type { Query } from '../query.ts'

const sources = new WeakMap<Query, number[]>()

function viewsBelow(catalog: Catalog, query: Query): RelationDescriptor[] {
  if (!sources.has(query)) {
    const oids: number[] = []
    mapTree(query, (node) => {
      if (isQueryTree(node)) for (const entry of node.entries) if (entry.kind === 'relation') oids.push(entry.relation)
      return node
    })
    sources.set(query, oids)
  }
  return sources.get(query)!.flatMap((oid) => (catalog.relation(oid)?.relkind === 'v' ? catalog.relationOf(oid) : []))
}

/** True for the oldest view of a cycle, which any walk through the cycle meets. Most views read only older ones, and need no search. */
export function readsItself(catalog: Catalog, { oid, view, relkind }: RelationDescriptor): boolean {
  if (relkind !== 'v' || view === undefined) return false
  const reached = new Set([view])
  for (const query of reached)
    for (const below of viewsBelow(catalog, query)) {
      if (below.oid === oid) return true
      if (below.oid > oid) reached.add(below.view!)
    }
  return false
}

export function refuseCycle(catalog: Catalog, view: RelationDescriptor): void {
  if (readsItself(catalog, view))
    throw new DbError('invalid_object_definition', `infinite recursion detected in rules for relation "${view.name}"`)
}
