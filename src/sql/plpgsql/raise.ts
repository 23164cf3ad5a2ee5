/** RAISE: the error or notice that its format, arguments and options make. */
import { codeOfSqlstate, DbError, type ErrorCode, isErrorCode, sqlstateOf } from '../../base/index.ts'
import type { Statement } from '../parse/plpgsql/parser.ts'

/** The SQLSTATE of a condition that is written by its name or as the SQLSTATE itself. Raises undefined_object. */
export function sqlstateOfCondition(condition: string): string {
  if (isErrorCode(condition)) return sqlstateOf(condition)
  if (/^[0-9A-Z]{5}$/.test(condition)) return condition
  throw new DbError('undefined_object', `unrecognized exception condition "${condition}"`)
}

export function raise(
  s: Statement & { kind: 'raise' },
  args: readonly string[],
  options: ReadonlyMap<string, string>,
): DbError {
  let i = 0
  const format = s.format?.replaceAll(/%%|%/g, (m) => (m === '%%' ? '%' : args[i++]))
  for (const name of options.keys()) {
    requireRaiseOption(name)
    if (name === 'message' && format !== undefined)
      throw new DbError('syntax_error', 'RAISE option already specified: MESSAGE')
  }
  const condition = options.get('errcode') ?? s.condition ?? 'raise_exception'
  const sqlstate = sqlstateOfCondition(condition)
  const code: ErrorCode = codeOfSqlstate(sqlstate) ?? 'raise_exception'
  return new DbError(code, format ?? options.get('message') ?? condition, {
    detail: options.get('detail'),
    hint: options.get('hint'),
    column: options.get('column'),
    constraint: options.get('constraint'),
    dataType: options.get('datatype'),
    table: options.get('table'),
    schema: options.get('schema'),
    sqlstate,
  })
}

const optionNames = new Set([
  'message',
  'detail',
  'hint',
  'errcode',
  'column',
  'constraint',
  'datatype',
  'table',
  'schema',
])

export function requireRaiseOption(name: string): void {
  if (!optionNames.has(name)) throw new DbError('syntax_error', `unrecognized RAISE statement option "${name}"`)
}

/** What only makes sense while an error is handled. */
export function unhandled(what: string): DbError {
  return new DbError(
    'stacked_diagnostics_accessed_without_active_handler',
    `${what} cannot be used outside an exception handler`,
  )
}

/** Whether a handler's condition takes an error: by name, by SQLSTATE, by the class that it names, or all but cancels. */
export function handles(condition: string, error: DbError): boolean {
  if (condition === 'others') return error.code !== 'query_canceled' && error.code !== 'assert_failure'
  const state = sqlstateOfCondition(condition)
  return state.endsWith('000') ? state.slice(0, 2) === error.sqlstate.slice(0, 2) : state === error.sqlstate
}

const errorFields: ReadonlyMap<string, keyof DbError> = new Map([
  ['returned_sqlstate', 'sqlstate'],
  ['message_text', 'message'],
  ['pg_exception_detail', 'detail'],
  ['pg_exception_hint', 'hint'],
  ['constraint_name', 'constraint'],
  ['table_name', 'table'],
  ['column_name', 'column'],
  ['schema_name', 'schema'],
  ['pg_datatype_name', 'dataType'],
  ['pg_exception_context', 'where'],
] as const)

/** Returns an item of GET STACKED DIAGNOSTICS. */
export function errorItem(item: string, error: DbError | undefined): string {
  const field = errorFields.get(item)
  if (field === undefined) throw new DbError('syntax_error', `unrecognized GET DIAGNOSTICS item "${item}"`)
  return String(error?.[field] ?? '')
}
