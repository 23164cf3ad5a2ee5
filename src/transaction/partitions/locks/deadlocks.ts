/**
 * Finds deadlocks that no node sees by itself: a transaction waits at one leaseholder for another that waits at the next.
 *
 *   node 1   T1 waits for T2        detector, at the leader of the first partition: asks every node who waits for whom,
 *   node 2   T2 waits for T1        twice, and gives up the youngest of a cycle that was there both times
 *
 * Cycles within one node are found at once where they close (lock-table.ts).
 *
 * Source: edge gathering as in Obermarck, "Distributed deadlock detection algorithm" (TODS 1982), at one place.
 *
 * Not here: advisory locks (their one leader sees all of them), waits for prepared transactions (those never wait).
 */

import { DbError } from '../../../base/index.ts'
import { optionalJsonBody, Rpc, serviceWaits, textBody } from '../../../cluster/index.ts'
import { PeriodicTask } from '../../../io/index.ts'
import { firstKey, type Host } from '../../../replication/index.ts'
import type { LockOwner, LockTable } from '../../lock-table.ts'

const periodMs = 500
const answerMs = 1_000

/** "node:transaction" waits for "node:transaction". */
type Edge = readonly [waiter: string, holder: string]

const waitsRpc = new Rpc<string, Edge[] | undefined>(serviceWaits, { request: textBody, response: optionalJsonBody })

export interface WaitSource {
  readonly tables: readonly LockTable[]
  /** The transaction that an owner stands for. */
  nameOf(owner: LockOwner): string | undefined
  ownersOf(name: string): readonly LockOwner[]
}

type DetectorHost = Pick<Host, 'io' | 'nodeId' | 'transport' | 'peers' | 'router' | 'replicas'>

export class DeadlockDetector {
  readonly task: PeriodicTask
  readonly #host: DetectorHost
  readonly #source: WaitSource
  #suspected = new Set<string>()

  constructor(host: DetectorHost, source: WaitSource) {
    this.#host = host
    this.#source = source
    waitsRpc.serve(host.transport, (victim) => this.#answer(victim))
    this.task = new PeriodicTask(host.io, 'deadlock detection', periodMs, () => this.#look()).start()
  }

  /** An empty question asks for edges, a name gives up what that transaction waits for here. */
  #answer(victim: string): Edge[] | undefined {
    if (victim === '') return this.#edges()
    for (const owner of this.#source.ownersOf(victim)) {
      owner.waiting?.abort(
        new DbError('deadlock_detected', 'deadlock detected', {
          detail: 'Transactions on several nodes are waiting for each other.',
          hint: 'The transaction might succeed if retried.',
        }),
      )
    }
    return undefined
  }

  #edges(): Edge[] {
    const out: Edge[] = []
    for (const table of this.#source.tables) {
      for (const [waiter, holder] of table.waits()) {
        const from = this.#source.nameOf(waiter)
        const to = this.#source.nameOf(holder)
        if (from !== undefined && to !== undefined && from !== to) out.push([from, to])
      }
    }
    return out
  }

  async #look(): Promise<void> {
    const { router, replicas, nodeId } = this.#host
    const first = router.find(firstKey)
    if (first === undefined || replicas.get(first.partition.id)?.serving !== true) {
      this.#suspected.clear()
      return
    }
    const nodes = [nodeId, ...this.#host.peers()]
    const edges = (await Promise.all(nodes.map((node) => this.#ask(node, '')))).flat()
    const victims = new Set<string>()
    for (const cycle of cyclesOf(edges))
      victims.add(cycle.reduce((a, b) => (transactionOf(a) > transactionOf(b) ? a : b)))
    for (const victim of victims)
      if (this.#suspected.has(victim)) await Promise.all(nodes.map((node) => this.#ask(node, victim)))
    this.#suspected = victims
  }

  async #ask(node: number, question: string): Promise<Edge[]> {
    try {
      const { transport, nodeId } = this.#host
      return (node === nodeId ? this.#answer(question) : await waitsRpc.call(transport, node, question, answerMs)) ?? []
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      return []
    }
  }
}

function transactionOf(name: string): number {
  return Number(name.slice(name.indexOf(':') + 1))
}

/** One cycle through each set of transactions that wait for each other. Depth-first. */
export function cyclesOf(edges: readonly Edge[]): string[][] {
  const next = Map.groupBy(edges, ([waiter]) => waiter)
  const out: string[][] = []
  const done = new Set<string>()
  for (const start of next.keys()) {
    const path: string[] = []
    const at: number[] = []
    const onPath = new Set<string>()
    const enter = (name: string) => {
      path.push(name)
      at.push(0)
      onPath.add(name)
    }
    if (!done.has(start)) enter(start)
    while (path.length > 0) {
      const name = path[path.length - 1]
      const to = next.get(name)?.[at[at.length - 1]++]?.[1]
      if (to === undefined) {
        done.add(name)
        onPath.delete(name)
        path.pop()
        at.pop()
      } else if (onPath.has(to)) out.push(path.slice(path.indexOf(to)))
      else if (!done.has(to)) enter(to)
    }
  }
  return out
}
