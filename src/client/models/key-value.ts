/** A key-value namespace, stored as the table `(key text PRIMARY KEY, value jsonb)`. */
import { DbError } from '../../base/index.ts'
import { isPlainObject, jsonOf, readJson } from '../../encoding/json.ts'
import { invalid } from '../../models/documents/paths.ts'
import type { ChangeOptions, ChangeStream, Client, Queryable } from '../client.ts'
import { checkOptions } from '../options.ts'
import { ModelTable, Parameters, quoteLiteral, type Results, resultsOf } from './model-table.ts'

/** An interval such as '30 minutes', or milliseconds. */
export type Ttl = string | number

export interface KeyValueOptions {
  /** The lifetime of a key whose `put` gives none. Default: unlimited. */
  readonly ttl?: Ttl
  readonly compression?: 'lz4' | 'snappy' | 'zstd' | 'none'
  /** Default: 'consensus', or the mode of the existing table. */
  readonly replication?: 'consensus' | 'quorum'
}

export interface PutOptions {
  readonly ttl?: Ttl
}

export type BatchOperation<V> =
  | { readonly type: 'put'; readonly key: string; readonly value: V; readonly ttl?: Ttl }
  | { readonly type: 'delete'; readonly key: string }

export interface ScanOptions {
  readonly prefix?: string
  /** Inclusive. */
  readonly start?: string
  /** Exclusive. */
  readonly end?: string
  readonly reverse?: boolean
  readonly limit?: number
}

export interface Entry<V> {
  readonly key: string
  readonly value: V
}

export interface WatchOptions extends Pick<ChangeOptions, 'after' | 'signal'> {
  readonly key?: string
  readonly prefix?: string
}

/** `position` can be passed as `after`. A 'clear' is a TRUNCATE of the table. */
export type KeyChange<V> = { readonly position: string } & (
  | { readonly type: 'put'; readonly key: string; readonly value: V }
  | { readonly type: 'delete'; readonly key: string; readonly value?: undefined }
  | { readonly type: 'clear'; readonly key?: undefined; readonly value?: undefined }
)

export interface Watch<V> extends AsyncIterable<KeyChange<V>>, AsyncDisposable {
  close(): Promise<void>
}

/** A statement takes at most 65,535 parameters. */
const maxBatch = 10_000

/** UTF-8 would turn different lone surrogates into one key. */
function checkedKey(key: string): string {
  if (typeof key === 'string' && key.isWellFormed() && !key.includes('\0')) return key
  throw invalid('a key must be a well-formed string without NUL')
}

/** Bytes are stored as an object with only this key. It is not Extended JSON's, which programs may have stored as such. */
const bytesKey = '$lattice.bytes'

function storedJson(value: unknown): string {
  const bytes = value instanceof ArrayBuffer ? new Uint8Array(value) : value
  if (bytes instanceof Uint8Array) return `{"${bytesKey}": "${Buffer.from(bytes).toString('base64')}"}`
  if (isPlainObject(value) && bytesKey in value) throw invalid(`the field name "${bytesKey}" is reserved`)
  return jsonOf(value)
}

function decoded<V>(stored: unknown): V {
  const base64 = isPlainObject(stored) ? stored[bytesKey] : undefined
  return (typeof base64 === 'string' ? Buffer.from(base64, 'base64') : stored) as V
}

function intervalOf(ttl: Ttl): string {
  const isPositive =
    typeof ttl === 'number' ? ttl > 0 && Number.isFinite(ttl) : /^[^-]*[1-9][^-]*$/.test(ttl) && !/ago/i.test(ttl)
  if (!isPositive) throw invalid(`ttl must be a positive interval or number of milliseconds, not ${ttl}`)
  return typeof ttl === 'number' ? `${ttl.toFixed(3)} milliseconds` : ttl
}

/** The least string above all strings with the prefix, in code point order. */
function prefixEnd(prefix: string): string | undefined {
  const points = Array.from(prefix.replace(/\u{10ffff}+$/u, ''), (character) => character.codePointAt(0)!)
  const last = points.pop()
  return last === undefined ? undefined : String.fromCodePoint(...points, last === 0xd7ff ? 0xe000 : last + 1)
}

