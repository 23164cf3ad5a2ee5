/** The quorum tables' stream of the commit log. A write set reaches the engine once it is durable, versioned by its index. */
import { knobs, logStreams } from '../../base/index.ts'
import type { WriteSetBuilder } from '../../encoding/index.ts'
import { type CommitLog, diskFull, type Engine } from '../../storage/index.ts'

const stream = logStreams.quorum

export class QuorumLog {
  readonly #log: CommitLog | undefined
  readonly #engine: Engine
  #index: number

  private constructor(log: CommitLog | undefined, engine: Engine, index: number) {
    this.#log = log
    this.#engine = engine
    this.#index = index
  }

  /** Replays the entries that SSTables lack. A database in memory has no log. */
  static async open(log: CommitLog | undefined, engine: Engine): Promise<QuorumLog> {
    const applied = engine.applied(stream)
    const last = Math.max(log?.lastIndex(stream) ?? 0, applied)
    for (let from = applied + 1; from <= last; from += knobs.quorumReplayEntries) {
      const to = Math.min(last, from + knobs.quorumReplayEntries - 1)
      await log!.read(stream, from, to, ({ payload, index }) => engine.apply(payload, stream, index))
      if (engine.stalled) await engine.unstalled()
    }
    return new QuorumLog(log, engine, last)
  }

  /** The version of the last write set. */
  get index(): number {
    return this.#index
  }

  /** Call it for one write set at a time. Throws disk_full or data_corrupted, and then writes nothing. */
  async commit(set: WriteSetBuilder, isRepair: boolean): Promise<void> {
    const log = this.#log
    const engine = this.#engine
    const index = this.#index + 1
    const payload = set.finish(index)
    if (engine.stalled) await engine.unstalled()
    if (log !== undefined) {
      for (let room = log.makeRoom(payload.length); room; room = log.makeRoom(payload.length)) await room
      const refusal = log.full ? diskFull() : isRepair ? undefined : engine.damage()
      if (refusal !== undefined) throw refusal
      await new Promise<void>((durable) => log.append({ stream, index, term: 1, transactionId: 0, payload }, durable))
    }
    engine.apply(payload, stream, index)
    this.#index = index
  }

  /** Lets the log drop the entries that SSTables hold. */
  reclaim(): void {
    const log = this.#log
    const flushed = this.#engine.flushed(stream)
    if (log !== undefined && flushed > 0 && flushed >= log.firstIndex(stream)) log.release(stream, flushed)
  }
}
