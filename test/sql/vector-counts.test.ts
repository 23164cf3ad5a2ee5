/** The work that scans of column blocks avoid, by counts. */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { knobs, setKnobs } from '../../src/base/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { EntryReader } from '../../src/sql/execute/scan/entry-reader.ts'
import { IndexScan } from '../../src/sql/execute/scan/index-scan.ts'
import { int4Oid, jsonbOid, numericOid, textOid, uuidOid } from '../../src/sql/types/oids.ts'
import { builtinType } from '../../src/sql/types/registry.ts'
import { StoredColumns } from '../../src/storage/lsm/columnar/stored-columns.ts'

const rows = 20_000
let directory = ''
let db: Client

const { contendedSliceMicros } = knobs

before(async () => {
  // A busy machine would shorten the batches, and so change the counts.
  setKnobs({ contendedSliceMicros: 1_000_000 })
  directory = await mkdtemp(join(tmpdir(), 'lattice-vectors-'))
  db = await open(directory)
  await db.script(`create table sale (id int primary key, day int, region text, note text, price numeric(10, 2));
    insert into sale select g, g / 100, 'region ' || g % 4, md5(g::text), g % 997 / 4.0 from generate_series(1, ${rows}) g;
    create index on sale (note); analyze sale`)
  await db.query('checkpoint')
  await db.query('update sale set price = 1 where id % 1000 = 0')
})
after(async () => {
  setKnobs({ contendedSliceMicros })
  await db.close()
  await rm(directory, { recursive: true })
})

const value = async (sql: string) => String(Object.values((await db.query(sql)).rows[0] as object))

test('beside changed rows, scans and index lookups rebuild no tuple', async (t) => {
  const rebuilt = t.mock.method(StoredColumns.prototype, 'writeValue').mock
  assert.equal(await value("select count(*) from sale a join sale b using (note) where a.region = 'region 1'"), '5000')
  assert.equal(await value("select day from sale where note = md5('777')"), '7')
  assert.equal(await value('select sum(day) from sale where id between 201 and 205'), '10')
  assert.equal(rebuilt.callCount(), 0)
})

test('index builds and validations read columns', async (t) => {
  const rebuilt = t.mock.method(StoredColumns.prototype, 'writeValue').mock
  await db.script(`begin; create index on sale (day, region); create index on sale (price) include (note);
    create index on sale (lower(note)); alter table sale add check (day >= 0); rollback`)
  assert.ok(rebuilt.callCount() < 10, `${rebuilt.callCount()} tuples`)
})

test('a function of a dictionary column runs for its entries, and sums and keys decode nothing', async (t) => {
  const [texts, numerics] = [textOid, numericOid].map((oid) => t.mock.method(builtinType(oid), 'decode').mock)
  assert.equal(await value("select count(*) from sale where upper(region) like '%2'"), '5000')
  assert.equal(await value('select count(distinct note), sum(price * 2) > 0 from sale'), `${rows},true`)
  assert.ok(texts.callCount() < rows / 20, `${texts.callCount()} texts`)
  assert.equal(numerics.callCount(), 0)
})

test('an index-only scan gives vectors, and fetches only the rows whose entries lack their INCLUDE columns', async (t) => {
  await using tx = await db.begin()
  await tx.script(`create table covered (id int8 primary key, name text, at date, rank int2, ratio float8, extra text);
    insert into covered select g, nullif('n' || g % 50, 'n7'), date '2001-01-01' - g % 9, g % 5 - 2, nullif(g % 8, 3) / 4.0,
      case when g % 500 = 0 then repeat(md5(g::text), 70) when g % 3 > 0 then 'e' || g % 11 end from generate_series(-2000, 1999) g;
    create index on covered (name, at desc, rank) include (extra, ratio); analyze covered`)
  const query = `select name, min(at), sum(rank), sum(id), sum(ratio), count(extra), max(length(extra)) from covered
    where name > 'n' group by 1 order by 1`
  await tx.query('set local enable_indexscan = off')
  const expected = (await tx.query(query)).rows
  await tx.script('set local enable_indexscan = on; set local enable_seqscan = off')
  assert.match(JSON.stringify((await tx.query(`explain ${query}`)).rows), /Index Only Scan/)
  const singles = t.mock.method(IndexScan.prototype, 'next').mock
  const covers = t.mock.method(EntryReader.prototype, 'covers').mock
  assert.deepEqual((await tx.query(query)).rows, expected)
  assert.equal(singles.callCount(), 0)
  assert.equal(covers.calls.filter(({ result }) => !result).length, 8)
})

