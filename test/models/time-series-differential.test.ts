/** A time-series table and its continuous view against a plain table, under random writes, flushes, compactions and restarts. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Transaction } from '../../src/client/index.ts'
import { SimRandom, simCluster } from '../../src/testing/index.ts'
import { withFeatureKnobs } from '../knobs/configurations.ts'
import { scaled } from '../scale.ts'
import { completed, engineOf, lines, storedEntries } from './time-series-support.ts'

const seeds = process.env.LATTICE_SEED === undefined ? scaled(['1'], ['1', '2', '3', '4']) : [process.env.LATTICE_SEED]
const steps = 70
const at = (minute: number | string) => `(timestamptz '1999-12-31 20:00Z' + (${minute}) * interval '1 minute')`
const hourly = `select time_bucket('1 hour', ts) as hour, host, count(*) as n, sum(big) as total, max(value) as peak
  from TABLE group by 1, 2`

function queries(random: SimRandom, head: number): string[] {
  const from = random.below(head + 1)
  const range = `ts >= ${at(from)} and ts < ${at(from + random.below(600))}`
  // The values are multiples of 1/4, so their sums do not depend on the order of the rows.
  return [
    'select count(*) from TABLE',
    `select time_bucket('17 minutes', ts), count(value), sum(value), avg(value), min(value) + 0, max(day), bool_and(ok)
       from TABLE where ${range} group by 1 order by 1`,
    "select host, count(*), min(big), sum(amount) from TABLE where ok or host = 'h1' group by 1 order by 1",
    `select device, first(ts, ts), last(extract(epoch from ts), ts) from TABLE where device < ${random.below(9)} group by 1 order by 1`,
    `select md5(string_agg(t::text, '' order by t::text)) from TABLE t where ${range}`,
    `select t::text from TABLE t where device = ${random.below(8)} and value > 20 and host <> 'h2' order by 1`,
    `select ts from TABLE where ts <= ${at(from)} order by ts desc limit 30`,
    `select t::text from TABLE t where ts = ${at(from)} and device = 3 order by 1`,
  ]
}

function insertion(random: SimRandom, first: number, count: number, stride: number): string {
  const salt = random.below(1000)
  const odd = (special: string, usual: string) =>
    `case (i * 31 + ${salt}) % ${random.pick([5, 400, 100_000])} when 0 then ${special} when 1 then null else ${usual} end`
  return `insert into TABLE (ts, device, host, value, big, day, ok, amount)
    select ${at(`${first} + i / 8 * ${stride}`)}, i % 8, ${odd("''", "'h' || i % 3")},
      ${odd(`'${random.pick(['NaN', '-0', 'Infinity'])}'::float8`, `((i * 37 + ${salt}) % 100) / 4.0`)},
      ${odd('9223372036854775807', 'i::int8 * i')}, ${odd("'infinity'::date", "date '2020-01-01' + i")}, ${odd('true', 'i % 3 = 0')}, i / 10.0
    from generate_series(0, ${count - 1}) i on conflict do nothing`
}

async function run(seed: string): Promise<void> {
  const random = new SimRandom(seed)
  const variant = Number.parseInt(seed, 10) || 0
  const nodes = variant % 4 === 3 ? 3 : 1
  const key = ['', ', primary key (device, ts)'][variant % 2]
  await using cluster = await simCluster({ nodes, seed, encrypted: variant % 4 === 2 })
  const columns = `ts timestamptz not null, device int, host text, value float8, big int8, day date, ok bool, amount numeric${key}`
  await cluster.connect(1).script(`create table plain (${columns});
    create table series (${columns}) with (time_column = 'ts', chunk_interval = '1 hour');
    create materialized view hourly with (continuous, refresh_interval = '1 second') as ${hourly.replace('TABLE', 'series')}`)
  if (nodes > 1) await cluster.splitAt('series', '2000-01-01 02:10Z')
  const anyNode = () => 1 + random.below(nodes)
  const write = (text: string) =>
    cluster.connect(anyNode()).transaction(async (tx) => {
      const [a, b] = [await tx.query(text.replace('TABLE', 'plain')), await tx.query(text.replace('TABLE', 'series'))]
      assert.equal(b.rowCount, a.rowCount, text)
      if (random.chance(0.2)) await compare(tx)
    })
  let head = 0
  const compare = async (tx: Transaction) => {
    for (const text of queries(random, head)) {
      await tx.query('set local lattice.batch_rows = 1000000000')
      const expected = await lines(tx, text.replace('TABLE', 'plain'))
      await tx.query('set local lattice.batch_rows = 0')
      assert.deepEqual(await lines(tx, text.replace('TABLE', 'series')), expected, text)
    }
  }
  let old: Transaction | undefined
  let columnar = 0
  for (let step = 0; step < steps; step++) {
    const node = anyNode()
    const some = `device = ${random.below(8)} and ts between ${at(`${random.below(head + 1)}`)} and ${at(random.below(head + 1))}`
    const few = `ts = ${at(random.below(head + 1))}`
    const choice = random.below(20)
    if (choice < 6) {
      const minutes = random.between(20, 90)
      await write(insertion(random, head, 8 * minutes, 1))
      head += minutes
    } else if (choice < 8) await write(insertion(random, random.below(head + 1), random.between(1, 30), 7))
    else if (choice < 10)
      await write(`update TABLE set value = value + 1, host = 'u' where ${random.pick([some, few])}`)
    else if (choice < 11) await write(`update TABLE set ts = ts - interval '3 hours ${step + 1} ms' where ${few}`)
    else if (choice < 13) await write(`delete from TABLE where ${random.pick([some, few, few])}`)
    else if (choice < 17) await completed(cluster, engineOf(cluster, node).flush())
    else {
      await old?.rollback()
      old = undefined
      if (choice === 17) {
        await cluster.advance(random.pick(['1s', '100s']))
        await completed(cluster, engineOf(cluster, node).compact())
      } else if (choice === 18) {
        await cluster.crash(node)
        await cluster.restart(node)
        await cluster.settle()
      } else if (random.chance(0.4)) await write(`alter table TABLE add c${step} int default ${step}`)
    }
    if (step % 2 === 0) continue
    await cluster.connect(node).transaction(compare)
    columnar += (await storedEntries(cluster, node, 'series')).columnar
    if (old !== undefined) await compare(old)
    else {
      old = await cluster.connect(node).begin({ isolation: 'repeatable read' })
      await old.query('select count(*) from plain')
      // Later writes leave its clock uncertainty interval.
      await cluster.advance('5s')
    }
    if (step % 10 !== 9) continue
    await cluster.advance('15s')
    assert.deepEqual(
      await lines(cluster.connect(node), 'select hour, host, n, total, peak + 0 from hourly order by 1, 2'),
      await lines(
        cluster.connect(node),
        `select hour, host, n, total, peak + 0 from (${hourly.replace('TABLE', 'plain')}) h order by 1, 2`,
      ),
    )
  }
  await old?.rollback()
  assert.ok(columnar > 0, 'some rows were read by column')
}

for (const seed of seeds)
  test(`a time-series table equals a plain table, seed ${seed}`, () =>
    withFeatureKnobs(seed, () => run(seed)).catch((error) => {
      console.error(`replay: LATTICE_SEED=${seed} node --test test/models/time-series-differential.test.ts`)
      throw error
    }))
