/** Finds the variable-length edges whose paths need not be enumerated, because only their ends reach the result. */
import { type EdgeLabel, type Graph, labelsNamed } from '../definition.ts'
import type { Clause, EdgePattern, Expression, Match } from '../pattern/syntax.ts'
import { aggregates } from './functions.ts'

/** Returns, for each aggregate call within a part of the syntax tree, whether it ignores duplicates. */
function aggregateCalls(node: unknown): boolean[] {
  if (typeof node !== 'object' || node === null) return []
  const e = node as Expression
  if (e.kind === 'count rows') return [false]
  if (e.kind === 'call' && aggregates.has(e.name.toLowerCase())) return [e.distinct || /^(min|max)$/i.test(e.name)]
  return Object.values(node).flatMap(aggregateCalls)
}

/** Tests whether the clauses return the same rows however often each input row occurs. */
export function ignoresDuplicates(clauses: readonly Clause[]): boolean {
  for (const clause of clauses) {
    if (clause.kind === 'match' || clause.kind === 'unwind') continue
    const calls = aggregateCalls([clause.items, clause.order])
    if (calls.length > 0) return !calls.includes(false)
    if (clause.distinct) return true
    if (clause.skip !== undefined || clause.limit !== undefined) return false
  }
  return false
}

/** An edge pattern that shares a label with another must keep its edges, so that none is matched twice. */
export function searchableEdges(graph: Graph, { paths }: Match): EdgePattern[] {
  const labelsOf = (edge: EdgePattern): EdgeLabel[] => labelsNamed(graph.edges, 'edge', edge.labels)
  const all = paths.flatMap(({ edges }) => edges)
  const isAlone = (edge: EdgePattern): boolean =>
    all.every((other) => other === edge || !labelsOf(other).some((label) => labelsOf(edge).includes(label)))
  return paths
    .flatMap(({ variable, edges }) => (variable === undefined ? edges : []))
    .filter(
      ({ variable, properties, hops }) =>
        !variable && properties.length === 0 && hops && hops.min <= Math.min(1, hops.max),
    )
    .filter(isAlone)
}
