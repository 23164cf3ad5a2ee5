/**
 * Runs the read scenarios of the openCypher TCK that expect rows, with every example of an outline. A scenario may be
 * rejected with an error, but never gets a wrong answer.
 */
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { DbError, open, type Queryable } from '../../src/client/index.ts'
import { parseGraphQuery } from '../../src/models/graph/pattern/parser.ts'

const directory = process.env.TCK ?? join(import.meta.dirname, '../../.tmp/tck')
const clausesOf = (text: string): readonly any[] => parseGraphQuery(text).parts[0]
const mapOf = (entries: any[]) => Object.fromEntries(entries.map(([name, value]) => [name, constant(value)]))

function constant(e: any): unknown {
  if (e.kind === 'list') return e.items.map(constant)
  if (e.kind === 'map') return mapOf(e.entries)
  if (e.kind === 'integer' || e.kind === 'float')
    return e.text.startsWith('-') ? -Number(e.text.slice(1)) : Number(e.text)
  return e.kind === 'string' ? e.text : JSON.parse(e.text.toLowerCase())
}

/** Elements carry their label in the column _label. Their other added columns and absent properties are left out. */
const canonical = (row: unknown) =>
  JSON.stringify(row, (_, v) => {
    if (typeof v === 'bigint') return Number(v)
    if (v?.constructor !== Object) return v
    const kept = Object.entries(v).filter(([k, x]) => !v._label || (x !== null && !/^_(key|from|to)$/.test(k)))
    return Object.fromEntries(kept.sort())
  })

function expectedCell(cell: string): unknown {
  const path = /^<(.*)>$/.exec(cell)?.[1]
  if (path !== undefined) {
    const all = (form: RegExp) => (path.match(form) ?? []).map(expectedCell)
    return { vertices: all(/\(.*?\)/g), edges: all(/\[.*?\]/g) }
  }
  const element = (_: string, label = '_', rest = '') => `{_label: '${label}'${rest && `, ${rest}`}}`
  const text = cell.replace(/\((?::(\w+))? ?(?:\{(.*?)\})?\)/g, element).replace(/\[:(\w+) ?(?:\{(.*?)\})?\]/g, element)
  return constant(clausesOf(`RETURN ${text}`)[0].items[0].value)
}

async function load(db: Queryable, setup: string) {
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
  assert.doesNotMatch(setup, /\d{16}/)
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
    // An edge label joins one pair of vertex labels.
    for (const end of ['_from', '_to']) assert.equal(new Set(own.map((row) => rows[row[end]]?._label)).size, 1)
    const [source, target] = ['_from', '_to'].map((column) => ({ label: rows[own[0][column]]?._label, column }))
    if (source.label === undefined) definition.vertices[label] = { table }
    else definition.edges[label] = { table, source, target }
  }
  await db.graph('g').define(definition)
}

const cellsOf = (table: string): string[][] =>
  (table.match(/^ *\|.*/gm) ?? []).map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim().replaceAll('\\\\', '\\')),
  )

function* scenarios(): Generator<string> {
  for (const file of globSync(`${directory}/features/**/*.feature`).sort())
    for (const text of readFileSync(file, 'utf8')
      .split(/^ *(?=Scenario)/m)
      .slice(1)) {
      const [body, examples] = text.split('Examples:')
      if (examples === undefined) yield body
      const [names, ...rows] = cellsOf(examples ?? '')
      for (const row of rows) yield body.replace(/<(\w+)>/g, (whole, name) => row[names.indexOf(name)] ?? whole)
    }
}

/** Returns 'passed', 'rejected', 'not loaded', or the wrong answer. */
async function outcomeOf(tx: Queryable, scenario: string, query: string, [, order, table]: string[]): Promise<string> {
  const sorted = (row: unknown[]) =>
    order.includes('ignoring') ? row.map((cell) => (Array.isArray(cell) ? cell.map(canonical).sort() : cell)) : row
  let expected: string[]
  let parameters: Record<string, unknown>
  try {
    const named = /Given the (\S+) graph/.exec(scenario)?.[1]
    const setups = [...scenario.matchAll(/having executed:\s*"""([\s\S]*?)"""/g)].map((match) => match[1])
    if (named) setups.push(readFileSync(`${directory}/graphs/${named}/${named}.cypher`, 'utf8').replace(';', ''))
    await load(tx, setups.join(' '))
    expected = cellsOf(table)
      .slice(1)
      .map((row) => canonical(sorted(row.map(expectedCell))))
    const given = cellsOf(/parameters are:\s*\n((?: *\|.*\n)+)/.exec(scenario)?.[1] ?? '')
    parameters = Object.fromEntries(given.map(([name, cell]) => [name, expectedCell(cell)]))
  } catch {
    return 'not loaded'
  }
  try {
    const rows = await tx.graph('g').query<unknown[]>(query, parameters, { arrays: true })
    // The loader's own label and label column are not part of the scenario.
    const own = /properties\(/.test(query) ? /"_label":"\w+",/g : /(?<=\[)"_"(?=\])/g
    const actual = rows.map((row) => canonical(sorted(row)).replace(own, ''))
    if (!order.includes('in order')) for (const list of [expected, actual]) list.sort()
    return actual.join() === expected.join()
      ? 'passed'
      : `${query.replace(/\s+/g, ' ')} gave ${actual}, not ${expected}`
  } catch (error) {
    if (!(error instanceof DbError) || error.sqlstate === 'XX000') return `${query} raised ${error}`
    return 'rejected'
  }
}

test('read scenarios of the TCK', { skip: !existsSync(directory) && 'tck' }, async (t) => {
  await using db = await open(':memory:')
  const counts: Record<string, number> = { passed: 0, rejected: 0, 'not loaded': 0 }
  const wrong: string[] = []
  for (const scenario of scenarios()) {
    const query = /executing query:\s*"""([\s\S]*?)"""/.exec(scenario)?.[1]
    const result = /result should be(.*):\s*\n((?: *\|.*\n)+)/.exec(scenario)
    if (!query || !result || /\b(CREATE|MERGE|SET|DELETE|REMOVE|CALL)\b/.test(query)) continue
    await using tx = await db.begin()
    const outcome = await outcomeOf(tx, scenario, query, result)
    if (outcome in counts) counts[outcome]++
    else wrong.push(outcome)
  }
  t.diagnostic(JSON.stringify(counts))
  assert.equal(wrong.join('\n'), '')
  assert.ok(counts.passed >= 1380)
})
