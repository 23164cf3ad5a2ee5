/**
 * Broker topics: append-only logs with retention, in the transactional store. An append is one transaction under a lock
 * on the topic's state, so it is durable when acknowledged and every node of a cluster serves the same log.
 */

import { DbError, ROW } from '../../base/index.ts'
import { waitAtMost } from '../../io/index.ts'
import { visitAll } from '../../storage/index.ts'
import { forUpdate, settle, type Transaction, type TransactionStore, transact } from '../../transaction/index.ts'
import {
  allStates,
  decodeIndexEntry,
  encodeIndexEntry,
  type IndexEntry,
  indexKind,
  messageKind,
  nameOfStateKey,
  offsetKey,
  offsetSpan,
  stateKey,
  storedSize,
  type TopicState,
} from './topic-records.ts'

/** The number of messages that one append may add and one read returns. */
export const maxBatchMessages = 1000
const maxReadBytes = 1 << 20
/** One transaction removes at most this many messages. */
const maxTrimMessages = 65_536
/** A node learns of other nodes' appends by polling. */
const clusterPollMs = 20

/** With `id`, an operation fails if the topic was deleted and created again. */
export interface TopicRef {
  readonly name: string
  readonly id?: number
}

export interface MessagePage {
  /** The offset of the first message, or of the next one if there is none. */
  readonly offset: number
  readonly messages: readonly Uint8Array[]
}

/** Methods throw undefined_object for a missing topic. */
export class TopicStore {
  readonly #store: TransactionStore
  /** The last queued write of each topic that has any on this node. */
  readonly #writes = new Map<string, Promise<unknown>>()
  readonly #waiters = new Set<{ readonly name: string; wake(): void }>()

  constructor(store: TransactionStore) {
    this.#store = store
  }

  async list(): Promise<string[]> {
    const names: string[] = []
    await this.#store.scan(allStates, (key) => names.push(nameOfStateKey(key)))
    return names
  }

