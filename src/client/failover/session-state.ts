/** The client's copy of a session's state, kept from the server's reports, and the requests that give it to a new session. */
import type { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { SessionReport } from '../../sql/session-api.ts'
import * as wire from '../../wire/index.ts'
import { quoteIdentifier } from '../values/values.ts'
import { bodyOf, type ServerLink } from './server-link.ts'

type Definition = NonNullable<NonNullable<SessionReport['statements']>[number][1]>

/** Applied last and in this order, because each may drop the privilege to set the others. */
const identity = ['session_authorization', 'role']

/** Writes the messages that run a statement, without Sync. */
export function writeStatement(out: ByteWriter, text: string, values: readonly string[] = []): void {
  wire.writeParse(out, '', text, [])
  wire.writeBind(out, '', '', values, [])
  wire.writeExecute(out, '', 0)
}

export class SessionState {
  /** Names the state that cannot move, if there is any. */
  pinned: string | null = null
  channels: readonly string[] = []
  #settings: NonNullable<SessionReport['settings']> = []
  /** As of the start of the open transaction. */
  readonly #statements = new Map<string, Definition>()
  /** Their changes in that transaction. A replay makes these again. */
  readonly #pending = new Map<string, Definition | null>()

  take(reports: readonly SessionReport[]): void {
    for (const { settings, channels, statements = [], pinned } of reports) {
      if (settings !== undefined) this.#settings = settings
      if (channels !== undefined) this.channels = channels
      if (pinned !== undefined) this.pinned = pinned
      for (const [name, definition] of statements) this.#pending.set(name, definition)
    }
  }

  /** Prepared statements outlive their transaction, whether it commits or not. */
  endTransaction(): void {
    for (const [name, definition] of this.#pending) {
      if (definition === null) this.#statements.delete(name)
      else this.#statements.set(name, definition)
    }
    this.#pending.clear()
  }

  /** Returns the texts of the prepared statements at the start of the open transaction, by name. */
  texts(): Map<string, string> {
    return new Map([...this.#statements].map(([name, one]) => [name, typeof one === 'string' ? one : one.text]))
  }

  /** Gives a new session the state at the start of the open transaction, in one round trip. */
  async restore(link: ServerLink): Promise<void> {
    const out = new ByteWriter(1024)
    const rank = (name: string): number => identity.indexOf(name)
    for (const [name, value] of this.#settings.toSorted(([a], [b]) => rank(a) - rank(b))) {
      // Only SET can read the past catalog.
      if (name === 'lattice.as_of') wire.writeQuery(out, `SET lattice.as_of = '${value.replaceAll("'", "''")}'`)
      else {
        writeStatement(out, 'select pg_catalog.set_config($1, $2, false)', [name, value])
        wire.writeBare(out, wire.frontend.sync)
      }
    }
    for (const channel of this.channels) wire.writeQuery(out, `LISTEN ${quoteIdentifier(channel)}`)
    const required = this.#settings.length + this.channels.length
    for (const [name, definition] of this.#statements) {
      if (typeof definition === 'string') wire.writeQuery(out, definition)
      else {
        wire.writeParse(out, name, definition.text, definition.types)
        wire.writeBare(out, wire.frontend.sync)
      }
    }
    let [completed, failure] = [0, undefined as DbError | undefined]
    const visit = (frame: wire.FrameReader): void => {
      if (frame.type === wire.backend.readyForQuery) completed++
      if (frame.type !== wire.backend.error) return
      const { error } = wire.readReport(bodyOf(frame))
      // A statement whose table is gone fails when it is next used, as it would have on the old node.
      if (completed < required || error.retryable) failure ??= error
    }
    if (out.length > 0) await link.call([out.copy()], visit, required + this.#statements.size)
    if (failure !== undefined) throw failure
    link.takeReports()
  }
}
