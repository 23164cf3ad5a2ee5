/** A sort with a limit reads each row once and holds little more than the rows that it will show. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, ROW, YIELD } from '../../../base/index.ts'
import { SimRandom } from '../../../testing/index.ts'
import { orderedSetCode } from '../../functions/aggregate/aggregates-ordered.ts'
import { float8Oid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { Aggregation } from '../aggregate/aggregation.ts'
import { type Execution, Operator } from '../execution.ts'
import { constantExpression, registerExpression } from '../vector/term.ts'
import { Sort } from './sort.ts'

const embedding = new Float32Array(1536)

/** Register 0 is the key, register 1 an embedding. */
class Rows extends Operator {
  readonly keys: readonly number[]
  read = 0

  constructor(keys: readonly number[]) {
    super()
    this.keys = keys
  }
  produces() {
    return [0, 1]
  }
  require() {}
  open() {
    this.read = 0
  }
  next(x: Execution) {
    if (this.read === this.keys.length) return END
    x.r[0] = this.keys[this.read++]
    x.r[1] = embedding
    return ROW
  }
  close() {}
  describe() {
    return { name: 'Rows' }
  }
}

test('only the first rows are kept', () => {
  const random = new SimRandom('sort')
  for (const [limit, offset] of [
    [0, 0],
    [1, 0],
    [5, 3],
    [400, 0],
  ]) {
    const input = new Rows(Array.from({ length: 20_000 }, () => random.below(5000)))
    const key = { register: 0, type: builtinType(float8Oid), descending: false, nullsFirst: false, text: 'd' }
    const sort = new Sort(
      input,
      [key],
      () => undefined,
      () => limit,
      () => offset,
    )
    let held = 0
    let most = 0
    const x = {
      r: [],
      spent: false,
      pace: 1024,
      tick: () => false,
      session: { cachedSettings: { workMemory: 1 << 22 } },
      grow(bytes: number) {
        held += bytes
        most = Math.max(most, held)
      },
      shrink(bytes: number) {
        held -= bytes
      },
    } as unknown as Execution
    sort.require(new Set([0, 1]))
    sort.open(x)
    const shown: number[] = []
    while (sort.next(x) === ROW) shown.push(x.r[0])
    assert.equal(input.read, 20_000)
    assert.deepEqual(shown, input.keys.toSorted((a, b) => a - b).slice(0, limit + offset))
    assert.ok(most < 2 * (limit + offset) * 6300 + (1 << 21), `${most} bytes for ${limit} rows`)
    sort.close(x)
    assert.equal(held, 0)
  }
})

test('a large limit and an ordered aggregate sort in slices', () => {
  const keys = Array.from({ length: 40_000 }, (_, i) => (i * 7919) % 40_000)
  let compared = 0
  const compare = (a: number, b: number) => {
    compared++
    return a - b
  }
  const order = [{ register: 0, type: { compare } as never, descending: false, nullsFirst: false, text: 'd' }]
  const least = {
    code: orderedSetCode['percentile_disc(float8,anyelement)'],
    site: { argTypes: [] },
    args: [constantExpression(0)],
    direct: 1,
    order,
    orderArgs: [registerExpression(0)],
    output: 2,
    uses: [0],
  }
  const grouping = { keys: [], calls: [least], sets: [{ keys: [] }], groupingRegisters: [], carried: [] }
  for (const operator of [
    new Sort(
      new Rows(keys),
      order,
      () => undefined,
      () => 19_000,
    ),
    new Aggregation(new Rows(keys), grouping as never),
  ]) {
    const x = {
      r: [],
      spent: true,
      pace: 1024,
      session: { cachedSettings: {} },
      tick: () => false,
      grow() {},
      shrink() {},
    } as unknown as Execution
    operator.require(new Set([0]))
    operator.open(x)
    for (let more = true; more; compared = 0) {
      more = operator.next(x) === YIELD
      assert.ok(compared < 150_000, `${compared} comparisons at one go`)
    }
    assert.equal(x.r[operator instanceof Sort ? 0 : 2], 0)
  }
})