export class KeyValue<V = unknown> {
  readonly name: string
  readonly #db: Queryable | Client
  readonly #table: ModelTable
  #isQuorum = false
  /** The texts of the two commonest statements. A string that is built once is also hashed once. */
  readonly #get: string
  #plainPut: string | undefined

  constructor(db: Queryable, name: string, options: KeyValueOptions = {}) {
    checkOptions(options, ['ttl', 'compression', 'replication'], 'key-value')
    const { ttl, compression, replication = 'consensus' } = options
    if (replication !== 'consensus' && replication !== 'quorum')
      throw invalid(`replication must be 'consensus' or 'quorum', not '${replication}'`)
    const wanted = Object.entries({ ttl: ttl === undefined ? ttl : intervalOf(ttl), compression }).filter(
      (entry): entry is [string, string] => entry[1] !== undefined,
    )
    const list = (entries: Iterable<[string, string]>): string =>
      Array.from(entries, ([key, value]) => `${key} = ${quoteLiteral(value)}`).join(', ')
    const base: [string, string] = replication === 'quorum' ? ['replication', 'quorum'] : ['ttl', 'infinity']
    const body = `(key text collate "C" primary key, value jsonb not null) with (${list(new Map([base, ...wanted]))})`
    const configure = async (stored: readonly string[]): Promise<void> => {
      this.#isQuorum = stored.includes('replication=quorum')
      this.#plainPut = undefined
      if (options.replication !== undefined && this.#isQuorum !== (replication === 'quorum'))
        throw new DbError('feature_not_supported', `cannot change the replication mode of "${name}"`)
      const changed = wanted.filter(([key, value]) => !stored.includes(`${key}=${value}`))
      if (changed.length > 0) await db.query(`alter table ${this.#table.name} set (${list(changed)})`)
    }
    this.name = name
    this.#db = db
    this.#table = new ModelTable(db, name, { body, column: 'value', configure })
    this.#get = `select value from ${this.#table.name} where key = $1`
  }

  /** Creates the table and applies the options. Every other method does so on first use. */
  ready(): Promise<void> {
    return this.#table.ready()
  }

  /** Returns undefined for a missing or expired key. */
  async get(key: string): Promise<V | undefined> {
    return decoded((await this.#table.query(this.#get, [checkedKey(key)])).rows[0]?.value)
  }

  /**
   * Reads the keys in one statement, and returns their values in the same order.
   *
   *   const [ada, bob] = await sessions.getMany(['user/ada', 'user/bob'])
   */
  async getMany(keys: readonly string[]): Promise<(V | undefined)[]> {
    if (!Array.isArray(keys)) throw invalid('getMany needs an array of keys')
    const text = `select key, value from ${this.#table.name} where key = any ($1::text[])`
    const { rows } = await this.#table.query(text, [Array.from(keys, checkedKey)])
    const found = new Map(rows.map(({ key, value }) => [key, value]))
    return keys.map((key) => decoded(found.get(key)))
  }

  /**
   * Restarts a key's lifetime, or makes it unlimited with null. Returns whether the key existed.
   *
   *   await sessions.expire('user/ada', '30 minutes')
   */
  async expire(key: string, ttl: Ttl | null): Promise<boolean> {
    if (ttl === undefined) throw invalid('expire needs a ttl, or null for no expiry')
    await this.ready()
    this.#requireConsensus('expire')
    const parameters = new Parameters()
    const expiry = ttl === null ? 'null' : this.#expiry(parameters, { ttl })
    const text = `update ${this.#table.name} set expires_at = ${expiry} where key = ${parameters.add(checkedKey(key), 'text')}`
    return (await this.#table.query(text, parameters.values)).rowCount > 0
  }

  /**
   * Sets a key's value, and restarts its lifetime.
   *
   *   await sessions.put('ada', { theme: 'dark' }, { ttl: '30 minutes' })
   */
  async put(key: string, value: V, options: PutOptions = {}): Promise<void> {
    await this.ready()
    const parameters = new Parameters()
    const row = this.#row(parameters, key, value, options)
    const text = options.ttl === undefined ? (this.#plainPut ??= this.#upsert([row])) : this.#upsert([row])
    await this.#table.query(text, parameters.values)
  }

  /** Returns whether the key existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#table.query(`delete from ${this.#table.name} where key = $1`, [checkedKey(key)])).rowCount > 0
  }

  /**
   * Applies the operations in one statement. The last operation on a key wins.
   *
   *   await stock.batch([{ type: 'put', key: 'a', value: 1 }, { type: 'delete', key: 'b' }])
   */
  async batch(operations: readonly BatchOperation<V>[]): Promise<void> {
    await this.ready()
    const parameters = new Parameters()
    const rows: string[] = []
    const deleted: string[] = []
    if (!Array.isArray(operations)) throw invalid('a batch must be an array of operations')
    if (operations.length > maxBatch)
      throw new DbError('program_limit_exceeded', `a batch has more than ${maxBatch} operations`, {
        hint: 'Run several batches in one transaction.',
      })
    for (const operation of operations) {
      checkOptions(operation, ['type', 'key', 'value', 'ttl'], 'batch')
      const { type } = operation
      if (type !== 'put' && type !== 'delete') throw invalid(`unknown batch operation "${type}"`)
    }
    for (const operation of new Map(operations.map((one) => [checkedKey(one.key), one])).values()) {
      if (operation.type === 'delete') deleted.push(operation.key)
      else rows.push(this.#row(parameters, operation.key, operation.value, { ttl: operation.ttl }))
    }
    const remove = `delete from ${this.#table.name} where key = any (${parameters.add(deleted, 'text[]')})`
    await this.#table.query(
      rows.length === 0 ? remove : `with removed as (${remove}) ${this.#upsert(rows)}`,
      parameters.values,
    )
  }

  /**
   * Returns entries in the order of their keys' code points.
   *
   *   for await (const { key, value } of sessions.scan({ prefix: 'user/' })) console.log(key, value)
   */
  scan(options: ScanOptions = {}): Results<Entry<V>> {
    const plan = async () => {
      checkOptions(options, ['prefix', 'start', 'end', 'reverse', 'limit'], 'scan')
      const { prefix, start, end, reverse, limit } = options
      const parameters = new Parameters()
      const bound = (sign: string, key: string | undefined): string =>
        key === undefined ? '' : ` and key ${sign} ${parameters.add(checkedKey(key), 'text')}`
      const where = bound('>=', prefix) + bound('<', prefixEnd(prefix ?? '')) + bound('>=', start) + bound('<', end)
      const order = `order by key${reverse ? ' desc' : ''}${parameters.count('limit', limit)}`
      return {
        text: `select key, value from ${this.#table.name} where true${where} ${order}`,
        values: parameters.values,
      }
    }
    return resultsOf(this.#table, plan, ({ key, value }) => ({ key, value: decoded<V>(value) }))
  }

  /**
   * Writes `value` if the key holds `expected`, and returns whether it did. On both sides undefined means absent.
   *
   *   const acquired = await locks.compareAndSet('leader', undefined, 'node-1', { ttl: 10_000 })
   */
  async compareAndSet(
    key: string,
    expected: V | undefined,
    value: V | undefined,
    options: PutOptions = {},
  ): Promise<boolean> {
    await this.ready()
    this.#requireConsensus('compareAndSet')
    if (expected === undefined && value === undefined) return (await this.get(key)) === undefined
    const json = expected === undefined ? undefined : storedJson(expected)
    if (await this.#swap(key, json, value, options)) return true
    if (json === undefined || !/\d(\.\d|e-)/.test(json)) return false
    // A stored fraction may have more digits than the number that `get` returned for it.
    const text = `select value::text from ${this.#table.name} where key = $1`
    const stored: string | undefined = (await this.#table.query(text, [key])).rows[0]?.value
    if (stored === undefined) return false
    const same = await this.#table.query('select where $1::jsonb = $2::jsonb', [jsonOf(readJson(stored)), json])
    return same.rowCount > 0 && this.#swap(key, stored, value, options)
  }

  /** @param expected JSON text */
  async #swap(key: string, expected: string | undefined, value: V | undefined, options: PutOptions): Promise<boolean> {
    const { name } = this.#table
    const parameters = new Parameters()
    let text: string
    if (expected === undefined)
      text = `${this.#insert([this.#row(parameters, key, value, options)])} on conflict do nothing`
    else {
      const where = `key = ${parameters.add(checkedKey(key), 'text')} and value = ${parameters.add(expected, 'jsonb')}`
      text =
        value === undefined
          ? `delete from ${name} where ${where}`
          : `update ${name} set value = ${parameters.add(storedJson(value), 'jsonb')}, expires_at = ${this.#expiry(parameters, options)} where ${where}`
    }
    return (await this.#table.query(text, parameters.values)).rowCount > 0
  }

  /**
   * Adds to a number and returns the sum. A missing key counts as 0, and only then does `ttl` apply.
   *
   *   const requests = await limits.increment('ada', 1, { ttl: '1 minute' })
   */
  async increment(key: string, by = 1, options: PutOptions = {}): Promise<number> {
    await this.ready()
    this.#requireConsensus('increment')
    if (typeof by !== 'number') throw invalid('increment needs a number')
    const parameters = new Parameters()
    const text = `${this.#insert([this.#row(parameters, key, by, options)])} on conflict (key)
      do update set value = to_jsonb(t.value::numeric + excluded.value::numeric) returning value`
    return (await this.#table.query(text, parameters.values)).rows[0].value
  }

  /**
   * Follows committed changes. No commit that starts after the promise resolves is missed.
   *
   *   for await (const change of await settings.watch({ prefix: 'flags/' })) console.log(change.type, change.key)
   */
  async watch(options: WatchOptions = {}): Promise<Watch<V>> {
    checkOptions(options, ['key', 'prefix', 'after', 'signal'], 'watch')
    if (!('changes' in this.#db))
      throw new DbError('active_sql_transaction', 'watch is not available in a transaction', {
        hint: 'Call it on db.kv(…).',
      })
    await this.ready()
    this.#requireConsensus('watch')
    const { key, prefix = '', ...feed } = options
    const stream = this.#db.changes<Entry<V>>(this.name, feed)
    await stream.started
    const changes = keyChanges(stream, (changed) => changed.startsWith(prefix) && (key ?? changed) === changed)
    const close = (): Promise<void> => stream.close()
    return { [Symbol.asyncIterator]: () => changes, close, [Symbol.asyncDispose]: close }
  }

  #requireConsensus(feature: string): void {
    if (!this.#isQuorum) return
    throw new DbError('feature_not_supported', `${feature} is not available for the quorum namespace "${this.name}"`, {
      hint: "Use a namespace with replication: 'consensus'.",
    })
  }

  #expiry(parameters: Parameters, options: PutOptions): string {
    checkOptions(options, ['ttl'], 'put')
    if (options.ttl === undefined) return 'default'
    this.#requireConsensus('a ttl per key')
    return `statement_timestamp() + ${parameters.add(intervalOf(options.ttl), 'interval')}`
  }

  #row(parameters: Parameters, key: string, value: unknown, options: PutOptions): string {
    const pair = `${parameters.add(checkedKey(key), 'text')}, ${parameters.add(storedJson(value), 'jsonb')}`
    const expiry = this.#expiry(parameters, options)
    return this.#isQuorum ? `(${pair})` : `(${pair}, ${expiry})`
  }

  #insert(rows: readonly string[]): string {
    return `insert into ${this.#table.name} as t (key, value${this.#isQuorum ? '' : ', expires_at'}) values ${rows.join(', ')}`
  }

  /** An INSERT into a quorum table replaces the row. */
  #upsert(rows: readonly string[]): string {
    const replace = ' on conflict (key) do update set value = excluded.value, expires_at = excluded.expires_at'
    return this.#insert(rows) + (this.#isQuorum ? '' : replace)
  }
}

async function* keyChanges<V>(
  stream: ChangeStream<Entry<V>>,
  wanted: (key: string) => boolean,
): AsyncGenerator<KeyChange<V>> {
  for await (const { type, position, new: next, old } of stream) {
    if (type === 'truncate') yield { type: 'clear', position }
    if (old !== undefined && old.key !== next?.key && wanted(old.key)) yield { type: 'delete', key: old.key, position }
    if (next !== undefined && wanted(next.key))
      yield { type: 'put', key: next.key, value: decoded(next.value), position }
  }
}
