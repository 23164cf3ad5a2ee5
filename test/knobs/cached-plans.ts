/** Runs each statement of a script as a prepared statement with several sets of parameters, and records what it does. */
import pg from 'pg'
import { DbError } from '../../src/base/index.ts'
import { parse } from '../../src/sql/parse/parser.ts'
import { isQuery } from '../../src/sql/session/statements/statements.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { rounded } from '../sql/differential/compare.ts'
import { otherValues, parameterize } from './parameters.ts'
import { tableContents, withoutChance } from './servers.ts'

function statementsOf(paragraph: string): { sql: string; kind: string }[] {
  try {
    return parse(paragraph).map(({ node, start, length }) => ({
      sql: paragraph.slice(start, start + length),
      kind: Object.keys(node)[0],
    }))
  } catch (error) {
    if (error instanceof DbError) return []
    throw error
  }
}

function errorLines(error: unknown): string[] {
  if (!(error instanceof pg.DatabaseError)) throw error
  return [`ERROR ${error.code}${error.code === 'XX000' ? `: ${error.message}` : ''}`]
}

export class PreparedRuns {
  /** The rows, notices, error and changed tables of each execution. */
  readonly outcomes: string[] = []
  readonly #client: pg.Client
  readonly #seed: string
  /** Words of statements that might not end with other values. Routines with an open loop are added. */
  readonly #unbounded = new Set(['recursive', 'pg_sleep'])
  #notices: string[] = []
  #status = 'I'

  constructor(client: pg.Client, seed: string) {
    this.#client = client
    this.#seed = seed
    client.on('notice', ({ message }) => this.#notices.push(`NOTICE: ${message}`))
    client.connection.prependListener('readyForQuery', ({ status }) => (this.#status = status))
  }

  /** Runs each statement as written, after its prepared executions have been rolled back. */
  async run(paragraph: string): Promise<void> {
    for (const { sql, kind } of statementsOf(paragraph)) {
      const looping = /function (\w+).*\b(while|exit|pg_sleep)\b/s.exec(sql.toLowerCase())
      if (looping !== null) this.#unbounded.add(looping[1])
      if (isQuery(kind) && this.#status !== 'E') await this.#vary(sql)
      // The driver reports an error before the transaction status has arrived.
      await this.#client.query(sql).catch(() => this.#client.query(''))
    }
  }

  async #vary(sql: string): Promise<void> {
    const { text, values: own } = parameterize(sql)
    const random = new SimRandom(`${this.#seed}/${sql}`)
    const name = `varied ${this.outcomes.length}`
    const [begin, undo] =
      this.#status === 'I' ? ['begin', 'rollback'] : ['savepoint varied', 'rollback to varied; release varied']
    const isUnbounded = sql
      .toLowerCase()
      .split(/\W+/)
      .some((word) => this.#unbounded.has(word))
    const other = () => (isUnbounded ? [...own] : otherValues(own, random))
    for (const values of own.length === 0 ? [[], []] : [other(), [...own], other()]) {
      await this.#client.query(sql.includes('random(') ? `${begin}; select setseed(0)` : begin)
      const lines = await this.#execute({ name, text, values }).catch(errorLines)
      await this.#client.query(undo)
      this.outcomes.push([text, JSON.stringify(values), '--', ...lines].join('\n'))
    }
  }

  async #execute(query: pg.QueryConfig): Promise<string[]> {
    this.#notices = []
    const { command, rowCount, rows, fields } = await this.#client.query({ ...query, rowMode: 'array' })
    const lines = rows.map((row) => JSON.stringify(row.map((cell, i) => rounded(cell, fields[i].dataTypeID))))
    const writes = /\b(insert|update|delete)\b/i.test(query.text)
    const words = new Set(query.text.split(/[\s(),]+/))
    return [
      `${command} ${rowCount}`,
      ...[...lines, ...this.#notices].map(withoutChance).sort(),
      ...(writes ? await tableContents(this.#client, (table) => words.has(table)).catch(errorLines) : []),
    ]
  }
}
