/**
 * Calls built-in functions with hostile arguments. effort.test.ts runs it as a process, because an offender may end it.
 * Prints `call INDEX DESCRIPTION` before each call, and `fail REASON` after a bad one.
 *
 *   node call-all.ts SEED FIRST_INDEX NAME_PATTERN [PLANTED_BUG]
 */
import { writeSync } from 'node:fs'
import { asDbError, DbError, Effort } from '../../../src/base/index.ts'
import { open } from '../../../src/client/index.ts'
import { builtinCode, builtinMakers, builtinSetMakers } from '../../../src/sql/functions/builtin-code.ts'
import type { CallSite } from '../../../src/sql/functions/function.ts'
import * as functions from '../../../src/sql/functions/index.ts'
import { meterInput } from '../../../src/sql/functions/metering.ts'
import { sessionOf } from '../../../src/sql/session/session-lookup.ts'
import { arrayOf } from '../../../src/sql/types/container/array.ts'
import type { Type, TypeContext, Value } from '../../../src/sql/types/type.ts'
import { valueBytes } from '../../../src/sql/types/value-bytes.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import { hugeText, samples, standIns } from './samples.ts'

const [seed, first, pattern, planted] = process.argv.slice(2)
const randomCalls = 4
/** The effort bound. The budget checks for an interrupt every 100,000 steps. */
const maxSteps = 300_000
const maxChecks = 3
/** Exposes a quadratic loop that charges nothing. A call within the effort bound takes a small part of this. */
const maxCpuMicros = 5_000_000
const print = (line: string): number => writeSync(1, `${line}\n`)

const db = await open(':memory:')
const extensions = (await db.query('select name from pg_available_extensions')).rows
const schema = `${extensions.map(({ name }) => `create extension if not exists "${name}";`).join('')}
  create type mood as enum ('ok'); create type wide as (n int, a text); create table a (a serial primary key); create role a`
await db.script(schema)
const typeRows = (await db.query<{ oid: number; typname: string }>('select oid::int, typname from pg_type')).rows
const oidOf = new Map(typeRows.map(({ oid, typname }) => [typname, oid]))
let context!: TypeContext
functions.registerCode('pg_backend_pid', (_site, types) => {
  context = sessionOf(types).types
  return () => 0
})
await db.query('begin')
await db.query('select pg_backend_pid()')
const memory = Math.min(
  sessionOf(context).cachedSettings.statementMemory,
  sessionOf(context).database.io.tasks.heapBytes / 2,
)
let checks = 0

function countEffort({ limits }: TypeContext): void {
  // Libraries count no steps, and are stopped at the timeout instead.
  limits!.remainingMs = () => 0
  // Stands in for statement_timeout, by counting.
  limits!.checkInterrupt = () => {
    if (++checks > maxChecks || Effort.current().steps > maxSteps)
      throw new DbError('query_canceled', 'too much effort')
  }
}
countEffort(context)

if (planted === 'unreserved-result')
  functions.registerCode('text_to_array', () => (text: string) => arrayOf(25, new Array(text.length).fill(text)))
if (planted === 'unreserved-aggregate')
  functions.aggregateOf([...functions.allFunctions()].find(({ name }) => name === 'string_agg')!)!.finish = () =>
    arrayOf(25, new Array(100_000).fill('a'.repeat(100_000)))
if (planted === 'unreserved-allocation')
  functions.registerCode(
    'upper',
    () => (text: string) => Array.from({ length: text.length >> 12 }, () => new Array(200_000).fill(0.5)),
  )

interface Argument {
  readonly label: string
  readonly value: Value
  /** The same value as an SQL expression of type text. */
  readonly sql: string
}

