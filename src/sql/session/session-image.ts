/** Takes images of a session's state, and applies them to another session. */
import type { SessionIdentity, SessionImage, StatementImage } from '../ports/session-image.ts'
import type { Prepared } from '../session-api.ts'
import type { CommandContext, ConnectionState, Identity } from './contexts.ts'
import { DeferredStatement, statementImage } from './statements/deferred-statement.ts'
import type { NamedStatements } from './statements/named-statements.ts'

/** They end with the transaction, even without LOCAL. */
export const transactionModes = /^transaction_(isolation|read_only|deferrable)$/

export function identityOf({
  processId,
  databaseOid,
  authenticated,
  options,
}: Identity & { readonly databaseOid: number }): SessionIdentity {
  return { processId, databaseOid, role: authenticated, user: options.user }
}

/** The settings and roles of the running statement. */
export function currentSettings({ settings, sessionRole, role }: CommandContext): SessionImage {
  const { values, initial } = settings.save()
  return { settings: [...values], defaults: [...initial], roles: [sessionRole, role] }
}

export function sequencesOf({ currvals: { values, last } }: ConnectionState): NonNullable<SessionImage['sequences']> {
  return [...values]
    .sort(([a], [b]) => Number(a === last) - Number(b === last))
    .map(([sequence, value]) => [sequence, typeof value === 'bigint' ? String(value) : value])
}

/** Checks no privilege: a client's image goes through failover/restore.ts. */
export function applyImage(session: CommandContext, image: SessionImage): void {
  const { settings, defaults, roles, statements = [], sequences = [], newestSeen = 0 } = image
  if (settings !== undefined) session.settings.restore({ values: new Map(settings), initial: new Map(defaults) })
  if (roles !== undefined) [session.sessionRole, session.role] = roles
  for (const [name, statement] of statements) {
    if (statement === null) session.statements.delete(name)
    else session.statements.set(name, new DeferredStatement(session, name, statement))
  }
  for (const [sequence, value] of sequences)
    session.currvals.note(sequence, typeof value === 'string' ? BigInt(value) : value)
  session.block.noteSeen(newestSeen)
}

/** Finds the changes that one copy of a session lacks. Those that a rollback would undo are left out. */
export class ImageTracker {
  readonly #session: CommandContext
  readonly #hasUnnamed: boolean
  readonly #statements = new Map<string, Prepared>()
  #statementsRevision = -1
  #settingsRevision = -1
  #settings = ''
  #roles: SessionImage['roles']
  #channelsRevision = 0

  /** @param hasUnnamed whether the copy gets the unnamed statement */
  constructor(session: CommandContext, hasUnnamed: boolean) {
    this.#session = session
    this.#hasUnnamed = hasUnnamed
  }

  /** Call it between requests. */
  changes(): SessionImage | undefined {
    const { settings, notifications, block, sessionRole, role } = this.#session
    let image = settings.revision === this.#settingsRevision ? undefined : this.#changedSettings()
    if (!block.isExplicit && (image !== undefined || this.#roles?.[0] !== sessionRole || this.#roles[1] !== role))
      (image ??= {}).roles = this.#roles = [sessionRole, role]
    if (notifications.revision !== this.#channelsRevision) (image ??= {}).channels = [...notifications.channels]
    this.#channelsRevision = notifications.revision
    const statements = this.#changedStatements()
    if (statements?.length) (image ??= {}).statements = statements
    return image
  }

  #changedSettings(): SessionImage | undefined {
    const { settings } = this.#session
    this.#settingsRevision = settings.revision
    const committed = [...settings.committed()].filter(([name]) => !transactionModes.test(name))
    const image = { settings: committed, defaults: [...settings.save().initial] }
    const [before, text] = [this.#settings, JSON.stringify(image)]
    this.#settings = text
    return text === before ? undefined : image
  }

  #changedStatements(): SessionImage['statements'] {
    const statements = this.#session.statements as NamedStatements
    const known = this.#statements
    if (statements.revision === this.#statementsRevision && (!this.#hasUnnamed || known.get('') === statements.get('')))
      return undefined
    this.#statementsRevision = statements.revision
    const changed: [string, StatementImage | null][] = []
    for (const [name, statement] of statements) {
      if (known.get(name) === statement || (name === '' && !this.#hasUnnamed)) continue
      known.set(name, statement)
      changed.push([name, statementImage(statement)])
    }
    for (const name of known.keys()) if (!statements.has(name) && known.delete(name)) changed.push([name, null])
    return changed
  }
}
