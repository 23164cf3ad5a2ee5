/** Gathers the open problems of a cluster's nodes. */
import type { Problem } from '../../io/index.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { askNode, nodeIdOf, probe } from './probe.ts'

/** A hung node must not hold up a status request. */
const timeoutMs = 500

export interface NodeProblem extends Problem {
  readonly node: number
}

export const problemsProbe = probe('problems', ({ io }) => io.problems.list())

/** Skips the nodes that do not respond. By default it asks all. */
export async function gatherProblems(database: Database, nodes?: Iterable<number>): Promise<NodeProblem[]> {
  const others = database.cluster?.otherNodes().map(({ nodeId }) => nodeId) ?? []
  const ask = async (node: number): Promise<NodeProblem[]> =>
    (await askNode(database, node, problemsProbe, null, timeoutMs).catch(() => [])).map((one) => ({ node, ...one }))
  return (await Promise.all(Array.from(nodes ?? [nodeIdOf(database), ...others], ask))).flat()
}
