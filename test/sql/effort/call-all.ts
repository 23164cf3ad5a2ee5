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
import * as functions from '../../../src/sql/functions/index.ts'
import { meter } from '../../../src/sql/functions/metering.ts'
import { limited } from '../../../src/sql/regexp/time-limit.ts'
import { arrayOf } from '../../../src/sql/types/container/array.ts'
import type { Type, TypeContext, Value } from '../../../src/sql/types/type.ts'
import { valueBytes } from '../../../src/sql/types/value-bytes.ts'
import { hugeText, samples, standIns } from './samples.ts'

const [seed, first, pattern, planted] = process.argv.slice(2)
const randomCalls = 4
/** The effort bound. The budget checks for an interrupt every 100,000 steps. */
const maxSteps = 1_000_000
const maxChecks = 10
/** Ends a loop that charges nothing. A call that uses up its steps takes a small part of this. */
const watchdogMs = 60_000
const print = (line: string): number => writeSync(1, `${line}\n`)

const db = await open(':memory:')
for (const { name } of (await db.query('select name from pg_available_extensions')).rows)
  await db.query(`create extension if not exists "${name}"`)
await db.query("create type mood as enum ('ok')")
await db.query('create type wide as (n int, a text)')
const typeRows = (await db.query<{ oid: number; typname: string }>('select oid::int, typname from pg_type')).rows
const oidOf = new Map(typeRows.map(({ oid, typname }) => [typname, oid]))
let context!: TypeContext
functions.registerCode('pg_backend_pid', (_site, types) => {
  context = types
  return () => 0
})
await db.query('begin')
await db.query('select pg_backend_pid()')
const memory = context.limits!.memory()
// Libraries count no steps, and are stopped at the timeout instead.
context.limits!.remainingMs = () => 0
let checks = 0
// Stands in for statement_timeout, by counting.
context.limits!.checkInterrupt = () => {
  if (++checks > maxChecks || Effort.current().steps > maxSteps) throw new DbError('query_canceled', 'too much effort')
}

if (planted === 'unreserved-result')
  functions.registerCode('text_to_array', () => (text: string) => arrayOf(25, new Array(text.length).fill(text)))
if (planted === 'unreserved-allocation')
  functions.registerCode(
    'upper',
    () => (text: string) => Array.from({ length: text.length >> 12 }, () => new Array(200_000).fill(0.5)),
  )

interface Argument {
  readonly label: string
  readonly value: Value
}

const labelOf = (text: string): string => `${JSON.stringify(text.slice(0, 16))}×${text.length}`
const parsed = new Map<Type, Argument[]>()

function argumentsOf(type: Type): Argument[] {
  const texts = samples[type.name] ?? (type.length > 0 ? ['1', '(0,1)', '0/1', '=r/postgres'] : [])
  if (!parsed.has(type))
    parsed.set(
      type,
      texts.flatMap((text) => {
        try {
          return [{ label: labelOf(text), value: type.parse(text, -1, context) }]
        } catch (error) {
          if (type.name in samples) throw error
          return []
        }
      }),
    )
  return parsed.get(type)!
}

function attempt(index: number, description: string, call: () => Value): void {
  print(`call ${index} ${description}`)
  checks = 0
  const hung = new Error('does not end')
  try {
    const bytes = valueBytes(limited(call, watchdogMs, () => hung))
    if (bytes > 2 * memory) print(`fail returns ${bytes} bytes`)
  } catch (error) {
    if (error === hung) {
      print('fail does not end')
      // The budget was left half changed.
      process.exit(0)
    }
    if (asDbError(error).code === 'internal_error') print(`fail throws ${String(error).slice(0, 100)}`)
  }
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
  const textAt = types.findIndex(({ name }) => name === 'text')
  if (textAt >= 0) all.push(ordinary.with(textAt, { label: 'huge', value: hugeText }))
  return [...new Map(all.map((args) => [args.map((arg, i) => lists[i].indexOf(arg)).join(), args])).values()]
}

function callFunction(index: number, row: functions.FunctionRow, round: number): void {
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
    attempt(index, `${row.name}:${row.source}(${args.map(({ label }) => label).join(', ')})`, () => {
      if (!row.returnsSet) return functions.codeOf(row, site, context)!(...values, context)
      // The executor yields between rows, so the first one stands for all.
      const [value] = functions.setCodeOf(row, site, context)!(...values, context)
      return value
    })
  }
}

const exponents = ['[]', '{}'].map(([open, close]) => `${open}${'1e131000,'.repeat(20_000)}1${close}`)

function callInput(index: number, name: string): void {
  const type = context.types.type(oidOf.get(name)!)
  const parse = meter(context, (text) => type.parse(text, -1, context))
  for (const text of [...samples.text, hugeText, '{'.repeat(100_000), '['.repeat(100_000), ...exponents])
    attempt(index, `${labelOf(text)}::${name}`, () => parse(text))
}

/**
 * Functions outside this set act on the session, the catalog or the cluster. Operators and casts call functions of the set.
 * lattice_document_valid waits for its library, so tenants.test.ts checks it.
 */
function computesValue({ source, name, result }: functions.FunctionRow): boolean {
  const isPure = source in builtinCode || source in builtinMakers || source in builtinSetMakers
  return isPure || /^lattice_document_(?!valid)/.test(name) || (result === 17 && source.endsWith('send'))
}

const wanted = new RegExp(pattern)
const rows = [...functions.allFunctions()].filter(
  (row) => row.kind === 'f' && computesValue(row) && wanted.test(row.name),
)
const tasks = [
  ...[...new Map(rows.map((row) => [`${row.source} ${row.args}`, row])).values()].map((row) => (index: number) => {
    for (const round of [0, 1]) callFunction(index, row, round)
  }),
  ...Object.keys(samples)
    .filter((name) => wanted.test(`${name}_in`))
    .map((name) => (index: number) => callInput(index, name)),
]
for (let index = Number(first); index < tasks.length; index++) tasks[index](index)
print('done')
process.exit(0)
