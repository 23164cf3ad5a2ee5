/** Keeps a gateway's own session up to date from the reports of its borrowed copy, so that it can take over at any time. */
import type { ClientSession } from '../../sql/session/contexts.ts'
import { CommitRecords } from '../../sql/session/failover/commit-records.ts'
import { parseToken } from '../../sql/session/failover/commit-token.ts'
import type { Link } from '../../wire/pg-replay/link.ts'
import type { CommitResult } from '../../wire/pg-replay/lost-commit.ts'
import type { ResumableState } from '../../wire/pg-replay/resumption.ts'
import type { Report, StateChanges, StatementImage } from './protocol.ts'
import { applyChanges } from './session-state.ts'

export class GatewayState implements ResumableState<Link> {
  pinned: string | null = null
  /** A session that listens has returned, or is pinned. */
  readonly channels: readonly string[] = []
  /** Of the borrowed session's next commit. */
  token = ''
  /** The now() of the open block, or 0. */
  transactionMicros = 0
  /** Set once the session's locks are no longer contended at the borrowed session's node. */
  affinity: number | undefined
  /** The settings whose values in the open block the client has been told. */
  readonly reportedSettings = new Set<string>()
  readonly #session: ClientSession
  /** The changes of the open block, which a replay makes again. */
  readonly #statements = new Map<string, StatementImage | null>()
  #sequences: StateChanges['sequences']
  /** Most drivers replace it before they use it again, so it is installed last. */
  #unnamed: StateChanges['unnamed']

  constructor(session: ClientSession) {
    this.#session = session
  }

  take(report: Report): void {
    const session = this.#session
    const { settings, roles, newestSeen, statements, channels } = report
    applyChanges(session, { settings, roles, newestSeen })
    if (statements !== undefined) for (const [name, image] of statements) this.#statements.set(name, image)
    if (report.unnamed !== undefined) this.#unnamed = report.unnamed
    if (report.pinned !== undefined) this.pinned = report.pinned
    this.#sequences = report.sequences ?? this.#sequences
    this.token = report.token ?? this.token
    this.transactionMicros = report.transactionMicros ?? this.transactionMicros
    this.affinity = report.affinity
    session.temporarySchema = report.temporarySchema ?? session.temporarySchema
    if (channels === undefined) return
    for (const channel of channels) session.notifications.listen(channel)
    session.notifications.commit()
  }

  texts(): Map<string, string> {
    const texts = new Map(Array.from(this.#session.statements, ([name, { text }]) => [name, text]))
    if (this.#unnamed) texts.set('', this.#unnamed.text)
    return texts
  }

  endTransaction(): void {
    this.transactionMicros = 0
    if (this.#statements.size === 0 && this.#sequences === undefined) return
    applyChanges(this.#session, { statements: [...this.#statements], sequences: this.#sequences })
    this.#statements.clear()
    this.#sequences = undefined
  }

  async resolve(_: Link, text: string): Promise<CommitResult | undefined> {
    const session = this.#session
    const token = parseToken(text)
    const record = await session.service(CommitRecords).resolve(token)
    if (record === undefined) return undefined
    session.block.noteSeen(session.database.store.latest())
    return record.number === token.number ? JSON.parse(record.result) : {}
  }

  async restore(): Promise<void> {
    this.installUnnamed()
    this.#session.block.replayedMicros = this.transactionMicros
  }

  installUnnamed(): void {
    applyChanges(this.#session, { unnamed: this.#unnamed })
    this.#unnamed = undefined
  }
}
