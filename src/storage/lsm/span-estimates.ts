/** Sizes of key spans, from memtables and the metadata of SSTables. `Engine` describes the results. */
import type { Span } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import type { MemtableTree } from './memtable/memtable-tree.ts'
import { boundView, SearchKey } from './order.ts'
import type { Version } from './version.ts'

/** Of each memtable and level. */
const samplesPerPart = 64

function searchKey(key: Uint8Array): SearchKey {
  const found = new SearchKey()
  found.set(key)
  return found
}

export function estimateSpan(
  memtables: readonly MemtableTree[],
  version: Version,
  span: Span,
): { bytes: number; entries: number } {
  const [start, end] = [searchKey(span.start), span.end && boundView(span.end)]
  const sum = { bytes: 0, entries: 0 }
  const add = ({ bytes, entries }: typeof sum): void => {
    sum.bytes += bytes
    sum.entries += entries
  }
  for (const memtable of memtables) add(memtable.measure(start, end))
  for (const tables of version.levels) for (const table of tables) add(table.estimate(span))
  return sum
}

export function estimateLiveKeys(memtables: readonly MemtableTree[], version: Version, span: Span): number {
  const start = searchKey(span.start)
  const storage = start.view.getUint32(0)
  let keys = 0
  for (const memtable of memtables)
    keys += memtable.liveKeys(storage) ?? memtable.measure(start, span.end && boundView(span.end)).entries
  for (const tables of version.levels) for (const table of tables) keys += table.liveKeys(storage, span)
  return keys
}

export function splitKeys(
  memtables: readonly MemtableTree[],
  version: Version,
  span: Span,
  parts: number,
): Uint8Array[] {
  const [start, end] = [boundView(span.start), boundView(span.end!)]
  const spacing = estimateSpan(memtables, version, span).entries / (parts * samplesPerPart)
  const samples: { readonly key: Uint8Array; entries: number }[] = []
  let last: (typeof samples)[number] | undefined
  const add = (bytes: Uint8Array, keyStart: number, keyLength: number, entries: number): void => {
    if (last === undefined || last.entries >= spacing)
      samples.push((last = { key: Uint8Array.from(bytes.subarray(keyStart, keyStart + keyLength)), entries: 0 }))
    last.entries += entries
  }
  for (const memtable of memtables) {
    last = undefined
    memtable.sample(start, end, (keyStart, keyLength, entries) => add(memtable.bytes, keyStart, keyLength, entries))
  }
  for (const { file } of version.levels.flat().filter((table) => table.overlaps(span))) {
    const { bytes, keyStart, entries, count } = file.index
    last = undefined
    let block = file.blockOf(start.view, 0, start.length, Number.MAX_SAFE_INTEGER)
    for (; block < count && file.compareFirst(block, end.view, 0, end.length) < 0; block++)
      add(bytes, keyStart[block], keyStart[block + 1] - keyStart[block], entries[block])
  }
  const share = samples.reduce((sum, { entries }) => sum + entries, 0) / parts
  const keys: Uint8Array[] = []
  let before = 0
  for (const { key, entries } of samples.sort((a, b) => compareKeys(a.key, b.key))) {
    const isDue = keys.length < parts - 1 && before >= share * (keys.length + 1)
    if (isDue && compareKeys(key, keys.at(-1) ?? span.start) > 0) keys.push(key)
    before += entries
  }
  return keys
}
