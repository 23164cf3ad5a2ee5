/**
 * The blocks of one storage id within an SSTable that has several. Their first keys share a longer prefix than the file's
 * do, so the key words after that prefix tell the blocks apart, where the file's own words all tie.
 */
import { knobs } from '../../../base/index.ts'
import { storageIdBytes } from '../key-counts.ts'
import { commonPrefix, keyWord } from '../order.ts'

export interface BlockSection {
  readonly first: number
  readonly last: number
  readonly prefix: number
  /** By block number in the file. */
  readonly words: Uint32Array
}

/** @param keyStart where each block's first key begins in `view`, and where the last one ends */
export function blockSections(view: DataView, keyStart: Uint32Array): Map<number, BlockSection> | undefined {
  const count = keyStart.length - 1
  const lengthOf = (block: number): number => keyStart[block + 1] - keyStart[block]
  const storageOf = (block: number): number => (lengthOf(block) < storageIdBytes ? -1 : view.getUint32(keyStart[block]))
  if (count < knobs.minSectionBlocks || storageOf(0) === storageOf(count - 1)) return undefined
  const sections = new Map<number, BlockSection>()
  const words = new Uint32Array(count)
  for (let first = 0, last = 0; first < count; first = ++last) {
    const storage = storageOf(first)
    while (last + 1 < count && storageOf(last + 1) === storage) last++
    if (storage < 0 || last - first + 1 < knobs.minSectionBlocks) continue
    const prefix = commonPrefix(view, keyStart[first], lengthOf(first), view, keyStart[last], lengthOf(last))
    for (let block = first; block <= last; block++)
      words[block] = keyWord(view, keyStart[block], lengthOf(block), prefix)
    sections.set(storage, { first, last, prefix, words })
  }
  return sections.size === 0 ? undefined : sections
}
