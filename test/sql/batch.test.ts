/**
 * Vectors give what single rows give, rows and errors alike: random conditions, groupings and aggregates over a
 * table of many types with NULLs, extremes, NaNs and infinities, whose rows are deleted, superseded, of older layouts, in
 * tables and in memory, committed and not. SEED=n draws others; a failure prints the statement and its seed.
 */

import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { knobs, setKnobs } from '../../src/base/index.ts'
import { type Client, open, type Queryable } from '../../src/client/index.ts'
import { Sort } from '../../src/sql/execute/operators/sort.ts'
import { formulas } from '../../src/sql/functions/number/formulas.ts'
import { sampled, scaled } from '../scale.ts'
import { Draw } from './differential/random.ts'

const seed = Number(process.env.SEED ?? 1)
const statements = Number(process.env.COUNT ?? scaled(150, 500))

const pools: Record<string, readonly string[]> = {
  i2: ['0', '1', '-1', '3', '32767', '-32768', '100'],
  i4: ['0', '1', '-1', '7', '2147483647', '-2147483648', '46341', '1000', '12', '5'],
  i8: [
    '0',
    '1',
    '-1',
    '9007199254740991',
    '9007199254740993',
    '9223372036854775807',
    '-9223372036854775808',
    '42',
    '77',
  ],
  f4: ['0', '1.5', '-2.25', 'NaN', 'Infinity', '3e38', '-0'],
  f8: ['0', '1.5', '-2.25', 'NaN', 'Infinity', '-Infinity', '1e308', '1e-308', '-0', '0.1'],
  b: ['true', 'false'],
  d: ['2020-01-01', '1999-12-31', 'infinity', '-infinity', '2024-02-29', '0001-01-01'],
  ts: ['2020-01-01 00:00:00', '1999-12-31 23:59:59.123456', 'infinity', '-infinity', '290000-01-01 00:00:00'],
  tz: ['2020-01-01 00:00:00+00', '2024-07-15 06:00:00-05', 'infinity'],
  t: ['', 'a', 'b', 'abc', 'äöü', 'hello world', 'A', '😀'],
  vc: ['', 'a', 'x', 'yy'],
  n: ['0', '1.50', '1.5', '-3.25', 'NaN', '99999999999999999999.5'],
  price: ['0', '0.01', '-0.01', '10000', '9999.99', 'NaN', '90071992547409.91', '-900719925474099.99', '1e13'],
  rate: ['0', '0.0001', '1', '-0.5', '99.9999'],
  fee: ['1.5', '0', '-7'],
  added: ['5', '6', '2147483647'],
  extra: ['x', 'y'],
}
const types: Record<string, string> = {
  i2: 'int2',
  i4: 'int4',
  i8: 'int8',
  f4: 'float4',
  f8: 'float8',
  b: 'bool',
  d: 'date',
  ts: 'timestamp',
  tz: 'timestamptz',
  t: 'text',
  vc: 'varchar(5)',
  n: 'numeric',
  price: 'numeric(18,2)',
  rate: 'numeric(6,4)',
  fee: 'numeric(3,1)',
  added: 'int4',
  extra: 'text',
}
const columns = Object.keys(types)
const ints = ['i2', 'i4', 'i8', 'added']
const floats = ['f4', 'f8']

/** Random expressions over the table's columns. */
class Expressions {
  readonly draw: Draw

  constructor(draw: Draw) {
    this.draw = draw
  }

  literal(column: string): string {
    return `'${this.draw.of(pools[column])}'::${types[column].replace(/\(.*/, '')}`
  }

