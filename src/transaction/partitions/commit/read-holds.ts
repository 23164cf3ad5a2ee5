/**
 * Keeps the checks of a parallel commit true until its timestamp is known. A hold makes writers of the checked keys wait
 * until this node's clock has passed the commit timestamp, or the highest timestamp that the commit may take.
 *
 * That bound lies a fraction of a second ahead, so a hold ends by itself and cannot deadlock. Later leaseholders start above it.
 */
import { probe, type Timestamp } from '../../../base/index.ts'
import { waitAtMost } from '../../../io/index.ts'
import type { LocalNode } from '../../../replication/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import { forKeyShare } from '../../lock-table.ts'
import type { Checks } from '../requests.ts'
import type { Chunked } from './chunks.ts'
import { Undecided } from './pending-writes.ts'

interface Hold {
  readonly transaction: number
  readonly validTo: Timestamp
  /** When the clock may move to `validTo`, in monotonic microseconds. */
  readonly endMicros: number
  /** True for a row of which only the key was relied on. */
  readonly keys: ReadonlyMap<string, boolean>
  readonly spans: readonly (readonly [start: string, end: string | undefined])[]
  readonly ended: Undecided
}

const textOf = (key: Uint8Array): string => keyText(key, 0, key.length)

export class ReadHolds {
  readonly #host: Pick<LocalNode, 'io' | 'clock' | 'now'>
  readonly #holds = new Set<Hold>()

  constructor(host: Pick<LocalNode, 'io' | 'clock' | 'now'>) {
    this.#host = host
  }

  add(transaction: number, checks: readonly Checks[], validTo: Timestamp): void {
    const keys = new Map<string, boolean>()
    for (const { key, mode } of checks.flatMap((one) => one.keys)) {
      const text = textOf(key)
      keys.set(text, mode === forKeyShare && keys.get(text) !== false)
    }
    const spans = checks
      .flatMap((one) => one.spans)
      .map(({ start, end }) => [textOf(start), end && textOf(end)] as const)
    const endMicros = this.#host.now() + validTo - this.#host.clock.last
    this.#holds.add({ transaction, validTo, endMicros, keys, spans, ended: new Undecided() })
  }

  /** Call once the transaction has aborted, or the clock has passed its commit timestamp. */
  release(transaction: number): void {
    for (const hold of this.#holds) if (hold.transaction === transaction) this.#drop(hold)
  }

  /** Ends the holds whose transactions have not reported an outcome in time. */
  expire(): void {
    for (const hold of this.#holds) if (hold.endMicros <= this.#host.now()) this.#outlast(hold)
  }

  /**
   * Returns a wait if another transaction holds one of the written keys.
   * @param keepsKey whether the write to a row leaves its key alone
   */
  blocking(
    transaction: number,
    own: readonly string[],
    keepsKey: (text: string) => boolean,
  ): Promise<void> | undefined {
    return this.#wait(transaction, ({ keys, spans }) =>
      own.some(
        (text) =>
          (keys.has(text) && !(keys.get(text) && keepsKey(text))) ||
          spans.some(([start, end]) => text >= start && (end === undefined || text < end)),
      ),
    )
  }

  blockingChunks(chunked: Chunked): Promise<void> | undefined {
    return this.#wait(
      chunked.transaction,
      ({ keys, spans }) =>
        [...keys.keys()].some((text) => chunked.has(text)) ||
        spans.some(([start, end]) => chunked.overlaps(start, end)),
    )
  }

  #wait(transaction: number, conflicts: (hold: Hold) => boolean): Promise<void> | undefined {
    if (this.#holds.size === 0) return undefined
    const next = (): Hold | undefined =>
      [...this.#holds].find(
        (hold) => hold.transaction !== transaction && hold.validTo > this.#host.clock.last && conflicts(hold),
      )
    const first = next()
    return first && this.#outwait(first.endMicros, next)
  }

  /** After the first hold's end, the clock moves past the others. Otherwise a stream of holds would starve the writer. */
  async #outwait(endMicros: number, next: () => Hold | undefined): Promise<void> {
    const host = this.#host
    probe('readHoldBlocksWriter')
    for (let hold = next(); hold !== undefined; hold = next()) {
      if (host.now() >= endMicros) this.#outlast(hold)
      else await waitAtMost(host.io.tasks, Math.ceil((endMicros - host.now()) / 1000), hold.ended.ready())
    }
  }

  #outlast(hold: Hold): void {
    probe('readHoldExpired')
    this.#host.clock.observe(hold.validTo)
    this.#drop(hold)
  }

  #drop(hold: Hold): void {
    this.#holds.delete(hold)
    hold.ended.end()
  }
}
