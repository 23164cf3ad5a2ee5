/**
 * The history of a cluster node's directory, by which peers recognize an old copy of it (docs/protocols.md).
 *
 * Each start is a run with a random id, and a position that rises as the node writes. A node durably remembers the last run
 * and position that it saw of each peer, and talks to the peer only if they lie on the history that the peer presents.
 */
import { Mutex } from '../base/index.ts'
import type { NodeId } from './transport.ts'

export type Run = readonly [incarnation: number, id: string, position: number]

/** A peer that last saw an earlier run cannot check the history. */
const keptRuns = 64

export interface StoredHistory {
  /** The node's own runs, oldest first. Runs of release 0.0.1 are missing. */
  readonly runs: readonly Run[]
  readonly seen: Readonly<Record<NodeId, Run>>
  /** The node founded its cluster on an empty directory. */
  readonly founded?: true
}

export function isRun(value: unknown): value is Run {
  if (!Array.isArray(value)) return false
  return Number.isSafeInteger(value[0]) && typeof value[1] === 'string' && Number.isSafeInteger(value[2])
}

/** @param runs a node's history, ending with its current run */
export function liesOn(runs: readonly Run[], [incarnation, id, position]: Run): boolean {
  const current = runs.at(-1)!
  const same = runs.find((run) => run[0] === incarnation)
  if (same === undefined) return incarnation < current[0]
  // The current run may have advanced since it presented its history.
  return same[1] === id && (same === current || same[2] >= position)
}

export class NodeHistory {
  #durable: StoredHistory
  #latest: StoredHistory
  readonly #write: (history: StoredHistory) => Promise<void>
  readonly #mutex = new Mutex()

  /** Begins a run. Call `save` before presenting it. */
  constructor(stored: StoredHistory, run: Run, write: (history: StoredHistory) => Promise<void>) {
    const earlier = stored.runs.filter(([incarnation]) => incarnation < run[0])
    this.#latest = this.#durable = { ...stored, runs: [...earlier, run].slice(-keptRuns) }
    this.#write = write
  }

  /** Only durable positions may be presented: a restart must never look like a copy. */
  get runs(): readonly Run[] {
    return this.#durable.runs
  }

  /** It founded a cluster that no other node has joined. */
  get isLoneFounder(): boolean {
    return this.#latest.founded === true && Object.keys(this.#latest.seen).length === 0
  }

  get isSaved(): boolean {
    return this.#durable === this.#latest
  }

  accepts(node: NodeId, runs: readonly Run[]): boolean {
    const seen = this.#latest.seen[node]
    return seen === undefined || liesOn(runs, seen)
  }

  /** Remembers the run of a peer whose history was accepted. */
  remember(node: NodeId, run: Run): void {
    const seen = this.#latest.seen[node]
    if (seen !== undefined && (run[0] - seen[0] || run[2] - seen[2]) <= 0) return
    this.#latest = { ...this.#latest, seen: { ...this.#latest.seen, [node]: run } }
  }

  /** Remembers a gossiped position. Gossip cannot introduce a run, because its history was not checked. */
  overhear(node: NodeId, run: Run): void {
    if (this.#latest.seen[node]?.[1] === run[1]) this.remember(node, run)
  }

  advance(): void {
    const { runs } = this.#latest
    const [incarnation, id, position] = runs.at(-1)!
    this.#latest = { ...this.#latest, runs: runs.with(-1, [incarnation, id, position + 1]) }
  }

  save(force = false): Promise<void> {
    return this.#mutex.run(async () => {
      const latest = this.#latest
      if (force || latest !== this.#durable) await this.#write(latest)
      this.#durable = latest
    })
  }
}
