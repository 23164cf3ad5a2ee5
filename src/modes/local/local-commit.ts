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
import { DbError, END, knobs, probe, type Step, WAIT } from '../../base/index.ts'
import { cellToleranceMicros, rowEvent } from '../../events/local-tables/row-event.ts'
import { deltaOf, type RowStep } from '../../events/local-tables/row-step.ts'
import { type RowAnswer, rowsViewName, stateCells } from '../../events/local-tables/rows-view.ts'
import type { NewEvent } from '../../events/store/index.ts'
import { newestTimestamp } from '../../replication/sync/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { OwnedTransaction } from '../../transaction/index.ts'
import type { LocalTables, OpenTable } from './local-tables.ts'
import type { LocalWrite, LocalWrites, Spill } from './local-writes.ts'
import { jsonType, maxEventBytes, type OutboxBatch, type OutboxEntry, parted } from './outbox.ts'
import { changesOf, type PublishingSession } from './publishing.ts'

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
    this.#entries = this.#writes.spills.flatMap(({ entries }) => entries.map((key) => ({ key })))
    const byStore = new Map<string, LocalWrite[]>()
    for (const w of this.#writes.all) {
      const list = byStore.get(w.store)
      if (list === undefined) byStore.set(w.store, [w])
      else list.push(w)
    }
    // All take their turns in one order: none waits for another that waits for it.
    const names = [...byStore.keys()].sort()
    const batches: OutboxBatch[] = []
    for (const name of names) {
      const writes = byStore.get(name)!
      if (!(writes[0].what instanceof Uint8Array)) this.#turns.push(await this.#tables.takeTurn(name))
      const events = await eventsOf(this.#tables, writes)
      if (events.length > 0) batches.push({ store: name, events })
    }
    if (this.#publishing !== undefined) {
      for (const batch of await changesOf(this.#publishing, this.#tx)) {
        for (const [identity, text] of batch.events) checkSize(batch.store, identity, text)
        batches.push(batch)
      }
    }
    if (batches.length === 0) return
    const parts = parted(batches)
    if (parts.length === 1 && this.#tx.overlay.empty && parts[0].origin === undefined) return this.#append(parts[0])
    const { outbox } = this.#tables
    for (const batch of parts) {
      const key = outbox.entryKey(this.#tables.newKey())
      this.#entries.push({ key, batch })
      const value = outbox.entryValue(batch)
      this.#tx.put(key, value, 0, value.length)
    }
  }

  async #append({ store: name, events }: OutboxBatch): Promise<void> {
    const { store } = await this.#tables.open(name, false)
    const all: NewEvent[] = events.map(([key, value]) => ({ key, value: encoder.encode(value), contentType: jsonType }))
    await store.append(all)
  }
}

async function eventsOf(tables: LocalTables, writes: readonly LocalWrite[]): Promise<Events> {
  const [{ store, what }] = writes
  const table = await tables.open(store, !(what instanceof Uint8Array))
  const events = table.merging ? await deltas(tables, table, writes) : plainEvents(writes)
  if (!table.merging) await tables.checkValues(store, events)
  for (const [key, value] of events) checkSize(store, key, value)
  return events
}

/** Turns a large insert's newest rows into outbox entries. It takes no turn, so a concurrent insert of the same key merges. */
export function* spill(
  x: Execution,
  tables: LocalTables,
  [writes, { store, entries }]: [LocalWrite[], Spill],
): Writing {
  probe('localInsertSpilled')
  while (writes.length > 0) {
    const events = yield* awaited(x, eventsOf(tables, writes.splice(0, knobs.localPageRows)))
    for (const batch of parted([{ store, events }])) {
      const [key, value] = [tables.outbox.entryKey(tables.newKey()), tables.outbox.entryValue(batch)]
      entries.push(key)
      x.tx.put(key, value, 0, value.length, true)
      if (x.tx.overlay.backlog) yield* awaited(x, x.tx.overlay.backlog)
    }
  }
}

async function deltas(tables: LocalTables, table: OpenTable, writes: readonly LocalWrite[]): Promise<Events> {
  const steps = new Map<string, RowStep[]>()
  for (const { key, what } of writes) {
    const own = steps.get(key)
    if (own === undefined) steps.set(key, [what as RowStep])
    else own.push(what as RowStep)
  }
  const out: Events = []
  const answers = (await table.views.getAll(rowsViewName, [...steps.keys()])).reverse()
  for (const [row, list] of steps) {
    const answer = answers.pop() as RowAnswer | undefined
    const before = answer === undefined ? undefined : stateCells(answer)
    const seen = before === undefined ? 0 : newestTimestamp(before)
    const time = () => tables.newTime(table, seen, cellToleranceMicros / 2)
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
