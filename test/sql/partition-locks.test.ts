/**
 * A differential test of partition pruning on random range keys of one to three columns: a statement locks the table partitions
 * that PostgreSQL 15 locks, and misses no row. SEED=n draws other tables and conditions.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { needsPostgres, startSource } from '../recovery/postgres-source.ts'
import { scaled } from '../scale.ts'
import { column, sessions, start } from '../sim/transactions/sessions.ts'

const seed = Number(process.env.SEED ?? 1)
const random = new SimRandom(seed)
const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]
const [minValue, maxValue] = [-100, 100]

/** Bounds are even and conditions lie between 1 and 7, so rows from 0 to 8 show every difference. */
function randomBound(width: number, isBounded: boolean): number[] {
  const bound: number[] = []
  while (bound.length < width) {
    const previous = bound.at(-1) ?? 0
    const isInfinite = !isBounded && random.below(bound.length === 0 ? 8 : 3) === 0
    bound.push(Math.abs(previous) === maxValue ? previous : pick(isInfinite ? [minValue, maxValue] : [2, 4, 6]))
  }
  return bound
}

function randomTable(key: readonly string[], isBounded: boolean): string {
  const text = (bound: number[]): string => bound.join().replaceAll('-100', 'minvalue').replaceAll('100', 'maxvalue')
  const drawn = Array.from({ length: 3 + random.below(8) }, () => randomBound(key.length, isBounded))
  drawn.sort((a, b) => a.map((value, i) => value - b[i]).find((order) => order !== 0) ?? 0)
  // PostgreSQL 15 overlooks a second bound that begins like the first.
  if (isBounded) drawn.unshift(key.map(() => 0))
  const bounds = [...new Set(drawn.map(text))]
  const parts = bounds
    .slice(1)
    .map((to, i) => `create table p${i} partition of p for values from (${bounds[i]}) to (${to});`)
    .filter((_, i) => i === 0 || random.below(5) > 0)
  const values = '(select generate_series(0, 8) union all select null)'
  return `drop table if exists p, plain;
    create table p (a int, b bigint, c int, n int) partition by range (${key});
    ${parts.join('\n')} create table rest partition of p default;
    insert into p select * from ${values} a, ${values} b, ${key.length > 2 ? values : '(select 0)'} c;
    create table plain as select *, tableoid::regclass::text as part from p`
}

/** Returns the conjuncts of a condition, and whether PostgreSQL uses as much of it as LatticeDB does. */
function randomCondition(key: readonly string[]): [conjuncts: string[], isAlike: boolean] {
  const value = (): number => 1 + random.below(7)
  if (key.length > 1 && random.below(10) === 0) {
    const operator = pick(['=', '<', '<=', '>=', '>'])
    return [[`(${key}) ${operator} (${key.map(value)})`], operator === '=']
  }
  const equal = (name: string): string => `${name} = ${pick([2, 4, 6, value()])}`
  const forms = [
    equal,
    (name: string) => `${name} ${pick(['<', '<=', '>=', '>'])} ${value()}`,
    (name: string) => `${value()} ${pick(['<=', '>='])} ${name}`,
    (name: string, low = value()) => `${name} between ${low} and ${low + random.below(4)}`,
    (name: string, low = value()) => `${name} >= ${low} and ${name} < ${low + 1 + random.below(3)}`,
    (name: string) => `${name} in (${value()}, ${value()})`,
    () => 'true',
  ]
  const prefix = random.below(key.length + 1)
  const parts = key.map((name, i) => (i < prefix ? equal : pick(forms))(name))
  // PostgreSQL ignores the columns after a strict comparison, even if that column has an inclusive bound too.
  return [parts, !parts.slice(0, -1).some((part) => />=.* < /.test(part))]
}

/** Returns the statement's row count, and the table partitions that it locks. */
async function observe(client: pg.Client, statement: string): Promise<{ rows: number; locked: unknown[] }> {
  await client.query('begin')
  const { rowCount } = await client.query(statement)
  const locked = await column(
    client,
    `select distinct relname::text from pg_locks join pg_class c on c.oid = relation
     where pid = pg_backend_pid() and relispartition order by 1`,
  )
  await client.query('rollback')
  return { rows: rowCount!, locked }
}

