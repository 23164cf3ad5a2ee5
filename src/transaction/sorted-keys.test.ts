import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { type KeyWalk, SortedKeys } from './sorted-keys.ts'

function rest(walk: KeyWalk): string[] {
  const out: string[] = []
  for (; walk.key !== undefined; walk.advance()) out.push(walk.key)
  return out
}

test('walks give what was there at their start, in order and once, whatever is added between them', () => {
  const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff'), maxLength: 4 })
  const step = fc.record({
    added: fc.array(key),
    start: key,
    end: fc.option(key, { nil: undefined }),
    sought: key,
    reverse: fc.boolean(),
  })
  fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const keys = new SortedKeys()
      const model = new Set<string>()
      const walks = steps.map(({ added, start, end, reverse, sought }) => {
        for (const one of added) {
          keys.add(one)
          model.add(one)
        }
        const within = [...model].filter((k) => k >= start && (end === undefined || k < end)).sort()
        return { walk: keys.walk(start, end, reverse), expected: reverse ? within.reverse() : within, sought }
      })
      assert.deepEqual(keys.all(), [...model].sort())
      for (const { walk, expected, sought } of walks) {
        assert.deepEqual(rest(walk), expected)
        walk.seek(sought)
        assert.deepEqual(
          rest(walk),
          expected.filter((k) => k < sought === walk.reverse),
        )
      }
    }),
  )
})
