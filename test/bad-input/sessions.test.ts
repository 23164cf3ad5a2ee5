/**
 * What one session does must not hurt the others, and can be ended: time limits, cancels, memory limits, spills, and
 * stalls of the loop beside heavy statements.
 */

import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import pg from 'pg'
import { type NodeProcess, startNode } from '../cluster/node-process.ts'
import { sampled } from '../scale.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-sessions-'))
const data = join(directory, 'data')
let node: NodeProcess
const clients: pg.Client[] = []

before(async () => {
  node = await startNode(data)
  const client = await connect()
  await client.query(
    'create table numbers as select i, i % 1000 as m, md5(i::text) as h from generate_series(1, 200000) i',
  )
  await client.query('create table one (id int primary key, v int)')
  await client.query('insert into one values (1, 1), (2, 2)')
})

after(async () => {
  for (const client of clients) await client.end().catch(() => {})
  await node.end('SIGKILL')
  rmSync(directory, { recursive: true, force: true })
})

async function connect(): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: node.url })
  client.on('error', () => {})
  clients.push(client)
  await client.connect()
  return client
}

const codeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'done',
    (error) => error.code ?? error.message,
  )

/** Cancels what runs on a client, as libpq does: from another connection. */
async function cancel(other: pg.Client, target: pg.Client): Promise<void> {
  await other.query('select pg_cancel_backend($1)', [(target as unknown as { processID: number }).processID])
}

/** Each runs for minutes unless it is cancelled. */
const heavy = [
  ['a cross join', 'select count(*) from numbers a, numbers b where a.i + b.i < 0'],
  ['a scan of functions', 'select count(*) from generate_series(1, 2000000000) i where i % 7 = 8'],
  ['a sort', 'select h from numbers, generate_series(1, 10000) g order by md5(h), g limit 1 offset 150000'],
  ['a sort of what a function makes', 'select md5(i::text) from generate_series(1, 100000000) i order by 1'],
  ['groups', 'select a.h, count(*) from numbers a, numbers b group by a.h'],
  ['distinct', 'select distinct a.i * b.i from numbers a, numbers b'],
  ['a window', 'select sum(i) over (partition by m order by h) from numbers, generate_series(1, 10000) g'],
  ['a recursion', 'with recursive r(n) as (select 1 union all select n + 1 from r) select count(*) from r'],
  ['a hash join', 'select count(*) from numbers a join numbers b using (m) join numbers c using (m)'],
  ['sets', 'select i from numbers, generate_series(1, 100000) g except select m from numbers'],
  ['an update', 'update numbers set m = m + 1 where i in (select b.i from numbers a, numbers b)'],
] as const

for (const [name, statement] of sampled(heavy, 2)) {
  test(`${name} is cancelled, and beside it others are served`, { timeout: 240_000 }, async () => {
    const worker = await connect()
    const other = await connect()
    const outcome = codeOf(worker.query(statement))
    for (let i = 0; i < 60; i++) await other.query('select v from one where id = $1', [1 + (i % 2)])
    await cancel(other, worker)
    // Only a statement that yielded to all 61 others is still running when the cancel arrives.
    assert.equal(await outcome, '57014')
    assert.equal((await worker.query('select 1 as a')).rows[0].a, 1)
  })
}

test('statement_timeout ends scans, sorts, waits for locks and commands', { timeout: 240_000 }, async () => {
  const a = await connect()
  const b = await connect()
  await b.query('set statement_timeout = 100')
  for (const [, statement] of heavy.slice(0, 2)) assert.equal(await codeOf(b.query(statement)), '57014')
  await a.query('begin')
  await a.query('update one set v = v + 1 where id = 1')
  assert.equal(await codeOf(b.query('update one set v = v + 1 where id = 1')), '57014')
  assert.equal(await codeOf(b.query('drop table one')), '57014')
  await a.query('commit')
  assert.equal((await b.query('update one set v = v + 1 where id = 1')).rowCount, 1)
})

test('lock_timeout ends waits for rows, tables and advisory locks', { timeout: 240_000 }, async () => {
  const a = await connect()
  const b = await connect()
  await b.query('set lock_timeout = 50')
  await a.query('begin')
  await a.query('update one set v = v + 1 where id = 1')
  await a.query('select pg_advisory_lock(7)')
  assert.equal(await codeOf(b.query('update one set v = v + 1 where id = 1')), '55P03')
  assert.equal(await codeOf(b.query('alter table one add column later int')), '55P03')
  assert.equal(await codeOf(b.query('select pg_advisory_lock(7)')), '55P03')
  await b.query('begin')
  assert.equal(await codeOf(b.query('select * from one where id = 1 for update')), '55P03')
  assert.equal(await codeOf(b.query('select 1')), '25P02')
  await b.query('rollback')
  await a.query('rollback')
  await a.query('select pg_advisory_unlock_all()')
  assert.equal((await b.query('update one set v = v + 1 where id = 1')).rowCount, 1)
})

