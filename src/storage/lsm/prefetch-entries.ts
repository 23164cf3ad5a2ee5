/**
 * Group prefetching (Chen et al., 2004) for point reads. One read is a chain of misses in the processor's caches: block, key
 * words, directory, entry. Taking each step for a group of keys in one short loop lets the processor overlap the misses.
 */
import { knobs } from '../../base/index.ts'
import { firstEndingAfter, SearchKey } from './order.ts'
import type { Run } from './run.ts'
import type { Version } from './version.ts'

const groupKeys = 64
const maxTies = 4

const wanted = Array.from({ length: groupKeys }, () => new SearchKey())
const blocks: (Run | undefined)[] = wanted.map(() => undefined)
const places = new Int32Array(groupKeys)
/** Loaded values go here, or the compiler would drop the loads. */
const sink = new Float64Array(groupKeys)

/** Touches the keys' entries in the oldest sorted run, which has most of them, as far as its blocks are cached. */
export function prefetchEntries(version: Version, keys: readonly Uint8Array[], from: number, to: number): boolean {
  wanted[0].set(keys[from])
  const tables = version.runs.of(wanted[0].view.getUint32(0)).at(-1)
  if (tables === undefined || tables[0].file.index.count < knobs.minPrefetchedTableBlocks) return false
  let count = 0
  let previous: Run | undefined
  for (let i = from; i < to && count < groupKeys; i++) {
    const key = wanted[count]
    key.set(keys[i])
    const { file } = tables[Math.min(tables.length - 1, firstEndingAfter(tables, key.view, 0, key.length))]
    const block = file.slots[file.blockOf(key.view, 0, key.length, Number.MAX_SAFE_INTEGER)]
    // The processor prefetches neighbouring rows by itself.
    if (block === previous && i === from + 1) break
    previous = block
    if (block !== undefined) blocks[count++] = block
  }
  touch(count)
  blocks.fill(undefined, 0, count)
  return count > 1
}

function touch(all: number): void {
  let count = 0
  for (let i = 0; i < all; i++) sink[i] = blocks[i]!.directory
  for (let i = 0; i < all; i++) {
    const block = blocks[i]!
    if (block.directory === 0 || block.words === undefined) continue
    places[count] = Math.max(0, block.interpolate(wanted[i].view, 0, wanted[i].length))
    const key = wanted[i]
    wanted[i] = wanted[count]
    wanted[count] = key
    blocks[i] = undefined
    blocks[count++] = block
  }
  for (let i = 0; i < count; i++) sink[i] = blocks[i]!.view.byteLength + blocks[i]!.words!.length
  for (let i = 0; i < count; i++) if (!blocks[i]!.isEvenlySpaced) sink[i] = blocks[i]!.words![places[i]]
  for (let i = 0; i < count; i++)
    if (!blocks[i]!.isEvenlySpaced) places[i] = blocks[i]!.firstWithWord(wanted[i].view, 0, wanted[i].length, places[i])
  for (let i = 0; i < count; i++) {
    const block = blocks[i]!
    sink[i] = block.timestampOf(places[i]) + block.infoOf(places[i]) + block.startOf(places[i])
  }
  for (let i = 0; i < count; i++) {
    const block = blocks[i]!
    const { view, words } = block
    let at = places[i]
    let sum = view.getUint8(Math.min(block.startOf(at) + 64, block.directory))
    // Composite keys often tie in their words.
    const end = block.isEvenlySpaced ? at + 1 : Math.min(block.count, at + maxTies)
    do sum += view.getUint8(block.startOf(at))
    while (++at < end && words![at] === words![at - 1])
    sink[i] = sum
  }
}
