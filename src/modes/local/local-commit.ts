/**
 * The commit of what a transaction wrote to local tables.
 *
 *   one table and nothing else     prepare: append, durably           (works with no other node in reach)
 *   several, others too, or much   prepare: entries of the outbox → the transaction commits → deliver them
 *
 * Commits of one merging table follow each other, from the reading of its rows to the appending of their deltas: of two
 * that add to one counter the second must know of the first.
 *
 * Not here: what was written (local-writes.ts), the transaction (transaction/).
 */
import { DbError, END, getOrInsert, knobs, type Step, WAIT } from '../../base/index.ts'
import { cellToleranceMicros, rowEvent } from '../../events/local-tables/row-event.ts'
import { deltaOf, type RowStep } from '../../events/local-tables/row-step.ts'
import { type RowAnswer, rowsViewName, stateCells } from '../../events/local-tables/rows-view.ts'
import type { NewEvent } from '../../events/store/index.ts'
import { newestTimestamp, seedTime } from '../../replication/sync/index.ts'
import type { OwnedTransaction } from '../../transaction/index.ts'
import { changesOf, type PublishingSession } from './bridge/publishing.ts'
import type { LocalTables, OpenTable } from './local-tables.ts'
import type { LocalWrite, LocalWrites } from './local-writes.ts'
import { jsonType, maxEventBytes, type OutboxBatch, type OutboxEntry, parted } from './outbox.ts'

type Events = [key: string, value: string][]

const decoder = new TextDecoder()
const encoder = new TextEncoder()

export class LocalCommit {
  readonly #tables: LocalTables
  readonly #writes: LocalWrites
  readonly #tx: OwnedTransaction
  readonly #publishing: PublishingSession | undefined
  readonly #turns: (() => void)[] = []
  #phase: 'new' | 'preparing' | 'prepared' | 'delivering' | 'done' = 'new'
  #error: { readonly value: unknown } | undefined
  #entries: OutboxEntry[] = []
  /** What the last WAIT waits for. */
  blocker: { ready(): Promise<void> } | undefined

  /** @param publishing whose bridged tables' changes are published; undefined: none are. */
  constructor(
    tables: LocalTables,
    writes: LocalWrites,
    tx: OwnedTransaction,
    publishing: PublishingSession | undefined,
  ) {
    this.#tables = tables
    this.#writes = writes
    this.#tx = tx
    this.#publishing = publishing
  }

