/** The newest broker messages that could not be read. They are recorded and skipped. */
import { Mutex } from '../../base/index.ts'
import type { BrokerMessage } from '../../io/index.ts'
import { streamKey, streamSpaces, streamSpan, type TransactionStore, transact } from '../../transaction/index.ts'

const maxEntries = 1000
const keptBytes = 1024

export interface QuarantinedMessage {
  readonly topic: string
  /** -1 if it came from log sync. */
  readonly offset: number
  readonly receivedMicros: number
  readonly reason: string
  readonly size: number
  /** Its first bytes, in base64. */
  readonly start: string
}

async function readEntries(store: TransactionStore): Promise<Map<Uint8Array, QuarantinedMessage>> {
  const entries = new Map<Uint8Array, QuarantinedMessage>()
  await store.scan(streamSpan(streamSpaces.quarantine), (key, value) =>
    entries.set(key, JSON.parse(Buffer.from(value).toString())),
  )
  return entries
}

export async function readQuarantine(store: TransactionStore): Promise<QuarantinedMessage[]> {
  return [...(await readEntries(store)).values()]
}

export class Quarantine {
  readonly #store: TransactionStore
  readonly #stats: { quarantined: number }
  readonly #mutex = new Mutex()
  #entries: Map<Uint8Array, QuarantinedMessage> | undefined

  constructor(store: TransactionStore, stats: { quarantined: number }) {
    this.#store = store
    this.#stats = stats
  }

  /** A message that is read again is recorded once. */
  add(topic: string, { offset, bytes }: BrokerMessage, reason: string): Promise<void> {
    return this.#mutex.run(async () => {
      const store = this.#store
      const entries = (this.#entries ??= await readEntries(store))
      const start = Buffer.from(bytes.subarray(0, keptBytes)).toString('base64')
      for (const known of entries.values())
        if (known.topic === topic && known.offset === offset && known.start === start) return
      const entry = { topic, offset, receivedMicros: store.io.clock.wallMicros(), reason, size: bytes.length, start }
      const key = streamKey(streamSpaces.quarantine, store.clock.next())
      const oldest = entries.size >= maxEntries ? entries.keys().next().value : undefined
      await transact(store, (tx) => {
        tx.put(key, Buffer.from(JSON.stringify(entry)))
        if (oldest !== undefined) tx.delete(oldest)
      })
      if (oldest !== undefined) entries.delete(oldest)
      entries.set(key, entry)
      this.#stats.quarantined++
      store.io.log.warn('stream-message-quarantined', { topic, offset, reason })
    })
  }
}
