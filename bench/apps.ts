/**
 * `npm run bench:apps`: a job queue that stays empty and four hot counters, under eight clients. LatticeDB archives
 * continuously, so it keeps every version. The servers take turns, and each rate is the median of the rounds.
 *
 *   node bench/run.ts apps [--seconds 600] [--rounds 3] [--json]
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { Options, Report } from './report.ts'
import { percentile, psql, type SystemName, startSystem } from './systems.ts'

const options = new Options(process.argv.slice(2))
const report = new Report(options.has('json'))
const seconds = options.number('seconds', 600)
const periods = 10

/** Returns the jobs per second in each tenth of the run. */
async function runQueue(name: SystemName): Promise<number[]> {
  await using cleanup = new AsyncDisposableStack()
  const archive = mkdtempSync(join(tmpdir(), 'bench-archive-'))
  cleanup.defer(() => rmSync(archive, { recursive: true, force: true }))
  const { url } = cleanup.use(await startSystem(name, ['--archive', archive]))
  await psql(url, [
    "create table job (id bigserial primary key, state text not null default 'new', run_at timestamptz not null default now())",
    'create index on job (state, run_at)',
    'create table counter (id int primary key, n bigint)',
    'insert into counter select generate_series(0, 3), 0',
  ])
  const jobs = new Array<number>(periods).fill(0)
  let taken = 0
  const began = performance.now()
  const period = (): number => Math.floor(((performance.now() - began) / 1000 / seconds) * periods)
  const work = async (_: unknown, worker: number): Promise<void> => {
    const client = new pg.Client(url)
    await client.connect()
    for (let now = period(); now < periods; now = period()) {
      await client.query('insert into job default values')
      const { rowCount } = await client.query(
        "delete from job where id = (select id from job where state = 'new' order by run_at limit 1 for update skip locked)",
      )
      await client.query('update counter set n = n + 1 where id = $1', [worker % 4])
      await client.query('select sum(n) from counter')
      taken += rowCount!
      jobs[now]++
    }
    await client.end()
  }
  await Promise.all(Array.from({ length: 8 }, work))
  const total = jobs.reduce((a, b) => a + b)
  const { output } = await psql(url, ["select count(*) from job where state = 'new'", 'select sum(n) from counter'])
  assert.equal(output, `${total - taken}\n${total}`, 'jobs or counts were lost')
  const rates = jobs.map((count) => (count * periods) / seconds)
  report.note(`${name}: ${rates.map(Math.round).join(' ')}`)
  return rates
}

const ours: number[][] = []
const theirs: number[][] = []
for (let round = 0; round < options.number('rounds', 3); round++) {
  ours.push(await runQueue('standalone'))
  theirs.push(await runQueue('postgresql'))
}
for (const [row, period] of Object.entries({ 'queue, second tenth': 1, 'queue, last tenth': periods - 1 })) {
  const median = (rounds: number[][]): number =>
    percentile(
      rounds.map((rates) => rates[period]),
      0.5,
    )
  const peer = { peer: median(theirs), peerName: 'postgresql-15' }
  report.row({ bench: 'apps', row, ours: median(ours), ...peer, unit: 'jobs/s', higherIsBetter: true })
}
