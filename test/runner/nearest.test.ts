import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nearestTests } from './nearest.ts'

test('the nearest tests are those that import a file, or share its topic', () => {
  const far = ['a', 'b', 'c', 'd', 'stream/merge'].map((name) => `test/${name}.test.ts`)
  const importers = new Map([
    ['src/stream/log.ts', ['src/index.ts', 'src/stream/log.test.ts']],
    ['src/index.ts', far],
  ])
  assert.deepEqual(nearestTests('src/stream/log.ts', importers), ['src/stream/log.test.ts', far[4], far[0], far[1]])
  assert.deepEqual(nearestTests(far[0], importers), [far[0]])
  assert.deepEqual(nearestTests('tools/unused.ts', importers), [])
})
