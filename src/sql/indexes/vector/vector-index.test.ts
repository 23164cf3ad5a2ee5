/**
 * Searches by neighbour indexes find nearly all of what the exact scan finds, however the rows came into the index. Of the
 * rows that there are for the searcher none is lost, and none comes twice: that shows when all are asked for.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../../client/index.ts'

type Db = Awaited<ReturnType<typeof open>>
type Asked = Pick<Db, 'query'>

let seed = 1
/** Mulberry32. */
function random(): number {
  seed = (seed + 0x6d2b79f5) | 0
  let t = Math.imul(seed ^ (seed >>> 15), 1 | seed)
  t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t
  return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32
}

const spread = () => random() + random() + random() - 1.5

/** Makes texts of vectors that lie about 50 middles. */
function clustered(dimensions: number): () => string {
  const middles = Array.from({ length: 50 }, () => Array.from({ length: dimensions }, spread))
  return () => `[${middles[Math.floor(random() * 50)].map((m) => (m + spread()).toFixed(4))}]`
}

async function withItems(dimensions: number, body: (db: Db) => Promise<void>, path = ':memory:'): Promise<void> {
  const db = await open(path)
  try {
    await db.script(
      `create extension vector; create table item (id int primary key, kind int, embedding vector(${dimensions}))`,
    )
    await body(db)
  } finally {
    await db.close()
  }
}

async function insert(db: Asked, from: number, vectors: readonly string[]): Promise<void> {
  const sql = 'insert into item select $1 + n, n % 100, v::vector from unnest($2::text[]) with ordinality u (v, n)'
  await db.query(sql, [from - 1, vectors])
}

/** The ids of the nearest rows, the index's way or by looking at all. */
async function nearest(
  db: Db,
  way: 'index' | 'exact',
  vector: string,
  { limit = 10, operator = '<->', where = 'true', set = '' } = {},
): Promise<number[]> {
  await using tx = await db.begin()
  await tx.query(`set local enable_${way === 'index' ? 'seqscan' : 'indexscan'} = off`)
  if (set !== '') await tx.query(`set local ${set}`)
  const sql = `select id from item where ${where} order by embedding ${operator} '${vector}' limit ${limit}`
  const plan = await tx.query<{ 'QUERY PLAN': string }>(`explain ${sql}`)
  const text = plan.rows.map((row) => row['QUERY PLAN']).join('\n')
  assert.equal(/Index Scan using item_embedding_idx/.test(text), way === 'index', text)
  return (await tx.query<{ id: number }>(sql)).rows.map((row) => row.id)
}

async function recall(db: Db, queries: readonly string[], options: Parameters<typeof nearest>[3]): Promise<number> {
  let found = 0
  for (const vector of queries) {
    const exact = new Set(await nearest(db, 'exact', vector, options))
    for (const id of await nearest(db, 'index', vector, options)) if (exact.has(id)) found++
  }
  return found / queries.length / 10
}

/** Every row comes out once, the nearest first. */
async function assertComplete(db: Db, vector: string): Promise<void> {
  const options = { limit: 9999 }
  const all = (await db.query<{ id: number }>('select id from item where embedding is not null')).rows.map((r) => r.id)
  const found = await nearest(db, 'index', vector, options)
  assert.deepEqual(
    found.toSorted((a, b) => a - b),
    all.toSorted((a, b) => a - b),
  )
}

for (const [method, operators, operator] of [
  ['hnsw', 'vector_l2_ops', '<->'],
  ['hnsw', 'vector_cosine_ops', '<=>'],
  ['ivfflat', 'vector_ip_ops', '<#>'],
]) {
  test(`recall of ${method} with ${operators}`, () =>
    withItems(32, async (db) => {
      const vector = clustered(32)
      const vectors = Array.from({ length: 5000 }, vector)
      const queries = Array.from({ length: 30 }, vector)
      const create = `create index on item using ${method} (embedding ${operators})`
      await db.query(create)
      for (let i = 0; i < 5000; i += 500) {
        await insert(db, i, vectors.slice(i, i + 500))
        if (i % 1500 === 0) await db.query('analyze item')
      }
      await db.query('analyze item')
      const grown = await recall(db, queries, { operator })
      assert.ok(grown >= 0.95, `after growth: ${grown}`)
      await db.script(`drop index item_embedding_idx; ${create}`)
      const filled = await recall(db, queries, { operator })
      assert.ok(filled >= 0.95, `made of rows that are there: ${filled}`)
      if (method !== 'hnsw') return
      const little = await recall(db, queries, { operator, set: 'hnsw.ef_search = 1' })
      assert.ok(little < 0.95, `a search that sees next to nothing: ${little}`)
    }))
}

