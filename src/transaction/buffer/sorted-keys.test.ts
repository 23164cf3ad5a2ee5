import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { KeyTable } from './key-table.ts'
import { textKey } from './key-text.ts'
import { fullRun, type KeyWalk, SortedKeys } from './sorted-keys.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

function rest(walk: KeyWalk): string[] {
  const out: string[] = []
  for (; walk.id >= 0; walk.advance()) out.push(Buffer.from(walk.keys.copy(walk.id)).toString('latin1'))
  return out
}

test('walks give what was there at their start, in order and once, whatever is added between them', async () => {
  const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff'), maxLength: 4 })
  const step = fc.record({
    added: fc.array(key),
    start: key,
    end: fc.option(key, { nil: undefined }),
    sought: key,
    reverse: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const table = new KeyTable()
      const keys = new SortedKeys(table)
      const model = new Set<string>()
      const walks = steps.map(({ added, start, end, reverse, sought }) => {
        for (const one of added) {
          table.intern(textKey(one), 0, one.length)
          model.add(one)
        }
        const within = [...model].filter((k) => k >= start && (end === undefined || k < end)).sort()
        return {
          walk: keys.walk(textKey(start), end === undefined ? undefined : textKey(end), reverse),
          expected: reverse ? within.reverse() : within,
          sought,
        }
      })
      assert.deepEqual(rest(keys.walk(undefined, undefined, false)), [...model].sort())
      for (const { walk, expected, sought } of walks) {
        assert.deepEqual(rest(walk), expected)
        walk.seek(textKey(sought))
        assert.deepEqual(
          rest(walk),
          expected.filter((k) => k < sought === walk.direction < 0),
        )
      }
    }),
  )
})

test('a large run is sorted with few comparisons, whatever its keys share', (t) => {
  for (const prefix of ['', 'shared'.repeat(30)]) {
    const table = new KeyTable()
    const texts = Array.from({ length: 5000 }, (_, i) => `${i % 3}${prefix}${(i * 7919) % 100_003}`)
    for (const text of texts) table.intern(textKey(text), 0, text.length)
    const compare = t.mock.method(table, 'compareIds')
    const keys = new SortedKeys(table)
    keys.seal()
    assert.ok(compare.mock.callCount() < 3 * texts.length, `${compare.mock.callCount()} comparisons`)
    assert.deepEqual(rest(keys.walk(undefined, undefined, false)), texts.sort())
  }
})

test('short walks between writes cost no more as large runs accumulate', (t) => {
  const table = new KeyTable()
  const keys = new SortedKeys(table)
  const texts = Array.from({ length: 16 * fullRun }, (_, i) => String(1e7 + ((i * 7919) % 1_000_003)))
  for (const [i, text] of texts.entries()) {
    table.intern(textKey(text), 0, text.length)
    if ((i + 1) % fullRun === 0) keys.seal()
  }
  const find = (text: string): string[] => rest(keys.walk(textKey(text), textKey(`${text}\0`), false))
  const early = keys.walk(undefined, undefined, false)
  const merged = t.mock.method(table, 'compareIds').mock
  find(texts[0])
  assert.ok(merged.callCount() < 2000, `${merged.callCount()} comparisons in one walk`)
  merged.restore()
  for (const text of texts.slice(0, 2500)) assert.deepEqual(find(text), [text])
  const compared = t.mock.method(table, 'compare').mock
  find(texts[5000])
  assert.ok(compared.callCount() < 70, `${compared.callCount()} comparisons`)
  compared.restore()
  texts.sort()
  for (const walk of [early, keys.walk(undefined, undefined, false)]) assert.deepEqual(rest(walk), texts)
})
