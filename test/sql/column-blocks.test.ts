/** Ordinary tables reach column blocks by every way of writing, and read the same from them as from rows. */
import assert from 'node:assert/strict'
import { mkdtempDisposable, open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { type TestContext, test } from 'node:test'
import pg from 'pg'
import { END, formats, maxTimestamp, setKnobs, WAIT } from '../../src/base/index.ts'
import { storageSpan } from '../../src/sql/execute/tables.ts'
import type { EntryBatch, LsmEngine } from '../../src/storage/index.ts'
import { BlockCache } from '../../src/storage/lsm/sstable/block-cache.ts'
import { TableFile } from '../../src/storage/lsm/sstable/table-file.ts'
import { startMember, startOurs } from '../clients/server.ts'
import { samples } from './differential/extremes.ts'

async function start(t: TestContext, threads = 1) {
  const directory = await mkdtempDisposable(`${tmpdir()}/lattice-columns-`)
  const server = await startOurs(directory.path, threads)
  const client = new pg.Client({ connectionString: server.url, types: { getTypeParser: () => String } as never })
  await client.connect()
  t.after(async () => {
    await client.end()
    await server.close()
    await directory.remove()
    setKnobs()
  })
  const { store } = server.opened.database
  const engine = store.engine as LsmEngine
  const sql = async (text: string): Promise<string[]> =>
    [await client.query({ text, rowMode: 'array' })]
      .flat()
      .at(-1)!
      .rows.map((row) => row.join('|'))
  /** Scans a relation as the executor does. */
  async function scan(name: string, visit: (batch: EntryBatch, i: number) => void): Promise<void> {
    const [storage] = await sql(`select relfilenode from pg_class where relname = '${name}'`)
    const cursor = engine.cursor(storageSpan(Number(storage)), maxTimestamp)
    for (let step = cursor.next(1024, true); step !== END; step = cursor.next(1024, true)) {
      if (step === WAIT) await cursor.ready()
      for (let i = 0; i < cursor.batch.count; i++) visit(cursor.batch, i)
    }
    cursor.close()
  }
  /** Returns how many of the table's rows come by column. */
  async function byColumn(table: string): Promise<number> {
    let rows = 0
    await scan(table, ({ slabs, slab }, i) => (rows += Number(slabs[slab[i]].columns !== undefined)))
    return rows
  }
  /** Builds an index, and returns its entries without its storage id. */
  async function entriesOf(definition: string): Promise<string[]> {
    const entries: string[] = []
    await sql(`create index built on ${definition}`)
    await scan('built', ({ slabs, slab, keyStart, keyEnd, valueStart, valueEnd }, i) => {
      const hex = (start: number, end: number) => Buffer.from(slabs[slab[i]].bytes.subarray(start, end)).toString('hex')
      entries.push(`${hex(keyStart[i] + 4, keyEnd[i])} ${hex(valueStart[i], valueEnd[i])}`)
    })
    await sql('drop index built')
    return entries
  }
  return { sql, entriesOf, byColumn, engine, gate: store.versionGate }
}

for (const threads of [1, 2])
  test(`every type's extreme values read the same from rows and from columns, with ${threads} threads`, async (t) => {
    setKnobs({ columnBlockRows: 20, minColumnarEntries: 2, maxColumnarRowBytes: 1e6 })
    const { sql, entriesOf, byColumn } = await start(t, threads)
    await sql("create type mood as enum ('sad', 'glad')")
    const reads: string[] = []
    const indexes: string[] = []
    for (const [i, [type, values]] of Object.entries(samples).entries()) {
      // Each block has the ordinary values, a NULL and one of the others.
      const value = `(array['${values.join("', '")}']::${type.replace('[]', '')}[])`
      const pick = 'case when g % 4 < 2 then g % 4 + 1 when g % 4 = 2 then g / 20 + 1 end'
      const cell = type.endsWith('[]') ? `${value.replace('int4', 'text')}[${pick}]::${type}` : `${value}[${pick}]`
      await sql(
        `create table t${i} (id int primary key, v ${type}); insert into t${i} select g, ${cell} from generate_series(0, 179) g`,
      )
      // The longest texts are too long for a key.
      if (type === 'text') await sql(`create table short as select id, left(v, 9) v from t${i}`)
      const indexed = type === 'text' ? 'short' : `t${i}`
      indexes.push(`${indexed} (v desc, id)`, `${indexed} (id) include (v)`)
      reads.push(`select id, v, v is null from t${i} order by id`, `select v from t${i} where id > 30 order by id desc`)
      reads.push(
        `select v from t${i} where id in (2, 42, 62, 82, 102, 122) order by id`,
        `select count(distinct v) from t${i}`,
      )
    }
    const readAll = async () => {
      const results = []
      for (const read of reads) results.push([read, await sql(read)])
      for (const index of indexes) results.push([index, await entriesOf(index)])
      return results
    }
    const fromRows = await readAll()
    await sql('checkpoint')
    for (const [i, type] of Object.keys(samples).entries()) assert.ok((await byColumn(`t${i}`)) >= 160, type)
    assert.deepEqual(await readAll(), fromRows)
  })

const rows = "select g as id, g % 7 as kind, repeat('x', 100) as body from generate_series(1, 30000) g"

test('bulk loads write column blocks, also into a table of the same transaction', async (t) => {
  const { sql, byColumn } = await start(t)
  await sql(`create table copied as ${rows}`)
  await sql(
    `begin; create table created (id int primary key, kind int, body text); insert into created ${rows}; commit`,
  )
  await sql('alter table created alter kind type int8')
  for (const table of ['copied', 'created']) assert.equal(await byColumn(table), 30_000, table)
})

test('a scan that bypasses the cache reads large strings from the right blocks', async (t) => {
  t.mock.getter(BlockCache.prototype, 'budgetBytes', () => 1 << 18)
  const { sql } = await start(t)
  await sql(
    'create table t (id int primary key, body text); insert into t select g, repeat(md5(g::text), 4) from generate_series(1, 40000) g',
  )
  await sql('update t set body = body where id % 500 = 0')
  for (const order of ['asc', 'desc'])
    for (const filter of ['true', 'id % 3000 = 0']) {
      const bodies = `(select * from t where ${filter} order by id ${order} offset 0) t`
      const counts = await sql(
        `select count(*), count(*) filter (where body = repeat(md5(id::text), 4)) from ${bodies}`,
      )
      assert.deepEqual(counts, [filter === 'true' ? '40000|40000' : '13|13'])
    }
})

const bodies = `create table t (id int primary key, kind int, body text) with (autovacuum_enabled = false);
  insert into t select g, g % 7, md5(g::text) || md5(g || 'a') || md5(g || 'b') || md5(g || 'c') from generate_series(1, 60000) g`

test('a scan that bypasses the cache reads the heaps only if it uses a column there', async (t) => {
  t.mock.getter(BlockCache.prototype, 'budgetBytes', () => 1 << 16)
  const { sql } = await start(t)
  await sql(`${bodies}; checkpoint`)
  const { mock } = t.mock.method(TableFile.prototype, 'readAt')
  async function bytesPerRow(query: string, expected: string): Promise<number> {
    mock.resetCalls()
    assert.deepEqual(await sql(query), [expected])
    return mock.calls.reduce((sum, call) => sum + call.arguments[1], 0) / 60_000
  }
  const whole = await bytesPerRow('select sum(length(body)) from t', '7680000')
  assert.ok(whole > 100 && whole < 150, `${whole} bytes a row`)
  const narrow = {
    'from t': '179997',
    'from t where id > 7': '179976',
    'from (select * from t order by id desc) t': '179997',
  }
  for (const [rest, sum] of Object.entries(narrow)) {
    const bytes = await bytesPerRow(`select sum(kind) ${rest}`, sum)
    assert.ok(bytes < 15, `${rest}: ${bytes} bytes a row`)
  }
})

for (const part of ['offset', 'heapOffset'] as const)
  test(`damage at a column block's ${part} is found by a scan that reads it, and by a scrub`, async (t) => {
    t.mock.getter(BlockCache.prototype, 'budgetBytes', () => 1 << 16)
    const { sql, engine } = await start(t)
    await sql(`${bodies}; checkpoint`)
    const { mock } = t.mock.method(TableFile.prototype, 'readStored')
    await sql('select sum(kind) from t')
    const file = mock.calls.map((call) => call.this as TableFile).findLast(({ index }) => index.count > 20)!
    await using stored = await open(file.path, 'r+')
    await stored.write('damage', file.index[part]![20] + 100)
    await engine.integrity.verify(async () => {})
    assert.deepEqual([...file.damagedBlocks], [20])
    file.damagedBlocks.clear()
    await assert.rejects(sql('select sum(length(body)) from t'), { code: 'XX001' })
    const [span, ...others] = engine.integrity.damaged()
    assert.deepEqual([span.path, others], [file.path, []])
    await engine.integrity.dropDamaged(span)
    const left = 60_000 - file.index.entries[20] - 1
    assert.deepEqual(await sql('select count(body), sum(length(body)) from t'), [`${left}|${128 * left}`])
  })

test('changed rows leave their neighbours in columns, and merge with the writes of the transaction', async (t) => {
  const { sql, byColumn, engine } = await start(t)
  await sql(`create table t (id int primary key, kind int, body text); insert into t ${rows}`)
  await sql('update t set kind = 10 where id % 100 = 0; delete from t where id % 100 = 1')
  assert.equal(await byColumn('t'), 29_400)
  await sql('begin; update t set kind = pg_current_xact_id()::text::int8 * 0 + 20 where id % 100 = 2; commit')
  const stamps = await sql('select distinct xmin::text from t where kind = 20')
  await engine.flush()
  await engine.compact()
  assert.equal(await byColumn('t'), 29_700)
  assert.deepEqual(await sql('select distinct xmin::text from t where kind = 20'), stamps)
  await sql('begin; update t set kind = 30 where id % 100 = 3; delete from t where id % 100 = 4')
  await sql("insert into t values (0, 30, ''), (101, 30, ''), (40000, 30, '')")
  const counts = 'select greatest(kind, 9), count(*) from t group by 1 order by 1'
  assert.deepEqual(await sql(counts), ['9|28500', '10|300', '20|300', '30|303'])
  assert.deepEqual(await sql('select id from t where id between 99 and 105 order by id desc'), [
    '105',
    '103',
    '102',
    '101',
    '100',
    '99',
  ])
})

test('an unfinalized upgrade writes only row blocks, and scans convert them afterwards', async (t) => {
  setKnobs({ readCompactionKeys: 1000 })
  const { sql, byColumn, engine, gate } = await start(t)
  await sql('create table t (id int primary key, kind int, body text)')
  gate.version = formats.cluster.oldest
  await sql(`insert into t ${rows}`)
  await sql(`insert into t select -id, kind, body from (${rows}) r where id <= 2000`)
  await sql('checkpoint')
  for (let scan = 0; scan < 3; scan++) assert.equal(await byColumn('t'), 0)
  await engine.compactionsDone()
  assert.equal(await byColumn('t'), 0)
  gate.version = formats.cluster.current
  for (let scan = 0; scan < 4; scan++) await byColumn('t').then(() => engine.compactionsDone())
  assert.equal(await byColumn('t'), 32_000)
})

test('scans of rows in the memtable have it flushed', async (t) => {
  setKnobs({ columnFlushTuples: 5000 })
  const { sql, byColumn, engine } = await start(t)
  await sql(`create table t as ${rows} limit 2000`)
  assert.equal(await byColumn('t'), 0)
  assert.deepEqual([engine.stats().flushes, engine.stats().memtables], [0, 1])
  for (let scan = 0; scan < 2; scan++) await byColumn('t')
  const { flushes, memtables } = engine.stats()
  assert.equal(flushes + memtables, 2)
})

test('VACUUM has tombstones merged with the rows that they hide', async (t) => {
  setKnobs({ readCompactionKeys: 50_000 })
  const { sql, engine } = await start(t)
  await sql(`create table t with (autovacuum_enabled = false) as ${rows}`)
  await sql('delete from t where id % 100 > 0')
  await sql('checkpoint')
  const merged = () => engine.sstables().some(({ entries, deletions }) => deletions > 0 && entries > deletions + 10_000)
  await engine.compactionsDone()
  assert.ok(!merged())
  await sql('vacuum t')
  await engine.compactionsDone()
  assert.ok(merged())
})

test('LIKE, ranges and joins give the same rows over stored columns as over computed ones', async (t) => {
  const { sql, byColumn } = await start(t)
  await sql(`create table t (id int primary key, small int, wide int8, body text);
    insert into t select g, g * 7 % 250 - 9, (g * 1000003::int8) % 4000000000 - 5, body from generate_series(1, 6000) g,
      lateral (select case when g % 41 > 0 then 'dle' || md5(g::text) || case when g % 13 = 0 then 'nëedle%' when g % 17 = 0 then 'NËEDLE' else 'nëe' end end body) b`)
  await sql('checkpoint')
  await sql("delete from t where id % 700 = 0; update t set body = 'nëedle' where id % 901 = 0")
  assert.ok((await byColumn('t')) > 5900)
  const likes = ['%nëedle%', '%nëedle', 'dle1%', '%a%nëedle%', '%nëedle\\%', '%dle%', '%absent%'].flatMap((pattern) =>
    ['body like', 'body not like', 'small > 20 and body like'].map((left) => `${left} '${pattern}'`),
  )
  await sql("create collation blind (provider = icu, locale = 'und-u-ks-level1', deterministic = false)")
  await assert.rejects(sql("select from t where body collate blind like '%absent%'"), { code: '0A000' })
  const others = [
    'small between -3 and 100',
    'wide > 3000000000',
    'small < 50 and wide < 100000000',
    'wide + small < 1e9',
  ]
  for (const condition of [...likes, ...others, 'id in (select 3 * small from t)']) {
    const computed = `(select (r).* from unnest((select array_agg(t) from t)) r) t`
    const [stored, expected] = [`t where ${condition}`, `${computed} where ${condition}`].map(
      (from) => `select count(*), sum(id), sum(wide) from ${from}`,
    )
    assert.deepEqual(await sql(stored), await sql(expected), condition)
  }
})

test("a grant on a system table does not make a node's own records rows of that table", async (t) => {
  setKnobs({ minColumnarEntries: 2, maxColumnarRowBytes: 1e6 })
  const member = await startMember()
  const client = new pg.Client(member.url)
  await client.connect()
  t.after(async () => {
    await client.end()
    await member.close()
    setKnobs()
  })
  await client.query('create role ann; grant select (rolname) on pg_authid to ann; create table t as select 1 n')
  await client.query('checkpoint')
  assert.deepEqual((await client.query('table t')).rows, [{ n: 1 }])
})
