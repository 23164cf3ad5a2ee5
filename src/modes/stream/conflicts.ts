/** The `lattice_conflicts` view and `lattice_resolve_conflict()`. */

import { DbError } from '../../base/index.ts'
import { Applier } from '../../operations/apply/applier.ts'
import {
  annotationColumn,
  isConflict,
  peerIdText,
  type Row,
  type RowState,
  type Version,
} from '../../replication/stream/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { isSecured } from '../../sql/catalog/privileges.ts'
import { keyNames } from '../../sql/ddl/table/pending-key.ts'
import { awaited, suspendFor, suspendOn } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { jsonForm } from '../../sql/functions/json/json-output.ts'
import { valueFromJson } from '../../sql/functions/json/json-record.ts'
import type { QueryContext, WorkerContext } from '../../sql/session/contexts.ts'
import { lockTable } from '../../sql/session/transaction/table-locks.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import type { Cells } from '../../sql/system/views/relation.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import { type Jsonb, JsonObject, quoteJson } from '../../sql/types/json/jsonb.ts'
import type { Value } from '../../sql/types/type.ts'
import { readPage, rowExclusive, type Transaction, transact } from '../../transaction/index.ts'
import { hidesRows } from './replica.ts'
import { streamSession } from './stream-session.ts'
import { type StreamTable, selectColumns, streamTable, streamTables, versionSpaces } from './stream-table.ts'
import { readRow } from './table-ranges.ts'
import { shownRow } from './version-fitting.ts'

/** The view lists this many conflicting rows of each table. */
const maxRows = 10_000

const versionId = ({ origin, timestamp }: Version): string => `${peerIdText(origin)}:${timestamp}`

/** Policies cannot filter the versions, so a role that is subject to them has no access. */
function isAllowed({ rights }: QueryContext, table: RelationDescriptor, privileges: string): boolean {
  return (
    rights.reaches(table) &&
    !isSecured(rights, table) &&
    [...privileges].every((privilege) => rights.mayWith(table, privilege))
  )
}

export function listConflicts(session: QueryContext): Cells[] {
  const tables = [...streamTables(session.catalog).values()].filter((table) => isAllowed(session, table, 'r'))
  if (tables.length === 0) return []
  return suspendFor(session.running!, listConflicts, async () => {
    const { peers } = await streamSession(session).service.call('status', undefined)
    const names = new Map(peers.map(({ id, name }) => [id, name]))
    const cells: Cells[] = []
    for (const table of tables.map((descriptor) => streamTable(session, descriptor)))
      for (const state of await transact(session.database.store, (tx) =>
        readConflicts(tx, table, Number.parseInt(peers[0].id, 16)),
      ))
        for (const version of state.siblings)
          cells.push({
            relid: table.descriptor.oid,
            relname: table.descriptor.name,
            key: toJson(
              table,
              selectColumns(version.row!, (name) => table.header.key.includes(name)),
            ),
            version: versionId(version),
            peer: names.get(peerIdText(version.origin)) ?? peerIdText(version.origin),
            committed: version.timestamp - microsTo2000,
            deleted: version.deleted,
            winner: version === (table.visible(state) ?? state.siblings.at(-1)),
            data: version.deleted
              ? null
              : toJson(
                  table,
                  selectColumns(version.row!, (name) => name !== annotationColumn),
                ),
          })
    return cells
  })
}

async function readConflicts(tx: Transaction, table: StreamTable, self: number): Promise<RowState[]> {
  const { entries } = await readPage(tx, table.versionSpan(versionSpaces.conflicts), maxRows, Number.POSITIVE_INFINITY)
  const keys = entries.map(({ key }) => key.subarray(5))
  for (const key of keys) {
    tx.want(table.rowKey(key))
    tx.want(table.versionKey(versionSpaces.states, table.rowKey(key)))
  }
  const states: RowState[] = []
  for (const key of keys) states.push((await readRow(tx, table, self, key)).state)
  return states.filter(isConflict)
}

