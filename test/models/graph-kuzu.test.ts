/** Random patterns on random graphs, against Kuzu. SEED chooses the run. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Graph, open } from '../../src/client/index.ts'
import { driver } from './peers.ts'
import { seed, seededRandom } from './random.ts'

const size = 10
const sorted = (rows: object[]) => rows.map((row) => JSON.stringify(Object.entries(row).sort())).sort()

async function load(graph: Graph, peer: any, { below }: ReturnType<typeof seededRandom>): Promise<void> {
  for (const label of ['P', 'C']) {
    await peer.query(`CREATE NODE TABLE ${label}(id INT32 PRIMARY KEY, n INT32)`)
    for (let id = 0; id < size; id++) {
      const n = below(4) || null
      await Promise.all([peer.query(`CREATE (:${label} {id: ${id}, n: ${n}})`), graph.addVertex(label, { id, n })])
    }
  }
  for (const [label, to] of ['KP', 'LC']) {
    await peer.query(`CREATE REL TABLE ${label}(FROM P TO ${to}, w INT32)`)
    for (let i = 0; i < size + 2; i++) {
      // No self-loops: Kuzu matches an undirected one twice.
      const [a, w] = [below(size), below(5)]
      const b = (a + 1 + below(size - 1)) % size
      await peer.query(`MATCH (a:P {id: ${a}}), (b:${to} {id: ${b}}) CREATE (a)-[:${label} {w: ${w}}]->(b)`)
      await graph.addEdge(label, a, b, { w })
    }
  }
}

/** Returns a query, and the same in Kuzu's dialect. */
function draw({ below, pick }: ReturnType<typeof seededRandom>): [string, string] {
  const link = (inside: string) => pick(`-[${inside}]->`, `<-[${inside}]-`, `-[${inside}]-`)
  if (below(6) === 0) {
    const path = `(a:P)${link(':K*1..4')}(b:P)`
    const rest = 'WHERE a.id <> b.id RETURN a.id AS x, b.id AS y, length(p) AS n'
    return [`MATCH p = shortestPath(${path}) ${rest}`, `MATCH p = ${path.replace('*', '* SHORTEST ')} ${rest}`]
  }
  const where = pick(`b.id <> ${below(size)}`, 'b.n > 1', 'b.n IS NULL OR b.id < 5', 'b.id IN [1, 2, 3]')
  const result = pick(
    'a.id AS x, b.id AS y, count(*) AS n',
    'DISTINCT a.id AS x, b.id AS y',
    'a.n AS x, count(DISTINCT b.id) AS n',
    'a.n AS x, max(b.n) AS y',
  )
  const text = pick(
    `MATCH (a:P) ${pick('', 'OPTIONAL')} MATCH (a)${link(pick(':K', ':K|:L', '') + pick('', '*1..2', '*2..3', '*1..4'))}(b${pick('', ':P')})`,
    `MATCH (a:P)${link(`:K${pick('', '*1..3')}`)}(:P)-[:L]->(b:C)`,
  )
  const whole = `${text} WHERE ${where} RETURN ${result}`
  return [whole, whole.replace(/\*(?=\d)/, '* TRAIL ')]
}

async function compare(query: Graph['query'], peer: any): Promise<void> {
  const random = seededRandom()
  for (let i = 0; i < 200; i++) {
    const [ours, theirs] = draw(random)
    const expected = await (await peer.query(theirs)).getAll()
    assert.deepEqual(sorted(await query(ours)), sorted(expected), `replay with SEED=${seed}: ${ours}`)
  }
}

test('random patterns match as in Kuzu', async () => {
  const { Connection, Database } = driver('kuzu')
  const peer = new Connection(new Database(':memory:', 2 ** 28), 1)
  await using db = await open(':memory:')
  const graph = db.graph('g')
  await db.script(`create table p (id int primary key, n int); create table c (id int primary key, n int);
    create table k (id serial primary key, a int references p, b int references p, w int);
    create table l (id serial primary key, a int, b int, w int)`)
  const edge = (table: string, label: string) => ({
    table,
    source: { label: 'P', column: 'a' },
    target: { label, column: 'b' },
  })
  await graph.define({
    vertices: { P: { table: 'p' }, C: { table: 'c' } },
    edges: { K: edge('k', 'P'), L: edge('l', 'C') },
  })
  await load(graph, peer, seededRandom())
  await compare((text) => graph.query(text), peer)
  // A planted bug: traversals stop one hop early.
  await assert.rejects(
    compare((text) => graph.query(text.replace('*1..2', '*1..1')), peer),
    /SEED=/,
  )
})
