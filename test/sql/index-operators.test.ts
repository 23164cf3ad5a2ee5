/**
 * Indexes serve jsonpath, ANY, inet, ltree, trigram similarity, prefixes and ctid: with the rows of a plain scan for random
 * conditions, and with work that follows the result. Replay with SEED=n.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Client } from '../../src/client/index.ts'
import { scaled } from '../scale.ts'
import { Draw } from './differential/random.ts'
import { connect, examined, places } from './search-work.ts'

const seed = Number(process.env.SEED ?? 1)
const extensions =
  'create extension pg_trgm; create extension ltree; create extension btree_gist; create extension btree_gin'

type Make = (draw: Draw) => string
const either = (draw: Draw, ...makes: Make[]): string => draw.of(makes)(draw)
const scalar: Make = (draw) => draw.of(['1', '1.0', '2', '-1', '"a"', '"b"', '"1"', 'true', 'false', 'null'])

function json(draw: Draw, depth = 3): string {
  if (depth === 0 || draw.chance(0.15)) return scalar(draw)
  if (draw.chance(0.25)) return `[${draw.times(0, 3, () => json(draw, depth - 1))}]`
  return `{${draw.times(0, 3, () => `"${draw.of([...'abc'])}": ${json(draw, depth - 1)}`)}}`
}

function steps(draw: Draw, depth: number): string {
  const rare = ['[*]', '[0]', '.*', '.**', '.size()', '.type()', '.keyvalue().key', '.keyvalue().value', '.abs()']
  const step = (): string =>
    depth > 0 && draw.chance(0.2)
      ? ` ? (${predicate(draw, '@', depth - 1)})`
      : draw.of(draw.chance(0.25) ? rare : ['.a', '.b', '.c'])
  return draw.times(0, 2, step).join('')
}

function predicate(draw: Draw, head: string, depth: number): string {
  const path = (): string => (draw.chance(0.1) ? '$' : head) + steps(draw, depth)
  const sub = (): string => predicate(draw, head, depth - 1)
  if (depth > 0 && draw.chance(0.3))
    return either(
      draw,
      () => `(${sub()} && ${sub()})`,
      () => `(${sub()} || ${sub()})`,
      () => draw.of([`!(${sub()})`, `(${sub()}) is unknown`]),
    )
  const operator = draw.of(['==', '==', '==', '==', '!=', '<'])
  return draw.chance(0.2)
    ? draw.of([`exists(${path()})`, `${path()} starts with "a"`, `${path()} == ${path()}`])
    : draw.of([`${path()} ${operator} ${scalar(draw)}`, `${scalar(draw)} ${operator} ${path()}`])
}

function jsonTest(draw: Draw): string {
  const mode = draw.of(['', '', 'strict '])
  return draw.of([
    `v @@ '${mode}${predicate(draw, '$', 2)}'`,
    `v @? '${mode}$${steps(draw, 1)} ? (${predicate(draw, '@', 1)})${steps(draw, 0)}'`,
    `v ${draw.of(['@?', '@@'])} '${mode}${draw.of([`$${steps(draw, 1)}`, predicate(draw, '$', 0)])}'`,
    `v @? ${anyOf(draw, 'jsonpath', () => `'$ ? (${predicate(draw, '@', 0)})'`)}`,
    `v @> ${anyOf(draw, 'jsonb', () => `'${json(draw, 2)}'`)}`,
  ])
}

const anyOf = (draw: Draw, type: string, make: Make): string =>
  `any (array[${draw.times(0, 3, () => (draw.chance(0.1) ? 'null' : make(draw)))}]::${type}[])`

/** The operator with the column on either side, or with a list. */
function applied(draw: Draw, operators: readonly string[], type: string, make: Make): string {
  const operator = draw.of(operators)
  return draw.of([
    `v ${operator} (${make(draw)})::${type}`,
    `(${make(draw)})::${type} ${operator} v`,
    `v ${operator} ${anyOf(draw, type, make)}`,
  ])
}