  number(depth: number): string {
    const { draw } = this
    const kind = draw.next()
    if (depth === 0 || kind < 0.3) return draw.of(ints)
    if (kind < 0.4) return this.literal(draw.of(ints))
    if (kind < 0.75)
      return `(${this.number(depth - 1)} ${draw.of(['+', '-', '*', '/', '%'])} ${this.number(depth - 1)})`
    if (kind < 0.8) return `(- ${this.number(depth - 1)})`
    if (kind < 0.84) return `abs(${this.number(depth - 1)})`
    if (kind < 0.9) return `coalesce(${this.number(depth - 1)}, ${draw.below(9)})`
    if (kind < 0.91) return `nullif(${this.number(depth - 1)}, ${draw.of(ints)})`
    if (kind < 0.92) return `case t when 'a' then 1 when vc then ${draw.of(ints)} when null then 3 end`
    if (kind < 0.94) return `${this.number(depth - 1)}::${draw.of(['int8', 'int4', 'int2'])}`
    return `case when ${this.condition(depth - 1)} then ${this.number(depth - 1)} else ${draw.below(9)} end`
  }

  float(depth: number): string {
    const { draw } = this
    if (depth === 0 || draw.chance(0.4)) return draw.of(floats)
    if (draw.chance(0.2)) return `${this.number(depth - 1)}::float8`
    return `(${this.float(depth - 1)} ${draw.of(['+', '-', '*', '/'])} ${draw.chance(0.3) ? '2.5::float8' : this.float(depth - 1)})`
  }

  decimal(depth: number): string {
    const { draw } = this
    if (depth === 0 || draw.chance(0.3))
      return draw.of(['price', 'price', 'rate', 'fee', '1.0', '0.125', 'i8::numeric'])
    if (draw.chance(0.1)) return `(- ${this.decimal(depth - 1)})`
    return `(${this.decimal(depth - 1)} ${draw.of(['+', '-', '*'])} ${draw.chance(0.2) ? 'i4' : this.decimal(depth - 1)})`
  }

  condition(depth: number): string {
    const { draw } = this
    const kind = draw.next()
    const compare = () => draw.of(['=', '<>', '<', '<=', '>', '>='])
    if (draw.chance(0.1)) return `(${this.decimal(depth)} ${compare()} ${this.decimal(0)})`
    if (depth > 0 && kind < 0.3)
      return `(${this.condition(depth - 1)} ${draw.of(['and', 'or'])} ${this.condition(depth - 1)})`
    if (depth > 0 && kind < 0.36) return `(not ${this.condition(depth - 1)})`
    if (kind < 0.44) return `(${draw.of(columns)} is ${draw.chance(0.5) ? 'not ' : ''}null)`
    if (kind < 0.6) return `(${this.number(depth)} ${compare()} ${this.number(Math.max(0, depth - 1))})`
    if (kind < 0.66) return `(${this.float(depth)} ${compare()} ${this.float(0)})`
    if (kind < 0.7) return `(b is ${draw.of(['true', 'not true', 'false', 'unknown', 'not unknown'])})`
    if (kind < 0.74) return draw.of(['b', '(b = true)', '(not b)', 'coalesce(b, false)'])
    if (kind < 0.8)
      return `(i4 in (${draw.times(1, 4, () => draw.of(pools.i4)).join(', ')}${draw.chance(0.2) ? ', null' : ''}))`
    if (kind < 0.84) return `(${draw.of(['t', 'vc'])} in ('a', 'abc', 'äöü', 'yy'))`
    if (kind < 0.92)
      return `(${draw.of(['t', 'vc', 'extra'])} ${draw.of(['=', '<>'])} ${draw.of(['t', 'vc', this.literal('t')])})`
    if (kind < 0.93) return `(length(t) > ${draw.below(4)})`
    if (kind < 0.95) {
      const [a, b] = draw.of([
        ['i4', 'i8'],
        ['t', 'vc'],
        ['t', 'null'],
        ['b', 'true'],
        ['d', 'd'],
        ['f8', 'f4'],
        ['n', "'NaN'"],
      ])
      return `(${a} is ${draw.chance(0.5) ? 'not ' : ''}distinct from ${b})`
    }
    if (kind < 0.96) return `(n ${compare()} ${this.literal('n')})`
    const column = draw.of(['d', 'ts', 'tz'])
    return `(${column} ${compare()} ${this.literal(column)})`
  }

