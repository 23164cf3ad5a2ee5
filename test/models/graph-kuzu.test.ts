/** Differential test of random patterns against Kuzu. KUZU is the directory of the installed npm package. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

const { KUZU, SEED = '1' } = process.env
const sorted = (rows: any[]) => rows.map(({ x, y, n }) => `${x} ${y} ${n}`).sort()

test('random patterns match as in Kuzu', { skip: KUZU === undefined && 'kuzu' }, async () => {
  let state = Number(SEED)
  const below = (n: number) => {
    state = (state * 48271) % 2147483647
    return state % n
  }
  const pick = (...items: string[]) => items[below(items.length)]
  const kuzu = createRequire(import.meta.url)(KUZU!)
  const peer = new kuzu.Connection(new kuzu.Database(':memory:', 2 ** 28), 1)
  await using db = await open(':memory:')
  const graph = db.graph('g')
  await db.script(`create table p (id int primary key); create table c (id int primary key);
    create table k (id serial primary key, a int, b int); create table l (id serial primary key, a int, b int)`)
  const edge = (table: string, label: string) => ({
    table,
    source: { label: 'P', column: 'a' },
    target: { label, column: 'b' },
  })
  await graph.define({
    vertices: { P: { table: 'p' }, C: { table: 'c' } },
    edges: { K: edge('k', 'P'), L: edge('l', 'C') },
  })
  for (const label of ['P', 'C']) {
    await peer.query(`CREATE NODE TABLE ${label}(id INT32 PRIMARY KEY)`)
    for (let id = 0; id < 8; id++)
      await Promise.all([peer.query(`CREATE (:${label} {id: ${id}})`), graph.addVertex(label, { id })])
  }
  for (const [label, to] of ['KP', 'LC']) {
    await peer.query(`CREATE REL TABLE ${label}(FROM P TO ${to})`)
    for (let i = 0; i < 10; i++) {
      // No self-loops: Kuzu matches an undirected one twice.
      const a = below(8)
      const b = (a + 1 + below(7)) % 8
      await peer.query(`MATCH (a:P {id: ${a}}), (b:${to} {id: ${b}}) CREATE (a)-[:${label}]->(b)`)
      await graph.addEdge(label, a, b)
    }
  }
  for (let i = 0; i < 100; i++) {
    const inside = `[${pick(':K', ':K|:L', '')}${pick('', '*1..2', '*2..3')}]`
    const link = pick(`-${inside}->`, `<-${inside}-`, `-${inside}-`)
    const text = `MATCH (a:P) ${pick('', 'OPTIONAL')} MATCH (a)${link}(b${pick('', ':P')}) WHERE b.id <> ${below(8)}
      RETURN a.id AS x, b.id AS y, count(*) AS n`
    const expected = await (await peer.query(text.replace(/\*(?=\d)/, '* TRAIL '))).getAll()
    assert.deepEqual(sorted(await graph.query(text)), sorted(expected), `replay with SEED=${SEED}: ${text}`)
  }
})