/** Whether PostgreSQL's own pruning loses rows for the first conjuncts, as version 15 does on some multi-column bounds. */
async function prunesWrongly(client: pg.Client, conjuncts: readonly string[]): Promise<boolean> {
  const comparisons = conjuncts.map((_, i) => {
    const where = conjuncts.slice(0, i + 1).join(' and ')
    return `(select count(*) from p where ${where}) < (select count(*) from plain where ${where})`
  })
  return (await column(client, `select ${comparisons.join(' or ')}`))[0] === true
}

test('a statement locks the range partitions that PostgreSQL locks, and misses no row', needsPostgres, async (t) => {
  using postgres = await startSource(15)
  const theirs = new pg.Client(postgres.url())
  await theirs.connect()
  const [ours] = await sessions(await start(t, '', {}, 1), 1)
  const counts = { equal: 0, fewer: 0, missedByPostgres: 0, sparesDefault: 0 }
  try {
    for (let round = 0; round < scaled(12, 60); round++) {
      const key = ['a', 'b', 'c'].slice(0, [2, 3, 2, 1, 2, 3][Math.floor(round / 2) % 6])
      const isBounded = round % 2 === 0
      const schema = randomTable(key, isBounded)
      for (const client of [theirs, ours]) await client.query(schema)
      for (let i = 0; i < 50; i++) {
        const [conjuncts, isAlike] = randomCondition(key)
        const condition = conjuncts.join(' and ')
        const statement = `${pick(['select from p', 'select from p', 'update p set n = 1', 'delete from p'])} where ${condition}`
        const context = `SEED=${seed}: ${statement}\n${schema}`
        const parts = await column(theirs, `select part from plain where ${condition}`)
        const [expected, actual] = [await observe(theirs, statement), await observe(ours, statement)]
        assert.equal(actual.rows, parts.length, context)
        for (const part of new Set(parts)) assert.ok(actual.locked.includes(part), `${part} is not locked. ${context}`)
        if (!actual.locked.includes('rest')) counts.sparesDefault++
        if (String(actual.locked) === String(expected.locked)) counts.equal++
        else if (await prunesWrongly(theirs, conjuncts)) counts.missedByPostgres++
        else {
          // Beside MINVALUE or MAXVALUE in a later column, PostgreSQL also locks a neighbour that cannot hold a matching row.
          const mayLockFewer = !isAlike || (!isBounded && key.length > 1)
          const common = expected.locked.filter((part) => !mayLockFewer || actual.locked.includes(part))
          assert.deepEqual(actual.locked, common, context)
          counts.fewer++
        }
      }
    }
  } finally {
    await theirs.end()
  }
  t.diagnostic(JSON.stringify(counts))
  assert.ok(counts.sparesDefault > 50)
})

test('a distributed query locks the table partitions that it reads', async (t) => {
  const cluster = await start(
    t,
    `create table p (a int, b int) partition by range (a, b); create table rest partition of p default;
    create table p1 partition of p for values from (1, 0) to (1, 10); create table p2 partition of p for values from (1, 10) to (2, 0);
    insert into p select 1, generate_series(0, 19); analyze p`,
  )
  const [client] = await sessions(cluster, 3)
  await client.query('set lattice.distributed_execution = on')
  for (const [query, locked] of [
    ['select count(*) from p where a = 1 and b between 0 and 9', ['p1']],
    ['select count(*) from p', ['p1', 'p2', 'rest']],
    ['select count(*) from p x join p y on x.b = y.a where x.a = 1 and x.b = 1', ['p1', 'p2', 'rest']],
    ['select b, count(*) from p where a = 1 and b >= 10 group by b', ['p2']],
  ] as const)
    assert.deepEqual((await observe(client, query)).locked, locked, query)
})