  aggregate(): string {
    const { draw } = this
    const filter = draw.chance(0.15) ? ` filter (where ${this.condition(1)})` : ''
    const kind = draw.next()
    if (draw.chance(0.2)) return `${draw.of(['sum', 'avg', 'min'])}(${this.decimal(2)})${filter}`
    if (kind < 0.15) return `count(*)${filter}`
    if (kind < 0.25) return `count(${draw.of(columns)})${filter}`
    if (kind < 0.5) return `${draw.of(['sum', 'avg'])}(${draw.chance(0.6) ? draw.of(ints) : this.number(2)})${filter}`
    if (kind < 0.6)
      return `${draw.of(['sum', 'avg', 'min', 'max'])}(${draw.chance(0.6) ? draw.of(floats) : this.float(1)})${filter}`
    if (kind < 0.7) return `${draw.of(['sum', 'avg', 'max'])}(n)${filter}`
    if (kind < 0.75) return `${draw.of(['bool_and', 'bool_or'])}(b)${filter}`
    if (kind < 0.78) return `string_agg(t, ',')${filter}`
    return `${draw.of(['min', 'max'])}(${draw.of(['i2', 'i4', 'i8', 'd', 'ts', 'tz', 't', 'added'])})${filter}`
  }

  key(): string {
    const { draw } = this
    return draw.of([
      ...columns,
      'i4 % 10',
      'i8 / 1000',
      'i2 + 1',
      'b',
      't',
      'upper(t)',
      "coalesce(vc, 'none')",
      'd',
      'i4 > 5',
    ])
  }

  statement(): string {
    const { draw } = this
    const low = draw.below(2500)
    const range = draw.of(['id >= ', 'id < ', `id between ${draw.below(low + 1)} and `, 'id in (5, 7, 900, 5, '])
    const within = `${range}${low}${range.includes('(') ? ')' : ''}`
    const conditions = [...(draw.chance(0.25) ? [within] : []), ...(draw.chance(0.7) ? [this.condition(2)] : [])]
    const where = conditions.length === 0 ? '' : ` where ${conditions.join(' and ')}`
    if (draw.chance(0.25))
      return `select id, ${draw.of(columns)} from t${where}${draw.chance(0.3) ? ` limit ${draw.below(20)}` : ''}`
    const keys = draw.times(0, 3, () => this.key())
    const calls = draw.times(keys.length === 0 ? 1 : 0, 4, () => this.aggregate())
    const having = draw.chance(0.1) ? ' having count(*) > 1' : ''
    return `select ${[...keys, ...calls].join(', ')} from t${where}${keys.length > 0 ? ` group by ${keys.map((_, i) => i + 1).join(', ')}` : ''}${having}`
  }
}

let directory = ''
let db: Client

function rows(draw: Draw, from: number, to: number, names: readonly string[]): string {
  const out: string[] = []
  for (let id = from; id < to; id++) {
    const values = names.map((c) => (draw.chance(0.2) ? 'null' : `'${value(draw, c)}'`))
    out.push(`(${[id, ...values].join(', ')})`)
  }
  return `insert into t (id, ${names.join(', ')}) values ${out.join(', ')}`
}

/** Mostly plain values, so that not every sum overflows. */
function value(draw: Draw, column: string): string {
  if (ints.includes(column) && draw.chance(0.9)) return String(draw.below(200) - 100)
  if (floats.includes(column) && draw.chance(0.9)) return String((draw.below(800) - 400) / 8)
  if (column === 'price' && draw.chance(0.95)) return String((draw.below(4_000_000) - 1_000_000) / 100)
  return draw.of(pools[column])
}

before(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lattice-batch-'))
  db = await open(directory)
  const draw = new Draw(seed)
  const first = columns.filter((c) => c !== 'added' && c !== 'extra' && c !== 'fee')
  await db.query(`create table t (id int primary key, gone int4, ${first.map((c) => `${c} ${types[c]}`).join(', ')})`)
  await db.query(rows(draw, 0, 700, first))
  await db.query('vacuum t')
  await db.query('alter table t add column added int4 default 5')
  await db.query(rows(draw, 700, 1400, [...first, 'added']))
  await db.query('alter table t drop column gone')
  await db.query('alter table t add column extra text, add column fee numeric(3,1) default -2.5')
  await db.query(rows(draw, 1400, 2500, columns))
  await db.query('delete from t where id % 11 = 3')
  await db.query('checkpoint')
  await db.query('update t set i4 = id, t = $1 where id % 10 = 0', ['newer'])
})
after(async () => {
  await db.close()
  await rm(directory, { recursive: true })
})

