/** Runs every cell of the manual's table of modes: it equals a consensus table, or is refused with an alternative. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, open } from '../../../src/client/index.ts'
import { tableCapabilities } from '../../../src/sql/catalog/table-traits.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { features, has, modes } from './features.ts'

const create = (name: string, options: string) =>
  `create table ${name} (id int primary key, v int, note text) with (${options})`

async function follow(db: Client): Promise<unknown> {
  for await (const { rows } of db.live('select id from t order by id')) {
    if (rows.length === 1) return rows
    await db.query('delete from t where id = 1')
  }
}

async function run(options: string, script: string) {
  await using db = await open(':memory:')
  await db.script(`create role app; ${create('t', options)}; insert into t values (1, 10, 'a'), (2, 20, 'b')`)
  const work =
    script === '' ? follow(db) : db.script(script.replace('$WITH', `with (${options})`)).then((all) => all.at(-1)!.rows)
  const result = await work.catch((error) => error)
  return { result, rows: (await db.query('select * from t order by id', [], { arrays: true })).rows }
}

for (const capability of tableCapabilities.filter((one) => one !== 'offline'))
  test(`${features[capability][0]} in each mode`, async () => {
    const expected = await run(modes.consensus, features[capability][1])
    assert.ok(Array.isArray(expected.result), expected.result)
    for (const [mode, options] of Object.entries(modes).slice(1)) {
      const { result, rows } = await run(options, features[capability][1])
      if (has(mode, capability)) assert.deepEqual({ mode, result, rows }, { mode, ...expected })
      else {
        assert.deepEqual([mode, result.sqlstate, rows.join()], [mode, '0A000', '1,10,a,2,20,b'])
        assert.match(`${mode}: ${result.hint}`, /\b(use|omit|create) /i)
      }
    }
  })

test(`${features.offline[0]} in each mode`, async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '120s' })
  await using session = cluster.connect(3)
  for (const [mode, options] of Object.entries(modes)) await session.query(create(`${mode}_t`, options))
  await session.query("set lattice.consistency = 'one'")
  cluster.partition([1, 2], [3])
  await cluster.advance('15s')
  for (const mode of Object.keys(modes)) {
    const write = session.query(`insert into ${mode}_t values (1)`)
    if (has(mode, 'offline')) assert.equal((await write).rowCount, 1)
    else await assert.rejects(write, { sqlstate: '08006' })
  }
})
