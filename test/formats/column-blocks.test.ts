/** Column blocks stay readable, in SSTables and in the log's segments. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'
import { storedEntries } from '../models/time-series-support.ts'
import { type Files, fixtureNames, loadFixture, restoreDisks } from './archive.ts'
import { changes, loadRows, tables } from './column-blocks-rows.ts'

const names = ['plain', 'named', 'series', 'loaded']

const fixtures = ['column-blocks', 'column-heaps'].flatMap((kind) => fixtureNames(kind).map((name) => [name, kind]))

for (const [name, kind] of fixtures)
  test(`${name}/${kind}: column blocks hold the rows that were written`, async () => {
    const expected = []
    {
      await using fresh = await simCluster({ nodes: 1, seed: 2 })
      for (const statement of [...tables, ...changes, loadRows]) await fresh.connect(1).query(statement)
      for (const table of names)
        expected.push((await fresh.connect(1).query(`select t::text from ${table} t order by id`)).rows)
    }
    const onWorld = restoreDisks(loadFixture<Record<string, Files>>(name, kind))
    await using cluster = await simCluster({ nodes: 1, seed: 2, onWorld })
    for (const [i, table] of names.entries()) {
      assert.deepEqual((await cluster.connect(1).query(`select t::text from ${table} t order by id`)).rows, expected[i])
      const { columnar } = await storedEntries(cluster, 1, table)
      if (table !== 'loaded') assert.ok(columnar > 250, `${columnar} rows of ${table} come by column`)
    }
  })
