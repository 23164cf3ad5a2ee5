/** Transactions that write tables of several replication modes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'
import { rowsOf } from './rows.ts'

const schema = `
  create table consensus (id int primary key deferrable initially deferred);
  create table quorum (id int primary key) with (replication = quorum);
  create table local (id int) with (replication = local)`
const combinations = [
  ['quorum', 'consensus'],
  ['quorum', 'local'],
  ['local', 'consensus'],
  ['quorum', 'local', 'consensus'],
]
const write = (tables: string[], id: number) =>
  tables.map((name) => `insert into ${name} (id) values (${id})`).join(';')
const counts = (tables: string[], id: number) =>
  tables.map((name) => `select count(*) from ${name} where id = ${id}`).join(' union all ')

for (const tables of combinations) {
  test(`${tables.join(' + ')}: all writes commit or none, wherever the gateway crashes`, async () => {
    await using cluster = await simCluster({ nodes: 3, seed: 1 })
    const db = cluster.connect(2)
    const found = async (id: number) => (await rowsOf(db)(counts(tables, id))).join('')
    const [all, none] = ['1', '0'].map((digit) => digit.repeat(tables.length))
    await db.script(schema)
    await cluster.transferLeader('consensus', 1)
    await db.script(write(tables, 1))
    assert.equal(await found(1), all)
    await db.script(`begin; ${write(tables, 2)}; rollback`)
    await assert.rejects(db.script(`${write(tables, 2)}; insert into consensus values (2), (2)`), { sqlstate: '23505' })
    assert.equal(await found(2), none)

    const outcomes = new Set<string>()
    for (let id = 10; !outcomes.has('acknowledged'); id++) {
      await cluster.transferLeader('consensus', 1)
      const delay = cluster.delay('2ms')
      const committed = db.script(write(tables, id)).then(
        () => true,
        () => false,
      )
      await cluster.advance(`${2 * (id - 10) + 1}ms`)
      await cluster.crash(2)
      delay.heal()
      await cluster.restart(2)
      await cluster.advance('12s')
      const outcome = await found(id)
      assert.ok(outcome === all || (outcome === none && !(await committed)), `${id}: ${outcome}`)
      outcomes.add((await committed) ? 'acknowledged' : outcome)
    }
    assert.ok(outcomes.has(all), 'a crash fell between the commit and its acknowledgement')
  })
}

test('a mixed transaction whose level cannot be met writes nothing', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(2)
  const tables = ['quorum', 'local', 'consensus']
  await db.script(schema)
  await cluster.crash(3)
  await cluster.advance('10s')
  await assert.rejects(db.script(`set local lattice.consistency = 'all'; ${write(tables, 1)}`), { sqlstate: '08006' })
  assert.deepEqual(await rowsOf(db)(counts(tables, 1)), ['0', '0', '0'])
})
