/** Backup, restore and lattice.as_of on an embedded database. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { listBackups, parseTime, Repository, verifyBackups } from '../../src/backup/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { type DirectoryRestore, restoreDirectory } from '../../src/node/recovery/restore.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-backup-'))
const io = nodeIo({ logLevel: 'error' })
let paths = 0
const newPath = () => join(root, String(paths++))
after(() => io.stop().then(() => rmSync(root, { recursive: true })))

const column = async (db: Client, text: string, values: unknown[] = []) =>
  (await db.query(text, values)).rows.map((row) => Object.values(row)[0])

async function restored(from: string, options: Partial<DirectoryRestore> = {}): Promise<Client> {
  const directory = newPath()
  await restoreDirectory(io, { from, directory, ...options })
  return open(directory)
}

function newKey(): string {
  const path = newPath()
  writeFileSync(path, randomBytes(32))
  return path
}

for (const engine of ['lsm', 'sqlite'] as const)
  test(`every table mode, role and sequence survives incremental backups into ${engine}`, async () => {
    await using db = await open(newPath())
    const to = newPath()
    await db.script(`
      create role ann; create table t (id serial primary key, v text unique); insert into t (v) values ('a'), ('b');
      create table keyless (v int); insert into keyless values (1);
      create table q (id int primary key, v int) with (replication = quorum); create index on q (v);
      insert into q values (1, 1), (2, 2);
      create table l (v int) with (replication = local); insert into l (v) values (1)`)
    const first = await db.backup(to)
    await db.script(`delete from t where v = 'a'; insert into t (v) values ('c'); delete from q where id = 1`)
    await db.query('insert into l (v) values (2)')
    assert.deepEqual([first.kind, (await db.backup(to)).kind], ['full', 'incremental'])
    await using copy = await restored(to, { engine })
    await copy.script(`insert into t (v) values ('d'); insert into keyless values (2); create table fresh (v int)`)
    assert.deepEqual(await column(copy, 'select v from t order by id'), ['b', 'c', 'd'])
    assert.deepEqual(await column(copy, 'select v from keyless order by v'), [1, 2])
    assert.deepEqual(await column(copy, 'select id from q'), [2])
    assert.deepEqual(await column(copy, 'select v from l order by v'), [1, 2])
    assert.deepEqual(await column(copy, "select rolname from pg_roles where rolname = 'ann'"), ['ann'])
    assert.deepEqual(await column(copy, 'select id from lattice_jobs'), [])
    await assert.rejects(copy.backup(to), /backups of another cluster/)
    await using earlier = await restored(to, { at: parseTime(first.time) })
    assert.deepEqual(await column(earlier, 'select id from q order by id'), [1, 2])
    assert.deepEqual(await column(earlier, 'select v from l'), [1])
  })

test('a table and a database are restored under new names', async () => {
  await using db = await open(newPath())
  const to = newPath()
  await db.script(`
    create role ann; create type mood as enum ('ok');
    create table t (id serial primary key, v text unique, m mood); insert into t (v) values ('a'), ('b');
    grant select on t to ann; create table keyless (v int); insert into keyless values (1)`)
  await db.backup(to)
  await db.query("update t set v = 'c' where v = 'b'")
  await db.backup(to)
  await db.query('drop table t')
  const restore = (options: object) => db.query('select lattice_restore($1, $2)', [to, JSON.stringify(options)])
  await restore({ table: 't', as: 'u' })
  await restore({ table: 'public.keyless', as: 'k' })
  await restore({ database: 'lattice', as: 'before' })
  await db.script("insert into u (v) values ('d'); insert into k values (2)")
  assert.deepEqual(await column(db, 'select v from u order by id'), ['a', 'c', 'd'])
  assert.deepEqual(await column(db, 'select v from k order by v'), [1, 2])
  assert.deepEqual(await column(db, "select has_table_privilege('ann', 'u', 'select')"), [true])
  await assert.rejects(db.query("insert into u (v) values ('a')"), { code: 'unique_violation' })
  await assert.rejects(restore({ table: 't', as: 'u' }), { code: 'duplicate_table' })
  await assert.rejects(restore({ table: 'absent', as: 'w' }), /did not exist at/)
  await db.query('drop type mood cascade')
  await assert.rejects(restore({ table: 't', as: 'w' }), /needs type "mood"/)
  const again = newPath()
  await db.backup(again)
  const directory = newPath()
  await restoreDirectory(io, { from: again, directory })
  await using before = await open(directory, { database: 'before' })
  assert.deepEqual(await column(before, 'select v from t order by id'), ['a', 'c'])
})

test('a restored table follows renamed labels, and is rejected if its values or policies would be misread', async () => {
  await using db = await open(newPath())
  const to = newPath()
  await db.script(`
    create type state as enum ('open', 'paid'); create type step as (n int, s state); create type pair as (a int, b int);
    create table bill (s state default 'open' check (s <> 'paid'), steps step[] default '{"(1,paid)"}') partition by list (s);
    create table due partition of bill for values in ('open'); insert into bill default values; alter table bill add last state default 'paid';
    create table direct (p pair); create table nested (p pair[]); create table keyed (s step[] unique);
    create table member (id int, gone int); create table guarded (id int); create policy p on guarded using (id in (select gone from member))`)
  await db.backup(to)
  await db.script(`alter type state rename value 'open' to 'new'; alter type state rename value 'paid' to 'open';
    alter type step add attribute note text; alter type pair drop attribute a; alter table member drop gone cascade`)
  const restore = (table: string) =>
    db.query('select lattice_restore($1, $2)', [to, JSON.stringify({ table, as: `old_${table}` })])
  await restore('bill')
  await db.query('insert into old_bill default values')
  assert.deepEqual(
    await column(db, "select concat_ws(' ', s, steps[1], last) from old_bill where s = 'new'"),
    Array(2).fill('new (1,open,) open'),
  )
  for (const table of ['direct', 'nested', 'keyed', 'guarded'])
    await assert.rejects(restore(table), /is gone or has changed/, table)
})

test('encryption hides a marker that an uncompressed backup shows', async () => {
  await using db = await open(':memory:')
  await db.script("create table t (v text); insert into t values ('MARKER-4711')")
  const showsMarker = (to: string) =>
    readdirSync(to, { withFileTypes: true }).some(
      (f) => f.isFile() && readFileSync(join(to, f.name)).includes('MARKER-4711'),
    )
  const [plain, secret, keyFile] = [newPath(), newPath(), newKey()]
  await db.backup(plain, { compression: 'none' })
  await db.backup(secret, { compression: 'none', keyFile })
  assert.deepEqual([showsMarker(plain), showsMarker(secret)], [true, false])
  await using copy = await restored(secret, { keyFile })
  assert.deepEqual(await column(copy, 'select v from t'), ['MARKER-4711'])
  await assert.rejects(restored(secret, { keyFile: newKey() }), /wrong key/)
  await assert.rejects(restored(secret), /is encrypted/)
  await assert.rejects(db.backup(plain, { keyFile }), /is not encrypted/)
})

test('a higher compression level gives a smaller backup of prose', async () => {
  await using db = await open(':memory:')
  await db.script('create table t (n serial, v text)')
  await db.query('insert into t (v) values ($1)', [
    readFileSync(new URL('../../docs/protocols.md', import.meta.url), 'utf8'),
  ])
  const bytes = (to: string) =>
    readdirSync(to, { withFileTypes: true }).reduce(
      (sum, f) => sum + (f.isFile() ? readFileSync(join(to, f.name)).length : 0),
      0,
    )
  const [fast, small] = [newPath(), newPath()]
  await db.backup(fast)
  await db.backup(small, { compressionLevel: 19 })
  assert.ok(bytes(small) < 0.95 * bytes(fast), `${bytes(small)} and ${bytes(fast)}`)
  await using copy = await restored(small)
  assert.deepEqual(await column(copy, 'select v from t order by n'), await column(db, 'select v from t order by n'))
  for (const compressionLevel of [0, 1.5, 20])
    await assert.rejects(db.backup(small, { compressionLevel }), /from 1 to 19/)
  await assert.rejects(db.backup(small, { compression: 'none', compressionLevel: 3 }), /needs the compression "zstd"/)
})

test('bad input fails with its cause', async () => {
  await using db = await open(':memory:')
  const [from, directory] = [newPath(), newPath()]
  const at = parseTime((await db.backup(from)).time)
  const restore = (options = {}) => restoreDirectory(io, { from, directory, ...options })
  for (const outside of [at - 1, at + 1]) await assert.rejects(restore({ at: outside }), /outside the archive/)
  await assert.rejects(restore({ directory: from }), /is not empty/)
  await assert.rejects(restore({ from: newPath() }), /holds no backup/)
  const part = join(from, readdirSync(from).find((name) => name.startsWith('data-'))!)
  renameSync(part, `${part}.moved`)
  await assert.rejects(restore(), /is missing/)
  assert.equal(existsSync(directory), false)
  writeFileSync(part, readFileSync(`${part}.moved`).subarray(0, 100))
  assert.match((await verifyBackups(await Repository.open(io, from, {}))).problems.join(), /is truncated/)
  await assert.rejects(restore(), /is truncated/)
  await assert.rejects(open(directory), /did not finish/)
  await assert.rejects(db.backup(from, { keep: 0 }), /"keep" must be/)
  await assert.rejects(db.query("select lattice_backup('relative')"), /invalid location/)
  await assert.rejects(db.query("select lattice_schedule_backup('s', '61 * * * *', $1)", [from]), /invalid schedule/)
  await db.script('create role ann; set role ann')
  await assert.rejects(db.backup(newPath()), { code: 'insufficient_privilege' })
  await assert.rejects(db.query("set lattice.as_of = '-1s'"), { code: 'insufficient_privilege' })
})

test('retention keeps the backups that a kept one depends on', async () => {
  await using db = await open(':memory:')
  const to = newPath()
  await db.query('create table t (v int)')
  const kinds: string[] = []
  for (let v = 0; v < 5; v++) {
    await db.query('insert into t values ($1)', [v])
    await db.backup(to, { keep: 2, fullEvery: 3 })
    const repository = await Repository.open(io, to, {})
    assert.deepEqual((await verifyBackups(repository)).problems, [])
    kinds.push((await listBackups(repository)).backups.map(({ kind }) => kind[0]).join(''))
  }
  assert.deepEqual(kinds, ['f', 'fi', 'fii', 'fiif', 'fi'])
})

test('lattice.as_of reads past rows and dropped tables', async () => {
  await using db = await open(':memory:')
  await db.query('select lattice_keep_history(3600)')
  await db.script('create table t (id int primary key); insert into t values (1); create table gone as select 7 as v')
  await db.query('create table q (id int primary key) with (replication = quorum)')
  const { time } = await db.backup(newPath())
  await db.script('insert into t values (2); drop table gone')
  await db.query(`set lattice.as_of = '${time}'`)
  assert.deepEqual(await column(db, 'select id from t'), [1])
  assert.deepEqual(await column(db, 'select id from t where id = $1', [2]), [])
  assert.deepEqual(await column(db, 'select v from gone'), [7])
  await assert.rejects(db.query('insert into t values (3)'), { code: 'read_only_sql_transaction' })
  await assert.rejects(db.query('select * from q'), /keeps no history/)
  await db.query('reset lattice.as_of')
  assert.deepEqual(await column(db, 'select id from t'), [1, 2])
  await db.transaction(async (tx) => {
    await tx.query(`set local lattice.as_of = '${time}'`)
    assert.equal((await tx.query('select id from t')).rows.length, 1)
  })
  await db.query('insert into t values (3)')
  await assert.rejects(db.query("set lattice.as_of = '2200-01-01T00:00:00Z'"), /in the future/)
  await assert.rejects(db.query("set lattice.as_of = 'yesterday'"), { code: 'invalid_datetime_format' })
})

test("a restored database's regclass values name its own tables", async () => {
  const [directory, to] = [newPath(), newPath()]
  await using db = await open(directory)
  const restore = (as: string) =>
    db.query('select lattice_restore($1, $2)', [to, JSON.stringify({ database: 'lattice', as })])
  await db.script(`create table t (n int); create table audit (id int primary key, target regclass, body text);
    insert into audit values (1, 't', repeat('x', 100000)), (2, 'pg_class', ''), (3, null, '');
    create table ring (id int primary key, target regclass, others regclass[]) with (replication = quorum);
    create table events (target regclass) with (replication = local)`)
  await db.script("insert into ring values (1, 't'); insert into events values ('t')")
  await db.query("update ring set others = '{audit}' where id = 1")
  await db.backup(to)
  await restore('copy')
  await db.query('create index on audit (target)')
  await db.backup(to)
  await assert.rejects(restore('refused'), { sqlstate: '0A000' })
  await db.close()
  await using copy = await open(directory, { database: 'copy' })
  const rows = await column(copy, "select concat(target, ' ', length(body)) from audit order by id")
  assert.deepEqual(rows, ['t 100000', 'pg_class 0', ' 0'])
  assert.deepEqual(await column(copy, 'select concat(r, e.target) from ring r, events e'), ['(1,t,{audit})t'])
})
