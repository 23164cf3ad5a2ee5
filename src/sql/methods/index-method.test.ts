/** An index method defined wholly in this file: it takes over `USING brin`, and files each row under a bucket. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { crc32 } from 'node:zlib'
import { open } from '../../client/index.ts'
import { TermWriter } from '../execute/modify/index-writer.ts'
import { IndexScan } from '../execute/scan/index-scan.ts'
import { scanOptions } from '../plan/paths/access-path.ts'
import { boundsOf, compileBound, equal } from '../plan/paths/key-bounds.ts'
import { textOid } from '../types/oids.ts'
import { registerIndexMethod } from './index-method.ts'

/** Four buckets, so that scans must recheck their rows. */
const bucket = (value: unknown) => String(crc32(String(value)) % 4)
const maintained: string[] = []

registerIndexMethod({
  name: 'buckets',
  keyTypes: [textOid],
  owns: ({ method, exclusion }) => method === 'brin' && exclusion === undefined,
  writer: (index) => new TermWriter(index, (value) => [bucket(value)]),
  paths: (index, { rel, access, conditions, rows }) =>
    conditions
      .flatMap((condition) => boundsOf(rel, condition, index.info.columns[0]))
      .filter((bound) => bound.strategy === equal && !bound.list)
      .map((bound) => ({
        rows,
        cost: 0,
        startup: 0,
        ordered: false,
        build() {
          const { eval: value, uses } = compileBound(bound)
          return new IndexScan({
            ...scanOptions(rel, access, conditions),
            index,
            unique: false,
            reverse: false,
            range: {
              equals: [(x) => bucket(value(x))],
              list: -1,
              lower: undefined,
              upper: undefined,
              notNull: false,
              text: 'bucket',
              uses,
            },
          })
        },
      })),
  maintain: async (_background, _table, index) => void maintained.push(index.name),
})

const db = await open(':memory:')
after(() => db.close())

const column = async (text: string, ...values: unknown[]) =>
  (await db.query(text, values)).rows.map((row) => Object.values(row as object)[0])

for (const [table, how] of [
  ['plain', ''],
  ['online', 'concurrently'],
]) {
  test(`SQL builds, maintains and scans an index of a new method (${table} build)`, async () => {
    const long = 'x'.repeat(20_000)
    const find = (value: string) => column(`select id from ${table} where body = $1 order by id + 0`, value)
    await db.query(`create table ${table} (id int primary key, body text)`)
    await db.query(`insert into ${table} select n, 'v' || n % 10 from generate_series(1, 30) n`)
    await db.query(`create index ${how} ${table}_body on ${table} using brin (body)`)
    assert.match(
      (await column(`explain select id from ${table} where body = 'v3'`)).join(),
      /Index Scan using \w+_body.*bucket/,
    )
    assert.deepEqual(await find('v3'), [3, 13, 23])

    await db.query(`insert into ${table} values (31, $1), (32, null)`, [long])
    await db.query(`update ${table} set body = $1 where id = 3`, [long])
    await db.query(`update ${table} set id = 113 where id = 13`)
    await db.query(`delete from ${table} where id = 23`)
    assert.deepEqual(await find('v3'), [113])
    assert.deepEqual(await find(long), [3, 31])

    maintained.length = 0
    await db.query(`vacuum ${table}`)
    assert.ok(maintained.includes(`${table}_body`))
  })
}
