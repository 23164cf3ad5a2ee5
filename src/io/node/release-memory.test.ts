import assert from 'node:assert/strict'
import { test } from 'node:test'
import { executableRanges } from './release-memory.ts'

test("only the executable's own unchanged pages are unmapped", () => {
  const smaps = [
    ['1000-2000 r--p', '/opt/my node', 0],
    ['2000-5000 r-xp', '/opt/my node', 0],
    ['5000-8000 r--p', '/opt/my node', 0],
    ['8000-9000 r--p', '/opt/my node', 4],
    ['9000-a000 rw-p', '/opt/my node', 0],
    ['a000-b000 r--p', '', 0],
    ['c000-d000 r-xp', '/opt/my node', 0],
    ['d000-e000 r--p', '/lib/libc.so.6', 0],
  ].map(([range, path, anonymous]) => `${range} 00000000 fe:00 53   ${path}\nRss: 4 kB\nAnonymous:   ${anonymous} kB\n`)
  assert.deepEqual(executableRanges(smaps.join(''), '/opt/my node'), {
    constants: [
      [0x1000n, 0x2000n],
      [0x5000n, 0x8000n],
    ],
    code: [[0x2000n, 0x5000n]],
  })
})
