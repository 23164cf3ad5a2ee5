/**
 * WHERE CURRENT OF: which row of a table a cursor has come to.
 *
 * The queries of cursors give the keys of their rows besides their columns, where a row of theirs is one of a table: that is
 * so for tables whose rows they lock, and for the only table that a query without groups reads.
 */

import { DbError, requireOrderingThread } from '../../../base/index.ts'
import { rowKey } from '../../bind/scope.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { requireCapability, supports } from '../../catalog/table-traits.ts'
import { suspendOn } from '../../execute/awaited.ts'
import type { Execution } from '../../execute/execution.ts'
import { markerOf, movedAt } from '../../execute/modify/moved-rows.ts'
import { concurrent } from '../../execute/modify/row-locks.ts'
import { requireRealRun } from '../../execute/speculation.ts'
import type { Query, Target } from '../../query.ts'
import { byteaOid, firstUserOid } from '../../types/oids.ts'
import type { CallContext, PreparedStatements } from '../contexts.ts'
import { type Cursor, cursorNamed } from './cursor.ts'

function isTable(catalog: Catalog, oid: number): boolean {
  const relation = oid < firstUserOid ? undefined : catalog.relation(oid)
  return relation?.relkind === 'r' && supports(relation, 'currentOf')
}

/** Entries of which each row of the query has one row. */
function entriesOf(query: Query): readonly number[] {
  if (query.marks.length > 0) return [...new Set(query.marks.flatMap((m) => m.entries))]
  const { from, hasAggregates, groupBy, distinct, setOperation, windows } = query
  const [only] = from
  if (from.length !== 1 || only.kind !== 'entry' || windows.length > 0) return []
  return hasAggregates || groupBy.length > 0 || distinct !== undefined || setOperation !== undefined ? [] : [only.entry]
}

/** The query of a cursor, with the keys that UPDATE and DELETE may ask for. */
export function withKeys(catalog: Catalog, query: Query): Query {
  const keyed: number[] = []
  const keys: Target[] = []
  for (const entry of query.modify === undefined ? entriesOf(query) : []) {
    const source = query.entries[entry]
    if (source.kind !== 'relation' || !isTable(catalog, source.relation)) continue
    keyed.push(source.relation)
    const expr = { kind: 'var' as const, up: 0, entry, column: rowKey, type: byteaOid, typmod: -1 }
    keys.push({ expr, name: '', junk: false })
  }
  return keyed.length === 0 ? query : { ...query, targets: [...query.targets, ...keys], keyed }
}

/** See ExecutionSession. */
export function currentRow(
  session: CallContext & PreparedStatements,
  name: string,
  table: number,
): Uint8Array | undefined {
  requireOrderingThread()
  const wrong = (what: string) => new DbError('invalid_cursor_state', `cursor "${name}" ${what}`)
  const cursor = cursorNamed(session, name)
  if (!cursor.isOf(session.block.open())) throw wrong('is held from a previous transaction')
  requireCapability(session.catalog.relationOf(table), 'currentOf', 'WHERE CURRENT OF')
  const { name: shown, storage } = session.catalog.relationOf(table)
  const places = cursor.keyed.flatMap((t, i) => (t === table ? [i] : []))
  if (cursor.locks && places.length !== 1)
    throw wrong(
      `${places.length === 0 ? 'does not have a' : 'has multiple'} FOR UPDATE/SHARE reference${places.length === 0 ? '' : 's'} to table "${shown}"`,
    )
  if (places.length !== 1) throw wrong(`is not a simply updatable scan of table "${shown}"`)
  if ((cursor.tableRead(table)?.storage ?? storage) !== storage)
    throw wrong(`was opened before "${shown}" was rewritten`)
  if (cursor.at === 0 || cursor.at > cursor.rows.count) throw wrong('is not positioned on a row')
  const key: Uint8Array | undefined = cursor.row(cursor.at)?.[cursor.fields!.length + places[0]]
  if (key && session.running!.shared.get(cursor) !== key) {
    requireSameKey(session.running!, cursor, key)
    session.running!.shared.set(cursor, key)
  }
  return key
}

/** Once the row has another key, the cursor's key finds no row, or a different one. May suspend the expression. */
function requireSameKey(x: Execution, { origin, locks }: Cursor, key: Uint8Array): void {
  if (x.tx.overlay.writtenBy(markerOf(key, 'key')) > origin.statement)
    throw new DbError(
      'feature_not_supported',
      'WHERE CURRENT OF a row whose primary key has changed is not supported',
      { hint: 'Find the row by its new key.' },
    )
  if (locks || origin.snapshot === 0) return
  requireRealRun(x)
  if (suspendOn(x, origin, () => movedAt(x, key, 'key')) > origin.snapshot) throw concurrent('update')
}
