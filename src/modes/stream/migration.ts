/** DDL's work on the row versions of a stream table. They change in the command's transaction, under its table lock. */

import { DbError, ROW, YIELD } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import {
  cellsOf,
  columnForm,
  editCells,
  isProvisional,
  type RowState,
  rowOfCells,
  StateReader,
  type Version,
} from '../../replication/stream/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { lockRelation } from '../../sql/ddl/context.ts'
import { writerFor } from '../../sql/ddl/index/indexes.ts'
import { saved } from '../../sql/ddl/table/constraints.ts'
import { untilDone } from '../../sql/ddl/table/method-scan.ts'
import type { ValueChange } from '../../sql/ddl/table-hooks.ts'
import { awaitedStep, nextBatch, relay } from '../../sql/execute/awaited.ts'
import { RowWriter, type Writing } from '../../sql/execute/modify/row-writer.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { asOwner } from '../../sql/session/restricted.ts'
import type { Value } from '../../sql/types/type.ts'
import { shareRowExclusive } from '../../transaction/index.ts'
import { Publisher } from '../replicate/publisher.ts'
import { baselineOf, convertBaseline, foundBaseline } from './baselines.ts'
import { type HistoryEntry, withHistory } from './column-history.ts'
import { type StreamTable, streamTable, versionSpaces } from './stream-table.ts'
import { canHold, fitCells } from './version-fitting.ts'

const hasCells = ({ siblings }: RowState): boolean => siblings.some(({ deleted, row }) => !deleted && row !== undefined)

/** Visits the selected states with their row keys, and stores those that `visit` changes. */
function* updateStates(
  session: DdlContext,
  table: StreamTable,
  visit: (state: RowState, key: Uint8Array) => Writing<RowState>,
  selects = hasCells,
): Writing {
  const tx = session.transaction()
  const cursor = tx.cursor(table.versionSpan(versionSpaces.states), { latest: 'locked' })
  try {
    while (yield* nextBatch(session, cursor)) {
      for (let i = 0; i < cursor.batch.count; i++) {
        const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps } = cursor.batch
        const { bytes } = slabs[slab[i]]
        const state = new StateReader(bytes.subarray(valueStart[i], valueEnd[i]), 0).state(timestamps[i])
        if (!selects(state)) continue
        const key = table.rowKey(copyOf(bytes, keyStart[i] + 5, keyEnd[i]))
        const next = yield* visit(state, key)
        if (next !== state && JSON.stringify(next) !== JSON.stringify(state)) table.putState(tx, key, state, next, 0)
      }
      if (session.sliceSpent) yield YIELD
    }
  } finally {
    cursor.close()
  }
}

function* readValues(session: DdlContext, table: StreamTable, key: Uint8Array): Writing<Value[] | undefined> {
  const tx = session.transaction()
  const step = yield* awaitedStep(session, tx, () => tx.getLatest(key))
  return step === ROW ? table.access.readRow(tx.found) : undefined
}

/** Returns a function that copies some of a state's cells into the table's row, without triggers, and tells whether the row changed. */
function rowFiller(
  session: DdlContext,
  table: StreamTable,
): (key: Uint8Array, state: RowState, names: readonly string[]) => Writing<boolean> {
  const { writer: planned, x } = writerFor(session, table.descriptor)
  // These are no assignments by the transaction's statements.
  const writer = new RowWriter(planned.options)
  return function* (key, state, names) {
    const all = table.cells(state)
    const cells = [...all].filter(([name, c]) => names.includes(name) && !c.form && canHold(table, name, c.text))
    const before = cells.length === 0 ? undefined : yield* readValues(session, table, key)
    if (before === undefined) return false
    const values = Object.assign([...before], table.valuesOf(rowOfCells(new Map(cells))))
    if (JSON.stringify(table.rowOf(values).texts) === JSON.stringify(table.rowOf(before).texts)) return false
    yield* relay(session, x, writer.completing(x, values))
    yield* relay(session, x, writer.update(x, key, before, values))
    return true
  }
}

/** Records an added column, discards the cells of dropped ones, and shows the carried cells that now fit. */
export function* fitColumns(session: DdlContext, oid: number, change?: HistoryEntry): Writing {
  let descriptor = session.catalog.relationOf(oid)
  if (change !== undefined) descriptor = saved(session, withHistory(descriptor, [change]))
  const table = streamTable(session, descriptor)
  yield* asOwner(session, descriptor.owner, function* () {
    const fill = rowFiller(session, table)
    yield* updateStates(session, table, function* (state, key) {
      const before = table.cells(state)
      const fitted = editCells(state, (cells) => fitCells(table, cells))
      const names = table.header.columns.filter((name) => name === change?.[0] || before.get(name)?.form !== undefined)
      yield* fill(key, fitted, names)
      return fitted
    })
  })
}

/** Undoes a backfill where peers that migrated earlier have already given the added columns their values. */
export function* keepPeerValues(session: DdlContext, table: StreamTable, added: readonly string[]): Writing {
  let kept = 0
  yield* asOwner(session, table.descriptor.owner, function* () {
    const fill = rowFiller(session, table)
    yield* updateStates(session, table, function* (state, key) {
      const cells = table.cells(state)
      const decided = added.filter((name) => !isProvisional(cells.get(name)))
      if (yield* fill(key, state, decided)) kept++
      return state
    })
  })
  if (kept > 0)
    session.notice(
      `the new columns of "${table.descriptor.name}" keep the values from other peers in ${kept} rows`,
      'NOTICE',
      {
        hint: 'To overwrite them, run the UPDATE in another transaction.',
      },
    )
}

