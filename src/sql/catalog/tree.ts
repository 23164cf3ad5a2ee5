/** Traversals of descriptors and bound trees as plain data, so that they cannot miss a new field. */
import type { Expr, Query, Var } from '../query.ts'

export const isQueryTree = (node: object): node is Query => 'command' in node && 'entries' in node

/**
 * Rebuilds a tree from its leaves. Unchanged parts keep their identity.
 * @param map gets each object, with the number of queries around it
 */
export function mapTree<T>(tree: T, map: (node: object, depth: number) => object, depth = 0): T {
  if (typeof tree !== 'object' || tree === null) return tree
  const inner = isQueryTree(tree) ? depth + 1 : depth
  let copy: typeof tree | undefined
  for (const key in tree) {
    // A set operation has no expressions, and may be too deep for recursion.
    if (typeof tree[key] !== 'object' || key === 'setOperation') continue
    const part = mapTree(tree[key], map, inner)
    if (part === tree[key]) continue
    copy ??= (Array.isArray(tree) ? [...tree] : { ...tree }) as typeof tree
    copy[key] = part
  }
  return Array.isArray(tree) ? (copy ?? tree) : (map(copy ?? tree, depth) as T)
}

/** Replaces the references to a query's own entries, also in its subqueries. */
export function mapEntryVars(query: Query, map: (v: Var) => Expr): Query {
  return mapTree(query, (node, depth) => {
    const e = node as Expr
    return e.kind === 'var' && e.up === depth - 1 ? map(e) : e
  })
}
