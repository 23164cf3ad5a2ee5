/** Texts that COPY puts into rows without looking at them, and all that looks at them after all. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

let db: Client
before(async () => {
  db = await open(':memory:')
})
after(() => db.close())

const rows = async (query: string) => (await db.query(query)).rows.map((row) => Object.values(row))
const columns = { t: ['id', 'a', 'b', 'c', 'd'], k: ['name', 'note'], i: ['id', 'note'], w: ['id', 'note'] }
const copy = (table: keyof typeof columns, sent: unknown[][]) => db.bulkInsert(table, sent, { columns: columns[table] })
const long = 'x'.repeat(100)

test('lengths hold, blanks are added, and everything else is as it was sent', async () => {
  await db.query('create table t (id int primary key, a text, b varchar(5), c char(3), d text not null)')
  const sent = [
    [1, long, 'five5', 'abc', 'ä'],
    [2, null, 'too  ', 'a', 'called \tab'],
    [3, '', 'longe ', null, ''],
  ]
  await copy('t', sent)
  assert.deepEqual(await rows('select * from t order by id'), [
    sent[0],
    [2, null, 'too  ', 'a  ', 'called \tab'],
    [3, '', 'longe', null, ''],
  ])
  await assert.rejects(copy('t', [[4, 'a', 'too long', 'abc', 'd']]), { sqlstate: '22001' })
  await assert.rejects(copy('t', [[5, long, 'b', 'abc', null]]), {
    sqlstate: '23502',
    detail: `Failing row contains (5, ${long.slice(0, 64)}..., b, abc, null).`,
  })
})

test('keys, indexes, constraints and rows that are there see texts', async () => {
  await db.query(`create table k (name text primary key, note text check (note <> 'bad'))`)
  await copy('k', [
    ['b', 'ok'],
    ['a', 'fine'],
  ])
  await assert.rejects(copy('k', [['c', 'bad']]), { sqlstate: '23514' })
  await db.query('create table i (id int primary key, note text)')
  await db.query('create index on i (upper(note))')
  await copy('i', [[1, 'plain']])
  assert.deepEqual(await rows(`select id from i where upper(note) = 'PLAIN'`), [[1]])
  await db.query('create table w (id int primary key, note text)')
  await copy('w', [
    [5, 'five'],
    [7, 'seven'],
  ])
  // Below the last key: row by row, with locks.
  await copy('w', [[6, 'six']])
  await assert.rejects(copy('w', [[6, 'again']]), { sqlstate: '23505' })
  assert.deepEqual(await rows('select note from w order by id'), [['five'], ['six'], ['seven']])
})

test('a parameter with NUL is refused in this process as it is over the wire', async () => {
  for (const text of ['a\0b', Buffer.from('a\0b')])
    await assert.rejects(db.query('select $1::text', [text]), { sqlstate: '22021' })
})