test('a scan of a quorum table compares texts without decoding them', async (t) => {
  await db.query("create table spread (id int primary key, region text) with (replication = 'quorum')")
  await db.query("insert into spread select g, nullif('region ' || g % 4, 'region 0') from generate_series(1, 4000) g")
  const texts = t.mock.method(builtinType(textOid), 'decode').mock
  assert.equal(await value('select count(distinct region) as regions, count(region) from spread'), '3,3000')
  assert.ok(texts.callCount() < 100, `${texts.callCount()} texts`)
})

test('a function of a few integers runs for each of them, and ranges come before other safe tests', async (t) => {
  const integers = t.mock.method(builtinType(int4Oid), 'format')
  assert.equal(
    await value('select max(length(nullif(day, 7)::text)), count(nullif(day, 7)::text) from sale'),
    '3,19900',
  )
  assert.ok(integers.mock.callCount() < rows / 10, `${integers.mock.callCount()} calls`)
  const columns = t.mock.method(StoredColumns.prototype, 'column').mock
  assert.equal(await value("select count(*) from sale where region in ('region 1', 'region 2') and day = 50"), '50')
  assert.ok(columns.calls.filter((call) => call.arguments[0] === 2).length <= 4)
})

test('blocks outside a range give none of their other columns', async (t) => {
  const columns = t.mock.method(StoredColumns.prototype, 'column').mock
  assert.equal(await value('select count(note) from sale where day between 50 and 51'), '200')
  const blocks = (position: number) =>
    new Set(columns.calls.filter((call) => call.arguments[0] === position).map((call) => call.this))
  assert.ok(blocks(1).size > 10 && blocks(3).size <= 2, `${blocks(3).size} of ${blocks(1).size} blocks`)
})

test("a page of a tenant's join reads only its own rows, though the join is expected to be tiny", async () => {
  await db.script(`create table customer (id int primary key, tenant int, name text);
    create table invoice (id int primary key, tenant int, customer int, updated int);
    insert into customer select n, n % 200, 'Customer ' || n from generate_series(0, 9999) n;
    insert into invoice select n, n % 200, n % 10000, n from generate_series(0, 79999) n;
    create index on invoice (tenant, updated); analyze customer, invoice`)
  const { rows: lines } =
    await db.query(`explain (analyze) select i.id, c.name from invoice i join customer c on c.id = i.customer
    where i.tenant = 7 and c.tenant = 7 order by updated desc limit 20`)
  assert.match(lines.map(Object.values).join('\n'), /on invoice i .* rows=20 loops=1\)/)
})

test('comparisons, lengths and hashes of stored bytes decode nothing, and agree with those of values', async (t) => {
  await db.script(`create table mixed as select g, md5(g::text)::uuid u, left(md5(g::text), 12)::macaddr m,
      left(md5(g::text), 16)::macaddr8 m8, decode(left(md5(g::text), g % 4 * 2), 'hex') b,
      nullif(right('aé€😀z😀€éa', g % 9) || g || left('😀é€', g % 4), '36') s from generate_series(1, 3000) g;
    insert into mixed (g) values (0)`)
  await db.query('checkpoint')
  await db.query('update mixed set g = -g where g % 50 = 0')
  const seventh = '8f14e45fceea167a5a36dedd4bea2543'
  const constants = { u: seventh, m: seventh.slice(0, 12), m8: seventh.slice(0, 16), b: '\\x8f14' }
  const calls = [
    ...['length(s)', 'octet_length(s)', 'hashtext(s)', 'length(b)', 'uuid_hash(u)', `uuid_cmp('${seventh}', u)`],
    "length(s || '')",
    ...Object.entries(constants).flatMap(([column, constant]) =>
      ['=', '<>', '<', '<=', '>', '>='].flatMap((is) => [
        `${column} ${is} '${constant}'`,
        `'${constant}' ${is} ${column}`,
      ]),
    ),
  ]
  for (const call of calls) {
    const sum = `select sum(g * (${call})::int::int8) from`
    // The volatile filter has no batches, so the call gets decoded values.
    assert.equal(await value(`${sum} mixed`), await value(`${sum} mixed where random() >= 0`), call)
  }
  const uuids = t.mock.method(builtinType(uuidOid), 'decode').mock
  assert.equal(await value(`select count(uuid_hash(u)) from mixed where u > '${'0'.repeat(32)}'`), '3000')
  assert.ok(uuids.callCount() < 1000, `${uuids.callCount()} UUIDs`)
})

