/** Counts the round trips and socket writes of `tracker` in a simulated cluster, at a node that holds no lease. */
import { mock } from 'node:test'
import { parseKnobs, setKnobs } from '../../src/base/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { SimSocket } from '../../src/testing/sim-network.ts'
import { countTrips } from '../../test/sql/gateway/count-trips.ts'
import { times } from '../apps/cases.ts'
import { type Query, type Request, tracker, traffic } from '../apps/tracker.ts'
import { regionalStatements, tripsBetweenRegions } from './regional.ts'

export interface Scenario {
  /** The name of a request of `tracker`, or of a statement below. */
  readonly request: string
  readonly clients?: number
  /** Gives each table a partition of its own. */
  readonly isSplit?: true
  readonly readLeases?: false
  readonly projects?: number
  /** With four, the gateway has no replica, and the largest table is split. */
  readonly nodes?: 4
}

const statement = (text: string): Request => ({ weight: 1, run: async (query) => void (await query(text)) })
const directed: Record<string, Request> = {
  'remarks by person': statement('select name, count(*) from remark join person p on p.id = author group by 1'),
  'updates in a loop': statement(`do $$ declare r record; begin
    for r in select id from remark limit 1000 loop update remark set body = body where id = r.id; end loop; end $$`),
  'filtered count': statement("select count(*) from remark where body < '1'"),
}
const requestsPerClient = 8

export type Unit = 'round trips' | 'messages' | 'bytes' | 'log entries'

/** Returns the means of one request. Its round trips include those that it waits for behind other clients. */
export async function count(scenario: Scenario, knobs: string): Promise<Partial<Record<Unit, number>>> {
  const { request, clients = 1, isSplit, readLeases = true, projects = 2, nodes = 3 } = scenario
  const application = tracker(projects)
  setKnobs(parseKnobs(knobs))
  if (request in regionalStatements) return { 'round trips': await tripsBetweenRegions(regionalStatements[request]) }
  await using cluster = await simCluster({
    nodes,
    seed: 1,
    callTimeout: '10m',
    localities: Array(nodes).fill('region=one'),
  })
  // A local network, in milliseconds. The planner's costs follow the round trips that nodes measure.
  using _network = cluster.delay(0.05, 0.1)
  const admin = cluster.connect(1)
  for (const setting of ['auto_split = off', 'auto_merge = off', 'auto_rebalance = off', `read_leases = ${readLeases}`])
    await admin.query(`alter system set lattice.${setting}`)
  for (const text of application.setup) await admin.script(text)
  if (isSplit) for (const table of ['project', 'ticket', 'remark', 'activity', 'seen']) await cluster.splitAt(table)
  // The rows of this table are then apart from its schema fence.
  if (isSplit) await cluster.splitAt('seen', '0'.repeat(32))
  if (nodes === 4) for (const digit of '48c') await cluster.splitAt('remark', digit.repeat(32))
  const sessions = times(clients, (): Query => {
    const db = cluster.connect(nodes)
    return async (text, ...values) => (await db.query(text, values)).rows
  })
  const serve = traffic([application.requests[request] ?? directed[request]])
  const work = (): Promise<unknown> =>
    Promise.all(
      sessions.map(async (query) => {
        for (let i = 0; i < requestsPerClient; i++) await serve(query)
      }),
    )
  await cluster.advance('20s')
  const leader = await cluster.leaderOf('ticket')
  await work()
  await cluster.advance('200ms')
  const writes = mock.method(SimSocket.prototype, 'write').mock
  const { host } = cluster.opened(leader).opened.store
  const { proposals } = host
  await work()
  writes.restore()
  const total = clients * requestsPerClient
  return {
    'log entries': (host.proposals - proposals) / total,
    messages: writes.callCount() / total,
    bytes: writes.calls.reduce((sum, call) => sum + call.arguments[0].length, 0) / total,
    'round trips': (await countTrips(cluster, work)) / requestsPerClient,
  }
}

export function describe({ request, clients, isSplit, readLeases, nodes }: Scenario): string {
  const conditions = [
    clients && `${clients} clients`,
    isSplit && 'split tables',
    readLeases === false && 'no read leases',
    nodes && 'no local replica',
  ]
  return (
    [request, ...conditions].filter(Boolean).join(', ') +
    (request in directed || request in regionalStatements ? ' (directed)' : '')
  )
}
