/**
 * Inverted, range, exclusion, collated and skip searches, and late fetches, return what a plain scan does, for random
 * conditions and with a transaction's own writes. Replay with SEED=n.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { Draw } from './differential/random.ts'

const seed = Number(process.env.SEED ?? 1)
const rows = 600
const locales = ['de', 'sv', 'cs', 'da', 'ru']
const syllables = [
  'a',
  'A',
  'ä',
  'aa',
  'å',
  'æ',
  'c',
  'ch',
  'Ch',
  'h',
  'z',
  'ß',
  'ss',
  ' ',
  '-',
  '1',
  'я',
  'й',
  '中',
  'e\u0301',
  'é',
]
const long = 'w'.repeat(70)
const words = ['a', 'ab', 'abc', 'b', 'c', 'd', `${long}x`, `${long}y`]

const name = (draw: Draw): string => `'${draw.times(0, 3, () => draw.of(syllables)).join('')}'`
const nullable = (draw: Draw, value: string): string => (draw.chance(0.05) ? 'null' : value)

function range(draw: Draw, type = 'numrange'): string {
  const low = draw.below(400) / (type === 'numrange' ? 4 : 1)
  const high = low + draw.of([0, 1, 1, 3, 4, 16, 17, 300])
  const end = (value: number): string => (draw.chance(0.04) ? 'null' : `${value}`)
  return `${type}(${end(low)}, ${end(high)}, '${draw.of(['[)', '[]', '(]', '()'])}')`
}

function tags(draw: Draw, most: number): string {
  return `array[${draw.times(0, most, () => nullable(draw, `'${draw.of([...words, ''])}'`))}]::text[]`
}

function row(draw: Draw, id: number): string {
  const document = draw.times(0, 4, (i) => `${draw.of(words)}:${i + 1}${draw.of(['', 'A'])}`).join(' ')
  const values = [
    `${draw.below(3)}`,
    `${draw.below(40)}`,
    name(draw),
    name(draw),
    range(draw),
    tags(draw, 4),
    `'${document}'::tsvector`,
  ]
  const slot = draw.chance(0.03)
    ? "'empty'::int4range"
    : `int4range(${3 * (id >> 1)}, ${3 * (id >> 1) + 1 + draw.below(3)})`
  return `(${id}, ${id % 2}, ${slot}, ${values.map((value) => nullable(draw, value))}, 'a note that is long enough, ${id}')`
}

function textQuery(draw: Draw, depth: number): string {
  if (depth === 0 || draw.chance(0.2)) return draw.of(words) + draw.of(['', '', '', '', ':*', ':A'])
  const sub = (): string => textQuery(draw, depth - 1)
  return draw.chance(0.2) ? `!${sub()}` : `(${sub()} ${draw.of(['&', '&', '|', '<->'])} ${sub()})`
}

const compared = (draw: Draw): string => draw.of(['=', '<', '<=', '>', '>='])
const rangeTest = (draw: Draw, column: string, type: string, element: string): string => {
  const operator = draw.of(['&&', '&&', '@>', '<@', '=', '<<', '>>'])
  const other = draw.chance(0.1) ? `'empty'::${type}` : range(draw, type)
  return draw.of([`${column} ${operator} ${other}`, `${other} ${operator} ${column}`, `${column} @> ${element}`])
}

/** By name: the indexes, what EXPLAIN shows when one is used, and a query's end. */
const searches: Record<string, [indexes: string[], shown: RegExp, query: (draw: Draw) => string]> = {
  'text search': [
    ['using gin (document)'],
    /document_idx/,
    (draw) => `where document @@ '${textQuery(draw, 3)}' order by id`,
  ],
  arrays: [
    ['using gin (tags)'],
    /tags_idx/,
    (draw) => `where tags ${draw.of(['@>', '&&'])} ${tags(draw, 3)} order by id`,
  ],
  ranges: [
    ['using gist (span)'],
    /span_idx/,
    (draw) => `where ${rangeTest(draw, 'span', 'numrange', `${draw.below(400) / 4}::numeric`)} order by id`,
  ],
  'ranges and scalars': [
    ['using gist (span, kind)'],
    /span_kind_idx/,
    (draw) =>
      `where ${draw.of(['kind = 1', `kind = 2 and span && ${range(draw)}`, `span && ${range(draw)}`])} order by id`,
  ],
  'an exclusion constraint': [
    [],
    /slot_excl/,
    (draw) =>
      `where room = ${draw.below(2)} and ${rangeTest(draw, 'slot', 'int4range', `${draw.below(900)}`)} order by id`,
  ],
  'later columns': [
    ['(kind, level)', '(room, kind, last desc)'],
    /Scan/,
    (draw) =>
      `where ${draw.of([`level ${compared(draw)} ${draw.below(40)}`, `room = 1 and last ${compared(draw)} ${name(draw)}`, 'level between 3 and 5'])} order by id`,
  ],
  collations: [
    locales.flatMap((locale) => [
      `(last collate "${locale}-x-icu")`,
      `(kind, last collate "${locale}-x-icu", first collate "${locale}-x-icu")`,
    ]),
    /Index Scan using t_(kind_)?last/,
    (draw) => {
      const collate = `collate "${draw.of(locales)}-x-icu"`
      const way = draw.of(['', ' desc'])
      const order = (...keys: string[]): string => `order by ${[...keys, 'id'].map((key) => key + way)} limit 40`
      return draw.of([
        `where last ${compared(draw)} ${name(draw)} ${collate} ${order(`last ${collate}`)}`,
        `where kind = 1 ${order(`last ${collate}`, `first ${collate}`)}`,
        order('kind', `last ${collate}`, `first ${collate}`),
        `where last like ${name(draw)} || '%' ${order('last')}`,
      ])
    },
  ],
  'late fetches': [
    ['(level)'],
    /Late Columns/,
    (draw) =>
      `${draw.of(['', 'where id % 7 > 0'])} order by ${draw.of(['level', 'level desc', 'id % 9'])}, id limit ${draw.below(9)} offset ${draw.below(rows)}`,
  ],
}

