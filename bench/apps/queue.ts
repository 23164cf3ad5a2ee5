/**
 * Job queues that stay empty, under eight clients. LatticeDB archives continuously, so it keeps every version. The servers
 * take turns, and each rate is the median of the rounds.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { PgBoss } from 'pg-boss'
import { percentile, type SystemName } from '../figures.ts'
import type { Options, Report } from '../report.ts'
import { psql, startSystem } from '../systems.ts'

const periods = 10
const clients = 8

interface Workers {
  /** Adds a job and takes one. Returns how many it took. */
  turn(worker: number): Promise<number>
  /** Throws if jobs were lost or taken twice. */
  check(added: number, taken: number): Promise<void>
}

type Workload = (url: string, cleanup: AsyncDisposableStack) => Promise<Workers>

/** A table of jobs, and four hot counters. */
export const plainQueue: Workload = async (url, cleanup) => {
  await psql(url, [
    "create table job (id bigserial primary key, state text not null default 'new', run_at timestamptz not null default now())",
    'create index on job (state, run_at)',
    'create table counter (id int primary key, n bigint)',
    'insert into counter select generate_series(0, 3), 0',
  ])
  const connections = Array.from({ length: clients }, () => cleanup.adopt(new pg.Client(url), (it) => it.end()))
  await Promise.all(connections.map((client) => client.connect()))
  return {
    async turn(worker: number): Promise<number> {
      const client = connections[worker]
      await client.query('insert into job default values')
      const { rowCount } = await client.query(
        "delete from job where id = (select id from job where state = 'new' order by run_at limit 1 for update skip locked)",
      )
      await client.query('update counter set n = n + 1 where id = $1', [worker % 4])
      await client.query('select sum(n) from counter')
      return rowCount!
    },
    async check(added: number, taken: number): Promise<void> {
      const { output } = await psql(url, ["select count(*) from job where state = 'new'", 'select sum(n) from counter'])
      assert.equal(output, `${added - taken}\n${added}`, 'jobs or counts were lost')
    },
  }
}

/** pg-boss with its default settings, which keep completed jobs. */
export const bossQueue: Workload = async (url, cleanup) => {
  const boss = cleanup.adopt(new PgBoss(url), (it) => it.stop({ graceful: false }))
  await boss.start()
  await boss.createQueue('mail')
  return {
    async turn(worker: number): Promise<number> {
      await boss.send('mail', { worker })
      const jobs = await boss.fetch('mail')
      for (const { id } of jobs) await boss.complete('mail', id, { sent: true })
      return jobs.length
    },
    async check(added: number, taken: number): Promise<void> {
      const { output } = await psql(url, [
        "select count(*), count(*) filter (where state = 'completed') from pgboss.job where name = 'mail'",
      ])
      assert.equal(output, `${added}|${taken}`, 'jobs were lost')
    },
  }
}

/** Returns the jobs per second in each tenth of the run. */
async function runQueue(name: SystemName, workload: Workload, seconds: number, report: Report): Promise<number[]> {
  await using cleanup = new AsyncDisposableStack()
  const archive = mkdtempSync(join(tmpdir(), 'bench-archive-'))
  cleanup.defer(() => rmSync(archive, { recursive: true, force: true }))
  const { url } = cleanup.use(await startSystem(name, name === 'postgresql' ? [] : ['--archive', archive]))
  const workers = await workload(url, cleanup)
  const jobs = new Array<number>(periods).fill(0)
  let taken = 0
  const began = performance.now()
  const period = (): number => Math.floor(((performance.now() - began) / 1000 / seconds) * periods)
  const work = async (_: unknown, worker: number): Promise<void> => {
    for (let now = period(); now < periods; now = period()) {
      const count = await workers.turn(worker)
      taken += count
      jobs[now]++
    }
  }
  await Promise.all(Array.from({ length: clients }, work))
  await workers.check(
    jobs.reduce((a, b) => a + b),
    taken,
  )
  const rates = jobs.map((count) => (count * periods) / seconds)
  report.note(`${name}: ${rates.map(Math.round).join(' ')}`)
  return rates
}

export async function queue(title: string, workload: Workload, options: Options, report: Report): Promise<void> {
  const seconds = options.number('seconds', 600)
  const ours: number[][] = []
  const theirs: number[][] = []
  for (let round = 0; round < options.number('rounds', 3); round++) {
    ours.push(await runQueue('standalone', workload, seconds, report))
    theirs.push(await runQueue('postgresql', workload, seconds, report))
  }
  for (const [tenth, period] of Object.entries({ second: 1, last: periods - 1 })) {
    const median = (rounds: number[][]): number =>
      percentile(
        rounds.map((rates) => rates[period]),
        0.5,
      )
    const peer = { peer: median(theirs), peerName: 'postgresql-15' }
    const row = `${title}, ${tenth} tenth`
    report.row({
      row,
      ours: median(ours),
      rounds: ours.map((rates) => rates[period]),
      ...peer,
      unit: 'jobs/s',
      higherIsBetter: true,
    })
  }
}