const address: Make = (draw) =>
  draw.chance(0.8)
    ? `'${draw.of([0, 10, 255])}.${draw.of([0, 128, 255])}.${draw.below(2)}.${draw.of([0, 1, 255])}/${draw.of([0, 1, 8, 9, 23, 24, 31, 32, 32])}'`
    : `'${draw.of(['::', '::1', 'ffff::', '::ffff:10.0.0.1', '2001:db8::1'])}/${draw.of([0, 16, 32, 127, 128])}'`
const addressTest: Make = (draw) => applied(draw, ['<<', '<<=', '>>', '>>=', '&&'], 'inet', address)

const label: Make = (draw) => draw.of(['a', 'ab', 'a_b', 'a-', 'A', 'b', 'é'])
const path: Make = (draw) => `'${draw.times(0, 4, () => label(draw)).join('.')}'`
const pathItem: Make = (draw) =>
  draw.chance(0.2)
    ? draw.of(['*', '*{1}'])
    : (draw.chance(0.1) ? '!' : '') +
      draw.times(1, 2, () => label(draw) + draw.of(['', '', '', '', '*', '@', '%'])).join('|') +
      draw.of(['', '', '', '', '{0,1}', '{1,2}', '{2}'])
const pathPattern: Make = (draw) => `'${draw.times(1, 3, () => pathItem(draw)).join('.')}${draw.of(['', '.*'])}'`
const pathTest: Make = (draw) =>
  draw.of([
    applied(draw, ['<@', '@>'], 'ltree', path),
    applied(draw, ['~'], 'lquery', pathPattern),
    `v ? array[${draw.times(0, 2, () => pathPattern(draw))}]::lquery[]`,
  ])

const labelSearch = (draw: Draw, depth = 2): string =>
  depth === 0 || draw.chance(0.4)
    ? draw.of(['', '', '', '!']) + label(draw) + draw.of(['', '', '', '*', '@', '%'])
    : `(${labelSearch(draw, depth - 1)} ${draw.of(['&', '|'])} ${labelSearch(draw, depth - 1)})`
const labelTest: Make = (draw) =>
  draw.chance(0.3) ? applied(draw, ['@'], 'ltxtquery', () => `'${labelSearch(draw)}'`) : pathTest(draw)