test('a filter leaves no answer short', () =>
  withItems(8, async (db) => {
    const vector = clustered(8)
    await db.query('create index on item using hnsw (embedding vector_l2_ops)')
    await insert(db, 0, Array.from({ length: 6000 }, vector))
    await db.query('analyze item')
    const options = { where: 'kind = 7', limit: 60, set: 'hnsw.ef_search = 1' }
    const query = vector()
    assert.deepEqual(await nearest(db, 'index', query, options), await nearest(db, 'exact', query, options))
  }))

test('updates, deletions, rollbacks and old snapshots, while cells are tended', () =>
  withItems(4, async (db) => {
    const vector = clustered(4)
    await db.query('create index on item using hnsw (embedding vector_l2_ops)')
    await insert(db, 0, Array.from({ length: 3000 }, vector))
    await using old = await db.begin({ isolation: 'repeatable read' })
    await old.query('set local enable_seqscan = off')
    const nearby = async () =>
      (await old.query("select id from item order by embedding <-> '[0,0,0,0]' limit 3000")).rows.map((r) => r.id)
    const before = await nearby()
    assert.equal(before.length, 3000)
    for (let round = 0; round < 3; round++) {
      await db.query(`update item set embedding = embedding * '[-1,-1,-1,-1]' where id % 3 = ${round}`)
      await db.query(`delete from item where id % 50 = ${round}`)
      await db.query(`update item set embedding = null where id % 70 = ${round}`)
      await db.query(`update item set id = id + 10000 where id % 90 = ${round}`)
      await using undone = await db.begin()
      await insert(undone, 20_000, Array.from({ length: 300 }, vector))
      await undone.query('update item set embedding = embedding + embedding')
      await undone.rollback()
      await using tx = await db.begin()
      await tx.query('savepoint a')
      await tx.query('update item set embedding = embedding + embedding')
      await tx.query('rollback to a')
      await insert(tx, 30_000 + 1000 * round, Array.from({ length: 300 }, vector))
      await tx.commit()
      await db.query(round === 1 ? 'vacuum item' : 'analyze item')
      await assertComplete(db, vector())
    }
    assert.deepEqual(await nearby(), before)
  }))

test('many writers at a time, while cells are given children', () =>
  withItems(4, async (db) => {
    const vector = clustered(4)
    await db.query('create index on item using ivfflat (embedding)')
    const write = async (writer: number) => {
      for (let i = 0; i < 20; i++) await insert(db, writer * 1000 + i * 40, Array.from({ length: 40 }, vector))
    }
    const tend = async () => {
      for (let i = 0; i < 8; i++) await db.query('vacuum item')
    }
    await Promise.all([write(0), write(1), write(2), write(3), tend(), tend()])
    await assertComplete(db, vector())
  }))

test('an index is found again after a restart', async () => {
  const path = mkdtempSync(join(tmpdir(), 'neighbours-'))
  const vector = clustered(4)
  try {
    await withItems(
      4,
      async (db) => {
        await insert(db, 0, Array.from({ length: 1000 }, vector))
        await db.query('create index on item using hnsw (embedding vector_l2_ops)')
        await insert(db, 1000, Array.from({ length: 1000 }, vector))
      },
      path,
    )
    const db = await open(path)
    try {
      await insert(db, 2000, Array.from({ length: 1000 }, vector))
      await assertComplete(db, vector())
      await db.query('vacuum item')
      await assertComplete(db, vector())
    } finally {
      await db.close()
    }
  } finally {
    rmSync(path, { recursive: true })
  }
})

test('columns need dimensions, and not too many', () =>
  withItems(2001, async (db) => {
    const create = (what: string) => db.query(`create index on item using hnsw (${what} vector_l2_ops)`)
    await assert.rejects(create('embedding'), { code: 'program_limit_exceeded' })
    await db.query('alter table item alter embedding type vector')
    await assert.rejects(create('embedding'), { code: 'invalid_parameter_value', hint: /vector\(n\)/ })
    await create('(embedding::vector(3))')
    await assert.rejects(
      db.query('create index on item using hnsw ((embedding::vector(3)) vector_l2_ops) with (m = 50)'),
      { code: 'invalid_parameter_value', message: /greater than or equal to 2 \* m/ },
    )
  }))
