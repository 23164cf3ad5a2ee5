/**
 * A live query as an async iterator. It keeps two results, the newest and the one that its consumer saw last, so a slow
 * consumer skips results instead of queueing them.
 */
import { DbError } from '../../base/index.ts'
import { withCallerStack } from '../caller-stack.ts'
import type { AnyRow, LiveChange, LiveOptions, LiveQuery, LiveResult } from '../client.ts'
import { RowMaker } from '../values/rows.ts'
import { applyEdits, type Edit } from './edits.ts'
import { ForwardedQuery, type ResultSink } from './forwarded-query.ts'

/** A row of the server's message. An update keeps the id, within one subscription. */
export interface SentRow {
  readonly id: number
  readonly values: readonly (string | null)[]
}

export type Columns = readonly (readonly [name: string, type: number])[]

/** Converts rows from their text form, as an ORM does. Returns one value for each. */
export interface RowMapper<Row> {
  (columns: Columns, rows: readonly SentRow['values'][]): Promise<readonly Row[]>
  /** A slower equivalent that keeps less memory between its calls. */
  readonly compact?: RowMapper<Row>
}

/** The new result, as rows and as runs `[start, count]` of the previous one. The first message has the header. */
export interface LiveMessage {
  readonly strategy?: 'incremental' | 'rerun'
  readonly columns?: Columns
  /** The server is late with the next result. */
  readonly stale?: boolean
  readonly rows: readonly Edit<SentRow>[]
}

/** `columns` is the header's, as JSON. */
type Maker = RowMaker<{ name: string; dataTypeID: number }> & { readonly columns: string }

interface Entry<Row> extends SentRow {
  /** Changes with each header, after which ids start over. */
  readonly maker: Maker
  row: Row | undefined
  /** The mapper's result. It becomes `row` unless an equal row has been shown. */
  mapped?: Row
  /** The number of the last result that had it. */
  shownIn: number
}

export type Consumer = Pick<LiveResults, 'receive' | 'setStale' | 'fail' | 'close'>

export interface LiveSource {
  /** Subscribes. Called at most once. */
  start(consumer: Consumer): void
  stop(): Promise<void>
}

interface Waiter<Row> {
  resolve(result: IteratorResult<LiveResult<Row>>): void
  reject(error: unknown): void
}

const maxLinearSearches = 16
const done = { done: true, value: undefined } as const

export class LiveResults<Row = AnyRow> implements LiveQuery<Row> {
  strategy: LiveMessage['strategy']
  readonly #source: LiveSource
  readonly #signal: AbortSignal | undefined
  readonly #waiters: Waiter<Row>[] = []
  readonly #map: RowMapper<Row> | undefined
  readonly #onStale: LiveOptions['onStale']
  #isStale = false
  #isMapping = false
  #maker: Maker | undefined
  #newest: readonly Entry<Row>[] = []
  #position = '0/0'
  #isFresh = false
  #shown: readonly Entry<Row>[] = []
  #results = 0
  #started = false
  /** Thrown by the next call, once. */
  #failure: { readonly error: unknown } | undefined
  #closing: Promise<void> | undefined

  constructor(source: LiveSource, { signal, onStale }: LiveOptions, map?: RowMapper<Row>) {
    this.#onStale = onStale
    this.#map = map
    this.#source = source
    this.#signal = signal
  }

