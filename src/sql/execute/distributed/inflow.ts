/** Merges the output streams of fragments, in order of arrival. It stops pulling while too much is unread: the back-pressure. */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Execution } from '../execution.ts'
import type { RowSerializer } from '../spill.ts'
import type { Exchange } from './exchange.ts'
import type { FragmentSummary, StreamAddress } from './fragment.ts'

export class Inflow {
  /** The first failure, and the node whose stream had it. */
  failure: { readonly error: unknown; readonly node: number } | undefined
  readonly #exchange: Exchange
  readonly #serializer: RowSerializer
  readonly #registers: readonly number[]
  readonly #queue: Uint8Array[] = []
  #unread = 0
  #open = 0
  #closed = false
  #bytes: Uint8Array = new Uint8Array(0)
  #view: DataView = new DataView(this.#bytes.buffer)
  #at = 0
  #changed = Promise.withResolvers<void>()

  /** @param registers where each column goes */
  constructor(exchange: Exchange, serializer: RowSerializer, registers: readonly number[]) {
    this.#exchange = exchange
    this.#serializer = serializer
    this.#registers = registers
  }

  /** @param started resolves once the fragments exist */
  read(
    sources: readonly StreamAddress[],
    started: Promise<unknown>,
    ended?: (source: StreamAddress, summary: FragmentSummary | undefined) => void,
  ): void {
    this.#open += sources.length
    for (const source of sources)
      started
        .then(() => this.#follow(source))
        .then(
          (summary) => {
            ended?.(source, summary)
            this.#open--
          },
          (error: unknown) => (this.failure ??= { error, node: source.node }),
        )
        .finally(() => this.#signal())
  }

  async #follow(source: StreamAddress): Promise<FragmentSummary | undefined> {
    while (!this.#closed) {
      if (this.#unread >= knobs.maxUnreadFragmentBytes) {
        await this.#changed.promise
        continue
      }
      const { rows, ended, summary } = await this.#exchange.pull(source)
      if (rows.length > 0) {
        this.#queue.push(rows)
        this.#unread += rows.length
        this.#signal()
      }
      if (ended) return summary
    }
    return undefined
  }

  /** Whether all streams have ended, or nothing more is pulled until rows are read. */
  get saturated(): boolean {
    return this.#open === 0 || this.#unread >= knobs.maxUnreadFragmentBytes
  }

  /** Puts the next row into the registers. Throws the error of a failed stream. */
  next(x: Execution): Step {
    if (this.#at === this.#bytes.length) {
      if (x.spent) return YIELD
      if (this.failure !== undefined) throw this.failure.error
      const bytes = this.#queue.shift()
      if (bytes === undefined) return this.#open === 0 ? END : this.wait(x)
      this.#bytes = bytes
      this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
      this.#at = 0
      this.#unread -= bytes.length
      this.#signal()
    } else if (x.tick()) return YIELD
    this.#at = this.#serializer.readInto(this.#bytes, this.#view, this.#at, x.r, this.#registers)
    return ROW
  }

  wait(x: Execution): Step {
    const changed = x.session.owner.interruptible(this.#changed.promise, false).catch(() => {})
    x.blocker = { ready: () => changed }
    return WAIT
  }

  close(): void {
    this.#closed = true
    this.#signal()
  }

  #signal(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}