/** A rewrite leaves the transaction's deletions behind in the old storage. Repeats them, so that they are published. */
export function* repeatDeletions(session: DdlContext, table: StreamTable): Writing {
  function* repeat(state: RowState, key: Uint8Array): Writing<RowState> {
    if ((yield* readValues(session, table, key)) === undefined) session.transaction().delete(key)
    return state
  }
  yield* updateStates(session, table, repeat, (state) => table.visible(state) !== undefined)
}

/** Converts the cells beside the table's rows, and returns the table's options with the change in its history. */
export function* convertVersions(
  session: DdlContext,
  descriptor: RelationDescriptor,
  change: ValueChange,
): Writing<readonly string[] | undefined> {
  const table = streamTable(session, descriptor)
  const columns = change.columns
    .filter(({ generated }) => generated === undefined)
    .map((column) => ({ ...column, name: table.names[column.number - 1] }))
  if (columns.length === 0) return descriptor.options
  function* converted(state: RowState, key: Uint8Array): Writing<RowState> {
    // A lone version keeps a cell that the table shows only until maintenance has run.
    const base = (state.siblings.length === 1 && (yield* readValues(session, table, key))) || table.access.missing
    const rows = new Map<Version, readonly Value[]>()
    for (const version of state.siblings.filter(({ deleted }) => !deleted)) {
      const cells = new Map([...cellsOf(version.row)].filter(([, { form }]) => form === undefined))
      if (state.siblings.length === 1 && columns.every(({ name }) => cells.get(name)?.text === undefined)) continue
      const values = Object.assign([...base], table.valuesOf(rowOfCells(cells)))
      rows.set(version, yield* convertRow(session, table, change, values, version !== table.visible(state)))
    }
    return editCells(state, (cells, version) => {
      for (const { name, number, type } of rows.has(version) ? columns : []) {
        const [cell, value] = [cells.get(name), rows.get(version)![number - 1] ?? null]
        const text = value === null ? null : session.types.types.type(type).format(value, table.context)
        if (cell?.form === undefined && (cell?.text !== undefined || state.siblings.length > 1))
          cells.set(name, { ...cell, text })
      }
    })
  }
  if (change.convert !== undefined) {
    // Renaming a label has taken no lock yet, and a write during the scan would fail its commit.
    if (change.kind === 'label renamed') yield* lockRelation(session, descriptor.oid, shareRowExclusive)
    yield* asOwner(session, descriptor.owner, () => updateStates(session, table, converted))
  }
  const entries = columns.map(
    ({ name, number }): HistoryEntry =>
      change.label === undefined
        ? [name, change.widened?.includes(number) ? 'widened' : 'converted', columnForm(table.header, name)]
        : [name, 'relabelled', change.label],
  )
  return withHistory(descriptor, entries).options
}

/** Stores the converted baseline of each committed row. */
export function* convertBaselines(session: DdlContext, table: StreamTable, change: ValueChange): Writing {
  const committed = session.database.catalog(session.databaseOid).relation(table.descriptor.oid)
  if (committed === undefined) return
  const tx = session.transaction()
  const reader = new Publisher(tx, session.memory)
  function* store(state: RowState, key: Uint8Array): Writing<RowState> {
    const [baselineKey, committedKey] = [table.versionKey(versionSpaces.baselines, key), Buffer.from(key)]
    committedKey.writeUInt32BE(committed!.storage)
    const own =
      committed!.storage === table.descriptor.storage
        ? undefined
        : yield* relay(session, reader, reader.latest(baselineKey))
    const found = own ?? (yield* relay(session, reader, reader.before(committedKey)))
    if (found === undefined) return state
    const baseline = own ? foundBaseline(table, own) : baselineOf(table, table.access.readRow(found))
    const values = yield* readValues(session, table, key)
    if (values !== undefined)
      convertBaseline(table, baseline, change, values, yield* convertRow(session, table, change, values, false))
    tx.put(baselineKey, Buffer.from(JSON.stringify(baseline)))
    return state
  }
  try {
    yield* asOwner(session, table.descriptor.owner, () =>
      updateStates(session, table, store, (state) => table.visible(state) !== undefined),
    )
  } finally {
    reader.close()
  }
}

function* convertRow(
  session: DdlContext,
  table: StreamTable,
  { convert }: ValueChange,
  values: Value[],
  isHidden: boolean,
): Writing<Value[]> {
  try {
    return yield* untilDone(session, () => convert!(values))
  } catch (error) {
    if (isHidden && error instanceof DbError && /^2[23]/.test(error.sqlstate))
      throw new DbError(
        'feature_not_supported',
        `a conflicting version of a row of "${table.descriptor.name}" cannot be converted: ${error.message}`,
        {
          detail: `Its key is (${table.keyRowOf(values).texts.join(', ')}).`,
          hint: 'End the conflict with lattice_resolve_conflict(), then repeat the command.',
        },
      )
    throw error
  }
}
