import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { type Client, open } from 'latticedb'
import { simCluster } from 'latticedb/testing'
import { readMigrations } from '../../src/cli/migrate/migration-files.ts'
import { Migrator } from '../../src/cli/migrate/migrator.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-migrate-'))
after(() => rmSync(root, { recursive: true }))

async function migratorOf(db: Client, files: Record<string, string | Buffer>) {
  const directory = mkdtempSync(join(root, 'files-'))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text)
  return new Migrator(db, await readMigrations(directory), () => {})
}

const states = async (migrator: Migrator) => (await migrator.status()).map(({ state }) => state)
const files = {
  '1_table.up.sql': "create table t (n int);\ninsert into t values (1);\nset search_path = 'elsewhere'",
  '1_table.down.sql': 'drop table t',
  '10_double.up.sql': 'do $$ begin update t set n = n * 2; end $$; -- commit;',
  '10_double.down.sql': 'update t set n = n / 2',
  '2_add.up.sql': 'update t set n = n + 1',
  '2_add.down.sql': 'update t set n = n - 1',
}

test('the command creates, applies, lists and reverts', () => {
  mkdirSync(join(root, 'data'))
  const main = join(import.meta.dirname, '../../src/cli/main.ts')
  const lattice = (...args: string[]) =>
    spawnSync(process.execPath, [main, 'migrate', ...args], { cwd: root, encoding: 'utf8' })
  const [up, down] = lattice('new', '../Add users').stdout.split('\n')
  assert.match(up, /^migrations.\d{14}_add_users\.up\.sql$/)
  writeFileSync(join(root, up), 'create table users ()')
  writeFileSync(join(root, down), 'drop table users')
  assert.match(lattice('up', '--url', 'data').stdout, /1 applied/)
  assert.match(lattice('status', '--url', 'data').stdout, /^applied .*_add_users/)
  assert.match(lattice('down', '--url', 'data').stdout, /1 reverted/)
  assert.match(lattice('up', '--url', 'localhost:7432').stderr, /neither a connection string/)
})

test('migrations run in numeric order, and revert in reverse', async () => {
  await using db = await open(':memory:', { maxSessions: 1 })
  const migrator = await migratorOf(db, files)
  assert.equal(await migrator.up(2), 2)
  assert.deepEqual(await states(migrator), ['applied', 'applied', 'pending'])
  assert.deepEqual([await migrator.up(), await migrator.up()], [1, 0])
  assert.deepEqual(await db.sql`select n from t`, [{ n: 4 }])
  assert.equal(await migrator.down(), 1)
  assert.deepEqual(await db.sql`select n from t`, [{ n: 2 }])
  assert.equal(await migrator.down(0), 2)
  await assert.rejects(db.sql`select from t`, { code: 'undefined_table' })
})

test('a lone CONCURRENTLY command needs no marker', async () => {
  await using db = await open(':memory:')
  const migrator = await migratorOf(db, {
    '1_table.sql': 'create table t (n int);',
    '2_index.sql':
      '/* online */ CREATE UNIQUE INDEX\nCONCURRENTLY t_n on t (n);\n-- down\ndrop index concurrently t_n;',
  })
  assert.equal(await migrator.up(), 2)
  await assert.rejects(db.query('insert into t values (1), (1)'), { code: 'unique_violation' })
  assert.equal(await migrator.down(), 1)
  await db.query('insert into t values (1), (1)')
})

test('one file holds both directions, and a marked section runs outside a transaction', async () => {
  await using db = await open(':memory:', { maxSessions: 1 })
  const index = 'create index concurrently t_n on t (n);\n'
  const table = {
    '1_table.sql': "-- +goose Up\ncreate table t (n text default '\n-- down\n');\n-- +goose Down\ndrop table t;",
  }
  await assert.rejects((await migratorOf(db, { ...table, '2_index.sql': `${index}select;` })).up(), {
    hint: /no transaction/,
  })
  const migrator = await migratorOf(db, {
    ...table,
    '2_index.sql': `-- migrate:up transaction:false\n${index}-- migrate:down\ndrop index t_n;\nselect 1 / 0;`,
  })
  assert.equal(await migrator.up(), 1)
  await assert.rejects(migrator.down(), /2_index.sql, line 5: failed/)
  assert.deepEqual(await db.sql`select to_regclass('t_n')::text as found`, [{ found: 't_n' }])
  await db.sql`delete from lattice_migrations where version = 2`
  assert.equal(await migrator.down(), 1)
  await assert.rejects(db.sql`select from t`, { code: 'undefined_table' })
})

