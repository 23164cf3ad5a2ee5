/** The leaseholder's side of a relayed session: a copy of the session, which reports each lasting change to the gateway. */
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { pinnedToNode } from '../../sql/session/failover/state-reports.ts'
import { type Greeting, type Report, reportName } from './protocol.ts'
import { applyChanges, StateTracker } from './session-state.ts'

/** The copy has the process id of the original. Throws out_of_memory. */
export function openBorrowedSession(database: Database, greeting: Greeting): ClientSession {
  const { processId, databaseOid, role, user, client, tls } = greeting
  const options = { user, client, tls, database: '', parameters: new Map(), isBorrowed: true }
  const session = database.addSession(processId, databaseOid, role, options)
  try {
    applyChanges(session, greeting.state)
  } catch (error) {
    session.close()
    throw error
  }
  session.startedMicros = greeting.startedMicros
  session.lockAffinity.node = database.cluster!.nodeId
  const reports = new GatewayReports(session)
  session.reportToGateway = (send) => reports.send(send)
  session.timeouts.idle(false)
  return session
}

class GatewayReports {
  readonly #session: ClientSession
  readonly #state: StateTracker
  #token = ''
  #transactionMicros = 0
  #pinned: string | null = null
  #temporarySchema = 0

  constructor(session: ClientSession) {
    this.#session = session
    this.#state = new StateTracker(session)
    this.#state.collect({})
    session.onClose(() => {
      if (session.temporarySchema === this.#temporarySchema) session.temporarySchema = 0
    })
  }

  send(send: (name: string, value: string) => void): void {
    const session = this.#session
    const { block, commitTokens, types, temporarySchema, lockAffinity, notifications } = session
    const report: Report = {}
    this.#state.collect(report)
    commitTokens.refresh(!block.isExplicit)
    const token = commitTokens.text
    if (token !== this.#token) report.token = this.#token = token
    if (block.isExplicit && types.transactionMicros !== this.#transactionMicros)
      report.transactionMicros = this.#transactionMicros = types.transactionMicros
    if (temporarySchema !== this.#temporarySchema) report.temporarySchema = this.#temporarySchema = temporarySchema
    const listens = notifications.channels.size > 0
    const pinned = pinnedToNode(session) ?? (listens && block.isExplicit ? 'LISTEN' : null)
    if (pinned !== this.#pinned) report.pinned = this.#pinned = pinned
    if (pinned === null && listens) report.channels = [...notifications.channels]
    if (lockAffinity.node !== session.database.cluster!.nodeId) report.affinity = lockAffinity.node
    const text = JSON.stringify(report)
    if (text !== '{}') send(reportName, text)
  }
}
