import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, ROW, WAIT } from '../../../base/index.ts'
import type { EngineCursor } from '../../../storage/index.ts'
import { MergedBatch } from '../../../transaction/index.ts'
import { SharedEntries } from './shared-entries.ts'

let state = 99
const random = (bound: number) => {
  state = (Math.imul(state, 1103515245) + 12345) >>> 0
  return (state >>> 8) % bound
}

const start = Buffer.from('token')

/** Entries of rows with ascending numbers, some of which are waited for. */
function entries(rows: readonly number[]): EngineCursor {
  const batch = new MergedBatch()
  let at = 0
  return {
    batch,
    next(limit = 1024) {
      if (random(4) === 0) return WAIT
      batch.reset()
      for (; at < rows.length && batch.count < limit; at++) {
        const bytes = Buffer.alloc(start.length + 4)
        bytes.set(start)
        bytes.writeUInt32BE(rows[at], start.length)
        const slab = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) }
        batch.add(slab, 0, bytes.length, start.length, bytes.length, 1)
      }
      return batch.count > 0 ? ROW : END
    },
    seek(key) {
      const row = Buffer.from(key).readUInt32BE(start.length)
      at = rows.findIndex((r) => r >= row)
      if (at < 0) at = rows.length
    },
    ready: () => Promise.resolve(),
    close() {},
  }
}

const some = (most: number, share: number) =>
  Array.from({ length: most }, (_, i) => i).filter(() => random(share) === 0)

function found(lists: readonly (readonly number[])[]): number[] {
  const [first, ...others] = lists.map(entries)
  const cursor = new SharedEntries(
    first,
    start,
    others.map((c) => ({ cursor: c, start })),
  )
  const out: number[] = []
  for (;;) {
    const step = cursor.next(1 + random(300))
    if (step === WAIT) continue
    if (step === END) return out
    const { batch } = cursor
    for (let i = 0; i < batch.count; i++) out.push(batch.slabs[batch.slab[i]].view.getUint32(batch.valueStart[i]))
  }
}

test('what all tokens have is found, and little else', () => {
  for (let round = 0; round < 200; round++) {
    const lists = [some(3000, 1 + random(20)), some(3000, 1 + random(20)), some(3000, 1 + random(20))]
    const shared = lists[0].filter((row) => lists[1].includes(row) && lists[2].includes(row))
    const rows = found(lists)
    // A token may have been left aside.
    assert.deepEqual(
      rows.filter((row) => shared.includes(row)),
      shared,
    )
    assert.ok(rows.every((row) => lists[0].includes(row)))
    assert.equal(new Set(rows).size, rows.length)
  }
})

test('a token that spares rows is looked at to the end, one that spares none is not', () => {
  const all = some(20_000, 1)
  const few = all.filter((row) => row % 100 === 0)
  assert.deepEqual(found([all, few]), few)
  assert.equal(found([few, all]).length, few.length)
})
