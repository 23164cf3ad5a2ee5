/** Stored columnar blocks, dropped chunks and continuous views open whole, an hour after a crash. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimCluster } from '../../src/testing/sim-cluster.ts'
import { lines } from '../models/time-series-support.ts'
import { fixtureNames, loadFixture, restoreDisks } from './archive.ts'

for (const name of fixtureNames('time-series'))
  test(`${name}: time series`, async () => {
    await using cluster = new SimCluster({ nodes: 1, onWorld: restoreDisks(loadFixture(name, 'time-series')) })
    await cluster.restart(1)
    const db = cluster.connect(1)
    await cluster.advance('20s')
    const values = 'ts, left(host, 2), square, short, long, sparse, odd'
    assert.deepEqual(
      await lines(db, `select ${values} from numbered where host is not null order by ts`),
      await lines(db, `select ${values} from plain where ts >= '2001-01-02Z' order by ts`),
    )
    assert.deepEqual(
      await lines(db, `select ${values} from keyed order by ts`),
      await lines(db, `select ${values} from plain where square <> 4 order by ts`),
    )
    assert.deepEqual(await lines(db, 'select count from daily order by time_bucket'), ['144', '145', '144', '68'])
  })
