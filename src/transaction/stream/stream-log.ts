/**
 * A peer's own log. Transactions write their changes to an outbox. The change feed delivers the entries in commit order,
 * and this class moves them into log messages, which stay until every peer has applied them.
 *
 * It runs with or without a broker, so the outbox stays short and the feed's history needs no protection.
 */
import { Mutex, successor, type Timestamp } from '../../base/index.ts'
import {
  decodeMessage,
  encodeMessage,
  type LogMessage,
  type Position,
  positionAfter,
  positionAt,
  type Scope,
  SectionWriter,
  type Vector,
} from '../../replication/stream/index.ts'
import type { FeedBatch, KeyChange } from '../feed/change-feed.ts'
import { latestValue, readPage } from '../reads.ts'
import type { TransactionStore } from '../store.ts'
import { transact } from '../transact.ts'
import type { Transaction } from '../transaction.ts'
import { readRecord, replaceRecord, streamKey, streamSpaces, streamSpan } from './keys.ts'

const messageBytes = 64 * 1024
const pageBytes = 1024 * 1024
/** Under load, commits are collected for this long. */
const lingerMs = 20
const idleMs = 1_000
const outbox = streamSpan(streamSpaces.outbox)

interface LogState {
  /** The peer's id, which is the origin of its writes. */
  readonly id: number
  readonly head: Position
  /** It is stored only with other changes, so a restart may publish messages again. */
  readonly published: Position
  /** The log's first entry is after this position. */
  readonly trimmed: Position
  readonly bytes: number
}

/** Adds an entry to the outbox: a table header as a block, then row states. */
export function putOutboxEntry(tx: Transaction, node: number, entry: Uint8Array, length: number): void {
  tx.put(streamKey(streamSpaces.outbox, tx.store.clock.next(), node), entry, 0, length)
}

export class StreamLog {
  /** The end of the messages that the broker has acknowledged. */
  published: Position
  readonly #store: TransactionStore
  readonly #scope: Scope
  readonly #mutex = new Mutex()
  #state: LogState
  /** All commits up to here are in the log. */
  #resolved: Timestamp = 0

  /** Creates the peer's identity on first use. */
  static async open(store: TransactionStore, scope: Scope): Promise<StreamLog> {
    const state = await transact(store, async (tx) => {
      const stored = await readRecord<LogState>(tx, streamSpaces.logState)
      if (stored !== undefined) return stored
      const { random } = store.io
      const id = (1 + random.below(0xffff)) * 2 ** 32 + random.below(2 ** 32)
      const created = { id, head: positionAt(0), published: positionAt(0), trimmed: positionAt(0), bytes: 0 }
      await replaceRecord(tx, streamSpaces.logState, undefined, created)
      return created
    })
    return new StreamLog(store, scope, state)
  }

  private constructor(store: TransactionStore, scope: Scope, state: LogState) {
    this.#store = store
    this.#scope = scope
    this.#state = state
    this.published = state.published
  }

  get id(): number {
    return this.#state.id
  }

  get head(): Position {
    return this.#state.head
  }

  get bytes(): number {
    return this.#state.bytes
  }

  /** Runs until the scope ends. `floor` returns the causal context that all unsequenced writes share. */
  async sequence(floor: () => Vector): Promise<void> {
    const after = await this.#store.feed.now()
    const subscription = this.#store.feed.subscribe({ spans: [outbox], after })
    this.#scope.onEnd(() => subscription.close())
    await this.#recover(after, floor)
    for (;;) {
      const batch = await subscription.next(idleMs)
      const entries = await this.#append(batch, floor())
      if (entries > 1 && entries < 2000 && this.head.parts === 0) await this.#scope.sleep(lingerMs)
    }
  }

