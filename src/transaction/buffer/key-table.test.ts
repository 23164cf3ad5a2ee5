import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryAccount } from '../../base/index.ts'
import { IntColumn } from './columns.ts'
import { KeyTable } from './key-table.ts'
import { Pager } from './pager.ts'

test('large tables and columns grow without one long copy, and keep their contents', (t) => {
  const count = 400_000
  const key = Buffer.alloc(24)
  const keyOf = (n: number) => key.fill(n % 251).writeUInt32BE(n)
  const typed = Object.getPrototypeOf(Uint8Array.prototype)
  const { set } = typed
  let longest = 0
  t.after(() => (typed.set = set))
  typed.set = function (source, offset) {
    longest = Math.max(longest, source.byteLength)
    set.call(this, source, offset)
  }
  const pager = new Pager({ spill: undefined, pageMemory: new MemoryAccount() })
  const [table, column] = [new KeyTable(pager), new IntColumn(pager)]
  for (let n = 0; n < count; n++) {
    keyOf(n)
    table.intern(key, 0, key.length)
    column.set(7 * n + 6, n)
  }
  assert.ok(longest < 2 << 20, `${longest} bytes at once`)
  for (let n = 0; n < count; n++) {
    keyOf(n)
    if (table.compare(n, key, 0, key.length) !== 0 || column.get(7 * n + 6) !== n) assert.fail(`entry ${n}`)
  }
})