/** A value that this peer's table has no column for, or cannot parse, stays text. */
function toJson(table: StreamTable, { columns, texts }: Row): Jsonb {
  const member = (column: string, i: number): string => {
    const name = table.header.renames?.find(([renamed]) => renamed === column)?.[1] ?? column
    const type = table.access.types[table.fit(columns).numbers[i] - 1]
    const text = texts[i]
    try {
      if (text !== null && type !== undefined)
        return `${quoteJson(name)}:${jsonForm(type.oid, table.context).text(type.parse(text, -1, table.context))}`
    } catch (error) {
      if (!(error instanceof DbError)) throw error
    }
    return `${quoteJson(name)}:${text === null ? 'null' : quoteJson(text)}`
  }
  return parseJson(`{${columns.map(member)}}`)
}

/** Makes one version the row's only one, by a new write. Returns false if the row has no conflict. */
export function resolveConflict(session: WorkerContext, oid: number, key: Jsonb, version: string): boolean {
  const x = session.running!
  return suspendOn(x, resolveConflict, () => {
    const applier = new Applier(session, hidesRows)
    return applier.nested(x, resolve(applier, oid, key, version))
  })
}

function* resolve(applier: Applier, oid: number, key: Jsonb, id: string): Writing<boolean> {
  const { session } = applier
  const find = (): RelationDescriptor => {
    const relation = session.catalog.relation(oid)
    if (relation?.streamName !== undefined) return relation
    throw new DbError('wrong_object_type', `"${relation?.name ?? oid}" is not a stream table`)
  }
  if (!isAllowed(session, find(), 'rawd'))
    throw new DbError('insufficient_privilege', `permission denied for table ${find().name}`, {
      hint: 'Resolving a conflict needs SELECT, INSERT, UPDATE and DELETE on all rows.',
    })
  session.requireWritable('lattice_resolve_conflict()', find())
  yield* lockTable(session, oid, rowExclusive)
  session.relyOn(oid)
  const table = streamTable(session, find())
  const values = keyValues(table, key)
  const rowKey = table.keyOf(values)
  const { peers } = yield* awaited(session, streamSession(session).service.call('status', undefined))
  yield* applier.lock([rowKey])
  const reading = transact(session.database.store, (tx) =>
    readRow(tx, table, Number.parseInt(peers[0].id, 16), rowKey.subarray(4)),
  )
  const { state } = yield* awaited(session, reading)
  if (!isConflict(state)) return false
  const chosen = state.siblings.find((sibling) => versionId(sibling) === id)
  if (chosen === undefined)
    throw new DbError('undefined_object', `the row has no version "${id}"`, { hint: 'Read lattice_conflicts again.' })
  const tx = session.transaction()
  if (chosen.deleted) {
    yield* applier.delete(table.descriptor, [values])
    tx.delete(rowKey)
  } else {
    const row = shownRow(table, chosen.row!)
    yield* applier.upsert(table.descriptor, table.fit(row.columns).known, [table.valuesOf(row)])
  }
  // The publisher takes this as the order to supersede all siblings.
  tx.delete(table.versionKey(versionSpaces.conflicts, rowKey))
  return true
}

function keyValues({ access, descriptor, context }: StreamTable, key: Jsonb): Value[] {
  const values: Value[] = []
  for (const number of access.keyColumns) {
    const { name, typmod } = descriptor.columns[number - 1]
    const at = key instanceof JsonObject ? key.indexOf(name) : -1
    values[number - 1] =
      at < 0 ? null : valueFromJson((key as JsonObject).values[at], access.types[number - 1], typmod, context)
    if (values[number - 1] === null)
      throw new DbError('invalid_parameter_value', `the key lacks a value for column "${name}"`, {
        hint: `Pass a JSON object with ${keyNames(descriptor)}, as in lattice_conflicts.key.`,
      })
  }
  return values
}
