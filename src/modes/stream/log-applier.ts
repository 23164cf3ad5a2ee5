/**
 * Applies other peers' log messages. Rows and position commit together, so each source transaction applies atomically
 * and once. The parts of a large commit wait in an inbox until the last arrives.
 */
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import {
  classify,
  type Delivery,
  decodeMessage,
  encodeMessage,
  entryOf,
  type LogMessage,
  parseHeader,
  positionAfter,
  schemaMismatch,
  sectionsOf,
  type TableHeader,
} from '../../replication/stream/index.ts'
import { latestValue, streamKey, streamSpaces, transact } from '../../transaction/index.ts'
import { type ApplyBatch, TableFailure } from './apply-batch.ts'
import type { Quarantine } from './quarantine.ts'
import type { Replica } from './replica.ts'

/** A message whose checksum is right but whose content cannot be read. */
class MalformedMessage extends DbError {}

/** The outcome of the failed attempts at one batch. */
interface Attempts {
  readonly failedTables: Map<string, string>
  readonly malformed: Set<Delivery>
  current?: Delivery
}

export class LogApplier {
  /** When a message was last applied, on the monotonic clock. */
  appliedMicros = 0
  readonly #replica: Replica
  readonly #quarantine: Quarantine
  readonly #headers = new Map<string, TableHeader>()

  constructor(replica: Replica, quarantine: Quarantine) {
    this.#replica = replica
    this.#quarantine = quarantine
  }

  /** Applies messages in order until one leaves a gap. Returns the rest, from that one on. */
  async apply(deliveries: readonly Delivery[]): Promise<readonly Delivery[]> {
    let rest = deliveries
    for (;;) {
      const { progress } = this.#replica
      const first = rest.findIndex(
        ({ origin, message }) => classify(progress.position(origin), message) !== 'duplicate',
      )
      rest = first < 0 ? [] : rest.slice(first)
      if (first < 0 || classify(progress.position(rest[0].origin), rest[0].message) === 'gap') return rest
      rest = rest.slice(await this.#applyBatch(rest))
      this.appliedMicros = this.#replica.database.io.clock.monotonicMicros()
    }
  }

  /** Gives up on an origin's messages up to `to`. Checkpoints must then supply their changes. */
  jump(origin: number, to: Timestamp): Promise<void> {
    return this.#replica.change(async (batch) => {
      const { timestamp } = batch.progress.position(origin)
      if (timestamp >= to) return
      this.#replica.database.io.log.info('stream-gap', { origin, after: timestamp, until: to })
      // The gap may hide a fork.
      if (timestamp > 0) this.#raiseGeneration(batch)
      this.#dropParts(batch, origin)
      batch.progress.jump(origin, to)
    })
  }

  /** Returns the number of messages that it consumed. */
  async #applyBatch(deliveries: readonly Delivery[]): Promise<number> {
    const attempts: Attempts = { failedTables: new Map(), malformed: new Set() }
    for (;;) {
      try {
        return await this.#replica.change((batch) => this.#attempt(batch, deliveries, attempts))
      } catch (error) {
        if (error instanceof TableFailure && !attempts.failedTables.has(error.streamName))
          attempts.failedTables.set(error.streamName, error.message)
        else if (error instanceof MalformedMessage) {
          const { message, offset = -1 } = attempts.current!
          attempts.malformed.add(attempts.current!)
          await this.#quarantine.add('changes', { offset, bytes: message.sections }, error.message)
        } else throw error
      }
    }
  }

  async #attempt(batch: ApplyBatch, deliveries: readonly Delivery[], attempts: Attempts): Promise<number> {
    const { progress } = batch
    let count = 0
    for (let bytes = 0; count < deliveries.length && bytes < knobs.streamApplyBytes; count++) {
      const { origin, message, offset } = (attempts.current = deliveries[count])
      const arrival = classify(progress.position(origin), message)
      // Staged parts are read from storage, so they must be committed first.
      if (arrival === 'gap' || (message.part > 0 && !message.more && count > 0)) break
      progress.offset = offset ?? progress.offset
      if (arrival === 'duplicate') continue
      if (arrival === 'fork') this.#raiseGeneration(batch)
      bytes += message.sections.length
      if (!message.more && !attempts.malformed.has(deliveries[count])) {
        for (let part = 0; part < message.part; part++)
          await this.#merge(batch, origin, await this.#staged(origin, part), attempts.failedTables)
        await this.#merge(batch, origin, message, attempts.failedTables)
      }
      if (message.part === 0 || !message.more) this.#dropParts(batch, origin)
      if (message.more) batch.writes.push([streamKey(streamSpaces.inbox, origin, message.part), encodeMessage(message)])
      if (attempts.malformed.has(deliveries[count])) progress.jump(origin, message.timestamp)
      else progress.positions.set(origin, positionAfter(message))
    }
    return count
  }

  /** Merges a message's rows, and records a hole for each table that cannot take them. */
  async #merge(
    batch: ApplyBatch,
    origin: number,
    message: LogMessage,
    failed: ReadonlyMap<string, string>,
  ): Promise<void> {
    const { progress } = batch
    try {
      for (const section of sectionsOf(message)) {
        if (section.states.length === 0) continue
        const text = section.header
        const header = this.header(text)
        const { name } = header
        const skips = failed.has(name) || progress.table(name).paused.includes(origin)
        const merger = skips ? undefined : (batch.opened(name) ?? (await batch.open(name)))
        const differs = merger !== undefined && text !== merger.table.headerText
        const problem = differs ? schemaMismatch(merger.table.header, header) : failed.get(name)
        // A checkpoint has brought these changes in the current schema.
        if (problem !== undefined && message.timestamp <= entryOf(progress.table(name).covered, origin)) continue
        if (problem !== undefined && !progress.table(name).paused.includes(origin)) {
          this.#replica.database.io.log.warn('stream-table-paused', { table: name, reason: problem })
          progress.pause(name, [origin], problem)
        }
        if (merger === undefined || problem !== undefined) progress.skip(name, origin, message.timestamp)
        else await batch.addSection(merger, origin, section, header, message.floor)
      }
    } catch (error) {
      const unreadable = error instanceof DbError && !(error instanceof TableFailure) && error.code === 'data_corrupted'
      throw unreadable ? new MalformedMessage(error.code, error.message) : error
    }
  }

  /** Parses a header once, so that rows share its array of columns. */
  header(text: string): TableHeader {
    let header = this.#headers.get(text)
    if (header === undefined) {
      if (this.#headers.size >= knobs.maxCachedStreamHeaders) this.#headers.clear()
      this.#headers.set(text, (header = parseHeader(text)))
    }
    return header
  }

  async #staged(origin: number, part: number): Promise<LogMessage> {
    const key = streamKey(streamSpaces.inbox, origin, part)
    return decodeMessage((await transact(this.#replica.database.store, (tx) => latestValue(tx, key)))!)
  }

  #dropParts({ progress, writes }: ApplyBatch, origin: number): void {
    for (let part = 0; part < progress.position(origin).parts; part++)
      writes.push([streamKey(streamSpaces.inbox, origin, part), undefined])
  }

  #raiseGeneration({ progress }: ApplyBatch): void {
    progress.generation = this.#replica.database.store.clock.next()
  }
}
