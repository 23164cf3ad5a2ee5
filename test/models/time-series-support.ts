/** What the time-series tests share. */
import assert from 'node:assert/strict'
import { END, maxTimestamp, WAIT } from '../../src/base/index.ts'
import type { Client } from '../../src/client/index.ts'
import { storageSpan } from '../../src/sql/execute/tables.ts'
import type { SimCluster } from '../../src/testing/index.ts'

type Queryable = Pick<Client, 'query'>

/** Returns the rows as text, with `|` between the values and `-` for NULL. */
export async function lines(db: Queryable, text: string, values: readonly unknown[] = []): Promise<string[]> {
  const { rows } = await db.query(text, values)
  const shown = (value: unknown) =>
    value instanceof Date
      ? value.toISOString().replace(/(T00:00)?:00\.000Z$/, '')
      : Object.is(value, -0)
        ? '-0'
        : (value ?? '-')
  return rows.map((row) => Object.values(row).map(shown).join('|'))
}

export function refuses(db: Queryable, text: string, sqlstate: string, message = /./): Promise<void> {
  return assert.rejects(db.query(text), { sqlstate, message }, text)
}

export async function completed<T>(cluster: SimCluster, work: Promise<T>): Promise<T> {
  let done = false
  const result = work.finally(() => {
    done = true
  })
  await cluster.until(() => done)
  return result
}

export const engineOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.store.engine

/** Counts the live entries that a node stores for a relation: all, and those that a scan gets by column. */
export async function storedEntries(cluster: SimCluster, node: number, relation: string) {
  const [storage] = await lines(cluster.connect(node), 'select relfilenode from pg_class where relname = $1', [
    relation,
  ])
  const count = async () => {
    const cursor = engineOf(cluster, node).cursor(storageSpan(Number(storage)), maxTimestamp)
    const counts = { all: 0, columnar: 0 }
    for (let step = cursor.next(1024, true); step !== END; step = cursor.next(1024, true)) {
      if (step === WAIT) await cursor.ready()
      const { count, slabs, slab } = cursor.batch
      for (let i = 0; i < count; i++) if (slabs[slab[i]].columns !== undefined) counts.columnar++
      counts.all += count
    }
    cursor.close()
    return counts
  }
  return completed(cluster, count())
}