test('a bad migration names its file and changes nothing', async () => {
  await using db = await open(':memory:', { maxSessions: 1 })
  await (await migratorOf(db, files)).up()
  const change = 'create table u ();\nupdate t set n = 0;\n'
  const { '2_add.up.sql': _up, '2_add.down.sql': _down, ...fewer } = files
  const cases: [Record<string, string | Buffer>, RegExp][] = [
    [{ ...files, '11_x.up.sql': `${change}-- Fails.\n\nselect 1 / 0` }, /11_x.up.sql, line 5: failed/],
    [{ ...files, '11_x.up.sql': `${change}/* now */ COMMIT; select 1 / 0` }, /11_x.up.sql, line 3: .* transaction/],
    [{ ...files, '11_x.up.sql': `${change}do $$ begin commit; end $$` }, /11_x.up.sql, line 3: failed/],
    [{ ...files, '11_x.up.sql': `${change}select 'open` }, /11_x.up.sql, line 3: failed/],
    [{ ...files, '11_x.up.sql': `${change}\\connect other\n` }, /11_x.up.sql, line 3: a backslash/],
    [{ ...files, '11_x.up.sql': Buffer.from("select 'é'", 'latin1') }, /11_x.up.sql, line 1: invalid byte/],
    [{ ...files, '11_x.up.sql': change, '12_y.up.sql': '-- later' }, /12_y.up.sql has no statements/],
    [{ ...files, '11_x.up.sql': change, '2_add.up.sql': 'select' }, /2_add.up.sql was edited/],
    [{ ...fewer, '11_x.up.sql': change }, /2_add was applied, but its file is missing/],
    [{ ...files, '02_x.up.sql': change }, /02_x.up.sql and .*2_add.up.sql have the same version/],
    [{ ...files, 'x.sql': change }, /x.sql is not named as a migration/],
  ]
  for (const [bad, message] of cases) {
    await assert.rejects(async () => (await migratorOf(db, bad)).up(), message)
    const seen = await db.sql`select n, to_regclass('u') u, (select count(*) from lattice_migrations) from t`
    assert.deepEqual(seen, [{ n: 4, u: null, count: 3 }], String(message))
  }
  const { '2_add.down.sql': _, ...irreversible } = files
  await assert.rejects((await migratorOf(db, irreversible)).down(0), /2_add.up.sql cannot be reverted/)
  const windows = { ...files, '1_table.up.sql': `\ufeff${files['1_table.up.sql'].replaceAll('\n', '\r\n')}` }
  assert.deepEqual(await states(await migratorOf(db, windows)), ['applied', 'applied', 'applied'])
})

test('runs on two nodes at once apply and revert each migration once', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const clients = [cluster.connect(2), cluster.connect(3)]
  const migrators = await Promise.all(clients.map((db) => migratorOf(db, files)))
  const both = async (run: (migrator: Migrator) => Promise<number>) => {
    const unlock = (i: number) => clients[i].query('select pg_advisory_unlock_all()')
    return (await Promise.all(migrators.map((migrator, i) => run(migrator).finally(() => unlock(i))))).sort()
  }
  assert.deepEqual(await both((migrator) => migrator.up()), [0, 3])
  assert.deepEqual(await clients[0].sql`select n from t`, [{ n: 4 }])
  assert.deepEqual(await both((migrator) => migrator.down()), [0, 1])
  assert.deepEqual(await clients[0].sql`select n from t`, [{ n: 2 }])
})