async function check(client: Client, [indexes, shown, query]: (typeof searches)[string], count: number): Promise<void> {
  const draw = new Draw(seed)
  const insert = (from: number, length: number): string =>
    `insert into t values ${Array.from({ length }, (_, i) => row(draw, from + i))}`
  for (const sql of [
    'create extension if not exists btree_gist',
    'drop table if exists t',
    `create table t (id int primary key, room int, slot int4range, kind int, level int, last text, first varchar(20), span numrange,
      tags text[], document tsvector, note text, exclude using gist (room with =, slot with &&))`,
    insert(0, rows / 2),
    ...indexes.map((index) => `create index on t ${index}`),
    insert(rows / 2, rows / 2),
    'analyze t',
  ])
    await client.query(sql)
  await using db = await client.begin()
  for (const sql of [
    insert(rows, 20),
    'delete from t where id % 31 = 0',
    'update t set kind = 1, last = first, span = numrange(id % 90, id % 90 + 2), tags = tags[2:], document = strip(document) where id % 17 = 0',
    "update t set note = 'changed' where id % 13 = 0",
    'set local enable_seqscan = off',
    'set local enable_sort = off',
  ])
    await db.query(sql)
  let [used, found] = [0, 0]
  for (let i = 0; i < count; i++) {
    const rest = query(draw)
    const sql = `select id, note from t ${rest.replace(/order by id$/, 'order by id + 0')}`
    const expected = (await db.query(`with all_rows as materialized (table t) select id, note from all_rows ${rest}`))
      .rows
    assert.deepEqual((await db.query(sql)).rows, expected, `SEED=${seed}: ${sql}`)
    used += Number(shown.test(JSON.stringify((await db.query(`explain ${sql}`)).rows)))
    found += Number(expected.length > 0)
  }
  await db.commit()
  assert.ok(used >= count / 4 && found >= count / 4, `${used} used the index, and ${found} found rows`)
}

for (const [title, search] of Object.entries(searches))
  test(`the same rows as a plain scan: ${title}`, async () => {
    await using db = await open(':memory:')
    await check(db, search, 80)
  })

test('the same rows through a node that does not lead', async () => {
  await using cluster = await simCluster({ nodes: 4, seed })
  const db = cluster.connect(4)
  for (const [title, search] of Object.entries(searches)) if (title !== 'late fetches') await check(db, search, 12)
})