  describe(name: string): Promise<TopicState> {
    return transact(this.#store, (tx) => mustGet(tx, { name }))
  }

  /** Creates the topic if it is absent. An existing topic keeps its retention. */
  open(name: string, retentionMs: number, retentionBytes: number): Promise<TopicState> {
    return this.#write(name, async (tx) => {
      const id = this.#store.io.clock.wallMicros()
      const state = (await get(tx, name)) ?? { id, retentionMs, retentionBytes, first: 0, next: 0, bytes: 0 }
      await this.#enforceRetention(tx, name, state)
      return state
    })
  }

  /** Returns the offset of the first message. */
  append(topic: TopicRef, messages: readonly Uint8Array[]): Promise<number> {
    const { name } = topic
    return this.#write(name, async (tx) => {
      const state = await mustGet(tx, topic)
      const appendedMs = this.#store.io.clock.wallMicros() / 1000
      for (const [at, message] of messages.entries()) {
        tx.put(offsetKey(indexKind, name, state.next + at), encodeIndexEntry({ appendedMs, length: message.length }))
        tx.put(offsetKey(messageKind, name, state.next + at), message)
        state.bytes += storedSize(message.length)
      }
      await this.#enforceRetention(tx, name, state, messages.length)
      return state.next - messages.length
    })
  }

  /** Reads from an offset, or from the oldest retained one. Waits up to `waitMs` for a message. */
  async read(topic: TopicRef, from: number, waitMs: number, signal: AbortSignal): Promise<MessagePage> {
    const { clock, tasks } = this.#store.io
    const deadline = clock.monotonicMicros() + waitMs * 1000
    for (;;) {
      const { promise: changed, resolve: wake } = Promise.withResolvers<void>()
      // Registered before the read, so that no append falls between the two.
      const waiter = { name: topic.name, wake: () => wake() }
      this.#waiters.add(waiter)
      signal.addEventListener('abort', waiter.wake)
      try {
        const page = await transact(this.#store, (tx) => readPage(tx, topic, from))
        const leftMs = (deadline - clock.monotonicMicros()) / 1000
        if (page.messages.length > 0 || leftMs <= 0) return page
        await waitAtMost(tasks, this.#store.shared ? clusterPollMs : leftMs, changed)
        if (signal.aborted) return page
      } finally {
        this.#waiters.delete(waiter)
        signal.removeEventListener('abort', waiter.wake)
      }
    }
  }

  /** Removes the messages in bounded transactions, and the topic in the last one. */
  async delete(name: string): Promise<void> {
    const step = async (tx: Transaction) => {
      const state = await mustGet(tx, { name })
      await trim(tx, name, state, () => true)
      if (state.first === state.next) tx.delete(stateKey(name))
      else put(tx, name, state)
      return state.first === state.next
    }
    while (!(await this.#write(name, step)));
  }

  /** Saves the state, with `appended` more messages. Those are exempt from this round of retention. */
  async #enforceRetention(tx: Transaction, name: string, state: TopicState, appended = 0): Promise<void> {
    const oldestMs = this.#store.io.clock.wallMicros() / 1000 - state.retentionMs
    await trim(tx, name, state, ({ appendedMs }) => appendedMs < oldestMs || state.bytes > state.retentionBytes)
    state.next += appended
    put(tx, name, state)
  }

  /** Queues on this node first, so that a node has one lock request per topic. */
  async #write<T>(name: string, work: (tx: Transaction) => Promise<T>): Promise<T> {
    const run = () =>
      transact(this.#store, async (tx) => {
        await settle(tx, () => tx.lockRow(stateKey(name), forUpdate))
        tx.startStatement('again')
        return work(tx)
      })
    const write = this.#writes.get(name)?.then(run, run) ?? run()
    this.#writes.set(name, write)
    try {
      return await write
    } finally {
      if (this.#writes.get(name) === write) this.#writes.delete(name)
      for (const waiter of this.#waiters) if (waiter.name === name) waiter.wake()
    }
  }
}

async function get(tx: Transaction, name: string): Promise<TopicState | undefined> {
  if ((await settle(tx, () => tx.get(stateKey(name)))) !== ROW) return undefined
  const { slab, valueStart, valueEnd } = tx.found
  return JSON.parse(Buffer.from(slab.bytes.subarray(valueStart, valueEnd)).toString())
}

async function mustGet(tx: Transaction, { name, id }: TopicRef): Promise<TopicState> {
  const state = await get(tx, name)
  if (state === undefined) throw new DbError('undefined_object', `topic "${name}" does not exist`)
  if (id !== undefined && id !== state.id) throw new DbError('undefined_object', `topic "${name}" was deleted`)
  return state
}

function put(tx: Transaction, name: string, state: TopicState): void {
  tx.put(stateKey(name), Buffer.from(JSON.stringify(state)))
}

async function readIndex(tx: Transaction, name: string, from: number, to: number): Promise<IndexEntry[]> {
  const entries: IndexEntry[] = []
  await visitAll(tx.cursor(offsetSpan(indexKind, name, from, to)), (_, value) => entries.push(decodeIndexEntry(value)))
  return entries
}

/** Removes the oldest messages while they are `expired`. The window doubles, since most calls remove few or none. */
async function trim(tx: Transaction, name: string, state: TopicState, expired: (entry: IndexEntry) => boolean) {
  const end = Math.min(state.next, state.first + maxTrimMessages)
  for (let window = 4; state.first < end; window *= 2) {
    for (const entry of await readIndex(tx, name, state.first, Math.min(end, state.first + window))) {
      if (!expired(entry)) return
      tx.delete(offsetKey(indexKind, name, state.first))
      tx.delete(offsetKey(messageKind, name, state.first))
      state.first++
      state.bytes -= storedSize(entry.length)
    }
  }
}

async function readPage(tx: Transaction, topic: TopicRef, from: number): Promise<MessagePage> {
  const { name } = topic
  const { first, next } = await mustGet(tx, topic)
  if (from > next)
    throw new DbError('position_unknown', `offset ${from} is beyond the end of topic "${name}" (${next})`)
  const offset = Math.max(from, first)
  const messages: Uint8Array[] = []
  if (offset === next) return { offset, messages }
  let end = offset
  let bytes = 0
  for (const { length } of await readIndex(tx, name, offset, Math.min(next, offset + maxBatchMessages))) {
    if (bytes >= maxReadBytes) break
    bytes += length
    end++
  }
  await visitAll(tx.cursor(offsetSpan(messageKind, name, offset, end)), (_, value) => messages.push(value))
  return { offset, messages }
}
