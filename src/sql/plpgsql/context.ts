/**
 * Where in routines a session is, as errors and notices tell it in their CONTEXT: the innermost first.
 *
 *   SQL statement "insert into t values (x)"                   what it runs, when that is SQL
 *   PL/pgSQL function add(integer) line 4 at SQL statement     then the same of who called it
 */

import { DbError } from '../../base/index.ts'
import type { NamedTransition } from '../execute/constraints/transition-tables.ts'
import type { RunningPlan } from '../execute/execution.ts'
import type { Placed, Statement, Variable } from '../parse/plpgsql/parser.ts'
import type { Variables } from '../session/modules.ts'

const names: Readonly<
  Record<Exclude<Statement['kind'], 'sql' | 'return' | 'exit' | 'query' | 'diagnostics' | 'end' | 'fetch'>, string>
> = {
  execute: 'EXECUTE',
  assign: 'assignment',
  null: 'NULL',
  raise: 'RAISE',
  assert: 'ASSERT',
  if: 'IF',
  case: 'CASE',
  while: 'WHILE',
  for: 'FOR with integer loop variable',
  foreach: 'FOREACH over array',
  rows: 'RETURN QUERY',
  call: 'CALL',
  open: 'OPEN',
  openbound: 'OPEN',
  close: 'CLOSE',
  fetched: 'FOR over cursor',
  block: 'statement block',
}

function nameOf(s: Statement): string {
  switch (s.kind) {
    case 'sql':
      return s.perform ? 'PERFORM' : 'SQL statement'
    case 'return':
      return s.next ? 'RETURN NEXT' : 'RETURN'
    case 'exit':
      return s.again ? 'CONTINUE' : 'EXIT'
    case 'query':
      return s.source.kind === 'sql' ? 'FOR over SELECT rows' : 'FOR over EXECUTE statement'
    case 'diagnostics':
      return s.stacked ? 'GET STACKED DIAGNOSTICS' : 'GET DIAGNOSTICS'
    case 'fetch':
      return s.into === undefined ? 'MOVE' : 'FETCH'
    case 'end':
      return s.commit ? 'COMMIT' : 'ROLLBACK'
    case 'while':
      return s.test === undefined ? 'LOOP' : 'WHILE'
    default:
      return names[s.kind]
  }
}

/** Turns an error's position in a routine's SQL into an internal one, since it is none in the client's statement. */
export function within(error: unknown, text: string, expression: string | undefined): unknown {
  if (!(error instanceof DbError) || error.position === undefined) return error
  error.internalQuery = expression ?? text
  error.internalPosition = error.position - text.length + error.internalQuery.length
  error.position = undefined
  return error
}

/** A routine that runs. */
export class Level {
  outer: Level | undefined
  /** The innermost statement that is under way. */
  at: Placed | undefined
  /** The variable that gets its first value. */
  variable: Variable | undefined
  /** What it does, when that is no statement: "during …", "while …". */
  doing: string | undefined
  /** The SQL that it runs, as a line of its own. */
  sql: (() => string | undefined) | undefined
  /** The statement or expression that it runs as SQL, or that has just failed. */
  source: { readonly text: string; readonly expression: string | undefined } | undefined
  /** Those of the command that it runs, when that is no query itself. */
  variables: Variables | undefined
  /** Whether COMMIT and ROLLBACK are refused: it is part of a statement, or of the client's transaction block. */
  readonly atomic: boolean
  /** Whether its statements see what came before them; of a function that is not volatile all see what its caller sees. */
  readonly looks: boolean
  readonly #signature: () => string
  /** The plan of the statement that has called it. */
  caller: RunningPlan | undefined
  /** The queries of its open FOR loops. */
  loops: readonly RunningPlan[] | undefined
  /** The OID of a trigger's table. */
  table: number | undefined
  /** Of a trigger function. */
  transitions: readonly NamedTransition[] | undefined

  constructor(signature: () => string, atomic = true, looks = true) {
    this.#signature = signature
    this.atomic = atomic
    this.looks = looks
  }

  /** Of a procedure in SQL: the number of its statement that is under way, 0 before the first. */
  step: number | undefined

  get lines(): string[] {
    const sql = this.step === undefined ? this.sql?.() : undefined
    return [...(sql === undefined ? [] : [sql]), this.#own, ...(this.outer?.lines ?? [])]
  }

  get #own(): string {
    if (this.step !== undefined)
      return `SQL function "${this.#signature()}" ${this.step === 0 ? 'during startup' : `statement ${this.step}`}`
    const name = `PL/pgSQL function ${this.#signature()}`
    const { variable, doing, at } = this
    if (variable !== undefined)
      return `${name} line ${variable.line} during statement block local variable initialization`
    if (doing !== undefined) return `${name} ${doing}`
    return at === undefined ? name : `${name} line ${at.line} at ${nameOf(at.statement)}`
  }

  /** Call with a caught error, before `lines`. An internal position takes the place of the line that quotes the SQL. */
  locate(error: unknown): unknown {
    const { source } = this
    if (source === undefined || !(error instanceof DbError) || error.position === undefined) return error
    this.sql = undefined
    return within(error, source.text, source.expression)
  }

  /** A handler goes on, where its block stands. */
  resume(at: Placed | undefined): void {
    this.at = at
    this.variable = undefined
    this.doing = undefined
    this.sql = this.source = undefined
  }
}
