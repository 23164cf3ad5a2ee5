/**
 * Skip scans: under each value of an index's leading columns, one range of the next column is read, and the rest is
 * skipped by seeking. Where values are many, it becomes a scan of the index.
 *
 *   (DE, 1) ─► (DE, 7) (DE, 8) (DE, 9) ─► (FR, 2) ─► (FR, 7) …        second column between 7 and 8
 */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter, copyOf } from '../../../encoding/index.ts'
import { type EngineCursor, prefixEnd } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { type IndexAccess, type KeyCodec, present } from '../tables.ts'
import { KeyScan } from './key-scan.ts'

export interface KeyRange {
  readonly start: Uint8Array
  readonly end: Uint8Array
}

/** What one execution reads. */
export interface Skipping {
  /** All keys begin with it. */
  readonly prefix: Uint8Array
  /** Returns the end of the leading columns that follow the prefix at `at`. */
  leadingEnd(bytes: Uint8Array, at: number): number
  /** Returns the keys that are wanted among those that begin so. */
  rangeUnder(leading: Uint8Array): KeyRange | undefined
}

/** Returns the storage id and the first key columns, or undefined if a value is NULL. */
export function keyPrefix(
  codec: KeyCodec,
  values: readonly Value[],
  columns?: readonly number[],
): Uint8Array | undefined {
  if (values.includes(null)) return undefined
  const key = new ByteWriter(32)
  codec.start(key)
  for (const [i, value] of values.entries()) codec.write(columns?.[i] ?? i, value, key)
  return key.copy()
}

/** Returns the end of ascending key columns that begin at `start`. */
export function skipColumns(codec: KeyCodec, columns: readonly number[], bytes: Uint8Array, start: number): number {
  let at = start
  for (const column of columns) if (bytes[at++] === present) at = codec.columns[column].type.skipKey(bytes, at)
  return at
}

function isBelow(bytes: Uint8Array, start: number, end: number, key: Uint8Array): boolean {
  const length = Math.min(end - start, key.length)
  for (let i = 0; i < length; i++) if (bytes[start + i] !== key[i]) return bytes[start + i] < key[i]
  return end - start < key.length
}

export class SkipScan extends KeyScan {
  readonly #index: IndexAccess
  readonly #isPrimary: boolean
  readonly #bind: (x: Execution) => Skipping | undefined
  readonly #description: NodeDescription
  #skipping: Skipping | undefined
  #cursor: EngineCursor | undefined
  /** The wanted keys under the current leading values, and the end of all keys under them. */
  #range: KeyRange | undefined
  #groupEnd: Uint8Array | undefined
  /** Where to go on if the batch ends with an entry that is not wanted. */
  #target: Uint8Array | undefined
  #at = 0
  #count = 0
  #limit = 0

  /** @param bind returns undefined if no row can match */
  constructor(
    index: IndexAccess,
    isPrimary: boolean,
    bind: (x: Execution) => Skipping | undefined,
    description: NodeDescription,
  ) {
    super()
    this.#index = index
    this.#isPrimary = isPrimary
    this.#bind = bind
    this.#description = description
  }

  open(x: Execution): void {
    x.session.requireFilled(this.#index.descriptor)
    this.close()
  }

  next(x: Execution): Step {
    for (;;) {
      if (this.#at >= this.#count) {
        const step = this.#read(x)
        if (step !== ROW) return step
      }
      const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd } = this.#cursor!.batch
      const i = this.#at++
      const { bytes } = slabs[slab[i]]
      if (!this.#isWanted(bytes, keyStart[i], keyEnd[i])) continue
      this.bytes = bytes
      this.start = this.#isPrimary ? keyStart[i] + 4 : suffixStart(bytes, valueStart[i])
      this.end = this.#isPrimary ? keyEnd[i] : valueEnd[i]
      return ROW
    }
  }

  #isWanted(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#groupEnd === undefined || !isBelow(bytes, start, end, this.#groupEnd)) {
      const skipping = this.#skipping!
      const leading = copyOf(bytes, start, skipping.leadingEnd(bytes, start + skipping.prefix.length))
      this.#groupEnd = prefixEnd(leading)
      this.#range = skipping.rangeUnder(leading)
    }
    const range = this.#range
    if (range === undefined || !isBelow(bytes, start, end, range.end)) this.#target = this.#groupEnd
    else this.#target = isBelow(bytes, start, end, range.start) ? range.start : undefined
    return this.#target === undefined
  }

  #read(x: Execution): Step {
    if (x.spent) return YIELD
    const first = x.tx.isRemote('read') ? knobs.remoteSkipScanEntries : knobs.localSkipScanEntries
    if (this.#cursor === undefined) {
      this.#skipping = this.#bind(x)
      if (this.#skipping === undefined) return END
      const { prefix } = this.#skipping
      // The bare storage id is no entry, and no key column begins with a byte above 0xfd.
      this.#cursor = x.tx.cursor({ start: Uint8Array.of(...prefix, 0), end: Uint8Array.of(...prefix, 0xfe) })
      this.#limit = first
    } else if (this.#target !== undefined) {
      this.#cursor.seek(this.#target)
      this.#target = undefined
      this.#limit = first
    }
    const step = this.#cursor.next(this.#limit)
    if (step === WAIT) x.blocker = this.#cursor
    if (step !== ROW) return step
    this.#limit = Math.min(1024, 4 * this.#limit)
    this.#at = 0
    this.#count = this.#cursor.batch.count
    return ROW
  }

  close(): void {
    this.#cursor?.close()
    this.#cursor = this.#groupEnd = this.#target = undefined
    this.#at = this.#count = 0
  }

  describe(): NodeDescription {
    return this.#description
  }
}
