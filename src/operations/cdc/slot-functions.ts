/** pg_replication_slots and the SQL functions for slots and publications. */
import { DbError, type Timestamp } from '../../base/index.ts'
import { Account } from '../../sql/execute/execution.ts'
import { registerCode, registerSetCode } from '../../sql/functions/registry.ts'
import type { CallContext, CatalogAccess, QueryContext } from '../../sql/session/contexts.ts'
import { sessionOf } from '../../sql/session/session-lookup.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { shownTables } from '../../sql/system/views/publications.ts'
import { type Cells, define, vector } from '../../sql/system/views/relation.ts'
import { nodeTree } from '../../sql/system/views/relations.ts'
import { endLsn, lsnAfter, timestampBefore } from '../../sql/types/commit-lsn.ts'
import type { SqlArray } from '../../sql/types/container/array.ts'
import { SqlRecord } from '../../sql/types/container/record.ts'
import { builtinType } from '../../sql/types/registry.ts'
import type { Value } from '../../sql/types/type.ts'
import { Pgoutput, transactionIdOf } from './pgoutput.ts'
import { type OptionList, readPgoutputOptions, twoPhaseUnsupported } from './pgoutput-options.ts'
import { physicalUnsupported } from './replication-grammar.ts'
import { type AcquiredSlot, ReplicationSlots } from './slots.ts'
import { cancellable, explainTooOld, suspendThrough } from './waits.ts'

type Lsn = number | bigint

/** A call stops at the first commit after this much output, and fails if one commit exceeds the second limit. */
const resultBytes = 64 * 1024 * 1024
const maxCommitBytes = 256 * 1024 * 1024

function record(columns: Record<string, number>, values: readonly Value[]): SqlRecord {
  return new SqlRecord(Object.values(columns).map(builtinType), values, Object.keys(columns))
}

function wait<T>(session: CallContext, site: object, work: (slots: ReplicationSlots) => Promise<T>): T {
  return suspendThrough(session, site, () => cancellable(session, work(session.service(ReplicationSlots))))
}

function withSlot<T>(
  session: CallContext,
  site: object,
  name: string,
  work: (slot: AcquiredSlot, now: Timestamp) => Promise<T>,
): T {
  return wait(session, site, async (slots) => {
    const slot = await slots.acquire(session, name)
    try {
      return await work(slot, await session.database.store.feed.now())
    } finally {
      await slot.release()
    }
  })
}

function listSlots(session: CallContext): Cells[] {
  return wait(session, listSlots, (slots) => slots.list()).map((slot) => ({
    slot_name: slot.name,
    plugin: 'pgoutput',
    slot_type: 'logical',
    datoid: slot.database,
    database: session.catalog.database(slot.database)?.name,
    temporary: slot.temporary !== undefined,
    active: slot.process !== undefined,
    active_pid: slot.process,
    restart_lsn: slot.lost ? null : endLsn(slot.confirmed),
    confirmed_flush_lsn: endLsn(slot.confirmed),
    wal_status: slot.lost ? 'lost' : 'reserved',
    two_phase: false,
  }))
}

function createSlot(
  session: CallContext,
  name: string,
  plugin: string,
  temporary = false,
  twoPhase = false,
): SqlRecord {
  if (twoPhase) throw twoPhaseUnsupported()
  const slot = wait(session, createSlot, (slots) => slots.create(session, name, plugin, temporary))
  return record({ slot_name: 19, lsn: 3220 }, [name, endLsn(slot.confirmed)])
}

function dropSlot(session: CallContext, name: string): string {
  wait(session, dropSlot, (slots) => slots.drop(session, name, false))
  return ''
}

/** A position behind the slot's leaves it where it is. */
function advanceSlot(session: CallContext, name: string, lsn: Lsn): SqlRecord {
  const confirmed = withSlot(session, advanceSlot, name, async (slot, now) => {
    slot.confirm(Math.min(timestampBefore(lsn), now))
    return slot.confirmed
  })
  return record({ slot_name: 19, end_lsn: 3220 }, [name, endLsn(confirmed)])
}