async function answer(on: Queryable, sql: string, batchRows: number): Promise<string> {
  await on.query(`set lattice.batch_rows = ${batchRows}`)
  const before = { ...knobs }
  setKnobs({ ...before, batchExecution: batchRows !== rowTier })
  try {
    return JSON.stringify((await on.query(sql)).rows.map((r) => Object.values(r as object).map(shown)))
  } catch (error) {
    return `${(error as { code: string }).code} ${(error as Error).message}`
  } finally {
    setKnobs(before)
  }
}

function shown(v: unknown): string | null {
  if (v === null) return null
  return Object.is(v, -0) ? '-0' : v instanceof Date ? String(v.getTime()) : String(v)
}

const rowTier = 2_000_000_000
/** Thrown so that a savepoint is rolled back. */
const undone = new Error('undone')

async function compare(from: number, count: number): Promise<{ failed: number; differences: string[] }> {
  const differences: string[] = []
  let failed = 0
  for (let i = from; i < from + count; i++) {
    const sql = new Expressions(new Draw(seed * 1_000_003 + i)).statement()
    const batch = await answer(db, sql, 0)
    const row = await answer(db, sql, rowTier)
    if (row.startsWith('[') === false) failed++
    if (batch !== row)
      differences.push(
        `SEED=${seed}, statement ${i}: ${sql}\n  batch ${batch.slice(0, 400)}\n  row   ${row.slice(0, 400)}`,
      )
  }
  return { failed, differences }
}

test('random statements over committed rows', async (t) => {
  const { failed, differences } = await compare(0, statements)
  let batched = 0
  await db.query('set lattice.batch_rows = 0')
  for (let i = 0; i < 100; i++) {
    const plan = await db.query(`explain verbose ${new Expressions(new Draw(seed * 1_000_003 + i)).statement()}`)
    if (JSON.stringify(plan.rows).includes('Vectorized')) batched++
  }
  t.diagnostic(`SEED=${seed}: ${statements} statements, ${failed} refused by both; ${batched} of 100 in batches`)
  assert.ok(batched > 50)
  assert.equal(differences.length, 0, differences.slice(0, 3).join('\n'))
})

test('random statements over rows that the transaction has written', async () => {
  const tx = await db.begin()
  try {
    await tx.query("update t set i4 = i4 / 2, t = 'own' where id % 7 = 0")
    await tx.query('delete from t where id % 13 = 0')
    await tx.query('insert into t (id, i4) select g, g from generate_series(5000, 5050) g')
    const differences: string[] = []
    for (let i = 0; i < statements / 5; i++) {
      const sql = new Expressions(new Draw(seed * 7_000_003 + i)).statement()
      const answers: string[] = []
      for (const batchRows of [0, rowTier]) {
        await tx
          .savepoint(async (inner) => {
            answers.push(await answer(inner, sql, batchRows))
            throw undone
          })
          .catch((error) => assert.equal(error, undone))
      }
      if (answers[0] !== answers[1])
        differences.push(`SEED=${seed}, ${i}: ${sql}\n  ${answers.join('\n  ').slice(0, 600)}`)
    }
    assert.equal(differences.length, 0, differences.slice(0, 3).join('\n'))
  } finally {
    await tx.rollback()
  }
})