test('a wait for a lock is cancelled; a cancel of an idle session does nothing', { timeout: 240_000 }, async () => {
  const a = await connect()
  const b = await connect()
  const c = await connect()
  await a.query('begin')
  await a.query('select * from one for update')
  let ended = false
  const outcome = codeOf(b.query('update one set v = 0')).finally(() => (ended = true))
  // Before it waits a cancel has nothing to cancel: ask until it has.
  while (!ended) await cancel(c, b)
  assert.equal(await outcome, '57014')
  await cancel(c, b)
  assert.equal((await b.query('select 1 as a')).rows[0].a, 1)
  await a.query('rollback')
})

test('sessions that idle too long are ended', { timeout: 240_000 }, async () => {
  for (const [setting, begin, code] of [
    ['idle_in_transaction_session_timeout', true, '25P03'],
    ['idle_session_timeout', false, '57P05'],
  ] as const) {
    const client = await connect()
    const end = new Promise<{ code?: string }>((done) =>
      client.once('error', (error) => done(error as { code?: string })),
    )
    await client.query(`set ${setting} = 200`)
    if (begin) {
      await client.query('begin')
      await client.query('update one set v = v where id = 2')
    }
    assert.equal((await end).code, code)
  }
  const other = await connect()
  await other.query('set lock_timeout = 1000')
  assert.equal((await other.query('update one set v = v where id = 2')).rowCount, 1, 'its locks are gone')
  await other.query('set idle_session_timeout = 300')
  // While a statement runs the session is not idle.
  await other.query('select count(*) from numbers a, generate_series(1, 10) g where a.i + g < 0')
  assert.equal((await other.query('select 1 as a')).rows[0].a, 1)
})

test('a statement that needs too much memory fails alone', { timeout: 240_000 }, async () => {
  const a = await connect()
  await a.query("set lattice.statement_memory = '8MB'; set work_mem = '1GB'")
  for (const statement of [
    'select h from numbers order by h',
    'select array_agg(h) from numbers, generate_series(1, 20)',
    'select distinct h from numbers',
    'select h, count(*) from numbers group by h',
    'select count(*) from numbers a join numbers b using (h)',
    'with t as materialized (select * from numbers) select count(*) from t a, t b where a.i = b.i',
    'select string_agg(h, $$,$$) from numbers, generate_series(1, 20)',
  ]) {
    const code = await codeOf(a.query(statement))
    if (process.env.SHOW !== undefined) console.log(code, statement)
    assert.equal(code, '53200', statement)
  }
  assert.equal((await a.query('select count(*)::int as n from numbers')).rows[0].n, 200_000)
})

test('sorts spill below the data directory, which is clean afterwards and after a crash', {
  timeout: 240_000,
}, async () => {
  const temporary = join(data, 'temporary')
  const a = await connect()
  await a.query("set work_mem = '1MB'")
  const { rows } = await a.query('select h, i from numbers order by h, i')
  assert.equal(rows.length, 200_000)
  for (let i = 1; i < rows.length; i++) assert.ok(rows[i - 1].h <= rows[i].h)
  const cancelled = codeOf(a.query('select md5(a.h), b.i from numbers a, generate_series(1, 100) b(i) order by 1, 2'))
  let outcome: string | undefined
  void cancelled.then((code) => (outcome = code))
  const b = await connect()
  const sizeOf = (name: string) => statSync(join(temporary, name), { throwIfNoEntry: false })?.size ?? 0
  // Larger than the file of the first sort, which may not be removed yet.
  while (!readdirSync(temporary).some((name) => sizeOf(name) > 16 << 20)) {
    assert.equal(outcome, undefined)
    await b.query('select 1')
  }
  await cancel(b, a)
  assert.equal(await cancelled, '57014')
  while (readdirSync(temporary).length > 0) await b.query('select 1')
  const count = (await a.query('select count(*)::int as n from (select h from numbers order by h limit 100000) t'))
    .rows[0].n
  assert.equal(count, 100_000)
  await node.end('SIGKILL')
  writeFileSync(join(temporary, 'left-behind'), 'x')
  node = await startNode(data)
  assert.deepEqual(readdirSync(temporary), [])
})
