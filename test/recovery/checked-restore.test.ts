/** Restores that are checked for damage, and the history of continuous views in restores and dumps. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { checkRestore } from '../../src/cli/backup/restore-check.ts'
import { open } from '../../src/client/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { storageSpan } from '../../src/sql/execute/tables.ts'
import type { Database } from '../../src/sql/session/database/database.ts'
import { transact } from '../../src/transaction/index.ts'
import { startMember } from '../clients/server.ts'
import { fixtureNames, loadFixture, writeDirectory } from '../formats/archive.ts'
import { layoutFields, withoutFields } from '../formats/earlier-definitions.ts'
import { observed } from '../sql/diagnostics/observed-node.ts'

const series = [
  "create table r (ts timestamptz, tag text) with (time_column = 'ts')",
  "insert into r values ('2020-01-01Z', e'it''s \\\\ \"x\"'), ('2020-01-01Z', null), ('2020-01-05Z', 'b'), ('2020-01-09Z', 'c')",
  "create materialized view d with (continuous) as select time_bucket('1 day', ts) as day, tag, count(*) from r group by 1, 2",
  "select lattice_drop_chunks('r', '2020-01-03Z')",
]

test(
  'a checked restore passes a sound backup, and finds planted damage',
  observed(async (node) => {
    await node.run(
      ...series,
      'create index on r (tag)',
      "select lattice_drop_chunks('r', '2020-01-07Z')",
      'create table parent (id int primary key, name text not null unique, tags text[], "a, b" int not null default 0)',
      'create index on parent using gin (tags)',
      'create index on parent using hash (lower(name)) where id > 1',
      'create table child (id int primary key check (id > 0), parent int references parent)',
      'create table loose (id int primary key, name text)',
      'create table parts (k int primary key check (k > 0), p int references parent) partition by hash (k)',
      'create table part partition of parts for values with (modulus 1, remainder 0)',
      'create table q (k int primary key) with (replication = quorum)',
      'create table s (k int primary key check (k > 0), v int) with (replication = stream)',
      'create index on s (v)',
      "create table e (k int primary key, v int unique) with (ttl = '1 second')",
      "insert into parent values (1, 'a', '{x}'), (2, 'b', '{x,y}'), (3, 'c', null)",
      'insert into child values (1, 1)',
      'insert into e values (1, 1)',
      'insert into s values (1, 1)',
      "update parent set tags = '{z}' where id = 2",
    )
    await node.advance(2)
    const check = async (from: string) => {
      await node.rows('select lattice_backup($1)', [from])
      return (await checkRestore(node.io, { from }, `${from}-scratch`)).problems
    }
    assert.deepEqual(await check('/sound'), [])
    const database = node.opened.database as Database
    const relations = [...database.databases()].flatMap(({ oid }) => [...database.catalog(oid).relations()])
    // The damage: the first row is lost, and the second overwrites the third. The indexes stay as they are.
    const entries: [Uint8Array, Uint8Array][] = []
    await database.store.scan(storageSpan(relations.find(({ name }) => name === 'parent')!.storage), (key, value) => {
      if (key.length > 4) entries.push([Uint8Array.from(key), Uint8Array.from(value)])
    })
    await transact(database.store, (tx) => {
      tx.delete(entries[0][0])
      tx.put(entries[2][0], entries[1][1])
    })
    const problems = (await check('/damaged')).join('\n')
    assert.match(problems, /index public.parent_name_key: could not create unique index/)
    assert.match(problems, /index public.parent_tags_idx does not match its table/)
    assert.match(problems, /constraint "child_parent_fkey" of public.child: .*violates foreign key/)
  }),
)

test(
  'a checked restore accepts every kind of sound constraint and index, and finds a lost exclusion entry',
  observed(async (node) => {
    const { store } = node.opened.database as Database
    await withoutFields(layoutFields, () =>
      node.run(
        'create table earlier (during int4range, name text collate "de-x-icu")',
        'create index on earlier using gist (during)',
        'create index on earlier (name)',
      ),
    )
    await node.run(
      "insert into earlier values ('[1,2)', 'Ä'), ('[1,90)', 'z')",
      'create table booking (id int primary key, during int4range, exclude using gist (during with &&))',
      "insert into booking values (1, '[1,5)'), (2, '[5,9)')",
      'create table apart (n numeric, body text, k int unique deferrable, exclude (n with =), exclude using hash (body with =))',
      "insert into apart values (1.0, repeat('long', 3000), 1), (2, 'gone', 2)",
      'delete from apart where n = 2',
      'update apart set n = 1.00',
      'create table offer (ends timestamptz check (ends > now()), author name check (author = current_user))',
      "insert into offer values (now() + interval '1 second', current_user)",
      "create function base(int) returns int immutable language sql as 'select $1'",
      "create function derived(int) returns int immutable language plpgsql as 'begin return base($1); end'",
      'create index on booking (derived(id))',
      'create database closed template lattice allow_connections false',
    )
    await node.advance(2)
    const check = async (from: string) => {
      await node.rows('select lattice_backup($1)', [from])
      return (await checkRestore(node.io, { from }, `${from}-scratch`)).problems
    }
    assert.deepEqual(await check('/sound'), [])
    const [{ storage }] = await node.rows(
      "select relfilenode::int as storage from pg_class where relname = 'booking_during_excl'",
    )
    const keys: Uint8Array[] = []
    await store.scan(storageSpan(storage), (key) => key.length > 5 && keys.push(Uint8Array.from(key)))
    await transact(store, (tx) => tx.delete(keys[0]))
    assert.match(
      (await check('/damaged')).join(),
      /booking_during_excl does not match its table: it has 1 entries, and 2/,
    )
  }),
)

for (const release of fixtureNames('indexes'))
  test(`a checked restore accepts the indexes of ${release}`, async (t) => {
    const [io, root] = [nodeIo({ logLevel: 'error' }), mkdtempSync(join(tmpdir(), 'lattice-verify-'))]
    t.after(() => io.stop().then(() => rmSync(root, { recursive: true })))
    writeDirectory(`${root}/data`, loadFixture(release, 'indexes'))
    await using db = await open(`${root}/data`)
    await db.query('select lattice_backup($1)', [`${root}/backup`])
    assert.deepEqual((await checkRestore(io, { from: `${root}/backup` }, `${root}/scratch`)).problems, [])
  })

test(
  'a continuous view is restored by name: as a view while its source lasts, and as a table after that',
  observed(async (node) => {
    await node.run(...series, "select lattice_backup('/b')", 'drop materialized view d')
    await node.run("select lattice_drop_chunks('r', '2020-01-07Z')", "insert into r values ('2020-01-10Z', 'new')")
    const restore = async (as: string) => {
      await node.rows("select lattice_restore('/b', $1)", [{ table: 'd', as }])
      await node.advance(30)
      return (await node.rows(`select count(*) from ${as}`))[0].count
    }
    assert.equal(await restore('back'), 5)
    await node.run('drop table r cascade')
    assert.equal(await restore('kept'), 4)
    await node.run("insert into kept values ('2020-02-01Z', 'x', 1)")
  }),
)

const skip = spawnSync('pg_dump', ['--version']).status !== 0 && 'pg_dump is not installed'

test("pg_dump keeps a continuous view's final buckets", { skip }, async (t) => {
  const server = await startMember()
  const [db, copy] = [await open(server.url), await open(':memory:')]
  t.after(() => Promise.all([db.close(), copy.close()]).then(() => server.close()))
  for (const statement of series) await db.query(statement)
  const { stdout } = await promisify(execFile)('pg_dump', ['--inserts', server.url])
  await copy.script(stdout.replace(/^\\(un)?restrict .*$/gm, ''))
  for (const one of [db, copy]) {
    await one.query("insert into public.r values ('2020-01-10Z', 'new')")
    await one.query('refresh materialized view public.d')
  }
  const [original, restored] = await Promise.all([db, copy].map((one) => one.sql`select * from public.d order by 1, 2`))
  assert.deepEqual([restored, restored.length], [original, 5])
  assert.doesNotMatch((await copy.sql`select pg_get_viewdef('public.d') as text`)[0].text, /history/)
})
