/**
 * Generated queries over extreme values, in tables that mix row blocks, column blocks, the memtable and tombstones.
 * SEED=n draws other tables and queries.
 */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { after, before, type TestContext, test } from 'node:test'
import { formats, setKnobs } from '../../../src/base/index.ts'
import { StoredColumns } from '../../../src/storage/lsm/columnar/stored-columns.ts'
import { scaled } from '../../scale.ts'
import { type Answer, lattice, postgres, type Side } from './databases.ts'
import { extremeQuery, extremeRows, samples } from './extremes.ts'
import { Draw } from './random.ts'

const seed = Number(process.env.SEED ?? 1)
const queriesPerType = Number(process.env.DIFFERENTIAL_COUNT ?? scaled(20, 200))
const tiny = {
  columnBlockRows: 13,
  minColumnarEntries: 2,
  minVectorEntries: 1,
  maxBatchValueBytes: 64,
  topSortSpareRows: 2,
}
const firstUserOid = 16_384

const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: (to - from) / step }, (_, i) => from + i * step)
const shown = ({ error, types, rows }: Answer) =>
  error?.code ?? { types: types.map((oid) => Math.min(oid, firstUserOid)), rows }

let theirs: Side
before(async () => {
  theirs = await postgres()
})
after(() => theirs.close())

async function compare(
  t: TestContext,
  knobs: Partial<typeof tiny>,
  types: readonly string[],
  count: number,
): Promise<void> {
  setKnobs({ ...knobs, maxColumnarRowBytes: 1e6 })
  const directory = await mkdtempDisposable(`${tmpdir()}/lattice-extremes-`)
  const ours = await lattice(['set lattice.batch_rows = 0'], directory.path)
  t.after(async () => {
    await ours.close()
    await directory.remove()
    setKnobs()
  })
  const draw = new Draw(2 * seed + Number(knobs === tiny))
  const both = async (sql: string): Promise<void> => {
    for (const side of [ours, theirs]) assert.equal((await side.ask(sql)).error, undefined, sql.slice(0, 200))
  }
  const insert = async (ids: readonly number[]): Promise<void> => {
    for (const [i, type] of types.entries()) await both(extremeRows(draw, `t${i}`, type, ids))
  }
  await both("drop schema public cascade; create schema public; create type mood as enum ('sad', 'glad')")
  for (const [i, type] of types.entries())
    await both(`create table t${i} (id int primary key, k int, v ${type}, w ${type})`)
  const gate = ours.database.store.versionGate
  gate.version = formats.cluster.oldest
  await insert(range(0, 120, 2))
  await both('checkpoint')
  gate.version = formats.cluster.current
  await insert([...range(81, 121, 2), ...range(120, 300)])
  await both('checkpoint')
  await insert(range(300, 340))
  for (const i of types.keys())
    await both(`update t${i} set v = w where id % 23 = 0; delete from t${i} where id % 31 = 0; analyze t${i}`)

  let refused = 0
  for (const [i, type] of types.entries())
    for (let n = 0; n < count; n++) {
      const sql = extremeQuery(draw, `t${i}`, type)
      const [actual, expected] = [await ours.ask(sql), await theirs.ask(sql)]
      assert.deepEqual(
        shown(actual),
        shown(expected),
        `SEED=${seed} differs on ${type}: ${sql}\n${actual.error?.message ?? ''}`,
      )
      if (expected.error !== undefined) refused++
    }
  assert.ok(refused < (types.length * count) / 10, `${refused} queries failed on both sides`)
}

test("extreme values give PostgreSQL's results with tiny blocks and batches", (t) =>
  compare(t, tiny, Object.keys(samples), queriesPerType))

test("extreme values give PostgreSQL's results with blocks of the usual size", (t) =>
  compare(t, {}, Object.keys(samples), queriesPerType))

test('planted bug: a block understates its maximum', async (t) => {
  const { column } = StoredColumns.prototype
  t.mock.method(StoredColumns.prototype, 'column', function (this: StoredColumns, position: number) {
    const stored = column.call(this, position)
    return stored.isNumbers ? { ...stored, max: stored.min } : stored
  })
  await assert.rejects(compare(t, tiny, ['int4', 'date'], 100), /differs on/)
})
