/** The registry itself: each switch controls its fast path, and values reach threads. */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { type Knobs, type Probe, parseKnobs, probeCounts } from '../../src/base/index.ts'
import { replicationKnobs } from '../../src/base/knobs/replication.ts'
import { transactionKnobs } from '../../src/base/knobs/transaction.ts'
import { open } from '../../src/client/index.ts'
import { nodeThreads } from '../../src/io/node/node-threads.ts'
import { WorkerPool } from '../../src/io/node/worker-pool.ts'
import { LearnedIndex } from '../../src/storage/lsm/sstable/learned-index.ts'
import { configuration, defaultKnobs, drawKnobs, formatKnobs, tinyKnobs, withKnobs } from './configurations.ts'
import { script } from './suites.ts'

/** These need competing work. scheduler.test.ts and default-threads.test.ts switch them on and off. */
const contended = ['anticipation', 'movedQueries']
/** The swarm reaches the fast paths of transactions and replication. */
/** These need several regions: test/sim/regions.test.ts. */
const regional = ['remoteQueries', 'referenceGuards']
const switches = Object.entries(defaultKnobs)
  .filter(([name, value]) => value === true && !(name in transactionKnobs || name in replicationKnobs))
  .map(([name]) => name as Probe)
  .filter((name) => !contended.includes(name) && !regional.includes(name))

async function takenPaths(values: Knobs): Promise<Probe[]> {
  probeCounts.clear()
  assert.deepEqual(await script('standalone', values, 'fast-paths.sql'), [])
  assert.deepEqual(await script('gateway', values, 'fast-paths.sql'), [])
  await withKnobs(values, async () => {
    await using db = await open(':memory:')
    await db.script('create table t (id int primary key); set lattice.slow_query_threshold = 0')
    await db.copyIn('copy t from stdin', [Buffer.from('1\n')])
    for (let i = 0; i < 2; i++) await db.query('table t')
    await using live = db.live('table t')
    await live.next()
    LearnedIndex.fit(Uint32Array.from({ length: 1000 }, (_, i) => 7 * i))
    await using directory = await mkdtempDisposable(`${tmpdir()}/lattice-`)
    await using stored = await open(directory.path)
    await stored.script('create table t as select md5(i::text) from generate_series(1, 500) i; create index on t (md5)')
    await stored.query('delete from t')
  })
  return switches.filter((name) => probeCounts.has(name))
}

test('each fast path is taken while its switch is on, and only then', async () => {
  let missing = switches
  // Some paths need a moment without commits, which a background job can spoil.
  for (let run = 0; run < 5 && missing.length > 0; run++) {
    const taken = await takenPaths(tinyKnobs)
    missing = missing.filter((name) => !taken.includes(name))
  }
  assert.deepEqual(missing, [])
  assert.deepEqual(await takenPaths(configuration(`tiny,${switches.map((name) => `${name}=false`)}`)), [])
})

test('threads start with the knobs of their parent', () =>
  withKnobs(drawKnobs(1), async () => {
    const source = `import { knobs } from '${import.meta.resolve('../../src/base/index.ts')}'
      export const read = () => knobs, main = ({ calls }) => calls.onMessage(() => calls.post(knobs))`
    const module = `data:text/javascript,${encodeURIComponent(source)}`
    const pool = new WorkerPool(1)
    assert.deepEqual(await pool.run(module, 'read', undefined, []).finally(() => pool.stop()), drawKnobs(1))
    const thread = nodeThreads.start(module, undefined)
    // The thread waits for requests, because the last message of one that has ended may be lost.
    thread.calls.post({})
    const posted = await new Promise((resolve) => thread.calls.onMessage(resolve))
    thread.terminate()
    assert.deepEqual(posted, drawKnobs(1))
  }))

test('the text form keeps every value, and rejects mistakes', () => {
  for (const values of [tinyKnobs, drawKnobs(2)])
    assert.deepEqual({ ...defaultKnobs, ...parseKnobs(formatKnobs(values)) }, values)
  for (const text of [
    'nothing=1',
    'toString=1',
    'planReuse',
    'planReuse=0',
    'oidBlock=',
    'oidBlock=-1',
    'oidBlock=true',
  ])
    assert.throws(() => parseKnobs(text), { code: 'config_file_error' }, text)
})