  /** Before the transaction commits. Raises what refuses the writes: unique_violation, clock_skewed, event_conflict, … */
  prepare(): Step {
    if (this.#phase === 'new') this.#go('preparing', this.#prepare(), 'prepared')
    if (this.#phase === 'preparing') return WAIT
    if (this.#error !== undefined) throw this.#error.value
    return END
  }

  /** After it has committed; the session's next statement sees its rows. */
  deliver(): Step {
    if (this.#phase === 'prepared') {
      if (this.#entries.length === 0) this.#phase = 'done'
      else this.#go('delivering', this.#tables.outbox.deliver(this.#entries, this.#tx.commitTimestamp), 'done')
    }
    if (this.#phase === 'delivering') return WAIT
    this.end()
    return END
  }

  #go(phase: 'preparing' | 'delivering', work: Promise<void>, then: 'prepared' | 'done'): void {
    this.#phase = phase
    const over = work.then(
      () => {
        this.#phase = then
      },
      (value) => {
        this.#error = { value }
        this.#phase = then
      },
    )
    // Whoever waited for it may be gone: the turns are given back all the same.
    this.blocker = { ready: () => over }
    over.then(() => this.#abandoned && this.end())
  }
  #abandoned = false

  /** The transaction is over, either way. */
  end(): void {
    this.#abandoned = true
    if (this.#phase === 'preparing' || this.#phase === 'delivering') return
    if (this.#phase === 'prepared' && this.#entries.length > 0) this.#tables.outbox.recheck()
    for (const release of this.#turns.splice(0)) release()
  }

  async #prepare(): Promise<void> {
    this.#tables.outbox.check()
    const [buffered, { hasSpilled }] = [this.#writes.batches(), this.#writes]
    // Commits take their turns in one order, which prevents deadlocks.
    for (const name of [...this.#writes.merging].sort()) this.#turns.push(await this.#tables.takeTurn(name))
    const batches: OutboxBatch[] = []
    for (const read of buffered) {
      for (const [store, group] of Map.groupBy(await read(), ({ table }) => table)) {
        const writes = hasSpilled ? await this.#wholeRows(store, group) : group
        const events = writes.length === 0 ? [] : await eventsOf(this.#tables, writes)
        const earlier = batches.at(-1)?.store === store ? batches.pop()!.events : []
        if (earlier.length + events.length > 0) batches.push({ store, events: earlier.concat(events) })
      }
      if (this.#abandoned) return
      if (!hasSpilled || parted(batches).length < 2) continue
      for (const batch of parted(batches.splice(0))) this.#entries.push({ key: this.#stage(batch, true) })
      await this.#tx.overlay.backlog
    }
    if (this.#publishing !== undefined) {
      for (const batch of await changesOf(this.#publishing, this.#tx)) {
        for (const [identity, text] of batch.events) checkSize(batch.store, identity, text)
        batches.push(batch)
      }
    }
    if (batches.length === 0) return
    const parts = parted(batches)
    if (parts.length + this.#entries.length === 1 && this.#tx.overlay.empty && parts[0].origin === undefined)
      return this.#append(parts[0])
    for (const batch of parts) this.#entries.push({ key: this.#stage(batch, false), batch })
  }

  /** A row's writes become one event, so the batch with its first write takes them all. */
  async #wholeRows(store: string, batch: LocalWrite[]): Promise<LocalWrite[]> {
    if (!this.#writes.merging.has(store) || !this.#writes.isTracked(store)) return batch
    const rows = await this.#writes.load(
      store,
      batch.map(({ key }) => key),
      Number.POSITIVE_INFINITY,
    )
    return [...rows.values()].filter(([first]) => first.position >= batch[0].position).flat()
  }

  /** Adds an outbox entry to the transaction, and returns its key. */
  #stage(batch: OutboxBatch, isBulk: boolean): Uint8Array {
    const { outbox } = this.#tables
    const [key, value] = [outbox.entryKey(this.#tables.newKey()), outbox.entryValue(batch)]
    this.#tx.put(key, value, 0, value.length, isBulk)
    return key
  }

  async #append({ store: name, events }: OutboxBatch): Promise<void> {
    const { store } = await this.#tables.open(name, false)
    // Any key will do for a delta, and the store writes keys of its own without looking them up.
    const isKeyed = !this.#writes.merging.has(name)
    const all = events.map(
      ([key, value]): NewEvent => ({
        key: isKeyed ? key : undefined,
        value: Buffer.from(value),
        contentType: jsonType,
      }),
    )
    await store.append(all)
  }
}

async function eventsOf(tables: LocalTables, writes: readonly LocalWrite[]): Promise<Events> {
  const [{ table: store, what }] = writes
  const table = await tables.open(store, !(what instanceof Uint8Array))
  const events = table.merging ? await deltas(tables, table, writes) : plainEvents(writes)
  if (!table.merging) await tables.checkValues(store, events)
  for (const [key, value] of events) checkSize(store, key, value)
  return events
}

async function deltas(tables: LocalTables, table: OpenTable, writes: readonly LocalWrite[]): Promise<Events> {
  const steps = new Map<string, RowStep[]>()
  const written = new Set<string>()
  for (const { key, what, layout } of writes) {
    if (!layout.restores) written.add(key)
    getOrInsert(steps, key, () => []).push(what as RowStep)
  }
  const { store: id, incarnation } = table.store.identity
  const origin = `${id}.${incarnation}`
  const out: Events = []
  const rows = [...steps.keys()]
  let answers: unknown[] = []
  for (const [i, row] of rows.entries()) {
    if (answers.length === 0)
      answers = (
        await table.views.getAll(rowsViewName, rows.slice(i, i + knobs.localPageRows), knobs.localPageBytes)
      ).reverse()
    const list = steps.get(row)!
    const answer = answers.pop() as RowAnswer | undefined
    const before = answer === undefined ? undefined : stateCells(answer)
    const seen = before === undefined ? 0 : newestTimestamp(before)
    const now = () => tables.newTime(origin, seen, cellToleranceMicros / 2)
    const isSeed = before === undefined && list.length === 1 && !written.has(row)
    const time = isSeed ? () => seedTime(now().timestamp) : now
    const delta = deltaOf(before, list, time)
    if (delta === 'taken') {
      const mayRetry = writes.find(({ key }) => key === row)!.isConditional
      throw new DbError(
        mayRetry ? 'serialization_failure' : 'unique_violation',
        `a row with key (${row}) already exists in "${table.name}"`,
        {
          hint: 'It was inserted concurrently. Retry the transaction.',
        },
      )
    }
    if (delta !== undefined) out.push([tables.newKey(), JSON.stringify(rowEvent(row, delta))])
  }
  return out
}

/** What a store would refuse after the commit is refused before. */
function checkSize(store: string, key: string, value: string): void {
  // A character is at most three bytes.
  if (value.length * 3 <= maxEventBytes) return
  const bytes = encoder.encode(value).length
  if (bytes <= maxEventBytes) return
  throw new DbError(
    'event_too_large',
    `row ${key} of "${store}" is too large: ${bytes} bytes, maximum ${maxEventBytes}`,
    {
      hint: 'Store large values elsewhere, or split them across rows.',
    },
  )
}

function plainEvents(writes: readonly LocalWrite[]): Events {
  return writes.map(({ key, what }) => [key, decoder.decode(what as Uint8Array)])
}
