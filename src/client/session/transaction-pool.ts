/** The part of a node-postgres pool that ORMs use, over one transaction of the client. Their transactions become savepoints. */
import { DbError } from '../../base/index.ts'
import { type DriverQuery, driverRows, type TypeParsers } from '../live/driver-replay.ts'
import type { ChannelTransaction } from './transaction.ts'

export interface Driver {
  readonly types: TypeParsers
  prepareValue(value: unknown): unknown
  readonly DatabaseError: new (message: string, length: number, name: 'error') => Error
}

const savepoints: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^\s*(begin|start\s+transaction)\b[^;]*;?\s*$/i, ['SAVEPOINT orm']],
  [/^\s*(commit|end)(\s+(work|transaction))?[\s;]*$/i, ['RELEASE SAVEPOINT orm']],
  [/^\s*(rollback|abort)(\s+(work|transaction))?[\s;]*$/i, ['ROLLBACK TO SAVEPOINT orm', 'RELEASE SAVEPOINT orm']],
]

const originals = new WeakMap<object, DbError>()

/** Returns the database's error, if an ORM has thrown or wrapped one of these pools' errors. Otherwise returns its argument. */
export function originalError(error: unknown): unknown {
  const { cause } = (error ?? {}) as Error
  return originals.get(error as object) ?? originals.get(cause as object) ?? error
}

export class TransactionPool {
  readonly #tx: ChannelTransaction
  readonly #driver: Driver

  constructor(tx: ChannelTransaction, driver: Driver) {
    this.#tx = tx
    this.#driver = driver
  }

  async query(query: DriverQuery, given?: readonly unknown[]): Promise<object> {
    const { text, values = [] } = typeof query === 'string' ? { text: query } : query
    const { types, prepareValue, DatabaseError } = this.#driver
    if (typeof query === 'object' && 'submit' in query)
      throw new DbError('feature_not_supported', "a transaction's pool has no cursors", { hint: 'Use tx.cursor().' })
    try {
      const [first, second] = savepoints.find(([pattern]) => pattern.test(text))?.[1] ?? [text]
      const prepared = (given ?? values).map((value) => prepareValue(value))
      const result = await this.#tx.queryText(first, prepared)
      if (second !== undefined) await this.#tx.queryText(second, [])
      const columns = result.fields.map(({ name, dataTypeID }) => [name, dataTypeID] as const)
      return { ...result, rows: driverRows(query, types, columns, result.rows) }
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      const { message, sqlstate, detail, hint, schema, table, column, constraint } = error
      const fields = { code: sqlstate, severity: 'ERROR', detail, hint, schema, table, column, constraint }
      const converted = Object.assign(new DatabaseError(message, 0, 'error'), fields, { cause: error })
      originals.set(converted, error)
      throw converted
    }
  }

  /** The pool is its own only connection, and lives as long as the transaction. */
  async connect(): Promise<this> {
    return this
  }

  release(): void {}

  async end(): Promise<void> {}

  /** It emits no events: a lost connection fails the statement. */
  readonly on = (): this => this
  readonly off = this.on
  readonly removeListener = this.on
}
