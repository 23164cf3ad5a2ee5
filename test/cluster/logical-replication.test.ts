/** A real PostgreSQL 15 subscribes to a cluster of real processes, under writes, while the node that serves it is killed. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import pg from 'pg'
import { until } from '../wait.ts'
import { connect, freePort, ProcessCluster } from './process-cluster.ts'

const bin = '/usr/lib/postgresql/15/bin'
const schema = `create type mood as enum ('sad', 'ok');
  create table account (id int primary key, balance numeric, name text unique, mood mood, tags text[], at timestamptz);
  create table entry (n int, account int, doc jsonb);
  create table part (id int primary key, v int, secret text) partition by hash (id);
  create table part0 partition of part for values with (modulus 2, remainder 0);
  create table part1 partition of part for values with (modulus 2, remainder 1)`
const contents = `select (select md5(string_agg(a::text, '' order by id)) from account a) as accounts,
  (select count(*) || md5(string_agg(e::text, '' order by n)) from entry e) as entries,
  (select string_agg(id || ':' || v, ',' order by id) from part where v > 5) as parts`

/** PostgreSQL does not run as root. */
function postgres(program: string, ...args: string[]): void {
  const command = [
    ...(process.getuid?.() === 0 ? ['runuser', '-u', 'postgres', '--'] : []),
    `${bin}/${program}`,
    ...args,
  ]
  execFileSync(command[0], command.slice(1), { stdio: 'ignore', cwd: tmpdir() })
}

/** Errors are ignored: the tables are compared, whatever was committed. */
async function write(client: pg.Client, stopped: () => boolean): Promise<void> {
  for (let n = 1; !stopped(); n++) {
    const id = (n * 7) % 200
    const statement = `update account set balance = balance + 1.5, mood = 'ok', at = now() where id = ${id};
      update account set id = -id where id = ${(n * 13) % 200} + 200;
      insert into entry values (${n}, ${id}, '{"n": ${n}}'); delete from entry where n = ${n - 5} and n % 3 = 0;
      update part set v = ${n % 10} where id = ${n % 20}`
    await client.query(statement).catch(() => {})
  }
}

test('CREATE SUBSCRIPTION copies, follows and survives failover', {
  skip: !existsSync(`${bin}/initdb`) && 'postgresql-15',
}, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-subscriber-'))
  const data = join(directory, 'data')
  const port = await freePort()
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-publisher-')))
  let stopped = false
  chmodSync(directory, 0o777)
  postgres('initdb', '-D', data, '-U', 'postgres', '-A', 'trust', '--encoding=UTF8', '--locale=C', '--no-sync')
  const settings = [`port=${port}`, 'listen_addresses=127.0.0.1', `unix_socket_directories=${directory}`, 'fsync=off']
  const options = [...settings, 'timezone=UTC', 'wal_retrieve_retry_interval=200'].map((s) => `-c ${s}`).join(' ')
  postgres('pg_ctl', '-D', data, '-w', '-l', join(data, 'log'), '-o', options, 'start')
  t.after(async () => {
    stopped = true
    postgres('pg_ctl', '-D', data, '-m', 'immediate', 'stop')
    rmSync(directory, { recursive: true })
    await cluster.close()
  })
  const subscriber = new pg.Client({ host: '127.0.0.1', port, user: 'postgres' }).on('error', () => {})
  await subscriber.connect()
  await cluster.form(3)
  const [source, writer] = [await connect(cluster.node(2)), await connect(cluster.node(3))]
  await subscriber.query(schema)
  await source.query(`${schema}; create role replicator login replication; grant select on account, entry, part to replicator;
    insert into account select g, 0, 'n' || g, 'sad', array['a', null] from generate_series(0, 399) g;
    insert into part select g, g % 10, 's' from generate_series(0, 19) g;
    create publication shop for table account, entry, part (id, v) where (v > 5) with (publish_via_partition_root)`)
  const writing = write(writer, () => stopped)
  const number = async (client: pg.Client, query: string) =>
    Number(Object.values((await client.query(query)).rows[0])[0])
  const wait = (what: string, holds: () => Promise<boolean>) =>
    until(what, 40_000, holds).catch((error) =>
      assert.fail(`${error}\n${readFileSync(join(data, 'log'), 'utf8').slice(-3000)}`),
    )
  const progress = async (): Promise<void> => {
    const target = (await number(source, 'select max(n) from entry')) + 30
    await wait('more entries', async () => (await number(subscriber, 'select max(n) from entry')) > target)
  }
  const converged = () =>
    wait('equal tables', async () => {
      assert.deepEqual((await subscriber.query(contents)).rows, (await source.query(contents)).rows)
      return true
    })

  const ports = [1, 2].map((node) => new URL(cluster.node(node).url).port)
  const connection = `host=127.0.0.1,127.0.0.1 port=${ports} user=replicator dbname=lattice`
  await subscriber.query(`create subscription shop connection '${connection}' publication shop`)
  await wait(
    'the initial copy',
    async () => (await number(subscriber, "select count(*) from pg_subscription_rel where srsubstate = 'r'")) === 3,
  )
  await progress()
  await cluster.node(1).end('SIGKILL')
  await wait('a new leader', async () => (await number(source, 'select count(*) from entry')) > 0)
  await progress()
  await subscriber.query('alter table account add note text; alter subscription shop set (binary, streaming)')
  await source.query('alter table account add note text')
  await source.query("update account set note = 'x' where id = 0")
  await progress()
  stopped = true
  await writing
  await converged()

  await source.query("truncate entry, part; insert into entry select g, 0, '1' from generate_series(1, 30000) g")
  await converged()
  assert.equal(await number(subscriber, 'select count(secret) from part'), 0)
  const [{ lsn }] = (await source.query('select pg_current_wal_lsn() as lsn')).rows
  await wait(
    'feedback',
    async () =>
      (await number(source, `select count(*) from pg_replication_slots where confirmed_flush_lsn >= '${lsn}'`)) === 1,
  )
  await subscriber.query('drop subscription shop')
  assert.equal(await number(source, 'select count(*) from pg_replication_slots'), 0)
})
