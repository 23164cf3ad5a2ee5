import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, DbError, open } from '../../src/client/index.ts'
import { parseGraphQuery } from '../../src/sql/graph/pattern/parser.ts'
import { simCluster } from '../../src/testing/index.ts'

async function social(db: Client) {
  await db.script(`create table person (id int primary key, name text);
    create table knows (a int, b int, cost int, primary key (a, b));
    insert into person values (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd');
    insert into knows values (1, 2, 1), (2, 3, 1), (1, 3, 5), (3, 4, 1)`)
  const [source, target] = ['a', 'b'].map((column) => ({ label: 'P', column }))
  await db.graph('g').define({ vertices: { P: { table: 'person' } }, edges: { K: { table: 'knows', source, target } } })
  return db.graph('g')
}
const patterns = {
  'MATCH (:P {id: 1})-[:K]->(b) RETURN b.name ORDER BY b.name': 'b c',
  'MATCH (a {id: 3})--(b) RETURN b.id ORDER BY b.id DESC SKIP 1 LIMIT 1': '2',
  'MATCH (a)-[*2..3]->(b {id: 4}) RETURN a.id, count(*) ORDER BY a.id': '1,2 2,1',
  'MATCH (a) OPTIONAL MATCH (a)-->(b) WITH a, count(b) AS n WHERE n <> 1 RETURN a.id, n ORDER BY n': '4,0 1,2',
  'MATCH p = shortestPath((a {id: 1})-[*]->(b {id: 4})) RETURN length(p), nodes(p)[1].name, size(relationships(p))':
    '2,c,2',
  'MATCH (a) WHERE NOT (a)-->() RETURN a.name': 'd',
  'UNWIND [1, 1] AS x RETURN x + 1 AS y UNION RETURN 2 AS y': '2',
}
const shown = (rows: object[]) => rows.map((row) => Object.values(row).join()).join(' ')
const ends = [
  ['P', 1],
  ['P', 4],
] as const

async function exercise(db: Client) {
  const g = await social(db)
  for (const [text, expected] of Object.entries(patterns)) assert.equal(shown(await g.query(text)), expected, text)
  assert.equal((await g.shortestPath(...ends))?.cost, 2)
  assert.equal((await g.shortestPath(...ends, { weight: 'cost' }))?.cost, 3)
  assert.deepEqual(
    (await g.traverse(ends[0], { maxHops: 2 })).map((v) => v.hops),
    [1, 1, 2],
  )
  const name = `'); drop table person; --`
  await db.transaction(async (tx) => {
    await tx.graph('g').addVertex('P', { id: 5, name })
    await tx.graph('g').addEdge('K', 4, 5)
    assert.equal(shown(await tx.graph('g').query('MATCH (a)-->({name: $name}) RETURN a.id AS `"; --`', { name })), '4')
  })
  assert.equal(await g.removeEdge('K', 1, 2), 1)
  assert.equal(await g.removeVertex('P', 3), true)
  assert.equal(shown(await db.sql`select a, b from knows`), '4,5')
}

test('patterns, paths and changes, embedded', async () => {
  await using db = await open(':memory:')
  await exercise(db)
})

test('patterns, paths and changes in a simulated cluster', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await exercise(cluster.connect(2))
})

test('privileges and row security apply', async () => {
  await using db = await open(':memory:')
  const g = await social(db)
  await db.script('create role u; set role u')
  await assert.rejects(g.query('MATCH (a) RETURN a'), { sqlstate: '42501' })
  await assert.rejects(g.shortestPath(...ends), { sqlstate: '42501' })
  await db.script(`reset role; grant select on person, knows to u; alter table person enable row level security;
    create policy p on person using (id <> 3); set role u`)
  assert.equal(shown(await g.query('MATCH ({id: 1})-[*]->(b) RETURN b.id')), '2')
  assert.equal(await g.shortestPath(...ends), undefined)
})

test('unsupported patterns are named, and a runaway traversal times out', async () => {
  await using db = await open(':memory:')
  const g = await social(db)
  await assert.rejects(g.query('MATCH (a) DELETE a'), { sqlstate: '0A000', message: /DELETE/ })
  await assert.rejects(g.query('MATCH (a:Q) RETURN a'), /label "Q"/)
  await db.script(
    'insert into knows select x.id, y.id from person x, person y on conflict do nothing; set statement_timeout = 200',
  )
  await assert.rejects(g.query('MATCH (a)-[*]-(b) RETURN count(*)'), { sqlstate: '57014' })
})

test('the parser raises only database errors for mutated patterns', () => {
  const seed = Number(process.env.SEED ?? 1)
  let state = seed
  const below = (n: number) => {
    state = (state * 48271) % 2147483647
    return state % n
  }
  const texts = Object.keys(patterns)
  for (let i = 0; i < 5000; i++) {
    const [a, b] = [texts[below(texts.length)], texts[below(texts.length)]]
    const text = a.slice(0, below(a.length)) + String.fromCharCode(below(128)) + b.slice(below(b.length))
    try {
      parseGraphQuery(text)
    } catch (error) {
      assert.ok(error instanceof DbError, `replay with SEED=${seed}: ${text}: ${error}`)
    }
  }
})