const letters: Make = (draw) => draw.times(0, 4, () => draw.of(['ab', 'abc', 'ca', 'Bad', 'é', ' ', 'x1'])).join('')
const text: Make = (draw) => `'${letters(draw)}'`
const like: Make = (draw) => `'${draw.of(['', '', '', '%'])}${letters(draw)}${draw.of(['%', '%', '_%', ''])}'`
const regexp: Make = (draw) =>
  `'${draw.of(['^', '^', ''])}${letters(draw)}${draw.of(['', '+', '(ab|x1)', '.*ca'])}'`.replace(/'\^?\+/, "'a+")
const patternTest: Make = (draw) =>
  draw.of([
    `v ${draw.of(['like', 'like', 'ilike'])} ${anyOf(draw, 'text', like)}`,
    `v ${draw.of(['~', '~', '~*'])} ${anyOf(draw, 'text', regexp)}`,
    `v ^@ ${anyOf(draw, 'text', text)}`,
  ])
const word: Make = (draw) => draw.of(['a', 'ab', 'abc', 'b', 'ba', 'c'])
const query: Make = (draw) =>
  `'${draw.times(1, 3, () => draw.of(['', '', '', '!']) + word(draw) + draw.of(['', ':*'])).join(draw.of([' & ', ' & ', ' | ']))}'`
const range: Make = (draw) =>
  `int4range(${draw.below(200)}, ${200 + draw.below(3)}) * int4range(null, ${draw.below(220)})`
const box: Make = (draw) =>
  `box(point(${draw.below(30)}, ${draw.below(30)}), point(${draw.below(30)}, ${draw.below(30)}))`
const tags: Make = (draw) => `array[${draw.times(0, 2, () => draw.below(4))}]::int[]`

function rowTest(draw: Draw): string {
  const values = [3, 5, 1200].map((most) =>
    draw.chance(0.1) ? 'null::int' : draw.below(most) + draw.of(['', '', '::int8']),
  )
  const sides = [`(kind, ${draw.of(['v, id', 'v, id', 'id, v'])})`, `(${values})`]
  return (draw.chance(0.2) ? sides.reverse() : sides).join(draw.of([' < ', ' <= ', ' > ', ' >= ']))
}

interface Search {
  readonly type: string
  readonly index: string
  readonly value: Make
  readonly where?: Make
  /** Rows may tie, so only the values of this order are compared. */
  readonly distance?: Make
}

const documents = { type: 'jsonb', value: (draw: Draw) => `'${json(draw)}'`, where: jsonTest }
const searches: Record<string, Search> = {
  jsonb_ops: { ...documents, index: 'using gin (v)' },
  jsonb_path_ops: { ...documents, index: 'using gin (kind, v jsonb_path_ops)' },
  'inet in a B-tree': { type: 'inet', index: '(v desc)', value: address, where: addressTest },
  'cidr in SP-GiST': {
    type: 'cidr',
    index: 'using spgist (v)',
    value: (draw) => `network(${address(draw)})`,
    where: addressTest,
  },
  'row comparisons': { type: 'int', index: '(kind, v)', value: (draw) => `${draw.below(5)}`, where: rowTest },
  'row comparisons in two directions': {
    type: 'int',
    index: '(kind desc, v desc)',
    value: (draw) => `${draw.below(5)}`,
    where: rowTest,
  },
  'inequalities with lists': {
    type: 'int8',
    index: '(v desc)',
    value: (draw) => `${draw.below(50)}`,
    where: (draw) =>
      `v ${draw.of(['<', '<=', '>', '>='])} ${anyOf(draw, draw.of(['int', 'int8']), () => `${draw.below(50)}`)}`,
  },
  ltree: {
    type: 'ltree',
    index: 'using gist (v)',
    value: path,
    where: (draw) => (draw.chance(0.1) ? `v = ${path(draw)}` : labelTest(draw)),
  },
  'ltree after a column': {
    type: 'ltree',
    index: '(kind, v)',
    value: path,
    where: (draw) => `kind = 1 and ${pathTest(draw)}`,
  },
  'patterns in a B-tree': { type: 'varchar(20)', index: '(v)', value: text, where: patternTest },
  'patterns by trigrams': { type: 'text', index: 'using gin (v gin_trgm_ops)', value: text, where: patternTest },
  similarity: {
    type: 'text',
    index: 'using gin (v gin_trgm_ops)',
    value: text,
    where: (draw) => applied(draw, ['%', '%', '<%', '%>', '<<%', '%>>'], 'text', text),
  },
  'trigram distances': {
    type: 'text',
    index: 'using gist (v gist_trgm_ops)',
    value: text,
    where: (draw) => draw.of(['true', 'true', 'id % 50 = 0', 'kind = 1']),
    distance: (draw) =>
      draw.of([
        `v ${draw.of(['<->', '<->>', '<->>>'])} ${text(draw)}`,
        `${text(draw)} ${draw.of(['<->', '<<->', '<<<->'])} v`,
      ]),
  },
  prefixes: {
    type: 'tsvector',
    index: 'using gin (v)',
    value: (draw) => `'${draw.times(0, 3, () => word(draw)).join(' ')}'`,
    where: (draw) => applied(draw, ['@@'], 'tsquery', query),
  },
  arrays: {
    type: 'int[]',
    index: 'using gin (v)',
    value: tags,
    where: (draw) => `${tags(draw)} ${draw.of(['=', '&&', '<@'])} v`,
  },
  ranges: {
    type: 'int4range',
    index: 'using gist (v)',
    value: range,
    where: (draw) => applied(draw, ['&&', '@>', '<@'], 'int4range', range),
  },
  'ltree arrays': {
    type: 'ltree[]',
    index: 'using gist (v)',
    value: (draw) => `array[${draw.times(0, 2, () => path(draw))}]::ltree[]`,
    where: labelTest,
  },
  boxes: { type: 'box', index: 'using gist (v)', value: box, where: (draw) => `v && ${anyOf(draw, 'box', box)}` },
}

async function compare(db: Client, { type, index, value, where, distance }: Search, count: number): Promise<void> {
  const draw = new Draw(seed)
  const insert = (from: number, length: number): string =>
    `insert into t values ${Array.from({ length }, (_, i) => `(${from + i}, ${i % 3}, ${draw.chance(0.05) ? 'null' : value(draw)})`)}`
  // The build needs 1,024 rows for posting lists.
  await db.script(
    `drop table if exists t; create table t (id int primary key, kind int, v ${type}); ${insert(0, 1100)}`,
  )
  await db.query(`create index searched on t ${index}`)
  await db.script(`${insert(1100, 100)}; analyze t`)
  await using tx = await db.begin()
  for (const sql of [
    'delete from t where id % 31 = 0',
    'update t set v = (select v from t other where other.id = t.id + 1) where id % 17 = 0',
    'set local enable_seqscan = off',
  ])
    await tx.query(sql)
  let [used, found] = [0, 0]
  for (let i = 0; i < count; i++) {
    if (type === 'text') await tx.query(`set local pg_trgm.similarity_threshold = ${draw.of([0, 0.1, 0.3, 0.5, 1])}`)
    const [shown, limit] = distance ? [distance(draw), `limit ${draw.of([1, 10, 1200])}`] : ['id + 0', '']
    const sql = `select ${shown} as shown from t where ${where!(draw)} order by 1 ${limit}`
    const expected = (await tx.query(`with t as materialized (table t) ${sql}`)).rows
    assert.deepEqual((await tx.query(sql)).rows, expected, `SEED=${seed}: ${sql}`)
    used += Number(/using searched/.test(JSON.stringify((await tx.query(`explain ${sql}`)).rows)))
    found += Number(expected.length > 0)
  }
  assert.ok(
    used >= count / 5 && found >= count / 5,
    `${index}: ${used} of ${count} used the index, and ${found} found rows`,
  )
}

const rows = 3000
const fixture = `create table post (id int primary key, words tsvector, data jsonb, paths jsonb, code text, sku text, span int4range,
    network cidr, gateway inet unique, path ltree, name text collate "en-x-icu" unique, voucher int);
  insert into post select i, to_tsvector('simple', 'invoice n' || i || 'x'), jsonb_build_object('ref', 'r' || i), jsonb_build_object('n', array[i]),
    left(md5(i::text), 10), 's' || i || '-', int4range(i, i + 1), set_masklen(inet '10.0.0.0' + i * 64, 26), inet '10.0.0.1' + i * 64,
    text2ltree('g' || i % 500 || '.n' || i), 'n' || 1000000 + i, case when i < 4 then i end from generate_series(1, ${rows}) i;
  create index on post using gin (words); create index on post using gin (data); create index on post using gin (paths jsonb_path_ops);
  create index on post using gin (code gin_trgm_ops); create index on post (sku); create index on post using gist (span);
  create index on post using gist (network inet_ops); create index on post using gist (path); create index on post using gist ((array[path]));
  create table voucher (id int primary key); insert into voucher select generate_series(1, 9);
  create index on post (voucher) where voucher is not null; alter table post add foreign key (voucher) references voucher on delete set null;
  create table log (n int, kind int default 0); insert into log select generate_series(1, ${rows}); create index on log (n); create index on log (kind, n); analyze`

/** Each finds only row 7. */
const selective = [
  "words @@ 'invoice & n7x:*'",
  "words @@ 'invoice:* & n7x:*'",
  "words @@ 'n7x & n:*'",
  "words @@ any ('{n7x,none}'::tsquery[])",
  `data @? '$.ref ? (@ == "r7")'`,
  `data @@ '$.ref == "r7" || $.ref == "none"'`,
  "paths @? '$.n[*] ? (@ == 7)'",
  `data @> any (array['{"ref": "r7"}', '{"ref": "none"}']::jsonb[])`,
  "code ilike any (array['%8F14e45fce%', '%zzzz%'])",
  "code ~* '8F14.45f(ce|zz)'",
  "code % '8f14e45fcx'",
  "'8f14e45' <% code",
  "true order by code <-> '8f14e45fcx' limit 1",
  "sku like any (array['s7-%', 'z%'])",
  'span && any (array[int4range(7, 8), int4range(-5, 0)])',
  "sku <= any (array['s1', 's7-']) and sku >= any ('{s8,s7-}')",
  "gateway << '10.0.1.192/26'",
  "network >>= '10.0.1.200'",
  "network && any ('{10.0.1.200,11.0.0.0/8}'::inet[])",
  "path <@ 'g7.n7'",
  "path @> 'g7.n7.below'",
  "path ~ 'g7.n7|n8.*'",
  "path ~ '*.n7.*'",
  "path @ 'n7 & g*'",
  "path = 'g7.n7'",
  "array[path] @ 'n7 | none'",
  "array[path] <@ 'g7.n7'::ltree",
  "name >= 'n1000007' order by name limit 1",
  'ctid = (select ctid from post where id = 7)',
  'ctid in (select ctid from post where id = 7)',
]

for (const place of places) {
  test(`the rows of a plain scan, ${place}`, async () => {
    await using node = await connect(place)
    await node.db.script(extensions)
    const isLocal = place === 'on one node'
    for (const [i, search] of Object.values(searches).entries())
      if (isLocal || i % 3 === 0) await compare(node.db, search, isLocal ? scaled(20, 200) : 10)
  })

  test(`a selective condition examines few entries, ${place}`, async () => {
    await using node = await connect(place)
    const { db } = node
    await db.script(extensions)
    await db.script(fixture)
    const wasteful: string[] = []
    const check = async (sql: string, expected: unknown[]): Promise<void> => {
      const count = await examined(async () => {
        await using tx = await db.begin()
        assert.deepEqual((await tx.query(sql)).rows.flatMap(Object.values), expected, sql)
      })
      // A remote cursor's second batch has up to 1,024 entries.
      if (count > (place === 'on one node' ? 200 : 1200)) wasteful.push(`${count}: ${sql}`)
    }
    for (const where of selective) await check(`select id from post where ${where}`, [7])
    await check('delete from log where ctid = any (array(select ctid from log order by n limit 2)) returning n', [1, 2])
    await check('delete from log where ctid in (select ctid from log order by n limit 2) returning n', [1, 2])
    await check(
      'delete from log using (select ctid from log order by n limit 1) s where log.ctid = s.ctid returning n',
      [1],
    )
    await check('select n from log where ctid = any (\'{"(0,0)",(ff),(00),"(4294967295,9)"}\')', [])
    await check('select n from log where (kind, n) > (0, 2900) order by kind, n limit 1', [2901])
    await check('delete from voucher where id in (3, 9) returning id', [3, 9])
    assert.deepEqual(wasteful, [])
  })
}

test('a foreign key uses only the partial indexes that have all its rows', async () => {
  await using node = await connect('on one node')
  const { db } = node
  await db.script('create table parent (a int, b int, primary key (a, b)); insert into parent values (1, 1)')
  const predicates = [
    'a is not null',
    'not (a is null or b is null)',
    'c is not null',
    'a is null',
    'a is not null and c > 0',
    'a is not null or c > 0',
  ]
  for (const predicate of predicates) {
    await db.script(`create table child (a int, b int, c int, foreign key (a, b) references parent match full);
      create index on child (a, b) where ${predicate}; insert into child values (1, 1, null)`)
    await assert.rejects(db.query('delete from parent'), { code: 'foreign_key_violation' }, predicate)
    await assert.rejects(
      db.query('insert into child values (null, 1, null)'),
      { code: 'foreign_key_violation' },
      predicate,
    )
    await db.query('drop table child')
  }
})
