/** The table behind a collection or a key-value namespace, which is created on first use. */
import { DbError } from '../../base/index.ts'
import type { AnyRow, Queryable, QueryResult } from '../client.ts'
import { quoteIdentifier } from '../values/values.ts'

export const maxNameBytes = 63

export function quoteLiteral(text: string): string {
  if (text.includes('\0')) throw new DbError('invalid_parameter_value', 'a name or option contains a NUL character')
  return `E'${text.replace(/['\\]/g, '$&$&')}'`
}

export function checkName(name: unknown, what: string): void {
  if (typeof name === 'string' && name !== '' && !name.includes('\0') && Buffer.byteLength(name) <= maxNameBytes) return
  throw new DbError('invalid_name', `${what} must be a string of 1 to ${maxNameBytes} bytes without NUL`)
}

export interface TableDefinition {
  /** What follows the name in CREATE TABLE. */
  readonly body: string
  /** A column that the table must have, which tells it from an unrelated table. */
  readonly column: string
  /** Surrounds CREATE TABLE with statements that must commit together with it. */
  script?(create: string): string
  /** An expression over the table's row `c` of pg_class, which is read with its storage parameters. */
  readonly fact?: string
  /** Adds fields to a statement's error. */
  annotate?(error: DbError): void
  /** Applies the handle's options to the table. */
  configure(parameters: readonly string[], fact: unknown): Promise<void>
}

const inspect = (fact = 'null'): string => `select ${fact} as fact, coalesce(c.reloptions, '{}') as parameters,
  exists (select from pg_catalog.pg_attribute a where a.attrelid = c.oid and a.attname = $2) as fits
  from pg_catalog.pg_class c where c.oid = pg_catalog.to_regclass($1)`

export class ModelTable {
  /** The quoted name. */
  readonly name: string
  readonly #db: Queryable
  readonly #definition: TableDefinition
  #ready: Promise<void> | undefined

  constructor(db: Queryable, name: string, definition: TableDefinition) {
    checkName(name, 'the name')
    // Elsewhere in the client a dot separates the schema from the table.
    if (name.includes('.'))
      throw new DbError('invalid_name', `the name "${name}" contains a dot`, {
        hint: 'Choose a schema with search_path.',
      })
    this.name = quoteIdentifier(name)
    this.#db = db
    this.#definition = definition
  }

  get inTransaction(): boolean {
    return !('begin' in this.#db)
  }

  ready(): Promise<void> {
    this.#ready ??= this.#open().catch((error) => {
      this.#ready = undefined
      throw error
    })
    return this.#ready
  }

  async #open(): Promise<void> {
    const { body, column, script, fact } = this.#definition
    const read = async (): Promise<AnyRow | undefined> =>
      (await this.#db.query(inspect(fact), [this.name, column])).rows[0]
    let found = await read()
    if (found === undefined) {
      let failure: unknown
      if (script === undefined) await this.#db.query(`create table if not exists ${this.name} ${body}`)
      else await this.#db.script(script(`create table ${this.name} ${body}`)).catch((error) => (failure = error))
      // Another client may have created the table meanwhile.
      found = await read().catch((error) => Promise.reject(failure ?? error))
      if (found === undefined && failure !== undefined) throw failure
    }
    this.#requireFit(found)
    await this.#definition.configure(found.parameters, found.fact)
  }

  async query<Row = AnyRow>(text: string, values?: readonly unknown[]): Promise<QueryResult<Row>> {
    await this.ready()
    try {
      return await this.#db.query<Row>(text, values)
    } catch (error) {
      throw this.#noted(error)
    }
  }

  async *cursor<Row = AnyRow>(text: string, values: readonly unknown[]): AsyncIterableIterator<Row> {
    await this.ready()
    try {
      yield* this.#db.cursor<Row>(text, values)
    } catch (error) {
      throw this.#noted(error)
    }
  }

  /** Drops the table, if there is one, together with what the further statements drop. The next call creates it again. */
  async drop(further: string): Promise<void> {
    const [found] = (await this.#db.query(inspect(), [this.name, this.#definition.column])).rows
    if (found !== undefined) {
      this.#requireFit(found)
      await this.#db.script(`drop table if exists ${this.name}; ${further}`)
    }
    this.#ready = undefined
  }

  #requireFit(found: AnyRow | undefined): asserts found is AnyRow {
    if (!found?.fits)
      throw new DbError(
        'wrong_object_type',
        `relation ${this.name} exists and has no column "${this.#definition.column}"`,
        {
          hint: 'Choose another name.',
        },
      )
  }

  /** After a DROP TABLE or a rolled-back creation, the next call creates the table again. */
  #noted(error: unknown): unknown {
    if (error instanceof DbError && error.code === 'undefined_table') this.#ready = undefined
    if (error instanceof DbError) this.#definition.annotate?.(error)
    return error
  }
}

/** Rows that are fetched in batches by a loop, or all at once by `toArray`. Each use runs the query. */
export interface Results<T> extends AsyncIterable<T> {
  toArray(): Promise<T[]>
}

export interface Statement {
  readonly text: string
  readonly values: readonly unknown[]
}

export function resultsOf<T>(table: ModelTable, plan: () => Promise<Statement>, map: (row: AnyRow) => T): Results<T> {
  return {
    async toArray() {
      const { text, values } = await plan()
      return (await table.query(text, values)).rows.map(map)
    },
    async *[Symbol.asyncIterator]() {
      const { text, values } = await plan()
      for await (const row of table.cursor(text, values)) yield map(row)
    },
  }
}

/** Collects a statement's parameters. */
export class Parameters {
  readonly values: unknown[] = []

  /** Returns the placeholder. */
  add(value: unknown, type: string): string {
    return `$${this.values.push(value)}::${type}`
  }

  /** Returns a LIMIT or OFFSET clause, or nothing for undefined. */
  count(clause: 'limit' | 'offset', count: number | undefined): string {
    if (count === undefined) return ''
    if (Number.isSafeInteger(count) && count >= 0) return ` ${clause} ${this.add(count, 'int8')}`
    throw new DbError(
      'invalid_parameter_value',
      `${clause === 'limit' ? clause : 'skip'} must be a non-negative integer`,
    )
  }
}
