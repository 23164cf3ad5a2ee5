/** Searches against the enumeration of paths, their requests in a cluster, and their limits. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, type Graph, open } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { sampled } from '../scale.ts'
import { gateway, splitAround } from '../sql/gateway/placement.ts'
import { seed, seededRandom } from './random.ts'

async function randomGraph(db: Client, vertices: number, edges: number, type = 'int'): Promise<Graph> {
  const { below } = seededRandom()
  await db.script(`create table v (id ${type} primary key); insert into v select generate_series(0, ${vertices - 1});
    create table e (id serial primary key, a ${type}, b ${type}, w int)`)
  const rows = Array.from({ length: edges }, () => `(${below(vertices)}, ${below(vertices)}, ${below(9)})`)
  await db.script(`insert into e (a, b, w) values ${rows.join()}`)
  const [source, target] = ['a', 'b'].map((column) => ({ label: 'V', column }))
  await db.graph('g').define({ vertices: { V: { table: 'v' } }, edges: { E: { table: 'e', source, target } } })
  await db.query('analyze')
  return db.graph('g')
}

async function compare(graph: Graph, plant = (text: string) => text): Promise<void> {
  const replay = `replay with SEED=${seed}`
  for (const hops of ['0..2', '1..1', '1..2', '1..3', '1..4', '1..'])
    for (const link of [`-[*${hops}]->`, `<-[*${hops}]-`, `-[*${hops}]-`]) {
      const text = `(a)${link}(b) RETURN DISTINCT id(a) AS a, id(b) AS b ORDER BY a, b`
      // A path variable makes the query enumerate its paths.
      assert.deepEqual(await graph.query(plant(`MATCH ${text}`)), await graph.query(`MATCH p = ${text}`), replay)
    }
  const paths = await graph.query('MATCH p = (a)-[r*0..]->(b) RETURN id(a) AS a, id(b) AS b, relationships(p) AS edges')
  for (const group of Map.groupBy(paths, ({ a, b }) => `${a} ${b}`).values()) {
    const least = (cost: (edge: any) => number) =>
      Math.min(...group.map(({ edges }) => edges.reduce((sum: number, edge: any) => sum + cost(edge), 0)))
    const cost = async (weight?: string) =>
      (await graph.shortestPath(['V', group[0].a], ['V', group[0].b], { weight }))?.cost
    assert.deepEqual([await cost(), await cost('w')], [least(() => 1), least((edge) => edge.w)], replay)
  }
}

for (const type of sampled(['int', 'text', 'numeric'], 3))
  test(`searches agree with the enumeration of paths, with ${type} keys`, async () => {
    await using db = await open(':memory:')
    const graph = await randomGraph(db, 10, 13, type)
    await db.script('alter table e add constraint fk foreign key (b) references v')
    await compare(graph)
    await db.script(`alter table e drop constraint fk; delete from v where id = (select min(b) from e)`)
    await compare(graph)
    await assert.rejects(
      compare(graph, (text) => text.replace('1..', '0..')),
      /SEED=/,
    )
  })

test('a non-leaseholder makes requests per hop, not per vertex', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  await cluster.connect(1).query('alter system set lattice.read_leases = off')
  await randomGraph(cluster.connect(1), 2000, 12_000)
  await splitAround(cluster, [['v', 1000], ['e'], ['e', 6000]])
  const query = (text: string) => `graph_query('g', $$ ${text} $$)`
  const budgets = {
    [query('MATCH ({id: 1})-->()-->()-->(b) RETURN count(*)')]: 25,
    [query('MATCH ({id: 1})-[*1..3]->(b) RETURN count(*)')]: 25,
    [query('MATCH ({id: 1})-[*1..3]-(b) RETURN count(DISTINCT b)')]: 40,
    [query('MATCH (a)-[*1..2]->(b) WHERE a.id < 200 RETURN count(*)')]: 40,
    [query('MATCH (a)-[*1..2]->(b) WHERE a.id < 200 RETURN count(DISTINCT b)')]: 40,
    [query('MATCH (a) WHERE a.id < 200 OPTIONAL MATCH (a)<--(b) RETURN count(b)')]: 25,
    [query('MATCH (a) WHERE a.id < 200 AND (a)-[*1..2]->({id: 7}) RETURN count(*)')]: 40,
    [query('MATCH p = shortestPath((a)-[*]->({id: 7})) WHERE a.id < 200 RETURN max(length(p))')]: 60,
    "graph_shortest_path('g', 'V', '1', 'V', '2', weight => 'w')": 100,
  }
  const over: string[] = []
  for (const [from, budget] of Object.entries(budgets)) {
    const [remote, local] = [gateway, 1].map((node) => cluster.connect(node))
    const { rows } = await remote.query(`explain (analyze, format json) select * from ${from}`)
    const requests = rows[0]['QUERY PLAN'][0]['Remote Requests']
    if (requests === 0 || requests > budget) over.push(`${requests} requests: ${from}`)
    assert.deepEqual(
      (await remote.query(`select * from ${from}`)).rows,
      (await local.query(`select * from ${from}`)).rows,
    )
  }
  assert.deepEqual(over, [])
})

test('runaway traversals meet the time limit, the memory limit and cancellation', async () => {
  await using db = await open(':memory:')
  const graph = await randomGraph(db, 8000, 32_000)
  const runaways = [
    'MATCH ({id: 1})-[*]-(b) RETURN count(*)',
    'MATCH (a)-[*]-(b) RETURN count(DISTINCT b)',
    'MATCH p = shortestPath((a)-[*]-(b)) RETURN max(length(p))',
  ]
  for (const text of runaways)
    await assert.rejects(graph.query(text, {}, { signal: AbortSignal.timeout(100) }), { sqlstate: '57014' })
  await db.query('set statement_timeout = 100')
  for (const text of runaways) await assert.rejects(graph.query(text), { sqlstate: '57014' })
  await db.script("reset statement_timeout; set lattice.statement_memory = '1MB'")
  await assert.rejects(graph.traverse(['V', 1], { maxHops: 100, direction: 'both' }), { sqlstate: '53200' })
  await db.script("set temp_file_limit = '2MB'")
  await assert.rejects(graph.query(runaways[0]), { sqlstate: /^53/ })
})
