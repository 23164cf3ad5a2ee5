/** The memory of a node under many connections, and under a seeded mix of everything that takes memory. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import type pg from 'pg'
import { SimRandom } from '../../src/testing/sim-random.ts'
import type { Report } from '../report.ts'
import { startSystem } from '../systems.ts'
import { connect } from './load.ts'

const times = <T>(count: number, make: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => make(i)))

const smallJoin = (i: number): string =>
  `select * from t${i % 20} a left join t${Math.floor(i / 20) % 20} b on b.id = a.parent where a.id = $1`

async function createSmallTables(admin: pg.Client): Promise<void> {
  const columns = Array.from({ length: 15 }, (_, i) => `c${i} text`)
  for (let t = 0; t < 20; t++)
    await admin.query(
      `create table t${t} (id int primary key, parent int, ${columns}); insert into t${t} values (1, 1)`,
    )
}

/** The node runs in this process, so that its heap can be collected and measured. The figure includes the clients. */
export async function connectionHeap(report: Report, scratch: string): Promise<void> {
  const [{ nodeIo }, { checkConfig, startNode }] = await Promise.all([
    import('../../src/io/node/index.ts'),
    import('../../src/node/index.ts'),
  ])
  const io = nodeIo({ logLevel: 'error' })
  const node = await startNode(
    checkConfig({ data: join(scratch, 'heap'), pg: '127.0.0.1:0', http: '127.0.0.1:0' }, 'bench'),
    { io },
  )
  const clients = await times(500, () => connect(`postgres://lattice@127.0.0.1:${node.pgPort}/lattice`))
  await createSmallTables(clients[0])
  await times(clients.length, async (n) => {
    for (let i = 0; i < 400; i++) await clients[n].query({ name: `s${i}`, text: smallJoin(i), values: [1] })
    Object.assign(clients[n].connection, { parsedStatements: {} })
  })
  io.threads!.collectGarbage()
  const ours = io.machine!.footprint().heapBytes / 2 ** 20
  report.row({
    row: 'Heap with 500 connections of 400 named statements',
    ours,
    peer: 200,
    peerName: 'Goal',
    unit: 'MiB',
    higherIsBetter: false,
  })
  await node.stop()
  await io.stop()
}

export async function memoryMix(
  report: Report,
  scratch: string,
  seed: number,
  seconds: number,
  only: RegExp,
  budgetMiB: number,
): Promise<void> {
  await using system = await startSystem('standalone', ['--memory', `${budgetMiB}MiB`])
  const [admin, watcher, ...pool] = await times(102, () => connect(system.url))
  await createSmallTables(admin)
  await admin.query(`create table article (id int primary key, body text); create table mail (id int primary key, seen bool, body text);
    create table event (id int primary key, owner int, note text)`)
  await admin.query('insert into article select n, repeat(md5(n::text), 125) from generate_series(1, 15000) n')
  await admin.query('insert into event select n, n % 1000, md5(n::text) from generate_series(1, 400000) n')
  await admin.query('insert into mail select n, false, repeat(md5(n::text), 16000) from generate_series(1, 200) n')
  await watcher.query("select lattice_subscribe('select count(*) from mail where seen', '{}')")
  const random = new SimRandom(seed)
  let serial = 0
  const kinds: Record<string, (client: pg.Client) => Promise<unknown>> = {
    async plans(client) {
      for (let i = 0; i < 400; i++) await client.query(smallJoin(i), [1])
    },
    message: (client) => client.query('select length($1)', ['x'.repeat(1 + random.below(20 << 20))]),
    async migration(client) {
      const schema = `s${serial++}`
      await client.query(
        `create schema ${schema}; ${Array.from({ length: 30 }, (_, t) => `create table ${schema}.t${t} (id serial primary key, name text);`).join('')}`,
      )
      await client.query(
        `alter table ${schema}.t1 add rank int; select * from pg_attribute where attrelid = '${schema}.t1'::regclass`,
      )
    },
    async feed(client) {
      await client.query('update mail set seen = not seen')
      await watcher.query('select * from lattice_live_results()')
    },
    aggregate: (client) =>
      client.query('select octet_length(json_agg(article)::text) from article where id < $1', [random.below(15_000)]),
    sort: (client) =>
      client.query('select max(length(body)) from (select body from article order by md5(body) offset 0) s'),
    join: (client) =>
      client.query('select a.owner, count(distinct b.note) from event a join event b using (note) group by 1'),
    update: (client) => client.query('update event set owner = owner + 1 where id % 4 = $1', [random.below(4)]),
    rewrite: (client) => client.query('update mail set body = reverse(body) where id % 5 = $1', [random.below(5)]),
    async backup(client) {
      const directory = mkdtempSync(join(scratch, 'backup-'))
      const restored = { table: random.below(2) === 0 ? 'mail' : 'event', as: `restored${serial++}` }
      await client.query('select lattice_backup($1)', [directory])
      await client.query('select lattice_restore($1, $2)', [directory, restored])
      await client.query(`drop table ${restored.as}`)
    },
  }
  const names = Object.keys(kinds).filter((name) => only.test(name))
  const outcomes = new Map<string, number>()
  const end = performance.now() + 1000 * seconds
  report.note(`${system.peakMiB().toFixed(0)} MiB after the load`)
  await times(12, async () => {
    while (performance.now() < end) {
      const [name, client] = [names[random.below(names.length)], pool.shift()!]
      const outcome = await kinds[name](client).then(
        () => name,
        (error) => (error.code === '53200' ? `${name} refused` : Promise.reject(error)),
      )
      outcomes.set(outcome, 1 + (outcomes.get(outcome) ?? 0))
      pool.push(client)
    }
  })
  report.note(
    `--seed ${seed}: ${[...outcomes]
      .sort()
      .map(([name, count]) => `${count} ${name}`)
      .join(', ')}`,
  )
  for (const { cause, total_ms } of (await admin.query('select * from lattice_stalls order by total_ms desc limit 8'))
    .rows)
    report.note(`stalled ${total_ms.toFixed(0)} ms: ${cause.slice(0, 60)}`)
  report.row({
    row: 'Peak resident memory of the mix',
    ours: system.peakMiB(),
    peer: budgetMiB,
    peerName: '`--memory`',
    unit: 'MiB',
    higherIsBetter: false,
  })
}
