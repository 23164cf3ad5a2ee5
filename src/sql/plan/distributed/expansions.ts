/**
 * Resolves a query's views and policies for the session's role, so that another node can run it without that role or its
 * settings. Each such entry gets an index into a list beside the query, where no rewrite of the tree can reach them.
 */
import type { Rights } from '../../catalog/privileges.ts'
import { isQueryTree } from '../../catalog/tree.ts'
import type { Entry, Expansion, Query } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { readPolicies, viewReader } from '../row-security.ts'
import type { PlanScope } from '../scope.ts'
import { viewQuery } from '../view.ts'

/** Limit: a larger query runs at its gateway. */
const maxExpansions = 64

export type ExpandedQuery = Query & { readonly expansions?: readonly Expansion[] }

/** Returns undefined if the views and policies are too many. */
export function withExpansions(scope: PlanScope, query: Query): ExpandedQuery | undefined {
  const { catalog, rights } = scope.builder.context.names
  const expansions: Expansion[] = []
  let count = 0
  const expand = (entry: Entry, reader: Rights): Entry => {
    const relation = entry.kind === 'relation' && entry.relation >= firstUserOid && catalog.relationOf(entry.relation)
    if (!relation || (relation.relkind !== 'v' && !relation.rowSecurity) || ++count > maxExpansions) return entry
    const view = copy(viewQuery(scope, relation.oid), viewReader(scope, relation))
    const policies = copy(readPolicies(reader, relation), reader)
    return { ...entry, expansion: expansions.push({ view, policies }) - 1 }
  }
  const copy = <T>(tree: T, reader: Rights): T => {
    if (typeof tree !== 'object' || tree === null) return tree
    if (Array.isArray(tree)) return tree.map((item) => copy(item, reader)) as T
    const node = { ...tree }
    // A set operation has no expressions, and may be too deep for recursion.
    for (const key in node) if (key !== 'setOperation') node[key] = copy(node[key], reader)
    return isQueryTree(node) ? { ...node, entries: node.entries.map((entry) => expand(entry, reader)) } : node
  }
  const expanded = copy(query, rights)
  return count === 0 ? query : count > maxExpansions ? undefined : { ...expanded, expansions }
}
