/** Index scans that produce row keys instead of rows. keyed-scan.ts fetches the rows. */
import { END, ROW, type Step } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { EntryBatch } from '../../../storage/index.ts'
import { keyText } from '../../../transaction/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { IndexScan } from './index-scan.ts'

/** Each ROW sets the fields to the suffix of a row's key, valid until the next call. No row comes twice. */
export abstract class KeyScan extends Operator {
  bytes: Uint8Array = new Uint8Array(0)
  start = 0
  end = 0

  produces(): readonly number[] {
    return []
  }

  require(): void {}

  protected select(keys: RowKeys, i: number): Step {
    this.bytes = keys.bytes
    this.start = keys.startOf(i)
    this.end = keys.startOf(i + 1)
    return ROW
  }
}

export function keyScanDescription(index: string, condition: string): NodeDescription {
  return { name: 'Index Key Scan', index, details: [['Index Cond', condition]] }
}

/** A list of row key suffixes in one buffer. */
export class RowKeys {
  count = 0
  readonly #buffer = new ByteWriter(256)
  readonly #starts: number[] = [0]

  get bytes(): Uint8Array {
    return this.#buffer.buffer
  }

  startOf(i: number): number {
    return this.#starts[i]
  }

  add(bytes: Uint8Array, start: number, end: number): void {
    this.#buffer.range(bytes, start, end)
    this.#starts[++this.count] = this.#buffer.length
  }

  clear(): void {
    this.#buffer.reset()
    this.count = 0
  }
}

/** Returns a new array, because the transaction keeps the keys that it reads. */
export function rowKeyOf(storage: number, bytes: Uint8Array, start: number, end: number): Uint8Array {
  const key = new Uint8Array(4 + end - start)
  for (let i = 0; i < 4; i++) key[i] = storage >>> (24 - 8 * i)
  for (let i = start; i < end; i++) key[4 + i - start] = bytes[i]
  return key
}

/** The row keys in key ranges of one secondary index. */
export class RangeKeyScan extends KeyScan {
  readonly #scans: readonly IndexScan[]
  /** Set if a row may have several entries in the ranges. */
  readonly #seen: Set<string> | undefined
  #memory = 0
  #scan = 0
  #batch: EntryBatch | undefined
  #at = 0

  constructor(scans: readonly IndexScan[], repeats: boolean) {
    super()
    this.#scans = scans
    this.#seen = repeats ? new Set() : undefined
  }

  open(x: Execution): void {
    this.close(x)
    for (const scan of this.#scans) scan.open(x)
    this.#scan = 0
  }

  next(x: Execution): Step {
    while (this.#scan < this.#scans.length) {
      const batch = this.#batch
      if (batch !== undefined && this.#at < batch.count) {
        const i = this.#at++
        this.bytes = batch.slabs[batch.slab[i]].bytes
        this.start = batch.valueStart[i]
        this.end = batch.valueEnd[i]
        if (this.#isNew(x)) return ROW
        continue
      }
      this.#batch = undefined
      this.#at = 0
      const scan = this.#scans[this.#scan]
      const step = scan.fill(x)
      if (step === ROW) this.#batch = scan.batch
      else if (step === END) this.#scan++
      else return step
    }
    return END
  }

  #isNew(x: Execution): boolean {
    if (this.#seen === undefined) return true
    const key = keyText(this.bytes, this.start, this.end)
    if (this.#seen.has(key)) return false
    this.#seen.add(key)
    this.#memory += 64 + key.length
    x.grow(64 + key.length)
    return true
  }

  close(x: Execution): void {
    for (const scan of this.#scans) scan.close()
    this.#batch = undefined
    this.#seen?.clear()
    x.shrink(this.#memory)
    this.#memory = 0
  }

  describe(): NodeDescription {
    const { index, range } = this.#scans[0].options
    return keyScanDescription(index!.descriptor.name, range.text!)
  }
}