  /** Starts the query for a sink, instead of iterating it. */
  forwardTo(sink: ResultSink): ForwardedQuery {
    return new ForwardedQuery(this.#source, this.#map?.compact ?? this.#map, sink)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<LiveResult<Row>>> {
    if (!this.#started && this.#closing === undefined) {
      this.#started = true
      this.#signal?.addEventListener('abort', this.#abort)
      if (this.#signal?.aborted) this.#abort()
      else this.#source.start(this)
    }
    const waiter = Promise.withResolvers<IteratorResult<LiveResult<Row>>>()
    this.#waiters.push(waiter)
    this.#serve()
    try {
      return await waiter.promise
    } catch (error) {
      throw withCallerStack(error)
    }
  }

  async return(): Promise<IteratorResult<LiveResult<Row>>> {
    await this.close()
    return done
  }

  close(): Promise<void> {
    this.#signal?.removeEventListener('abort', this.#abort)
    this.#closing ??= this.#source.stop()
    this.#newest = this.#shown = []
    this.#serve()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  fail(error: unknown): void {
    if (this.#closing !== undefined) return
    this.#failure = { error }
    void this.close()
  }

  setStale(isStale: boolean): void {
    if (isStale === this.#isStale || this.#maker === undefined || this.#closing !== undefined) return
    this.#isStale = isStale
    try {
      this.#onStale?.(isStale)
    } catch (error) {
      this.fail(error)
    }
  }

  receive(position: string, { strategy, columns, rows, stale = false }: LiveMessage): void {
    if (columns !== undefined) {
      this.strategy = strategy
      const fields = columns.map(([name, dataTypeID]) => ({ name, dataTypeID }))
      this.#maker = Object.assign(new RowMaker(fields, 'objects'), { columns: JSON.stringify(columns) })
    }
    const maker = this.#maker!
    this.#newest = applyEdits(this.#newest, rows, ({ id, values }) => ({
      id,
      values,
      maker,
      row: undefined,
      shownIn: -1,
    }))
    // After a failover, a node whose clock is behind may report an earlier position for a result that is no older.
    if (isLater(position, this.#position)) this.#position = position
    this.#isFresh = true
    this.#serve()
    this.setStale(stale)
  }

  readonly #abort = (): void =>
    this.fail(new DbError('query_canceled', 'the live query was canceled', { cause: this.#signal!.reason }))

  #serve(): void {
    if (this.#waiters.length === 0) return
    if (this.#closing !== undefined) {
      if (this.#failure !== undefined) this.#waiters.shift()!.reject(this.#failure.error)
      this.#failure = undefined
      for (const waiter of this.#waiters.splice(0)) waiter.resolve(done)
    } else if (this.#isFresh && !this.#isMapping) {
      this.#isFresh = false
      if (this.#map === undefined) this.#show(this.#newest, this.#position)
      else this.#mapAndShow(this.#map, this.#newest, this.#position).catch((error: unknown) => this.fail(error))
    }
  }

  async #mapAndShow(map: RowMapper<Row>, entries: readonly Entry<Row>[], position: string): Promise<void> {
    const added = entries.filter(({ shownIn }) => shownIn < 0)
    this.#isMapping = true
    const rows =
      added.length === 0
        ? []
        : await map(
            JSON.parse(added[0].maker.columns),
            added.map(({ values }) => values),
          )
    this.#isMapping = false
    for (const [i, entry] of added.entries()) entry.mapped = rows[i]
    if (this.#closing === undefined) this.#show(entries, position)
    this.#serve()
  }

  /** Gives the first waiter a result with its changes, unless it equals the last one shown. */
  #show(entries: readonly Entry<Row>[], position: string): void {
    const [before, previous] = [this.#shown, this.#results++]
    const added: Entry<Row>[] = []
    for (const entry of entries) {
      if (entry.shownIn !== previous) added.push(entry)
      entry.shownIn = this.#results
    }
    const changes = changesBetween(
      before.filter(({ shownIn }) => shownIn === previous),
      added,
    )
    const rows = entries.map(({ row }) => row!)
    this.#shown = entries
    const isSame = previous > 0 && changes.length === 0 && rows.every((row, i) => row === before[i].row)
    if (!isSame) this.#waiters.shift()!.resolve({ done: false, value: { rows, changes, position } })
  }
}

/** Compares LSNs, whose halves have no leading zeros. */
function isLater(a: string, b: string): boolean {
  const split = a.indexOf('/')
  const highOrder = split - b.indexOf('/')
  if (highOrder !== 0) return highOrder > 0
  return a.length === b.length || a.slice(0, split) !== b.slice(0, split) ? a > b : a.length > b.length
}

/** Gives each added entry its row. One that equals a removed entry takes over that row object, and is no change. */
function changesBetween<Row>(removed: readonly Entry<Row>[], added: readonly Entry<Row>[]): LiveChange<Row>[] {
  const gone = new Map<number, Entry<Row>>()
  for (const entry of removed) gone.set(entry.id, entry)
  const changes: LiveChange<Row>[] = []
  const unmatched: Entry<Row>[] = []
  for (const entry of added) {
    const old = gone.get(entry.id)
    if (old?.maker !== entry.maker) unmatched.push(entry)
    else {
      gone.delete(entry.id)
      if (hasSameValues(entry, old)) entry.row = old.row
      else changes.push({ type: 'update', old: old.row!, new: parse(entry) })
    }
  }
  const takeTwin = twinsAmong(gone, unmatched.length)
  for (const entry of unmatched) {
    entry.row = takeTwin(entry)?.row
    if (entry.row === undefined) changes.push({ type: 'insert', new: parse(entry) })
  }
  if (gone.size === 0) return changes
  const deletes: LiveChange<Row>[] = []
  for (const { row } of gone.values()) deletes.push({ type: 'delete', old: row! })
  return deletes.concat(changes)
}

function hasSameValues({ values }: SentRow, other: SentRow): boolean {
  for (let i = 0; i < values.length; i++) if (values[i] !== other.values[i]) return false
  return true
}

/** Returns a function that removes and returns an entry with the same columns and values. Many searches use a hash table. */
function twinsAmong<Row>(
  gone: Map<number, Entry<Row>>,
  searches: number,
): (entry: Entry<Row>) => Entry<Row> | undefined {
  const contentOf = ({ values }: SentRow): string => JSON.stringify(values)
  const byContent = searches > maxLinearSearches ? Map.groupBy(gone.values(), contentOf) : undefined
  return (entry) => {
    const candidates = byContent?.get(contentOf(entry))?.splice(0, 1) ?? (byContent ? [] : gone.values())
    for (const twin of candidates)
      if (hasSameValues(entry, twin) && twin.maker.columns === entry.maker.columns && gone.delete(twin.id)) return twin
    return undefined
  }
}

function parse<Row>(entry: Entry<Row>): Row {
  const { maker, values, mapped } = entry
  if (mapped !== undefined) return (entry.row = mapped)
  return (entry.row = maker.parse(values) as Row)
}
