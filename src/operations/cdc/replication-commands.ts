/** Runs the commands of a replication connection. */
import { DbError, type Step } from '../../base/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { CallContext, CommandContext, TransactionControl } from '../../sql/session/contexts.ts'
import { type Command, textField, UtilityPortal } from '../../sql/session/portals/utility-portal.ts'
import { importSnapshot, requireSnapshotImport } from '../../sql/session/transaction/snapshot-import.ts'
import type { Field, Portal } from '../../sql/session-api.ts'
import { lsnAfter } from '../../sql/types/commit-lsn.ts'
import { builtinType } from '../../sql/types/registry.ts'
import { readPgoutputOptions } from './pgoutput-options.ts'
import { parseReplicationCommand, type ReplicationCommand } from './replication-grammar.ts'
import { ReplicationSlots } from './slots.ts'
import { cancellable } from './waits.ts'
import { Walsender } from './walsender.ts'

type CommandOf<Kind> = Extract<ReplicationCommand, { kind: Kind }>

const int4Oid = 23
const textFields = (...names: string[]): Field[] => names.map((name, slot) => textField(name, slot))

/** Returns undefined for SQL. */
export function replicationPortal(session: CommandContext, text: string): Portal | undefined {
  const command = parseReplicationCommand(text)
  if (command === undefined) return undefined
  session.block.requireLive()
  const portal = (fields: Field[] | undefined, run: () => Command): Portal =>
    new UtilityPortal(session, { List: {} }, text, true, 'itself', fields, run)
  switch (command.kind) {
    case 'identify': {
      const fields = textFields('systemid', 'timeline', 'xlogpos', 'dbname')
      return portal(fields.with(1, { ...fields[1], type: builtinType(int4Oid) }), () => identify(session))
    }
    case 'create':
      return portal(textFields('slot_name', 'consistent_point', 'snapshot_name', 'output_plugin'), () =>
        create(session, command),
      )
    case 'drop':
      return portal(undefined, () => drop(session, command))
    case 'start':
      return new StartPortal(session, command, text)
  }
}

/** There are no timelines, and no physical files for a system identifier to match, so both are constants. */
function* identify(session: CallContext): Command {
  const now = yield* awaited(session, session.database.store.feed.now())
  return { tag: 'IDENTIFY_SYSTEM', rows: [['1', 1, lsnAfter(now), session.databaseName]] }
}

/** The snapshot's name is the slot's first position, and stays valid until the slot advances. */
function* create(
  session: CallContext & TransactionControl,
  { slot: name, plugin, temporary, snapshot }: CommandOf<'create'>,
): Command {
  if (snapshot === 'use') requireSnapshotImport(session, "CREATE_REPLICATION_SLOT … (SNAPSHOT 'use')")
  const slot = yield* awaited(session, session.service(ReplicationSlots).create(session, name, plugin, temporary))
  if (snapshot === 'use') yield* importSnapshot(session, slot.confirmed)
  const lsn = lsnAfter(slot.confirmed)
  return { tag: 'CREATE_REPLICATION_SLOT', rows: [[name, lsn, snapshot === 'export' ? lsn : null, plugin]] }
}

function* drop(session: CallContext, { slot, wait }: CommandOf<'drop'>): Command {
  yield* cancellable(session, session.service(ReplicationSlots).drop(session, slot, wait))
  return { tag: 'DROP_REPLICATION_SLOT' }
}

/** Its first run acquires the slot and ends with `stream` set. */
class StartPortal extends UtilityPortal {
  stream: Walsender | undefined
  #closed = false
  #forget: (() => void) | undefined

  constructor(session: CommandContext, command: CommandOf<'start'>, text: string) {
    super(session, { List: {} }, text, true, 'itself', undefined, () => this.#start(session, command))
  }

  *#start(session: CommandContext, command: CommandOf<'start'>): Generator<Step, { tag: string }, void> {
    if (session.block.isExplicit)
      throw new DbError('active_sql_transaction', 'START_REPLICATION cannot run inside a transaction block')
    const options = readPgoutputOptions(command.options)
    const open = async (): Promise<void> => {
      const slot = await session.service(ReplicationSlots).acquire(session, command.slot)
      try {
        if (this.#closed) throw new DbError('query_canceled', 'canceling statement')
        this.stream = new Walsender(session, slot, options, command.after)
      } catch (error) {
        await slot.release()
        throw error
      }
    }
    this.#forget = session.onClose(() => this.close())
    yield* awaited(session, open())
    return { tag: 'START_REPLICATION' }
  }

  override close(): void {
    this.#closed = true
    this.#forget?.()
    void this.stream?.stop()
    super.close()
  }
}