function optionsOf(array: SqlArray | null): OptionList {
  const items: readonly (string | null)[] = array?.items ?? []
  if (items.length % 2 !== 0 || items.includes(null))
    throw new DbError('invalid_parameter_value', 'options must be pairs of name and value, without NULL')
  return items.flatMap((name, i) => (i % 2 === 0 ? [[name!, items[i + 1]!] as const] : []))
}

/** Returns the messages of whole commits, and the position after them. */
async function readMessages(
  session: QueryContext,
  options: OptionList,
  after: Timestamp,
  upTo: Timestamp,
  limit: number,
) {
  const rows: SqlRecord[] = []
  const memory = Account.unlimited(session)
  let [bytes, last, end] = [0, after, upTo]
  const output = new Pgoutput(session, readPgoutputOptions(options), after, (lsn, commit, message) => {
    if (commit > last && (rows.length >= limit || bytes > resultBytes)) end = last
    if (commit > end) return
    last = commit
    bytes += message.length + 200
    memory.grow(message.length + 200)
    if (bytes > resultBytes + maxCommitBytes)
      throw new DbError('program_limit_exceeded', 'a transaction is too large to return from a function', {
        hint: 'Read the slot over a replication connection.',
      })
    rows.push(record({ lsn: 3220, xid: 28, data: 17 }, [lsn, transactionIdOf(commit), new Uint8Array(message)]))
  })
  try {
    while ((await output.next(0)).resolved < end)
      if (session.owner.remote === undefined) throw new DbError('query_canceled', 'canceling statement')
    return { rows, end }
  } catch (error) {
    throw explainTooOld(error, lsnAfter(after))
  } finally {
    output.close()
    memory.release()
  }
}

function registerChangeReader(source: string, consumes: boolean): void {
  registerSetCode(source, (site, context) => (...args: Value[]) => {
    const [name, lsn, count, array = null] = args.slice(0, site.argTypes.length)
    if (name === null) throw new DbError('null_value_not_allowed', 'slot name must not be null')
    const session = sessionOf(context)
    return withSlot(session, site, name, async (slot, now) => {
      const upTo = lsn === null ? now : Math.min(now, timestampBefore(lsn))
      const { rows, end } = await readMessages(
        session,
        optionsOf(array),
        slot.confirmed,
        upTo,
        count || Number.POSITIVE_INFINITY,
      )
      if (consumes) slot.confirm(end)
      return rows
    })
  })
}

function publicationTables(session: CatalogAccess, name: string): SqlRecord[] {
  const publication = session.catalog.publicationNamed(name)
  if (publication === undefined) throw new DbError('undefined_object', `publication "${name}" does not exist`)
  return shownTables(session, publication).map(({ shown, entry }) => {
    const [attrs, qual] = [entry?.columns && vector(21, entry.columns), entry?.where && nodeTree(entry.where)]
    return record({ relid: 26, attrs: 22, qual: 194 }, [shown.oid, attrs ?? null, qual ?? null])
  })
}

export function registerSlotFunctions(): void {
  define('pg_replication_slots', listSlots, 'live')
  sessionFunction('pg_create_logical_replication_slot', createSlot)
  sessionFunction('pg_drop_replication_slot', dropSlot)
  sessionFunction('pg_replication_slot_advance', advanceSlot)
  registerChangeReader('pg_logical_slot_get_binary_changes', true)
  registerChangeReader('pg_logical_slot_peek_binary_changes', false)
  registerSetCode(
    'pg_get_publication_tables',
    (_site, context) => (name: string) => publicationTables(sessionOf(context), name),
  )
  registerCode('pg_create_physical_replication_slot', () => () => {
    throw physicalUnsupported('physical replication')
  })
  for (const verb of ['get', 'peek'])
    registerSetCode(`pg_logical_slot_${verb}_changes`, () => () => {
      throw new DbError('feature_not_supported', 'output plugin "pgoutput" produces binary output', {
        hint: `Use pg_logical_slot_${verb}_binary_changes(), or lattice_changes() for JSON.`,
      })
    })
}