const labelOf = (text: string): string => `${JSON.stringify(text.slice(0, 16))}×${text.length}`
const hugeJson = `[${'[],'.repeat(7_000_000)}1]`
const hugeSql = "repeat('aā', 10000000)"
const huge: Record<string, Argument> = {
  text: { label: 'huge', sql: hugeSql, value: hugeText },
  bytea: { label: 'huge', sql: hugeSql, value: Buffer.from(hugeText).subarray(0, 21_000_000) },
  json: { label: 'huge', sql: "'[' || repeat('[],', 7000000) || '1]'", value: hugeJson },
}
/** These types have no input function. */
const opaque = ['pg_node_tree', 'pg_mcv_list', 'pg_attribute', 'pg_type']
/** The code of `chr` is replaced to return these for negative numbers, so that they need not cross the simulated network. */
const texts: string[] = []
const stored = (text: string): string => `chr(-${texts.push(text)})`
functions.registerCode('chr', () => (n: number) => texts[-n - 1] ?? builtinCode.chr(n))
const parsed = new Map<Type, Argument[]>()

function argumentsOf(type: Type): Argument[] {
  if (opaque.includes(type.name)) return [{ label: 'null', sql: 'null', value: null }]
  const texts = samples[type.name] ?? (type.length > 0 ? ['1', '(0,1)', '0/1', '=r/postgres'] : [])
  if (!parsed.has(type))
    parsed.set(
      type,
      texts.flatMap((text) => {
        try {
          return [{ label: labelOf(text), sql: stored(text), value: type.parse(text, -1, context) }]
        } catch (error) {
          if (type.name in samples) throw error
          return []
        }
      }),
    )
  return parsed.get(type)!
}

async function attempt(index: number, description: string, call: () => Value | Promise<Value>): Promise<void> {
  print(`call ${index} ${description}`)
  checks = 0
  const before = process.cpuUsage()
  try {
    const bytes = valueBytes(await call())
    if (bytes > 2 * memory) print(`fail returns ${bytes} bytes`)
  } catch (error) {
    const { sqlstate = asDbError(error).sqlstate } = error as { sqlstate?: string }
    if (sqlstate === 'XX000') print(`fail throws ${String(error).slice(0, 100)}`)
  }
  if (process.cpuUsage(before).user > maxCpuMicros) print('fail takes too long')
}

/** Each sample beside ordinary values, the samples side by side, and seeded combinations. */
function combinations(lists: readonly Argument[][], types: readonly Type[], oid: number): Argument[][] {
  let state = Number(seed) * 7919 + oid
  const below = (count: number): number => (state = (state * 48271) % 0x7fffffff) % count
  const ordinary = lists.map(([value]) => value)
  const large = lists.map((list) => list[1] ?? list[0])
  const all = lists.flatMap((list, i) => list.map((value) => large.with(i, value)))
  all.push(...large.map((value, i) => ordinary.with(i, value)), ...ordinary.map((value, i) => large.with(i, value)))
  for (let i = 0; i < randomCalls; i++) all.push(lists.map((list) => list[below(list.length)]))
  const hugeAt = types.findIndex(({ name }) => name in huge)
  if (hugeAt >= 0) all.push(ordinary.with(hugeAt, huge[types[hugeAt].name]))
  return [...new Map(all.map((args) => [args.map((arg, i) => lists[i].indexOf(arg)).join(), args])).values()]
}

async function callFunction(index: number, row: functions.FunctionRow, round: number): Promise<void> {
  const concrete = (oid: number): Type => {
    const standIn = standIns[context.types.type(oid).name]?.[round]
    return context.types.type(standIn === undefined ? oid : oidOf.get(standIn)!)
  }
  const types = row.args.map(concrete)
  const result = concrete(row.result)
  // Scalars in and out leave nothing to grow.
  if (![...types, result].some(({ length }) => length < 0)) return
  const isRange = row.args.some((oid) => /^any.*range$/.test(context.types.type(oid).name))
  if (round > 0 && (isRange || !row.args.some((oid) => context.types.type(oid).name.startsWith('any')))) return
  const lists = types.map(argumentsOf)
  const missing = types.find((_, i) => lists[i].length === 0)
  if (missing !== undefined) {
    if (!row.source.endsWith('send')) print(`call ${index} ${row.name}\nfail has no sample of type ${missing.name}`)
    return
  }
  const site = { argTypes: types.map(({ oid }) => oid), resultType: result.oid, typmod: -1 }
  for (const args of combinations(lists, types, row.oid)) {
    const values = args.map(({ value }) => value)
    await attempt(index, `${row.name}:${row.source}(${args.map(({ label }) => label).join(', ')})`, () => {
      if (row.kind === 'a' && functions.aggregateRow(row.oid)?.kind === 'n') return aggregate(row, site, values)
      if (row.kind !== 'f' || !computesValue(row) || values.includes(null)) return select(row, types, args)
      if (!row.returnsSet) return functions.codeOf(row, site, context)!(...values, context)
      // The executor yields between rows, so the first one stands for all.
      const [value] = functions.setCodeOf(row, site, context)!(...values, context)
      return value
    })
  }
}

