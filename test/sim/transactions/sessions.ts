/** Simulated clusters with node-postgres sessions of an ordinary role. */
import type { TestContext } from 'node:test'
import pg from 'pg'
import { type Knobs, probeCounts, setKnobs } from '../../../src/base/index.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'

/** Node 1 leads, and nothing moves by itself. The cluster ends with the test. */
export async function start(
  t: TestContext,
  schema: string,
  knobs: Partial<Knobs> = {},
  nodes = 3,
): Promise<SimCluster> {
  setKnobs(knobs)
  probeCounts.clear()
  const cluster = await simCluster({ nodes, seed: Number(process.env.SEED ?? 1), callTimeout: '11m' })
  t.after(async () => {
    await cluster[Symbol.asyncDispose]()
    setKnobs()
  })
  await using db = cluster.connect(1)
  for (const name of ['auto_split', 'auto_rebalance']) await db.query(`alter system set lattice.${name} = off`)
  await db.script(`create role app; grant create on schema public to app; set role app; ${schema}`)
  await cluster.transferPartition(0, 1)
  return cluster
}

export async function session(cluster: SimCluster, node: number): Promise<pg.Client> {
  const client = new pg.Client({ stream: () => cluster.socket(node), user: 'lattice', database: 'lattice' })
  client.on('error', () => {})
  await client.connect()
  await client.query('set role app')
  return client
}

export const sessions = (cluster: SimCluster, ...nodes: number[]) =>
  Promise.all(nodes.map((node) => session(cluster, node)))

/** Returns the first column. */
export async function column(client: pg.Client, text: string): Promise<unknown[]> {
  return (await client.query({ text, rowMode: 'array' })).rows.map(([value]) => value)
}

/** Starts a statement. `state` is 'waiting', 'ok' or its SQLSTATE, and `ended` resolves to the last. */
export function send(client: Pick<pg.Client, 'query'>, text: string) {
  const ended = client.query(text).then(
    () => 'ok',
    (error) => error.sqlstate ?? error.code ?? 'disconnected',
  )
  const sent = { state: 'waiting', ended: ended.then((state) => (sent.state = state)) }
  return sent
}

export const accounts =
  'create table account (id int primary key, balance int); insert into account select generate_series(0, 29), 100'

/** Gives each of three nodes a third of the accounts to lead. */
export async function spread(cluster: SimCluster): Promise<void> {
  for (const id of [10, 20]) await cluster.splitAt('account', id)
  for (const position of [0, 1, 2]) await cluster.transferPartition(position, position + 1)
}
