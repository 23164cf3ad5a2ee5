/**
 * Session state tracking: the session tells its client, in ParameterStatus messages, everything that the client needs to
 * open an equal session on another node. docs/reference/failover.md specifies the messages.
 */
import { affinityReport, type SessionReport, stateReport, tokenReport } from '../../session-api.ts'
import type { CommandContext } from '../contexts.ts'
import type { NamedStatements } from '../statements/named-statements.ts'
import type { PreparedStatement } from '../statements/prepared-statement.ts'

/** They end with the transaction, even without LOCAL. */
const transactionModes = /^transaction_(isolation|read_only|deferrable)$/

const untracked = 'lattice.track_session off'

/** Names the state that cannot move to another session, if there is any. */
function pinnedBy(session: CommandContext): string | null {
  const { temporarySchema, catalog } = session
  if (temporarySchema !== 0)
    for (const kind of ['relation', 'function', 'type'] as const)
      if (catalog.inSchema(kind, temporarySchema).length > 0) return 'temporary objects'
  if (session.advisory.holdsSessionLocks) return 'session-level advisory locks'
  if (session.portals.hasHeld) return 'cursors WITH HOLD'
  return session.isSeeded ? 'the seed of setseed()' : null
}

/** Whether the commit of the open transaction leaves state that no report has described yet. */
export function changesSessionState(session: CommandContext): boolean {
  const changesSettings = session.settings.lastingChanges().some((name) => !transactionModes.test(name))
  return changesSettings || session.notifications.mark.listens > 0 || pinnedBy(session) !== null
}

export class StateReports {
  readonly #session: CommandContext & { readonly statements: NamedStatements }
  #token = ''
  #preferredNode: number | undefined
  #settingsRevision = -1
  #settings = ''
  #channelsRevision = 0
  #pinned: string | null = null

  constructor(session: CommandContext & { readonly statements: NamedStatements }) {
    this.#session = session
  }

  /** Reports the changes since the last call. Call at the end of each request. */
  send(report: (name: string, value: string) => void): void {
    const session = this.#session
    if (session.options.isCopy) return
    session.commitTokens.refresh(!session.block.isExplicit)
    const token = session.commitTokens.text
    if (token !== this.#token) report(tokenReport, (this.#token = token))
    const { node } = session.lockAffinity
    if (node !== this.#preferredNode && session.database.cluster !== undefined) {
      this.#preferredNode = node
      report(affinityReport, session.database.cluster.nodes().find(({ nodeId }) => nodeId === node)?.sqlAddress ?? '')
    }
    const changes = session.cachedSettings.tracksState ? this.#changes() : this.#lastChange()
    if (changes !== undefined) report(stateReport, JSON.stringify(changes))
  }

  /** Tells a client that has had reports that its copy of the state will be out of date. */
  #lastChange(): SessionReport | undefined {
    if (this.#settingsRevision < 0 || this.#pinned === untracked) return undefined
    return { pinned: (this.#pinned = untracked) }
  }

  #changes(): SessionReport | undefined {
    const { settings, notifications, statements } = this.#session
    let changes: SessionReport | undefined
    // A request may commit a setting and then begin another block.
    if (settings.revision !== this.#settingsRevision) {
      this.#settingsRevision = settings.revision
      const values = [...settings.committed()].filter(([name]) => !transactionModes.test(name))
      const text = JSON.stringify(values)
      if (text !== this.#settings) changes = { settings: values }
      this.#settings = text
    }
    if (notifications.revision !== this.#channelsRevision) {
      this.#channelsRevision = notifications.revision
      changes = { ...changes, channels: [...notifications.channels] }
    }
    const changed = (statements.changed ??= new Set(statements.keys()))
    changed.delete('')
    if (changed.size > 0) {
      changes = { ...changes, statements: [...changed].map((name) => [name, this.#definitionOf(name)]) }
      changed.clear()
    }
    const pinned = pinnedBy(this.#session)
    if (pinned !== this.#pinned) changes = { ...changes, pinned: (this.#pinned = pinned) }
    return changes
  }

  #definitionOf(name: string): NonNullable<SessionReport['statements']>[number][1] {
    const statement = this.#session.statements.get(name) as PreparedStatement | undefined
    if (statement === undefined) return null
    return statement.source ?? { text: statement.text, types: statement.parameterTypes.map(({ oid }) => oid) }
  }
}
