/** Index scans that produce row keys instead of rows. keyed-scan.ts fetches the rows. */

import { END, ROW, type Step } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { EntryBatch } from '../../../storage/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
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
  #scan = 0
  #batch: EntryBatch | undefined
  #at = 0

  constructor(scans: readonly IndexScan[]) {
    super()
    this.#scans = scans
  }

  protected override pipelinedInputs(): readonly Operator[] {
    return this.#scans
  }

  open(x: Execution): void {
    this.close()
    for (const scan of this.#scans) scan.open(x)
    this.#scan = 0
  }

  next(x: Execution): Step {
    while (this.#scan < this.#scans.length) {
      const batch = this.#batch
      if (batch !== undefined && this.#at < batch.count) {
        const i = this.#at++
        this.bytes = batch.slabs[batch.slab[i]].bytes
        this.start = suffixStart(this.bytes, batch.valueStart[i])
        this.end = batch.valueEnd[i]
        return ROW
      }
      this.#batch = undefined
      this.#at = 0
      const scan = this.#scans[this.#scan]
      const step = scan.fillEntries(x)
      if (step === ROW) this.#batch = scan.entries
      else if (step === END) this.#scan++
      else return step
    }
    return END
  }

  close(): void {
    for (const scan of this.#scans) scan.close()
    this.#batch = undefined
  }

  describe(): NodeDescription {
    const { index, range } = this.#scans[0].options
    return keyScanDescription(index!.descriptor.name, range.text!)
  }
}