test('jsonb fields, lengths and subnet tests read stored bytes, and agree with those of values', async (t) => {
  await db.script(`create table stored as select g,
      (array['{"a":"é\\"' || g || '"}', '{"a":' || g || '.50,"bb":1}', '{"a":null}', '{"a":[],"":true}', '{"b":1}', '[1]', '"a"', '{}',
        '{"a":{"é":' || g || ',"x":["\\n"]}}', null])[1 + g % 10]::jsonb doc,
      to_jsonb(array_fill(g, array[g % 300])) list, nullif(array_fill(g, array[1 + g % 3]), array[9]) items,
      case when g < 2000 then array[g] when g % 2 = 0 then '{}' else array[[g, g]] end shaped,
      ('w' || g || repeat(' x', g % 2))::tsvector words,
      set_masklen((array['10.0.0.0', '::a00:0', null])[1 + g % 3]::inet + g, 18 + g % 15) ip
    from generate_series(1, 3000) g`)
  await db.query('checkpoint')
  await db.query('update stored set g = -g where g % 50 = 0')
  const calls = [
    ...["doc -> 'a'", "doc ->> 'a'", "doc -> 'a' ->> 'é'", "doc ->> ''", "doc ->> '' = 'true'", "doc -> 'a' -> 'x'"],
    ...['jsonb_array_length(list)', 'length(words)', 'array_length(items, 2)'],
    ...['items', 'shaped'].flatMap((column) => [`cardinality(${column})`, `array_length(${column}, 1)`]),
    ...['<<', '<<=', '>>', '>>=', '&&'].flatMap((is) =>
      ['10.0.4.0/22', '::a00:0/25', '0.0.0.0/0'].flatMap((net) => [`ip ${is} '${net}'`, `'${net}' ${is} ip`]),
    ),
  ]
  for (const call of calls) {
    const digest = (filter: string): Promise<unknown> =>
      value(`select md5(string_agg(format('%L %s', v, n), ',' order by v))
        from (select ${call} v, sum(g) n from stored ${filter} group by 1) s`)
    assert.equal(await digest(''), await digest('where random() >= 0'), call)
  }
  await assert.rejects(value('select sum(jsonb_array_length(doc)) from stored'), /cannot get array length/)
  const documents = t.mock.method(builtinType(jsonbOid), 'decode').mock
  assert.equal(await value(`select count(*) from stored where doc -> 'a' ->> 'é' = '8'`), '1')
  assert.ok(documents.callCount() < 1000, `${documents.callCount()} documents`)
})

test('a jsonb boolean stays apart from the other values of its vector', async () => {
  await db.script(`create table flags as select g, (array['{"a":true}', '{"a":{"x":1}}', '{"a":1}'])[1 + (g - 1) % 3]::jsonb doc
    from generate_series(1, 3000) g`)
  for (const [sql, expected] of [
    ["count(doc #> '{a}' -> 'x') from flags", '1000'],
    ["count(*) from flags where jsonb_typeof(case when g % 2 = 0 then 'true'::jsonb else '1' end) = 'number'", '1500'],
    ["count(distinct doc #> '{a}') from flags", '3'],
    ["count(*) from (select doc #> '{a}' from flags where g % 3 <> 2 group by 1) s", '2'],
    ["count(*) from flags a join (values ('true'::jsonb)) b (v) on a.doc #> '{a}' = b.v", '1000'],
  ])
    assert.equal(await value(`select ${sql}`), expected, sql)
})
