/** Commit records stay with the rows of a region, and a commit's waits end with its statement. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SimDisk } from '../../../src/testing/sim-disk.ts'
import { send } from '../transactions/sessions.ts'
import { startSite, value } from './breakable.ts'

const [us, eu] = [
  [1, 2, 3],
  [4, 5, 6],
]

test('two regions', async (t) => {
  const disks: SimDisk[] = []
  const { cluster, links, session, plain } = await startSite(
    t,
    `
    create table audit (n int) with (regions = 'us');
    create table person (id int primary key, n int, name text) with (regions = 'eu'); insert into person values (1, 0, 'resident-1'), (2, 0, '')`,
    {
      nodes: 6,
      localities: [...us.map(() => 'region=us'), ...eu.map(() => 'region=eu')],
      onWorld: (world) => {
        const make = world.disk.bind(world)
        world.disk = (name) => disks[disks.push(make(name)) - 1]
      },
    },
  )
  cluster.slow(us, eu, '40ms')
  await cluster.advance('60s')
  await cluster.transferLeader('person', 4)
  const holders = (text: string): number[] =>
    cluster.nodes.filter((node) =>
      disks[node].paths().some((path) => {
        const file = disks[node].file(path)!
        const bytes = Buffer.alloc(file.written)
        file.read(bytes, 0, bytes.length, 0)
        return bytes.includes(text)
      }),
    )
  const app = await session([5])
  await app.query('select from person')

  await t.test('returned rows reach no other region', async () => {
    await app.query("insert into person values (3, 0, 'resident-3') returning *")
    await app.query('insert into audit values (1) returning (select name from person where id = 3)')
    await app.query('with a as (insert into audit values (2)) update person set n = 1 where id = 3 returning name')
    await cluster.advance('1s')
    assert.deepEqual(holders('resident-3'), eu)
  })

  await t.test('a commit stays in its region', async () => {
    const times = []
    for (let i = 0; i < 9; i++) {
      const start = cluster.now
      await app.query('insert into person values ($1)', [10 + i])
      times.push(cluster.now - start)
    }
    assert.ok(times.sort((a, b) => a - b)[4] < 20, `${times}`)
  })

  const [writer, canceller, ...waiters] = await Promise.all([4, 4, 4, 5, 5].map((node) => plain(node, 'app')))
  for (const node of eu) await (await session([node])).query('select from person')
  await writer.query('begin; insert into audit values (3); update person set n = 7 where id = 2')
  const cut = cluster.partition(us, eu)
  const stuck = send(writer, 'commit')
  await cluster.advance('12s')

  await t.test('a region that is cut off writes, resolves its commits and replays', async () => {
    for (const node of us) cluster.pause(node)
    const add = 'update person set n = n + 1 where id = 1 returning n, now()'
    assert.equal(await value(await session(eu), add), 1)
    links.lose('response', 'UPDATE')
    assert.equal(await value(app, add), 2)
    links.lose('request', 'update')
    assert.equal(await value(app, add), 3)
    await app.query('begin')
    await app.query(add)
    links.lose('request', 'commit')
    await app.query('commit')
    assert.equal(await value(app, 'select n from person where id = 1'), 4)
    for (const node of us) cluster.resume(node)
  })

  await t.test('a write behind an undecided commit times out, or is cancelled', async () => {
    const blocked = 'update person set n = 9 where id = 2'
    for (const [i, waiter] of waiters.entries()) {
      await waiter.query("set statement_timeout = '1s'")
      const start = cluster.now
      await assert.rejects(i < 2 ? waiter.query(blocked) : waiter.query(`${blocked} + $1`, [0]), { code: '57014' })
      assert.ok(cluster.now - start < 1500, `${cluster.now - start} ms`)
    }
    const app = await session([6])
    const pid = await value(app, 'select pg_backend_pid()')
    const { ended } = send(app, blocked)
    await cluster.advance('1s')
    await canceller.query('select pg_cancel_backend($1)', [pid])
    assert.equal(await ended, '57014')
    await waiters[0].query('set lattice.commit_tokens = on')
    await assert.rejects(waiters[0].query("select lattice_commit_outcome(current_setting('lattice.commit_token'))"), {
      code: '57014',
    })
    cut.heal()
    assert.equal(await stuck.ended, '40003')
    await cluster.advance('30s')
    assert.notEqual(await value(canceller, 'select n from person where id = 2'), 9)
  })
})
