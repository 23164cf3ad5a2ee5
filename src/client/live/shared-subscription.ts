/** One subscription at the server, for all equal live queries of one identity. */
import { applyEdits } from './edits.ts'
import type { LiveMessage, LiveResults, SentRow } from './live-query.ts'

export type Consumer = Pick<LiveResults, 'receive' | 'setStale' | 'fail' | 'close'>
export type SettingList = readonly (readonly [name: string, value: string])[]

export class SharedSubscription {
  readonly text: string
  readonly values: readonly unknown[]
  /** The role and settings that the query has on top of its session's. */
  identity: SettingList
  /**
   * A new consumer must see the writes that preceded it, which the kept result may lack. So it is 'new' until the session
   * asks the server, and 'syncing' until the server confirms that the result is current.
   */
  readonly consumers = new Map<Consumer, 'new' | 'syncing' | 'following'>()
  #header: Omit<LiveMessage, 'rows'> = {}
  #rows: readonly SentRow[] = []
  #position = ''

  constructor(text: string, values: readonly unknown[], identity: SettingList) {
    this.text = text
    this.values = values
    this.identity = identity
  }

  /** Call before sending a request whose response covers all earlier commits. */
  beginSync(): void {
    for (const [consumer, state] of this.consumers) if (state === 'new') this.consumers.set(consumer, 'syncing')
  }

  endSync(): void {
    for (const [consumer, state] of this.consumers) {
      if (state !== 'syncing') continue
      this.consumers.set(consumer, 'following')
      consumer.receive(this.#position, { ...this.#header, rows: this.#rows })
    }
  }

  receive(position: string, message: LiveMessage): void {
    const { strategy, columns, rows } = message
    if (columns !== undefined) this.#header = { strategy, columns }
    this.#rows = applyEdits(this.#rows, rows, (row) => row)
    this.#position = position
    for (const [consumer, state] of this.consumers) if (state === 'following') consumer.receive(position, message)
  }

  /** Call when its session is lost. */
  interrupt(): void {
    for (const consumer of this.consumers.keys()) consumer.setStale(true)
  }

  fail(error: unknown): void {
    for (const consumer of [...this.consumers.keys()]) consumer.fail(error)
  }
}
