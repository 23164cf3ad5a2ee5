/** The reader thread of view-reader.test.ts, and the data that its writer produces. */
import assert from 'node:assert/strict'
import { ThreadCalls, type ThreadParent } from '../../io/index.ts'
import { SimRandom } from '../../testing/sim-random.ts'
import { drain, get, scan, span } from '../engine.conformance.ts'
import type { Engine } from '../engine.ts'
import type { EngineView, SharedCache } from '../engine-view.ts'
import { ViewReader, type ViewSource } from './view-reader.ts'

export const keys = 2000
/** Commit t writes the keys whose number is t modulo this. */
export const period = 20

export const keyOf = (n: number): string => `key ${String(n).padStart(5, '0')}`
/** Undefined is a deletion. */
export const valueAt = (n: number, t: number): string | undefined =>
  (n + t) % 7 === 0 ? undefined : `${n} at ${t}`.padEnd(200 + (n % 300), '.')

function expected(from: number, to: number, at: number): string[] {
  return Array.from({ length: to - from }, (_, i) => from + i).flatMap((n) => {
    const t = at - ((at - (n % period)) % period)
    return valueAt(n, t) === undefined ? [] : `${keyOf(n)}=${valueAt(n, t)}@${t}`
  })
}

export interface ReaderInput {
  readonly seed: number
  readonly cache: SharedCache
  /** The newest commit, and the oldest snapshot that the reader may use. */
  readonly words: Int32Array
}

export interface ReaderCalls {
  /** Resolves with the number of reads, once the writer has reached a commit. */
  readUntil(commit: number): Promise<number>
  /** Opens a scan, which `finishScan` reads. */
  openScan(): void
  finishScan(): Promise<void>
}

export function main(parent: ThreadParent, { seed, cache, words }: ReaderInput): void {
  const calls = new ThreadCalls<ViewSource>(parent.calls)
  const io = parent.io({ debug() {}, info() {}, warn() {}, error() {}, child: () => io.log })
  const source: ViewSource = {
    releaseMemtable: (id) => calls.tell('releaseMemtable', id),
    releaseFile: (number) => calls.tell('releaseFile', number),
    read: (...range) => calls.call('read', ...range),
  }
  const reader = new ViewReader(io, source, cache, 1)
  const engine = reader as Partial<Engine> as Engine
  const random = new SimRandom(seed)
  parent.updates.onMessage((view: EngineView) => reader.install(view))
  const snapshot = (): number => {
    const at = Atomics.load(words, 0)
    parent.updates.drain()
    return at
  }
  let finishScan: () => Promise<void>
  calls.serve<ReaderCalls>({
    async readUntil(commit) {
      for (let reads = 1; ; reads++) {
        const at = snapshot()
        Atomics.store(words, 1, at)
        const from = random.below(keys - 50)
        const [to, reverse] = [from + 1 + random.below(50), random.chance(0.5)]
        const rows = expected(from, to, at)
        const found = await scan(engine, span(keyOf(from), keyOf(to)), at, { reverse }, 1 + random.below(20))
        assert.deepEqual(reverse ? found.reverse() : found, rows)
        assert.equal(await get(engine, keyOf(from), at), expected(from, from + 1, at)[0]?.replace(/^.*=|@.*$/g, ''))
        if (at >= commit) return reads
        if (reads % 16 === 0) await io.tasks.yield()
      }
    },
    openScan() {
      const at = snapshot()
      const cursor = engine.cursor(span(''), at)
      finishScan = async () => assert.deepEqual(await drain(cursor), expected(0, keys, at))
    },
    finishScan: () => finishScan(),
  })
}