function aggregate(row: functions.FunctionRow, site: CallSite, values: readonly Value[]): Value {
  const code = functions.aggregateCodeOf(row, context)!
  let state = code.init(site, context)
  for (let i = 0; i < 3; i++) state = code.step(state, ...values)
  return code.finish(state, context)
}

let simulated: ReturnType<SimCluster['connect']> | undefined

async function simulate(): Promise<ReturnType<SimCluster['connect']>> {
  const node = (await simCluster({ nodes: 1, seed: 1 })).connect(1)
  const own = context
  await node.script(`${schema}; select pg_backend_pid();
    set statement_timeout = 200; set lattice.statement_memory = ${memory >> 10}`)
  countEffort(context)
  context = own
  return node
}

/** Functions that need a statement run on a simulated node, so that their files, connections and waits are simulated. */
async function select(row: functions.FunctionRow, types: readonly Type[], args: readonly Argument[]): Promise<Value> {
  simulated ??= await simulate()
  const list = types.map(({ name }, i) => `(${args[i].sql})::"${name}"`)
  if (row.variadic !== 0 && types.at(-1)!.category === 'A') list.push(`variadic ${list.pop()}`)
  const call =
    row.kind === 'a'
      ? `"${row.name}"(${types.length > 1 || functions.aggregateRow(row.oid)?.kind === 'h' ? list[0] : ''}) within group (order by ${list.at(-1)})`
      : `"${row.name}"(${list})${row.kind === 'w' ? ' over ()' : ''}`
  const from = row.kind === 'f' ? 'limit 1' : 'from generate_series(1, 3)'
  const { rows } = await simulated.query(`select ${call} ${from}`)
  return Object.values(rows[0] ?? {})
}

const exponents = ['[]', '{}'].map(([open, close]) => `${open}${'1e131000,'.repeat(20_000)}1${close}`)

async function callInput(index: number, name: string): Promise<void> {
  const type = context.types.type(oidOf.get(name)!)
  const parse = meterInput(context, type)
  for (const text of [...samples.text, hugeText, hugeJson, '{'.repeat(100_000), '['.repeat(100_000), ...exponents])
    await attempt(index, `${labelOf(text)}::${name}`, () => parse(text, context))
}

/** Other functions act on the session, the catalog or the cluster. Operators and casts call functions of this set. */
function computesValue({ source, name, result }: functions.FunctionRow): boolean {
  const isPure = source in builtinCode || source in builtinMakers || source in builtinSetMakers
  return isPure || /^lattice_document_(?!valid)/.test(name) || (result === 17 && source.endsWith('send'))
}

const wanted = new RegExp(pattern)
const rows = [...functions.allFunctions()].filter(
  (row) => (functions.isImplemented(row) || row.name.startsWith('lattice_')) && wanted.test(row.name),
)
const tasks = [
  ...[...new Map(rows.map((row) => [`${row.kind === 'a' ? row.name : row.source} ${row.args}`, row])).values()].map(
    (row) => async (index: number) => {
      for (const round of [0, 1]) await callFunction(index, row, round)
    },
  ),
  ...Object.keys(samples)
    .filter((name) => wanted.test(`${name}_in`))
    .map((name) => (index: number) => callInput(index, name)),
]
for (let index = Number(first); index < tasks.length; index++) await tasks[index](index)
print('done')
process.exit(0)
