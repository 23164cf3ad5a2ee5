/** Copies the state that outlives transactions between a session and its borrowed copy, in either direction. */
import { DbError } from '../../base/index.ts'
import { parse } from '../../sql/parse/parser.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import { transactionModes } from '../../sql/session/failover/state-reports.ts'
import type { NamedStatements } from '../../sql/session/statements/named-statements.ts'
import { type PreparedStatement, StatementHandle } from '../../sql/session/statements/prepared-statement.ts'
import type { Prepared } from '../../sql/session-api.ts'
import type { StateChanges, StatementImage } from './protocol.ts'

function imageOf(prepared: Prepared | undefined): StatementImage | null {
  if (prepared === undefined) return null
  const { text, parameterTypes, fields, source, preparedMicros: micros, query, lists } = prepared as PreparedStatement
  const isQuery = prepared instanceof StatementHandle || (query ?? lists) !== undefined
  return {
    text,
    types: parameterTypes.map(({ oid }) => oid),
    isQuery,
    fields: fields?.map((field) => [field.name, field.type.oid, field.typmod, field.tableOid, field.columnNumber]),
    source,
    micros,
  }
}

/** A query is bound when it next runs, and fails then if its tables or result columns have changed. */
function statementOf(
  session: ClientSession,
  { text, types, isQuery, fields, source, micros }: StatementImage,
): Prepared {
  const { statementCache } = session
  if (!isQuery) return statementCache.prepare(text, parse(text)[0], types)
  const lookup = session.types.types
  const columns = fields?.map(([name, type, typmod, tableOid, columnNumber], slot) => {
    return { name, slot, type: lookup.type(type), typmod, tableOid, columnNumber }
  })
  const parameterTypes = types.map((oid) => lookup.type(oid))
  return new StatementHandle({ text, parameterTypes, fields: columns, source, entry: undefined }, micros)
}

function putStatement(session: ClientSession, name: string, image: StatementImage | null): void {
  session.statements.delete(name)
  try {
    if (image !== null) session.statements.set(name, statementOf(session, image))
  } catch (error) {
    // One of its types is gone, and a Bind reports that the statement is.
    if (!(error instanceof DbError) || error.code === 'out_of_memory') throw error
  }
}

/** The session must have no transaction. Its client is told nothing. Throws out_of_memory. */
export function applyChanges(session: ClientSession, changes: StateChanges): void {
  const { settings, roles, statements, unnamed, sequences, newestSeen } = changes
  if (settings !== undefined) {
    const { events } = session
    session.events = { notice: () => {}, parameter: () => {}, notification: () => {}, terminate: () => {} }
    session.settings.restore({ values: new Map(settings.values), initial: new Map(settings.initial) })
    session.settings.revision++
    session.events = events
  }
  if (roles !== undefined) [session.sessionRole, session.role] = roles
  if (statements !== undefined) for (const [name, image] of statements) putStatement(session, name, image)
  if (unnamed !== undefined) putStatement(session, '', unnamed)
  if (sequences !== undefined) {
    const numberOf = (text: string): number | bigint =>
      Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text)
    session.currvals.values = new Map(sequences.values.map(([sequence, text]) => [sequence, numberOf(text)]))
    session.currvals.last = sequences.last
  }
  if (newestSeen !== undefined) session.block.noteSeen(newestSeen)
}

export function stateOf(session: ClientSession): StateChanges {
  const state: StateChanges = {}
  new StateTracker(session, new Set(session.statements.keys())).collect(state)
  return state
}

/** Finds the changes of a session's state from one call to the next. */
export class StateTracker {
  readonly #session: ClientSession
  readonly #changedStatements: Set<string>
  #settingsRevision = -1
  #settings = ''
  #sessionRole = 0
  #role = 0
  #unnamed: Prepared | undefined
  #sequences = new Map<number, number | bigint>()
  #lastSequence: number | undefined
  #newestSeen = 0

  /** @param changedStatements the names to report next, by default those that change from now on */
  constructor(session: ClientSession, changedStatements?: Set<string>) {
    this.#session = session
    this.#changedStatements = changedStatements ?? ((session.statements as NamedStatements).changed = new Set())
  }

  /** Adds the changes. In a block, those that a rollback would undo are left out. Call it between requests. */
  collect(changes: StateChanges): void {
    const { settings, statements, block, sessionRole, role } = this.#session
    if (settings.revision !== this.#settingsRevision) this.#collectSettings(changes)
    const changed = this.#changedStatements
    if (changed.size > 0) {
      changed.delete('')
      changes.statements = [...changed].map((name) => [name, imageOf(statements.get(name))])
      changed.clear()
    }
    this.#collectSequences(changes)
    if (block.newestSeen !== this.#newestSeen) changes.newestSeen = this.#newestSeen = block.newestSeen
    if (block.isExplicit) return
    if (changes.settings !== undefined || sessionRole !== this.#sessionRole || role !== this.#role)
      changes.roles = [(this.#sessionRole = sessionRole), (this.#role = role)]
    if (statements.get('') !== this.#unnamed) changes.unnamed = imageOf((this.#unnamed = statements.get('')))
  }

  #collectSettings(changes: StateChanges): void {
    const { settings } = this.#session
    this.#settingsRevision = settings.revision
    const values = [...settings.committed()].filter(([name]) => !transactionModes.test(name))
    const committed = { values, initial: [...settings.save().initial] }
    const text = JSON.stringify(committed)
    if (text !== this.#settings) changes.settings = committed
    this.#settings = text
  }

  #collectSequences(changes: StateChanges): void {
    const { values, last } = this.#session.currvals
    let isSame = last === this.#lastSequence && values.size === this.#sequences.size
    if (values.size > 0) for (const [sequence, value] of values) isSame &&= this.#sequences.get(sequence) === value
    if (isSame) return
    this.#sequences = new Map(values)
    this.#lastSequence = last
    changes.sequences = { values: Array.from(values, ([sequence, value]) => [sequence, String(value)]), last }
  }
}
