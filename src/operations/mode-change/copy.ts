/** Writes rows to the form that a table will have, which only the copying transaction's catalog describes. */

import { type Step, YIELD } from '../../base/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf } from '../../sql/catalog/table-traits.ts'
import { containsNull, insertRow, relay, writerFor } from '../../sql/ddl/index/indexes.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { rowSpan } from '../../sql/execute/tables.ts'
import { tableMovers } from '../../sql/methods/table-mover.ts'
import type { WorkerContext } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { Value } from '../../sql/types/type.ts'

export function* inCatalog(session: WorkerContext, catalog: Catalog, steps: Writing): Writing {
  const next = (): IteratorResult<Step, void> => steps.next()
  for (let step = session.withCatalog(catalog, next); !step.done; step = session.withCatalog(catalog, next))
    yield step.value
}

/** Checks the constraints too: sync and merges can leave rows that violate them. */
export function* writeRows(session: WorkerContext, table: RelationDescriptor, rows: readonly Value[][]): Writing {
  const { writer, x } = writerFor(session, table)
  const { checkRow } = tableMovers.of(table).mover!
  const counters = table.columns.filter(({ name }) => optionOf(table, `merge.${name}`) === 'counter')
  const needsLookups = writer.locks && !writer.appendable
  function* write(): Writing {
    for (const values of rows) {
      for (const { name, number } of counters)
        if (values[number - 1] === null) throw containsNull(session.catalog, table, name)
      checkRow?.(session, table, values)
      yield* writer.completing(x, values, values, [])
      const key = writer.keyOf(x, values)
      if (needsLookups) yield* insertRow(writer, x, values, key, undefined)
      else writer.put(x, values, key)
      if (session.sliceSpent) yield YIELD
    }
  }
  yield* relay(session, x, write())
}

/** Counts the rows in the transactional store. */
export async function countRows({ store }: Database, table: RelationDescriptor): Promise<number> {
  let count = 0
  await store.scan(rowSpan(table), () => void count++)
  return count
}
