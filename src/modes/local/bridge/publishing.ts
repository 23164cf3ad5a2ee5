/** The publisher's sink for bridged tables: each net change becomes a row event for the outbox (local-commit.ts). */

import { DbError } from '../../../base/index.ts'
import { drive } from '../../../operations/apply/applier.ts'
import type { Catalog } from '../../../sql/catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import type { StatementMemory } from '../../../sql/execute/session.ts'
import type { Tables } from '../../../sql/execute/tables.ts'
import type { TypeContext, Value } from '../../../sql/types/type.ts'
import type { Transaction } from '../../../transaction/index.ts'
import { type ChangeSink, Publisher, writtenTables } from '../../replicate/publisher.ts'
import { memberName } from '../member-names.ts'
import type { OutboxBatch } from '../outbox.ts'
import { RowJson } from '../row-json.ts'
import {
  applySource,
  bridgedTables,
  originOf,
  primaryColumns,
  publishedName,
  publishTarget,
  put,
  stampKey,
} from './bridge.ts'
import { type Unstamped, unstamped } from './change.ts'

/** Estimate: the heap allowed for each change while a transaction publishes. */
const eventHeapBytes = 1024

const decoder = new TextDecoder()

export interface PublishingSession {
  readonly catalog: Catalog
  readonly memory: StatementMemory
  readonly restored: ReadonlySet<number>
  readonly tables: Tables
  readonly types: TypeContext
}

/** Whether the transaction has written bridged tables. */
export function writesBridged({ catalog }: Pick<PublishingSession, 'catalog'>, tx: Transaction): boolean {
  return writtenTables(bridgedTables(catalog), tx).length > 0
}

/** Returns the changes to publish, and adds the stamps of deleted rows to the transaction. */
export async function changesOf(session: PublishingSession, tx: Transaction): Promise<OutboxBatch[]> {
  const origin = (await originOf(tx)) ?? ''
  const publisher = new Publisher(tx, session.memory)
  try {
    const out: OutboxBatch[] = []
    for (const table of writtenTables(bridgedTables(session.catalog), tx)) {
      if (session.restored.has(table.oid)) continue
      const events: Unstamped[] = []
      await drive(tx.store, publisher, publisher.publish(eventSink(session, tx, table, origin, events)))
      const store = publishTarget(table)
      if (store !== undefined && events.length > 0) out.push({ store, events, origin })
    }
    return out
  } finally {
    publisher.close()
  }
}

function eventSink(
  session: PublishingSession,
  tx: Transaction,
  table: RelationDescriptor,
  origin: string,
  events: Unstamped[],
): ChangeSink {
  const access = session.tables.access(session.catalog, table)
  const json = new RowJson(table, session.types, undefined)
  const keyColumns = primaryColumns(table)!.map((n) => table.columns[n - 1])
  const name = publishedName(session.catalog, table)
  const all = table.columns.filter((c) => !c.dropped)
  const members = all.map((c) => memberName(table, c.name))
  const text = (columns: Column[], values: Value[]): string => decoder.decode(json.encodeColumns(columns, values))
  return {
    access,
    *change(key, after, publisher) {
      if (events.length * eventHeapBytes > tx.store.io.tasks.heapBytes)
        throw new DbError(
          'program_limit_exceeded',
          `the transaction publishes more than ${events.length} rows of "${table.name}"`,
          { hint: 'Split the work into smaller transactions.' },
        )
      const before = yield* publisher.before(key)
      const values = after ?? (before && access.readRow(before))
      if (values === undefined) return
      if (after === undefined && applySource(table) !== undefined) put(tx, stampKey(table, key), {})
      const op = after === undefined ? 'delete' : before === undefined ? 'insert' : 'update'
      if (publishTarget(table) === undefined) return
      const nulls = after && members.filter((_, i) => (after[all[i].number - 1] ?? null) === null)
      events.push(unstamped(op, name, text(keyColumns, values), after && text(all, after), nulls, origin))
    },
  }
}
