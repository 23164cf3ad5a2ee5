/**
 * Turns a memtable into a table: a pure job for a worker, which reads the arena where it is.
 *
 * Not here: writing the file and the manifest (../lsm-engine.ts).
 */
import type { Timestamp } from '../../../base/index.ts'
import type { CpuJob, Pause } from '../../../io/index.ts'
import type { Span } from '../../engine.ts'
import { compareKeys } from '../../key-order.ts'
import { lengthMask, slotsAt } from '../memtable/memtable-tree.ts'
import { compareAt } from '../order.ts'
import { deletionBit } from '../run.ts'
import { TableBuilder, type TableFormat, type TableImage } from '../sstable/table-builder.ts'
import { Collector } from './collector.ts'

export interface FlushInput {
  readonly arena: SharedArrayBuffer
  readonly firstLeaf: number
  /** Where the table is put together. */
  readonly room: SharedArrayBuffer
  readonly file: number
  readonly format: TableFormat
  readonly threshold: Timestamp
  /** Spans whose values are left out. */
  readonly discarded: readonly Span[]
}

/** The table, or undefined when nothing is worth keeping. */
export function flushJob(input: FlushInput, pause: Pause): TableImage | undefined {
  const bytes = new Uint8Array(input.arena)
  const view = new DataView(input.arena)
  const words = new Uint32Array(input.arena)
  const doubles = new Float64Array(input.arena)
  const builder = new TableBuilder(input.file, input.format, Buffer.from(input.room))
  const collector = new Collector(builder, input.threshold, false)
  const isDiscarded = input.discarded.length > 0 ? inSpans(input.discarded, view) : undefined
  for (let leaf = input.firstLeaf; leaf !== 0; leaf = words[leaf + 2]) {
    pause()
    const count = words[leaf]
    for (let i = 0; i < count; i++) {
      const header = words[leaf + slotsAt + i]
      const at32 = header >>> 2
      const start = words[at32 + 2]
      const mark = words[at32 + 3]
      const length = mark & lengthMask
      const value = words[at32 + 4]
      // A newest deletion stays, because it may cover a version in an older SSTable.
      if (isDiscarded?.(start, length) && (value !== 0 || mark !== length)) continue
      const end = start + length + (value === 0 ? 0 : value - 1)
      const info = length | (value === 0 ? deletionBit : 0)
      collector.add(bytes, view, start, end, info, doubles[header >>> 3], mark !== length)
    }
  }
  return builder.entries === 0 ? undefined : builder.finish()
}

/** Returns a test of whether a key in `view` lies in one of the spans. Keys must be tested in ascending order. */
function inSpans(spans: readonly Span[], view: DataView): (start: number, length: number) => boolean {
  const viewOf = (key: Uint8Array): DataView => new DataView(key.buffer, key.byteOffset, key.length)
  const left = spans
    .toSorted((a, b) => compareKeys(b.start, a.start))
    .map(({ start, end }) => ({ low: viewOf(start), high: end && viewOf(end) }))
  return (start, length) => {
    for (; left.length > 0; left.pop()) {
      const { low, high } = left[left.length - 1]
      if (high === undefined || compareAt(view, start, length, high, 0, high.byteLength) < 0)
        return compareAt(view, start, length, low, 0, low.byteLength) >= 0
    }
    return false
  }
}

export const flushMemtable: CpuJob<FlushInput, TableImage | undefined> = {
  module: import.meta.url,
  name: 'flushJob',
  run: flushJob,
}
