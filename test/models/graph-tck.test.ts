/**
 * Reports the share of the openCypher TCK's read scenarios that pass. TCK is the directory of the unpacked jar.
 * It counts the scenarios that expect rows, without outlines. One whose graph cannot be loaded fails.
 */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { parseGraphQuery } from '../../src/sql/graph/pattern/parser.ts'

const { TCK } = process.env
const clausesOf = (text: string): readonly any[] => parseGraphQuery(text).parts[0]
const mapOf = (entries: any[]) => Object.fromEntries(entries.map(([name, value]) => [name, constant(value)]))

function constant(e: any): unknown {
  if (e.kind === 'list') return e.items.map(constant)
  if (e.kind === 'map') return mapOf(e.entries)
  return e.kind === 'string' ? e.text : JSON.parse(e.text.toLowerCase())
}

/** Elements carry their label in the column _label. Their other added columns and absent properties are left out. */
const canonical = (row: unknown) =>
  JSON.stringify(row, (_, v) => {
    if (v?.constructor !== Object) return v
    const kept = Object.entries(v).filter(([k, x]) => !v._label || (x !== null && !/^_(key|from|to)$/.test(k)))
    return Object.fromEntries(kept.sort())
  })

function expectedCell(cell: string): unknown {
  const element = (_: string, label = '_', rest = '') => `{_label: '${label}'${rest && `, ${rest}`}}`
  const text = cell.replace(/\((?::(\w+))? ?(?:\{(.*?)\})?\)/g, element).replace(/\[:(\w+) ?(?:\{(.*?)\})?\]/g, element)
  return constant(clausesOf(`RETURN ${text}`)[0].items[0].value)
}

async function load(db: Client, setup: string) {
  const rows: any[] = []
  const named = new Map()
  const add = ({ variable, labels, properties }: any, ends = {}) => {
    if (named.has(variable)) return named.get(variable)
    const row = { _key: rows.length, _label: labels[0] ?? '_', ...ends, ...mapOf(properties) }
    if (variable !== undefined) named.set(variable, row)
    rows.push(row)
    return row
  }
  assert.doesNotMatch(setup, /\b(MATCH|UNWIND|WITH)\b/)
  for (const { paths = [] } of clausesOf(`${setup.replaceAll('CREATE', 'MATCH')} RETURN 1`))
    for (const path of paths) {
      const keys = path.vertices.map((vertex: any) => add(vertex)._key)
      for (const [i, edge] of path.edges.entries()) {
        const back = Number(edge.direction === 'in')
        add(edge, { _from: keys[i + back], _to: keys[i + 1 - back] })
      }
    }
  const definition: any = { vertices: {}, edges: {} }
  await db.query('create table _ (_key int primary key)')
  if (!rows.some((row) => row._label === '_')) definition.vertices._ = { table: '_' }
  for (const [label, own] of Map.groupBy(rows, (row) => row._label)) {
    const table = `t${own[0]._key}`
    const columns = [...new Set(own.flatMap(Object.keys))].map((name) => {
      const values = own.flatMap((row) => (row[name] == null ? [] : [row[name]]))
      const all = (type: string) => values.every((value) => typeof value === type)
      const type = all('string') ? 'text' : values.every(Number.isInteger) ? 'int8' : all('number') ? 'float8' : 'jsonb'
      return `"${name}" ${type}`
    })
    await db.query(`create table ${table} (${columns}, primary key (_key))`)
    await db.query(`insert into ${table} select * from jsonb_populate_recordset(null::${table}, $1::text::jsonb)`, [
      JSON.stringify(own),
    ])
    const [source, target] = ['_from', '_to'].map((column) => ({ label: rows[own[0][column]]?._label, column }))
    if (source.label === undefined) definition.vertices[label] = { table }
    else definition.edges[label] = { table, source, target }
  }
  await db.graph('g').define(definition)
}

test('read scenarios of the TCK', { skip: TCK === undefined && 'tck' }, async (t) => {
  await using db = await open(':memory:')
  let [total, passed] = [0, 0]
  for (const file of globSync(`${TCK}/features/**/*.feature`))
    for (const scenario of readFileSync(file, 'utf8').split(/^ *(?=Scenario)/m)) {
      const query = /executing query:\s*"""([\s\S]*?)"""/.exec(scenario)?.[1]
      const result = /result should be(.*):\s*\n((?: *\|.*\n)+)/.exec(scenario)
      if (
        !scenario.startsWith('Scenario:') ||
        !query ||
        !result ||
        /\b(CREATE|MERGE|SET|DELETE|REMOVE|CALL)\b/.test(query)
      )
        continue
      total++
      await using tx = await db.begin()
      try {
        const setups = [...scenario.matchAll(/having executed:\s*"""([\s\S]*?)"""/g)]
        await load(tx as unknown as Client, setups.map((match) => match[1]).join(' '))
        const lines = result[2].trim().split('\n').slice(1)
        const expected = lines.map((line) => canonical(line.trim().split('|').slice(1, -1).map(expectedCell)))
        const actual = (await tx.graph('g').query(query, {}, { arrays: true })).map(canonical)
        if (!result[1].includes('in order')) for (const list of [expected, actual]) list.sort()
        assert.deepEqual(actual, expected)
        passed++
      } catch {
        // A failed scenario only lowers the share.
      }
    }
  t.diagnostic(`${passed} of ${total} read scenarios pass`)
  assert.ok(passed >= 485)
})
