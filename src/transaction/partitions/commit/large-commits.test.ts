/** Transactions whose writes travel in chunks, in simulated clusters: all of them or nothing, whatever happens meanwhile. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../../../test/scale.ts'
import { DbError } from '../../../base/index.ts'
import { type SimCluster, simCluster } from '../../../testing/index.ts'
import { chunkOperation, Routing } from '../routing.ts'

const filler = 'x'.repeat(100)

/** About 110 bytes a line. */
function* lines(from: number, count: number): Iterable<Uint8Array> {
  for (let at = from; at < from + count; at += 1000) {
    let text = ''
    for (let id = at; id < Math.min(at + 1000, from + count); id++) text += `${id}\t${id % 7}\t${filler}\n`
    yield Buffer.from(text)
  }
}

async function prepared(seed: number): Promise<SimCluster> {
  const cluster = await simCluster({ nodes: 3, seed, callTimeout: '300s' })
  await cluster.connect(1).query('create table item (id int primary key, kind int, filler text)')
  return cluster
}

async function counts(cluster: SimCluster, node: number): Promise<{ n: number; odd: number }> {
  const { rows } = await cluster
    .connect(node)
    .query<{ n: number; odd: number }>('select count(*)::int as n, count(distinct kind)::int as odd from item')
  return rows[0]
}

test('a large COPY is there on every node, and small writes go on beside it', async () => {
  await using cluster = await prepared(1)
  const leader = await cluster.leaderOf('item')
  const other = cluster.nodes.find((n) => n !== leader)!
  await cluster.connect(other).query("insert into item values (0, 0, 'small')")
  const copied = cluster.connect(other).copyIn('copy item from stdin', lines(1000, 16_000))
  const small = (async () => {
    for (let id = 1; id <= 50; id++)
      await cluster.connect(leader).query("insert into item values ($1, 1, 'small')", [id])
  })()
  assert.equal(await copied, 16_000)
  await small
  for (const node of cluster.nodes) assert.deepEqual(await counts(cluster, node), { n: 16_051, odd: 7 })
  await cluster.connect(leader).query('update item set kind = kind + 1')
  await cluster.crash(leader)
  const { rows } = await cluster.connect(other).query('select sum(kind)::int as sum, count(*)::int as n from item')
  const expected = 16_051 + 50 + Array.from({ length: 16_000 }, (_, i) => (i + 1000) % 7).reduce((a, b) => a + b)
  assert.deepEqual(rows, [{ sum: expected, n: 16_051 }])
})

const lost = (error: unknown) => error instanceof DbError && /^(08|40|57)/.test(error.sqlstate)

test('a large change of a table that is cut in two is one transaction; small ones go on beside it', async () => {
  await using cluster = await prepared(2)
  await cluster.splitAt('item', 8000)
  const [left, right] = await cluster.partitionsOf('item')
  await cluster.transferLeader('item', left.replicas.find((n) => n !== right.leader)!)
  const gateway = right.leader
  const db = cluster.connect(gateway)
  assert.equal(await db.copyIn('copy item from stdin', lines(1, 15_999)), 15_999)
  const before = await counts(cluster, 1)
  assert.deepEqual(before, { n: 15_999, odd: 7 })
  const updated = db.query('update item set kind = kind + 7 where id < 50000')
  const small = (async () => {
    for (let id = 1; id <= 30; id++)
      await cluster.connect(1).query("insert into item values ($1, 1, 'small')", [50_000 + id])
  })()
  assert.equal((await updated).rowCount, 15_999)
  await small
  const sums = 'select sum(kind)::int as sum, count(*)::int as n from item where id < 50000'
  for (const node of cluster.nodes) {
    const { rows } = await cluster.connect(node).query(sums)
    assert.deepEqual(rows, [{ sum: 15_999 * 7 + 47_995, n: 15_999 }])
  }
})

test('the chunks of a gateway that has restarted do not keep their partition from splitting', async (t) => {
  await using cluster = await prepared(3)
  const leader = await cluster.leaderOf('item')
  const gateway = cluster.nodes.find((n) => n !== leader)!
  const { ask } = Routing.prototype
  const staged = Promise.withResolvers<void>()
  const { mock } = t.mock.method(Routing.prototype, 'ask', function (this: Routing, ...args: Parameters<typeof ask>) {
    if (args[0] !== chunkOperation) return ask.apply(this, args)
    void ask.apply(this, args).then(() => staged.resolve(), staged.resolve)
    return new Promise(() => {})
  })
  const copied = assert.rejects(cluster.connect(gateway).copyIn('copy item from stdin', lines(1000, 15_000)), lost)
  await Promise.all([staged.promise, cluster.advance('20s')])
  mock.restore()
  await cluster.crash(gateway)
  await cluster.restart(gateway)
  await copied
  const began = cluster.now
  await cluster.splitAt('item', 8000)
  assert.ok(cluster.now - began < 3000, `${cluster.now - began} ms`)
  assert.equal((await counts(cluster, leader)).n, 0)
})

/** SEED=17 SEEDS=1 runs one. In odd ones another node than the leader commits; in every third that node goes. */
const first = Number(process.env.SEED ?? 14)
const count = Number(process.env.SEEDS ?? scaled(1, 2))

for (const across of [false, true])
  test(`a large COPY ${across ? 'over two partitions ' : ''}under crashes is there or is not, and what is left of it goes`, async (t) => {
    const outcomes: string[] = []
    for (let seed = first; seed < first + count; seed++) {
      await using cluster = await prepared(seed)
      if (across) await cluster.splitAt('item', 8_000)
      const leader = await cluster.leaderOf('item')
      const gateway = seed % 2 === 0 ? leader : cluster.nodes.find((n) => n !== leader)!
      const copied = cluster
        .connect(gateway)
        .copyIn('copy item from stdin', lines(1000, 15_000))
        .then(
          () => 'committed',
          (error: unknown) => {
            if (!lost(error)) throw error
            return 'lost'
          },
        )
      // Some time around its commit: chunks, their commit, its application.
      const victim = seed % 3 === 0 ? gateway : leader
      await cluster.advance(9_000 + (seed % 8) * 30)
      await cluster.crash(victim)
      const outcome = await copied
      outcomes.push(outcome)
      await cluster.restart(victim)
      const { n } = await counts(cluster, victim)
      if (outcome === 'committed') assert.equal(n, 15_000, `seed ${seed}`)
      else assert.ok(n === 0 || n === 15_000, `seed ${seed}: ${n} rows`)
      await cluster.connect(gateway).query('delete from item')
      assert.equal(await cluster.connect(gateway).copyIn('copy item from stdin', lines(1000, 15_000)), 15_000)
      for (const node of cluster.nodes) assert.equal((await counts(cluster, node)).n, 15_000, `seed ${seed}`)
    }
    t.diagnostic(outcomes.join(' '))
  })

test('keys as long as they may be travel in chunks', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 3, callTimeout: '300s' })
  const db = cluster.connect(1)
  await db.query('create table long (k text primary key)')
  await db.query("insert into long select lpad(g::text, 8180, '0') from generate_series(1, 300) g")
  await db.query('create table zeros (k uuid[] primary key)')
  const none = '00000000-0000-0000-0000-000000000000'
  await db.query(`insert into zeros select array_fill('${none}'::uuid, array[g]) from generate_series(100, 475) g`)
  for (const node of cluster.nodes) {
    const { rows } = await cluster
      .connect(node)
      .query('select (select count(*) from long)::int as long, (select count(*) from zeros)::int as zeros')
    assert.deepEqual(rows, [{ long: 300, zeros: 376 }])
  }
})
