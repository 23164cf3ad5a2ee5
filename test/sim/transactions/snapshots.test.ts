/** In a healthy cluster a reader gets a whole, current snapshot when PostgreSQL would take one, and never 40001. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { scaled } from '../../scale.ts'
import { accounts, column, sessions, spread, start } from './sessions.ts'

const sum = (values) => values.reduce((total, value) => total + Number(value), 0)
const balances = 'select balance from account'
const functions = `create function balance_of(k int) returns int stable language plpgsql as $$ begin return (select balance from account where id = k); end $$`

const readers = {
  'a query': (reader) => column(reader, balances),
  'a result that is too large to hold back': (reader) =>
    column(reader, "select balance, repeat('x', 20000) from account"),
  'a stable function': (reader) => column(reader, 'select balance_of(k) from generate_series(0, 29) k'),
  'a portal with a row limit': async (reader) =>
    (await reader.query({ text: balances, rows: 7 })).rows.map((row) => row.balance),
  'a cursor': async (reader) => {
    await reader.query(`declare c cursor for ${balances}`)
    return [...(await column(reader, 'fetch 5 c')), ...(await column(reader, 'fetch all c'))]
  },
  COPY: async (reader) => {
    assert.equal((await reader.query('copy account to stdout')).rowCount, 30)
    return column(reader, balances)
  },
  'REPEATABLE READ': async (reader) => {
    await reader.query('set transaction isolation level repeatable read')
    return [
      ...(await column(reader, `${balances} where id < 10`)),
      ...(await column(reader, `${balances} where id >= 10`)),
    ]
  },
}

for (const readLeases of ['on', 'off'])
  test(`readers beside transfers and lease moves, with skewed clocks and read leases ${readLeases}`, async (t) => {
    const cluster = await start(t, `${accounts}; create index on account (balance); ${functions}`)
    await cluster.connect(1).query(`alter system set lattice.read_leases = ${readLeases}`)
    await spread(cluster)
    cluster.skew(3, '100ms')
    const [reader, ...writers] = await sessions(cluster, 2, 1, 3)
    let isDone = false
    const transfers = Promise.all(
      writers.map(async (writer, first) => {
        for (let i = first; !isDone; i++)
          await writer.query(
            `begin; update account set balance = balance - 1 where id = ${i % 3}; update account set balance = balance + 1 where id = ${10 + ((7 * i) % 20)}; commit`,
          )
      }),
    )
    // With read leases, only some moves need a clock round.
    for (let round = 0; round < (probeCounts.has('clockRound') ? scaled(8, 80) : 80); round++) {
      // Every fourth round ends with one leader.
      const move = cluster.transferPartition(1 + (round % 2), round % 4 < 2 ? 1 : 2 + (round % 2))
      for (const [name, read] of Object.entries(readers)) {
        await reader.query('begin read only')
        assert.equal(sum(await read(reader)), 3000, name)
        await reader.query('commit')
      }
      await move
    }
    isDone = true
    await transfers
    assert.ok(probeCounts.has('clockRound') && !probeCounts.has('snapshotStaysUncertain'))
  })

test('a certain snapshot has the commits of a node whose clock is ahead', async (t) => {
  const cluster = await start(t, accounts)
  await cluster.connect(1).query('alter system set lattice.read_leases = off')
  await spread(cluster)
  cluster.skew(3, '300ms')
  cluster.slow(3, 2, '40ms')
  const [reader, writer] = await sessions(cluster, 2, 3)
  for (let balance = 0; balance < 5; balance++) {
    await writer.query(`update account set balance = ${balance} where id = 25`)
    await reader.query('begin isolation level repeatable read; select from account where id = 15')
    assert.deepEqual(await column(reader, `${balances} where id = 25`), [balance])
    await reader.query('commit')
  }
})

for (const leaders of [1, 3])
  test(`a snapshot is taken by DECLARE, OPEN or the first statement, with ${leaders} leaders`, async (t) => {
    const cluster = await start(t, `${accounts}; create table note (text text)`)
    if (leaders > 1) await spread(cluster)
    const [reader, writer] = await sessions(cluster, 2, 3)
    const one = `${balances} where id = 25`
    for (const [begin, read] of [
      [`begin; declare c cursor for ${one}`, 'fetch c'],
      [`begin; do $$ declare c refcursor = 'c'; begin open c for ${one}; end $$`, 'fetch c'],
      ...['repeatable read', 'serializable'].flatMap((level) =>
        [
          'select now()',
          "insert into note values ('')",
          'insert into account values (99)',
          'select from pg_class',
          'do $$ begin end $$',
          'create table made ()',
          'copy (select) to stdout',
        ].map((first) => [`begin isolation level ${level}; ${first}`, one]),
      ),
    ]) {
      const before = await column(writer, one)
      await reader.query(begin)
      await writer.query('update account set balance = balance + 1 where id = 25')
      assert.deepEqual(await column(reader, read), before, begin)
      await reader.query('rollback')
    }
  })

test('a locking cursor goes on after rows of its join, or their keys, have changed', async (t) => {
  const cluster = await start(t, `${accounts}; create table card as select generate_series(0, 3) as id`)
  const [reader, writer] = await sessions(cluster, 2, 3)
  await reader.query(
    'begin; declare c cursor for select balance from account a join card using (id) order by id for update of a',
  )
  assert.deepEqual(await column(reader, 'fetch 1 c'), [100])
  await writer.query('update account set balance = 5 where id = 3')
  assert.deepEqual(await column(reader, 'fetch all c'), [100, 100, 5])
  await reader.query('declare d cursor for select id from account where id >= 26 for update')
  assert.deepEqual(await column(reader, 'fetch 1 d'), [26])
  await writer.query('update account set id = 50 where id = 29')
  assert.deepEqual(await column(reader, 'fetch all d'), [27, 28, 50])
  await reader.query('commit; begin; declare e cursor for select id from account where id >= 26 for update; fetch e')
  await writer.query('update account set id = 51 where id = 50; insert into account values (40, 0)')
  await assert.rejects(reader.query('fetch all e'), { code: '40001' })
})

for (const parallelCommits of [true, false])
  test(`a later commit through the same node stays above a snapshot, ${parallelCommits ? 'in parallel' : 'in two phases'}`, async (t) => {
    const cluster = await start(t, accounts, { parallelCommits })
    await spread(cluster)
    cluster.skew(3, '300ms')
    await cluster.advance('5s')
    const [reader, writer] = await sessions(cluster, 3, 3)
    for (let balance = 100; balance < 105; balance++) {
      await reader.query('begin; declare c cursor for select balance from account where id in (1, 11)')
      await writer.query('update account set balance = balance + 1 where id in (1, 11)')
      assert.deepEqual(await column(reader, 'fetch all c'), [balance, balance])
      await reader.query('commit')
    }
  })

for (const [name, filter] of [
  ['scan', 'true'],
  ['read', 'id in (1, 25)'],
])
  test(`a certain snapshot stays put when the response to its first ${name} reports an uncertain version`, async (t) => {
    const cluster = await start(t, accounts)
    await cluster.connect(1).query('alter system set lattice.read_leases = off')
    await cluster.splitAt('account', 20)
    await cluster.advance('1s')
    const [reader, writer] = await sessions(cluster, 2, 1)
    const text = `${balances} where ${filter}`
    const before = await column(reader, text)
    const { reads, leases } = cluster.opened(1).opened.store.leaseholder
    const serve = reads[name].bind(reads)
    t.mock.method(reads, 'readNow', () => undefined)
    let calls = 0
    // Between the request's two partitions, a transfer commits and the node gains a lease.
    t.mock.method(reads, name, async (request) => {
      if (++calls === 2) {
        await writer.query('update account set balance = balance + sign(id - 20) where id in (1, 25)')
        leases.uncertainty.leaseStart = cluster.opened(1).opened.host.clock.next()
      }
      return serve(request)
    })
    probeCounts.clear()
    assert.deepEqual(await column(reader, text), before)
    assert.ok(calls > 2 && !probeCounts.has('uncertainReadRestarts'))
  })
