/** Transaction ids, snapshots and row versions across sessions, nodes and failures. SEED replays a run. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type pg from 'pg'
import { scaled } from '../../scale.ts'
import { Draw } from '../../sql/differential/random.ts'
import { accounts, column, send, session, sessions, spread, start } from './sessions.ts'

const outbox =
  'create table outbox (n int primary key, tx xid8 default pg_current_xact_id()); create index on outbox (tx)'
const ready = 'select n from outbox where tx < pg_snapshot_xmin(pg_current_snapshot()) order by n'
const seed = Number(process.env.SEED ?? 1)

for (const fault of ['none', 'crash', 'partition', 'leader crash'] as const)
  test(`an outbox reader loses nothing beside eight writers on three nodes (fault: ${fault}, SEED=${seed})`, async (t) => {
    const cluster = await start(t, outbox)
    for (const n of [3000, 6000]) await cluster.splitAt('outbox', n)
    for (const position of [1, 2]) await cluster.transferPartition(position, position + 1)
    cluster.skew(2, '40ms')
    const draw = new Draw(seed)
    const rounds = scaled(25, 200)
    const write = async (client: pg.Client, writer: number): Promise<void> => {
      for (let i = 0; i < rounds; i++) {
        const insert = `insert into outbox values (${1000 * writer + i})`
        const level = draw.of(['read committed', 'repeatable read', 'serializable'])
        const block = `begin isolation level ${level}; ${insert}; select pg_sleep(${draw.of([0, 0.02, 0.3])})`
        const state = await send(
          client,
          draw.of([insert, `${block}; commit`, `${block}; commit`, `${block}; rollback`]),
        ).ended
        if (fault === 'none') assert.equal(state, 'ok')
        if (state !== 'ok') await send(client, 'rollback').ended
      }
    }
    const reader = await session(cluster, 2)
    const delivered: number[] = []
    let [position, isWriting] = ['0', true]
    const poll = async (): Promise<void> => {
      const { rows } = await reader.query(
        'select n, tx from outbox where tx > $1 and tx < pg_snapshot_xmin(pg_current_snapshot()) order by tx',
        [position],
      )
      delivered.push(...rows.map(({ n }) => n))
      position = rows.at(-1)?.tx ?? position
      await reader.query('select pg_sleep(0.05)')
    }
    const writing = Promise.all((await sessions(cluster, 1, 2, 3, 1, 2, 3, 2, 3)).map(write))
    const reading = (async () => {
      while (isWriting) await poll().catch((error) => assert.notEqual(fault, 'none', error))
    })()
    await cluster.advance('1s')
    if (fault === 'partition') cluster.partition([1, 2], [3])
    else if (fault !== 'none') await cluster.crash(fault === 'crash' ? 3 : 1)
    if (fault !== 'none') await cluster.advance('15s')
    cluster.heal()
    await writing.finally(() => (isWriting = false))
    await reading
    for (let i = 0; i < 40; i++) await poll()
    assert.ok(delivered.length > 3 * rounds)
    assert.deepEqual(delivered, await column(reader, 'select n from outbox order by tx'))
  })

test('a transaction that a reader has given up on cannot commit', async (t) => {
  const cluster = await start(t, outbox)
  const [reader, writer] = await sessions(cluster, 1, 3)
  await writer.query('begin; select pg_current_xact_id()')
  await reader.query('insert into outbox values (2)')
  for (let i = 0; i < 3; i++) {
    await cluster.advance('5s')
    assert.deepEqual(await column(reader, ready), [])
  }
  cluster.partition([1, 2], [3])
  await cluster.until(async () => (await column(reader, ready)).length === 1)
  cluster.heal()
  await cluster.advance('10s')
  assert.equal(await send(writer, 'insert into outbox values (1); commit').ended, '40001')
})

test('a snapshot lists exactly the transactions whose rows it does not show', async (t) => {
  const cluster = await start(t, outbox)
  const [reader, early, undone, late] = await sessions(cluster, 2, 3, 1, 1)
  const ids: unknown[] = []
  for (const [n, client] of [early, undone].entries()) {
    await client.query('begin; savepoint s; select txid_current(); rollback to s')
    ids.push(...(await column(client, `insert into outbox values (${n}) returning tx`)))
  }
  await late.query('insert into outbox values (2)')
  await reader.query('begin isolation level serializable; table outbox')
  await early.query('commit')
  await undone.query('rollback')
  assert.deepEqual(await column(late, ready), [0, 2])
  await late.query('insert into outbox values (3)')
  assert.deepEqual(await column(reader, 'select pg_snapshot_xip(pg_current_snapshot())'), ids)
  const [snapshot] = await column(reader, 'select pg_current_snapshot()')
  assert.deepEqual(await column(late, `select n from outbox where pg_visible_in_snapshot(tx, '${snapshot}')`), [2])
})

test('a restart ends the open transactions of its node', async (t) => {
  const cluster = await start(t, outbox, {}, 1)
  const [open, other] = await sessions(cluster, 1, 1)
  await open.query('begin; insert into outbox values (1)')
  await other.query('insert into outbox values (2)')
  await cluster.crash(1)
  await cluster.restart(1)
  assert.deepEqual(await column(await session(cluster, 1), ready), [2])
})

test('of two updates that compare xmin, the one that waited changes nothing', async (t) => {
  const cluster = await start(t, accounts)
  await spread(cluster)
  const [first, second] = await sessions(cluster, 3, 1)
  let [version] = await column(first, 'update account set balance = 0 where id = 15 returning xmin')
  for (const returned of ['xmin', 'xmin', 'id']) {
    const save = `update account set balance = balance + 1 where id = 15 and xmin = '${version}' returning ${returned}`
    await first.query('begin')
    ;[version] = await column(first, save)
    const waiting = column(second, save)
    await cluster.advance('1s')
    await first.query('commit')
    assert.deepEqual(await waiting, [])
  }
  assert.deepEqual(await column(second, 'select balance from account where id = 15'), [3])
})

test('system columns without a true value are refused, and ctid tells rows apart in every mode', async (t) => {
  const cluster = await start(t, accounts)
  const client = await session(cluster, 2)
  for (const value of ['cmin', 'cmax', 'age(xmin)'])
    assert.equal(await send(client, `select ${value} from account`).ended, '0A000')
  await client.query('reset role')
  for (const [table, options] of Object.entries({
    q: "replication = 'quorum'",
    l: `replication = 'local', "merge.n" = 'lww'`,
  })) {
    await client.query(`create table ${table} (id int primary key, n int) with (${options})`)
    await client.query(`insert into ${table} select generate_series(1, 20)`)
    for (const sql of [`select xmin from ${table}`, `insert into ${table} values (0) returning xmax`])
      assert.equal(await send(client, sql).ended, '0A000')
    for (const value of ['ctid', 't::text'])
      assert.deepEqual(
        await column(
          client,
          `select count(distinct ${value})::int from ${table} t where ctid between '(0,0)' and '(1,0)'`,
        ),
        [20],
      )
  }
  assert.equal(await send(client, 'insert into q values (1, 1) returning old.n').ended, '0A000')
  assert.deepEqual(await column(client, 'insert into q values (1, 1) returning new.n'), [1])
})
