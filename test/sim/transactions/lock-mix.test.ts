/** Loops, large writes and single statements on one table, through every node, while its leases move. SEED and RUNS choose other runs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts, setKnobs } from '../../../src/base/index.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { SimRandom } from '../../../src/testing/sim-random.ts'
import { scaled } from '../../scale.ts'

const rows = 600
const loop = (from: number, to: number, body: string): string =>
  `do $$ begin for i in ${from}..${to} loop ${body}; end loop; end $$`

/** Each adds 1 to every row of the range, and locks them in ascending order. */
const increments: readonly ((from: number, to: number) => string)[] = [
  (from, to) => loop(from, to, 'update t set n = n + 1 where id = i'),
  (from, to) =>
    loop(
      from,
      to,
      'begin insert into t values (i, 0, -i); exception when unique_violation then update t set n = n + 1 where id = i; end',
    ),
  (from, to) =>
    loop(
      from,
      to,
      'declare old int; begin select n into old from t where id = i for update; update t set n = old + 1, code = -code where id = i; end',
    ),
  (from, to) => loop(from, to, 'insert into t values (i, 0, null) on conflict (id) do update set n = t.n + 1'),
  (from, to) => `update t set n = n + 1 where id between ${from} and ${to}`,
  (from, to) =>
    `insert into t select g, 0, null from generate_series(${from}, ${to}) g on conflict (id) do update set n = t.n + 1`,
  (
    from,
    to,
  ) => `${loop(from, to, "begin update t set n = -1 where id = i; raise 'undo'; exception when raise_exception then null; end")};
    update t set n = n + 1 where id between ${from} and ${to}`,
]

async function run(seed: number): Promise<void> {
  const random = new SimRandom(seed)
  const pick = <T>(...choices: T[]): T => choices[random.below(choices.length)]
  setKnobs({
    spanLockRequests: pick(1, 4),
    maxSpanLockRows: pick(4096, 7),
    spanLockMs: pick(1, 20),
    prefetchWindowRows: pick(1024, 7, 50),
    fetchBytes: pick(1 << 22, 256),
    minAnnouncedLocks: 2,
    minBulkInsertRows: 2,
    batchRowsScale: 0,
    lockHandoverMicros: 1_000_000,
  })
  await using cluster = await simCluster({
    nodes: 3,
    seed,
    callTimeout: '10m',
    localities: Array(3).fill('region=one'),
  })
  const admin = cluster.connect(1)
  await admin.script(`create table t (id int primary key, n int, code int unique);
    insert into t select g, 0, ${rows} + g from generate_series(1, ${rows}) g`)
  const expected = new Array<number>(rows).fill(0)
  const work = async (node: number): Promise<void> => {
    const db = cluster.connect(node)
    for (let i = 0; i < 10; i++) {
      await cluster.advance(random.below(800))
      const from = 1 + random.below(rows)
      const to = Math.min(rows, from + pick(0, 40, 150))
      await db.script(pick(...increments)(from, to))
      for (let id = from; id <= to; id++) expected[id - 1]++
    }
  }
  const disturb = async (): Promise<void> => {
    for (let i = 0; i < 2; i++) {
      await cluster.advance(1200 + random.below(800))
      await (random.below(3) === 0
        ? cluster.splitAt('t', 1 + random.below(rows))
        : cluster.transferLeader('t', pick(1, 2, 3)))
    }
  }
  await Promise.all([...[1, 2, 3, 3].map(work), disturb()])
  const stored = await admin.query<{ n: number }>('select n from t order by id for update nowait')
  assert.deepEqual(
    stored.rows.map(({ n }) => n),
    expected,
  )
}

const first = Number(process.env.SEED ?? 1)
for (let seed = first; seed < first + Number(process.env.RUNS ?? scaled(3, 30)); seed++)
  test(`no statement fails, and no update is lost: SEED=${seed}`, async (t) => {
    t.after(() => setKnobs())
    probeCounts.clear()
    await run(seed)
    assert.ok(probeCounts.has('lockBatch'))
  })
