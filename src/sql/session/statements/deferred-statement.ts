/** A statement that another thread or node has prepared. This session prepares it again when it is first used. */
import type { PrepareStmt } from '@pgsql/types'
import { DbError, leaveWorker } from '../../../base/index.ts'
import { ParameterTypes } from '../../bind/context.ts'
import { resolveTypeName } from '../../bind/type-name.ts'
import { parse } from '../../parse/parser.ts'
import type { StatementImage } from '../../ports/session-image.ts'
import type { Field, Prepared } from '../../session-api.ts'
import type { Type } from '../../types/type.ts'
import type { Planning, PreparedStatements } from '../contexts.ts'
import type { PreparedStatement } from './prepared-statement.ts'

type Preparing = Planning & PreparedStatements

function columnsOf({ fields }: Prepared): string {
  return JSON.stringify(fields?.map(({ name, type }) => [name, type.oid]) ?? null)
}

export function statementImage(statement: Prepared): StatementImage {
  if (statement instanceof DeferredStatement) return statement.image
  const { text, parameterTypes, source, preparedMicros: micros } = statement as PreparedStatement
  return { text, types: parameterTypes.map(({ oid }) => oid), source, columns: columnsOf(statement), micros }
}

/** Returns the last matching PREPARE of a text that may have other statements too, with its own text. */
export function findPrepare(text: string, matches: (node: PrepareStmt) => boolean): [PrepareStmt, string] | undefined {
  const all = parse(text)
  for (const { node, start, length } of all.toReversed())
    if ('PrepareStmt' in node && matches(node.PrepareStmt))
      return [node.PrepareStmt, all.length === 1 ? text : text.slice(start, start + length)]
  return undefined
}

/** @param source the text of this command alone */
export function prepareCommand(
  session: Preparing,
  node: PrepareStmt,
  source: string,
  types?: readonly number[],
): Prepared {
  const context = session.bindContext(source, new ParameterTypes([], false))
  const declared =
    types ?? (node.argtypes ?? []).flatMap((n) => ('TypeName' in n ? resolveTypeName(context, n.TypeName).type : []))
  const body = source.replace(/^[\s\S]*?\bAS\b\s*/i, '').replace(/;\s*$/, '')
  return session.statementCache.prepareText(body, declared, false, () => ({ node: node.query! }), source)
}

export class DeferredStatement implements Prepared {
  readonly image: StatementImage
  readonly text: string
  readonly #name: string
  readonly #session: Preparing
  #prepared: Prepared | undefined
  #leavesWorker = false

  constructor(session: Preparing, name: string, image: StatementImage) {
    this.#session = session
    this.#name = name
    this.image = image
    this.text = image.text
  }

  get parameterTypes(): readonly Type[] {
    return this.prepared.parameterTypes
  }

  get fields(): readonly Field[] | undefined {
    return this.prepared.fields
  }

  /** Throws the errors of binding, and tries again at the next use. */
  get prepared(): Prepared {
    if (this.#leavesWorker) throw leaveWorker
    try {
      return (this.#prepared ??= this.#prepare())
    } catch (error) {
      this.#leavesWorker = error === leaveWorker
      throw error
    }
  }

  #prepare(): Prepared {
    const session = this.#session
    const { text, types, source, columns } = this.image
    const command = source === undefined ? undefined : findPrepare(source, ({ name }) => name === this.#name)
    if (source !== undefined && command === undefined)
      throw new DbError('invalid_sql_statement_name', `prepared statement "${this.#name}" does not exist`)
    const prepared = command
      ? prepareCommand(session, ...command, columns === undefined ? undefined : types)
      : session.statementCache.prepareText(text, types, this.#name === '', () => onlyStatement(parse(text)))
    if (columns !== undefined && columns !== columnsOf(prepared))
      throw new DbError('feature_not_supported', 'cached plan must not change result type')
    return prepared
  }
}

export function onlyStatement<T>(statements: readonly T[]): T | undefined {
  if (statements.length > 1)
    throw new DbError('syntax_error', 'cannot insert multiple commands into a prepared statement')
  return statements[0]
}