  /** Sequences the entries that were committed while no node was reading the feed. */
  async #recover(resolved: Timestamp, floor: () => Vector): Promise<void> {
    const pending: Omit<KeyChange, 'value'>[] = []
    await this.#store.scan(
      outbox,
      (key, _value, timestamp) => timestamp <= resolved && pending.push({ key, timestamp }),
    )
    pending.sort((a, b) => a.timestamp - b.timestamp)
    let next = 0
    do {
      const changes: KeyChange[] = []
      await transact(this.#store, async (tx) => {
        for (let bytes = 0; next < pending.length && bytes < pageBytes; next++) {
          const value = await latestValue(tx, pending[next].key)
          changes.push({ ...pending[next], value })
          bytes += value?.length ?? 0
        }
      })
      await this.#append({ changes, resolved: next < pending.length ? pending[next].timestamp - 1 : resolved }, floor())
    } while (next < pending.length)
  }

  /** Returns the number of outbox entries in the batch. */
  async #append({ changes, resolved }: FeedBatch, floor: Vector): Promise<number> {
    const entries = changes.filter(({ value }) => value !== undefined)
    const endsCommit = this.head.parts > 0 && resolved >= this.head.next
    if (entries.length > 0 || endsCommit)
      await this.#change((tx, state) => {
        let { head, bytes } = state
        for (const message of messagesOf(head, entries, resolved, floor)) {
          const encoded = encodeMessage(message)
          tx.put(streamKey(streamSpaces.log, message.timestamp, message.part), encoded)
          head = positionAfter(message)
          bytes += encoded.length
        }
        for (const { key } of entries) tx.delete(key)
        return { head, bytes }
      })
    this.#resolved = resolved
    this.#scope.notify()
    return entries.length
  }

  /** Waits until the log holds every acknowledged commit, and returns its head. */
  async flush(): Promise<Timestamp> {
    await this.#scope.until(() => this.#resolved > 0)
    const now = await this.#store.feed.now()
    const subscription = this.#store.feed.subscribe({ spans: [outbox], after: this.#resolved })
    let newest = 0
    try {
      for (let resolved = 0; resolved < now;) {
        const batch = await this.#scope.race(subscription.next(0))
        newest = batch.changes.findLast(({ value }) => value !== undefined)?.timestamp ?? newest
        resolved = batch.resolved
      }
    } finally {
      subscription.close()
    }
    await this.#scope.until(() => this.head.timestamp >= newest)
    return this.head.timestamp
  }

  /** Advances the head with a commit that changes nothing. */
  async appendEmpty(): Promise<void> {
    await transact(this.#store, (tx) => putOutboxEntry(tx, 0, Uint8Array.of(0), 1))
    await this.flush()
  }

  /** Returns the encoded messages that follow a position, or the oldest ones if those were trimmed. */
  async read(after: Position): Promise<Uint8Array[]> {
    const [from, oldest] = [keyAfter(after), keyAfter(this.#state.trimmed)]
    const span = streamSpan(streamSpaces.log, Buffer.compare(from, oldest) > 0 ? from : oldest)
    const { entries } = await transact(this.#store, (tx) => readPage(tx, span, 4096, pageBytes))
    return entries.map(({ value }) => value)
  }

  /** Deletes the published messages up to `applied`, and any others while the log exceeds `maxBytes`. */
  async trim(applied: Timestamp, maxBytes: number): Promise<void> {
    const upTo = Math.min(applied, this.published.timestamp)
    for (let more = true; more && (this.#state.trimmed.timestamp < upTo || this.bytes > maxBytes);)
      await this.#change(async (tx, { trimmed, bytes }) => {
        const page = await readPage(tx, streamSpan(streamSpaces.log, keyAfter(trimmed)), 4096, 4 * pageBytes)
        more = page.more
        for (const { key, value } of page.entries) {
          const message = decodeMessage(value)
          if (message.timestamp > upTo && bytes <= maxBytes) {
            more = false
            break
          }
          tx.delete(key)
          trimmed = positionAfter(message)
          bytes -= value.length
        }
        return { trimmed, bytes }
      })
  }

  #change(work: (tx: Transaction, state: LogState) => Partial<LogState> | Promise<Partial<LogState>>): Promise<void> {
    return this.#mutex.run(async () => {
      this.#scope.check()
      this.#state = await transact(this.#store, async (tx) => {
        const state = { ...this.#state, ...(await work(tx, this.#state)), published: this.published }
        await replaceRecord(tx, streamSpaces.logState, this.#state, state)
        return state
      })
    })
  }
}

function keyAfter({ timestamp, next, parts }: Position): Uint8Array {
  return parts > 0
    ? successor(streamKey(streamSpaces.log, next, parts - 1))
    : streamKey(streamSpaces.log, timestamp + 1)
}

/** Packs outbox entries into messages that continue at `head`. */
function messagesOf(head: Position, entries: readonly KeyChange[], resolved: Timestamp, floor: Vector): LogMessage[] {
  const messages: LogMessage[] = []
  const writer = new SectionWriter()
  let at = head
  let commit = head.next
  const emit = (more: boolean): void => {
    const message = { previous: at.timestamp, timestamp: commit, part: at.parts, more, floor, sections: writer.take() }
    messages.push(message)
    at = positionAfter(message)
  }
  for (const { timestamp, value } of entries) {
    if (writer.out.length >= messageBytes || (at.parts > 0 && timestamp !== commit)) emit(timestamp === commit)
    commit = timestamp
    writer.add(timestamp, value!)
  }
  emit(commit > resolved)
  return messages
}