test('runtime filters drop only rows that no join would keep', async () => {
  const draw = new Draw(seed)
  const expressions = new Expressions(draw)
  await db.script('set enable_nestloop = off; create table few as select * from t where id % 150 = 0; analyze')
  let filtered = 0
  for (let i = 0; i < 110; i++) {
    const join = (alias: string) => {
      const [key, other] = draw.of([
        ['i4', 'i8'],
        ['i8', 'i8'],
        ['f8', 'f4'],
        ['d', 'd'],
        ['id', 'id'],
        ['added', 'i2'],
      ])
      const few = `(select ${other} as ${alias} from few where id < ${draw.below(1000)}) ${alias}`
      return `${draw.of(['join', 'join', 'left join', 'right join'])} ${few} on t.${key} = ${alias}`
    }
    const where = draw.chance(0.5) ? 'true' : draw.of(['b', 'price > 0', 'ascii(t) > 0', 'id in (select id from few)'])
    const sql = `select count(*), sum(id), min(${expressions.decimal(0)}) from t ${join('p')} ${join('q')} where ${where}`
    await db.query(`set work_mem = '${draw.of(['64kB', '4MB'])}'`)
    const expected = await answer(db, sql, rowTier)
    assert.match(expected, /^\[/, sql)
    assert.equal(await answer(db, sql, 0), expected, `SEED=${seed}: ${sql}`)
    if ((await answer(db, `explain ${sql}`, 0)).includes('Runtime Filter')) filtered++
  }
  await db.script('reset enable_nestloop; reset work_mem')
  assert.ok(filtered > 20, `${filtered} plans have a runtime filter`)
})

/** A FROM item with the columns of t, some from t itself and the others from two tables that it is joined to. */
function joinedColumns(draw: Draw): string {
  const sides = columns.map(() => draw.of(['l', 'l', 'p', 'q']))
  const join = (alias: string, left: string) => {
    const key = draw.of(['id', 'id', 'i4', 'i8', 'f8', 'd', 't', 'n', 'added', 'fee'])
    const second = draw.chance(0.25)
      ? ` and l.i2 % 3 = ${alias}.id % 3`
      : draw.chance(0.2)
        ? ` and l.b = ${alias}.b`
        : ''
    const rest = draw.chance(0.2) ? ` and l.price ${draw.of(['<', '>='])} ${alias}.rate * ${alias}.i4` : ''
    const table = `(select * from sample where id % ${key === 'id' ? 1 : 17} = 0) ${alias}`
    return `${draw.of(['join', 'join', 'left join'])} ${table} on ${left}.${key} = ${alias}.${key}${second}${rest}`
  }
  const exists = draw.chance(0.3)
    ? ` where ${draw.of(['', 'not'])} exists (select from sample s where s.i4 = l.i2)`
    : ''
  const list = columns.map((column, i) => `${sides[i]}.${column}`)
  return `(select l.id, ${list} from t l ${join('p', 'l')} ${join('q', draw.of(['l', 'p']))}${exists}) t`
}

test('random statements over joins', async () => {
  await db.script(`set enable_nestloop = off; create table sample as select * from t where id % 10 = 1; analyze`)
  let plans = ''
  for (let i = 0; i < statements / 3; i++) {
    const draw = new Draw(seed * 5_000_011 + i)
    const single = new Expressions(draw).statement()
    // Groups that spill come in another order.
    const order = /group by ([\d, ]+)/.exec(single)?.[1] ?? '1'
    const joined = single.replace(/ from t\b(?= where| group| having| limit|$)/, ` from ${joinedColumns(draw)}`)
    const sql = single.includes(' group by ') ? `${joined} order by ${order}` : joined
    await db.query(`set work_mem = '${draw.of(['64kB', '4MB', '4MB'])}'`)
    const [plan, expected] = [await answer(db, `explain verbose ${sql}`, 0), await answer(db, sql, rowTier)]
    plans += plan
    // A runtime filter may drop the row that would have raised the error.
    if (!expected.startsWith('[') && plan.includes('Runtime Filter')) continue
    assert.equal(await answer(db, sql, 0), expected, `SEED=${seed}: ${sql}`)
  }
  await db.script('reset enable_nestloop; reset work_mem')
  for (const type of ['', 'Left ', 'Semi ', 'Anti ']) assert.ok(plans.includes(`Hash ${type}Join`), type)
  assert.match(plans, /Aggregate {2}\(.*Vectorized/)
})

test('a semi-join that hashes its left side keeps the rows that a search for each finds', async () => {
  await db.script(`create table line as select g as id, nullif(g % 9000, 77) as parent, g % 7 as kind from generate_series(1, 30000) g;
    create table head as select nullif(g * 37 % 12000, 74) as id, g % 7 as kind, repeat('x', 300) as pad from generate_series(1, 600) g, generate_series(1, 2);
    analyze line, head`)
  for (const [not, name] of [
    ['', 'Semi'],
    ['not', 'Anti'],
  ])
    for (const rest of ['', 'and l.kind > h.kind + 3'])
      for (const memory of ['4MB', '64kB']) {
        const test = `${not} exists (select from line l where l.parent = h.id ${rest})`
        const sql = (where: string) => `select count(*), sum(id), count(id), max(pad) from head h where ${where}`
        await db.query(`set work_mem = '${memory}'`)
        assert.match(await answer(db, `explain ${sql(test)}`, 0), new RegExp(`Hash Right ${name} Join`))
        assert.equal(await answer(db, sql(test), 0), await answer(db, sql(`coalesce(${test})`), 0), sql(test))
      }
  await db.query('reset work_mem')
})

test('a subquery in a batch runs only if a row needs it', async () => {
  const sql = (bound: number) =>
    `select id from t where id < ${bound} or id > (select 1 / (count(*) - count(*)) from t)`
  assert.match(await answer(db, `${sql(500)} limit 400`, 0), /^\[\[/)
  assert.equal(await answer(db, `${sql(500)} limit 500`, 0), 'division_by_zero division by zero')
  for (const where of [
    'i4 not in (select i2 from t where i2 > 0)',
    'b or t in (select vc from t)',
    'price > (select avg(rate) from t)',
  ])
    assert.equal(
      await answer(db, `select id from t where ${where}`, 0),
      await answer(db, `select id from t where ${where}`, rowTier),
    )
})

test('a join in batches raises an error only when its row is reached', async () => {
  await db.script(`create table ratio as select id, 500 - id as divisor from generate_series(1, 900) id; analyze ratio;
    set enable_nestloop = off`)
  const sql = 'select id from ratio join generate_series(481, 520) n on n = id where 1000 / divisor > 0'
  assert.match(await answer(db, `explain verbose ${sql}`, 0), /Hash Join.*Vectorized/)
  assert.equal(await answer(db, `${sql} offset 17 limit 2`, 0), '[["498"],["499"]]')
  assert.equal(await answer(db, `${sql} offset 17 limit 3`, 0), 'division_by_zero division by zero')
  await db.query('reset enable_nestloop')
})

test('sorts by abbreviated keys agree with sorts by whole values', async () => {
  const texts = [
    "'1234567' || t",
    'chr(200 + id % 3) || id',
    '(t || chr(9))::char(12)',
    't::char(12)',
    `t collate "und-x-icu"`,
  ]
  for (const key of [...sampled(columns, 2), ...texts])
    for (const order of ['', 'desc']) {
      // Arrays are not abbreviated.
      const sorted = (by: string) => answer(db, `select id from t order by ${by} ${order}, id`, 0)
      const expected = await sorted(`array[${key}]`)
      assert.match(expected, /^\[/)
      assert.equal(await sorted(key), expected, `${key} ${order}`)
    }
})

test('a top-N filter drops only rows that the limit would', async () => {
  await db.query('create table many as select t.*, copy from t, generate_series(1, 3) copy')
  for (const column of sampled(['i4', 'i8', 'f8', 'd', 'ts', 'added', 'id'], 2))
    for (const order of ['', 'desc', 'nulls first', 'desc nulls last']) {
      const sql = `select id, copy from many order by ${column} ${order}, id desc, copy limit 30 offset 5`
      for (const text of [
        sql,
        sql.replace(' order by', ' left join (values (1), (1), (2)) v (copy) using (copy) order by'),
      ])
        assert.equal(await answer(db, text, 0), await answer(db, text, rowTier), text)
    }
  const joined = 'explain select id from many join (values (1), (2), (3)) v (copy) using (copy) order by i4 limit 3'
  await db.query('set enable_nestloop = off')
  assert.match(await answer(db, joined, 0), /Hash Join.*Runtime Filter: top-N/)
  await db.query('reset enable_nestloop')
  const plan = await answer(db, 'explain (analyze) select id from many order by i4 limit 3', 0)
  assert.ok(Number(/actual[^)]*rows=(\d+)[^"]*"\],\[" *Runtime Filter: top-N/.exec(plan)?.[1]) < 4000, plan)
})

test('a sort of batches agrees with a sort of rows', async () => {
  await db.script(`create table wide as select id, t, repeat(t, 900) as body from t where id <= 1500;
    set enable_nestloop = off`)
  const joined = 't left join (values (1, 2.5), (1, null), (2, 7)) v (i4, copy) using (i4)'
  const statements = sampled(columns, 4, 1).flatMap((key) => [
    `select * from t where i2 <> 3 order by ${key} desc, id`,
    `select id, copy from ${joined} order by ${key}, copy, id desc limit 40`,
  ])
  statements.push('select id, tableoid, t from t order by t, id limit 9', 'select id from wide order by body, id')
  for (const memory of ['64MB', '64kB']) {
    await db.query(`set work_mem = '${memory}'`)
    for (const sql of statements) {
      const expected = await answer(db, sql, rowTier)
      assert.match(expected, /^\[\[/)
      assert.equal(await answer(db, sql, 0), expected, sql)
    }
  }
  const plan = await answer(db, 'explain (analyze, verbose) select * from t order by t', 0)
  assert.match(plan, /external merge.*Vectorized/)
  await db.script('reset work_mem; reset enable_nestloop')
})

test('windows, DISTINCT ON, set operations and CTEs over batches agree with those over rows', async () => {
  const statements = sampled(columns, 3, 1).flatMap((key) => [
    `select id, lag(t, 2) over w, sum(price) filter (where b) over w, ntile(3) over w, last_value(n) over w from t
      window w as (partition by ${key} order by id rows between 4 preceding and 1 following) order by id`,
    `select id, count(*) over (partition by id / 700 order by ${key} groups 1 preceding),
      max(id) over (partition by id / 9 order by id desc range between 3 preceding and 1 preceding) from t order by id`,
    `select id, rank() over w, dense_rank() over w from t window w as (partition by vc order by ${key}) order by id`,
    `select distinct on (${key}, t) id from t order by ${key}, t, id`,
    `select count(*) from (select ${key} from t except all select ${key} from t where id % 3 = 0) s`,
    `with c as materialized (select id, ${key} as k from t) select a.id, b.k from c a join c b on a.id = b.id + 1 order by 1`,
  ])
  for (const sql of statements) {
    const expected = await answer(db, sql, rowTier)
    assert.match(expected, /^\[\[/)
    for (const memory of ['64kB', '64MB']) {
      await db.query(`set work_mem = '${memory}'`)
      assert.equal(await answer(db, sql, 0), expected, sql)
    }
  }
  await db.query('reset work_mem')
})

test('set-returning calls over batches agree with those over rows', async () => {
  const series = 'generate_series(1, id % 4 + 1500 * (id = 7)::int)'
  for (const sql of [
    `select id, t, g, place from t, ${series} with ordinality s (g, place) order by 1, 3`,
    `select id, price, g from t left join lateral ${series} g on g <> id % 3 order by 1, 3`,
    `select id, n, ${series} g, unnest(array[t, vc]) u from t order by 1, 3, 4`,
    `select id, (select count(*) from t b, generate_series(b.id, a.id) where b.id < 9) from t a where id < 20 order by 1`,
  ]) {
    const expected = await answer(db, sql, rowTier)
    assert.match(expected, /^\[\[/)
    assert.equal(await answer(db, sql, 0), expected, sql)
  }
  await db.query('create table steps as select g, abs(500 - g) as step from generate_series(1, 900) g')
  for (const sql of [
    'select generate_series(1, 1, step) from steps',
    'select s from steps, generate_series(1, 1, step) s',
  ]) {
    assert.match(await answer(db, `${sql} limit 499`, 0), /^\[\[/)
    assert.match(await answer(db, `${sql} limit 500`, 0), /^invalid_parameter_value/)
  }
})

test('a window raises the error of a row only if that row is asked for', async () => {
  const from = 'over (partition by g / 10 order by g rows unbounded preceding) from generate_series(1, 900) g'
  for (const [call, error] of [
    ['sum(1 / (500 - g))', /^division_by_zero/],
    ['nth_value(g, 500 - g)', /^invalid_argument_for_nth_value_function/],
  ] as const) {
    assert.match(await answer(db, `select ${call} ${from} limit 499`, 0), /^\[\[/)
    assert.match(await answer(db, `select ${call} ${from} limit 500`, 0), error)
  }
})

test('groups that fill the memory stay in their table, and the other groups spill', async (t) => {
  await db.script(`create table groups as select g % 7001 as n, nullif('k' || g % 6007, 'k6000') as name,
    9007199254740993 + g % 5003 as wide, g from generate_series(1, 20000) g; analyze groups`)
  const sorts = t.mock.method(Sort.prototype, 'open').mock
  const sources = ['groups', 'groups join (values (0), (1), (1)) v (odd) on odd = n % 2']
  const statements = ['n', 'name', 'wide', 'name, n'].flatMap((keys) =>
    sources.map((from) => `select ${keys}, count(*), sum(g), max(name) from ${from} group by ${keys} order by ${keys}`),
  )
  for (const sql of statements) {
    const expected = await answer(db, sql, rowTier)
    assert.match(expected, /^\[\[/)
    await db.query("set work_mem = '64kB'")
    assert.equal(await answer(db, sql, 0), expected, sql)
    await db.query('reset work_mem')
  }
  // Each statement also sorts its result, twice.
  const spilled = sorts.callCount() - 2 * statements.length
  assert.ok(spilled >= 4, `${spilled} statements spilled`)
})

test('additions that subtract are found', async () => {
  const right = [...formulas].filter(([name]) => /^int\d+pl$/.test(name))
  for (const [name, inline] of right) formulas.set(name, { ...inline, code: (a, b) => `${a} - ${b}` })
  try {
    const { differences } = await compare(1_000_000, 150)
    assert.ok(differences.length > 0)
  } finally {
    for (const [name, inline] of right) formulas.set(name, inline)
  }
})

test('EXPLAIN VERBOSE says which scans read vectors', async () => {
  const isVectorized = async (sql: string, batchRows: number) =>
    (await answer(db, `explain (verbose) ${sql}`, batchRows)).includes('Vectorized: true')
  for (const sql of [
    'select t, count(*) from t where i4 > 5 group by t',
    'select id from t where i4 > 5 and length(t) = 2',
    'select t from t where id between 5 and 2000 and i4 > 5',
  ]) {
    assert.ok(await isVectorized(sql, 100), sql)
    assert.ok(!(await isVectorized(sql, 1_000_000)), sql)
  }
})

test('a LIMIT ends an endless recursion whose filter passes only its first rows', async () => {
  const endless = 'with recursive r(n) as (select 1 union all select n + 1 from r)'
  for (const sql of [
    'select row_number() over () from r where n < 5 limit 3',
    'select count(*) over (rows unbounded preceding) from r where n < 5 limit 3',
    'select max(n - 2) over (rows between 1 preceding and 2 following) from r limit 3',
    'select lead(n, 5000) over () - 5000 from r limit 3',
    'select n * first_value(n) over () + coalesce(lag(0) over (), 0) from r limit 3',
    'select n from r where n < 5 and n in (select id from t union select generate_series(1, 9)) limit 3',
  ])
    assert.equal(await answer(db, `${endless} ${sql}`, 0), '[["1"],["2"],["3"]]', sql)
})
