/** Generated joins return PostgreSQL's rows, and their plans handle about as many. main.ts compares CPU time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { needsPostgres } from '../../recovery/postgres-source.ts'
import { scaled } from '../../scale.ts'
import { Draw } from '../differential/random.ts'
import { type Join, joinOf, schemaOf, shrink, sqlOf } from './generator.ts'
import { rowsHandled, startPair } from './pair.ts'

const firstSeed = Number(process.env.SEED ?? 1)
const scale = 0.05
/** About as much work as planning a join. A scan in batches reads more rows in that time than PostgreSQL does. */
const freeRows = 2000
/** A join that handles more has a huge result. */
const mostPeerRows = 200_000

test('generated joins, with fresh and with stale statistics', needsPostgres, async () => {
  await using pair = await startPair()
  const { ours, theirs } = pair
  const failureOf = async (join: Join): Promise<string | undefined> => {
    const sql = sqlOf(join)
    const peerRows = await rowsHandled(theirs, sql).catch(() => Number.POSITIVE_INFINITY)
    if (peerRows > mostPeerRows) return undefined
    const [rows, expected] = [await ours.rows(sql), await theirs.rows(sql)]
    if (!isDeepStrictEqual(rows, expected)) return `gives ${rows} instead of ${expected}`
    const handled = await rowsHandled(ours, sql)
    return handled > 10 * (peerRows + freeRows) ? `handles ${handled} rows against ${peerRows}` : undefined
  }
  for (const seed of [firstSeed, firstSeed + 1]) {
    const schema = schemaOf(new Draw(seed), scale, seed % 2 === 0)
    await pair.load(schema)
    await theirs.rows("set statement_timeout = '500ms'")
    for (let number = 0; number < scaled(25, 500); number++) {
      const join = joinOf(new Draw(seed * 1_000_003 + number), schema)
      const failure = await failureOf(join)
      if (failure === undefined) continue
      const smallest = await shrink(join, async (smaller) => (await failureOf(smaller)) !== undefined)
      assert.fail(`SEED=${seed}: join ${number} ${failure}. Shrunk:\n${sqlOf(smallest)}`)
    }
  }
})
