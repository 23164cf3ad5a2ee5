/** Runs the UPDATE programs of other nodes (plan/remote-update.ts) on the newest version of a row. */
import { DbError, TextCache } from '../../../base/index.ts'
import { hasOutOfLine } from '../../../encoding/index.ts'
import type { RowUpdate } from '../../../transaction/index.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { Execution } from '../../execute/execution.ts'
import { RowEncoder } from '../../execute/modify/row-encoder.ts'
import { RowDecoder } from '../../execute/scan/decoder.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { standaloneWriter } from '../../plan/modify/plan-modify.ts'
import type { UpdateProgram } from '../../plan/remote-update.ts'
import { plainContext, type Value } from '../../types/type.ts'
import type { Database } from './database.ts'
import { OwnSessions } from './internal-sessions.ts'

type Run = (texts: readonly (string | null)[], key: Uint8Array, row: Uint8Array) => Uint8Array | undefined

export class RemoteUpdates {
  readonly #database: Database
  readonly #compiled = new TextCache<{ readonly program: UpdateProgram; readonly run: Run }>(200, 1_000_000)
  readonly #sessions: OwnSessions

  constructor(database: Database) {
    this.#database = database
    this.#sessions = new OwnSessions(database)
  }

  /** Returns the next version, or undefined if the row no longer matches, or on an error, which the gateway will raise itself. */
  run(update: RowUpdate, key: Uint8Array, row: Uint8Array): Uint8Array | undefined {
    const text = Buffer.from(update.program).toString()
    let known = this.#compiled.get(text)
    const program = known?.program ?? (JSON.parse(text) as UpdateProgram)
    const database = this.#database
    if (!database.knows(program.database) || database.fenceOf!(program.table) !== program.fence) return undefined
    try {
      if (known === undefined) this.#compiled.set(text, (known = { program, run: this.#compile(program) }))
      return hasOutOfLine(row, 0) ? undefined : known.run(JSON.parse(Buffer.from(update.values).toString()), key, row)
    } catch (error) {
      if (error instanceof DbError) return undefined
      throw error
    }
  }

  #compile({ database, table, types, where, assignments }: UpdateProgram): Run {
    const session = this.#sessions.of(database)
    const descriptor = session.catalog.relation(table)
    if (descriptor === undefined) throw new DbError('undefined_table', `relation ${table} does not exist`)
    const builder = session.planBuilder(session.bindContext('', new ParameterTypes([...types])))
    const { writer, scope } = standaloneWriter(builder, descriptor)
    const test = where && compile(scope, where).eval
    const evals = assignments.map(([column, value]) => ({ column, value: compile(scope, value).eval }))
    const { access } = writer.options
    const columns = descriptor.columns.flatMap(({ number, dropped }) => (dropped ? [] : number))
    const decoder = RowDecoder.into(access, new Map(columns.map((number) => [number, number - 1])))
    const encoder = new RowEncoder(access, 2)
    const context = plainContext(session.types)
    // Immutable functions need no open transaction.
    const tx = session.transaction()
    session.abort()
    return (texts, key, row) => {
      const values = texts.map((text, i) =>
        text === null ? null : context.types.type(types[i]).parse(text, -1, context),
      )
      const x = new Execution(builder.registers, values, tx, session)
      builder.running = x
      for (const reset of builder.resets) reset(x)
      const next: Value[] = descriptor.columns.map(() => null)
      decoder.decode(next, row, new DataView(row.buffer, row.byteOffset, row.length), 0)
      writer.load(x, next)
      if (test !== undefined && test(x) !== true) return undefined
      for (const { column, value } of evals) next[column - 1] = value(x)
      writer.complete(x, next)
      encoder.encode(x, next, key.length)
      return hasOutOfLine(encoder.bytes, 0) ? undefined : new Uint8Array(encoder.bytes.subarray(0, encoder.length))
    }
  }
}
