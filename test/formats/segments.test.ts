/** SSTables that were joined from segments stay readable, and so do segments in the log. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'
import { type Files, fixtureNames, loadFixture, restoreDisks } from './archive.ts'

for (const name of fixtureNames('segments'))
  test(`${name}: the segments of bulk loads`, async () => {
    const onWorld = restoreDisks(loadFixture<Record<string, Files>>(name, 'segments'))
    await using cluster = await simCluster({ nodes: 1, seed: 2, onWorld })
    for (const [table, count] of Object.entries({ plain: 8000, series: 4000 })) {
      const { rows } = await cluster.connect(1).query(
        `select count(distinct id)::int from ${table}
         where ts = timestamptz '2001-01-01Z' + id * interval '1 sec' and body = repeat('x', 400)`,
      )
      assert.deepEqual(rows, [{ count }])
    }
  })
