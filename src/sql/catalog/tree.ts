/** Traversals of descriptors and bound trees as plain data, so that they cannot miss a new field. */
import type { Expr, Query, Var } from '../query.ts'

export const isQueryTree = (node: object): node is Query => 'command' in node && 'entries' in node

/**
 * Rebuilds a tree from its leaves. Unchanged parts keep their identity.
 * @param map gets each object, with the number of queries around it
 */
export function mapTree<T>(tree: T, map: (node: object, depth: number) => object, depth = 0): T {
  if (typeof tree !== 'object' || tree === null) return tree
  if (Array.isArray(tree)) {
    let items: unknown[] = tree
    for (let i = 0; i < tree.length; i++) {
      const item = mapTree(tree[i], map, depth)
      if (item === tree[i]) continue
      if (items === tree) items = [...tree]
      items[i] = item
    }
    return items as T
  }
  const inner = isQueryTree(tree) ? depth + 1 : depth
  let node = tree
  for (const key in tree) {
    const part = tree[key]
    // A set operation has no expressions, and may be too deep for recursion.
    if (typeof part !== 'object' || key === 'setOperation') continue
    const mapped = mapTree(part, map, inner)
    if (mapped !== part) node = { ...node, [key]: mapped }
  }
  return map(node, depth) as T
}

/** Replaces the references to a query's own entries, also in its subqueries. */
export function mapEntryVars(query: Query, map: (v: Var) => Expr): Query {
  return mapTree(query, (node, depth) => {
    const e = node as Expr
    return e.kind === 'var' && e.up === depth - 1 ? map(e) : e
  })
}
