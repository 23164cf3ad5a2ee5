/** `pg_snapshot` and `txid_snapshot`, whose values are their text: `xmin:xmax:open,open,…`. */

import { DbError, getU32 } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import { OpaqueType } from './catalog-types.ts'
import type { TypeContext } from './type.ts'

/** Invariant: xmin <= each open id < xmax. */
export interface IdSnapshot {
  readonly xmin: bigint
  readonly xmax: bigint
  readonly open: readonly bigint[]
}

export function parseSnapshot(text: string): IdSnapshot {
  if (/^\d{1,20}:\d{1,20}:(\d{1,20}(,|$))*$/.test(text)) {
    const [xmin, xmax, ...open] = text.match(/\d+/g)!.map(BigInt)
    if (
      xmin > 0n &&
      xmin <= xmax &&
      xmax < 2n ** 64n &&
      open.every((id, i) => id >= (open[i - 1] ?? xmin) && id < xmax)
    )
      return { xmin, xmax, open: [...new Set(open)] }
  }
  throw new DbError('invalid_text_representation', `invalid input syntax for type pg_snapshot: "${text}"`)
}

export class SnapshotType extends OpaqueType {
  override parse(text: string): string {
    const { xmin, xmax, open } = parseSnapshot(text)
    return `${xmin}:${xmax}:${open}`
  }

  /** Rows hold the text. The protocol has a u32 count of open ids, and then each number as a u64. */
  override encode(value: string, out: ByteWriter, isSent = false): void {
    if (!isSent) return super.encode(value, out)
    const { xmin, xmax, open } = parseSnapshot(value)
    out.u32(open.length)
    for (const id of [xmin, xmax, ...open]) out.raw(Buffer.from(id.toString(16).padStart(16, '0'), 'hex'))
  }

  override decode(bytes: Uint8Array, start: number, end: number, context?: TypeContext): string {
    if (end === start || bytes[start] !== 0) {
      const text = super.decode(bytes, start, end)
      // Earlier releases stored any text.
      return context === undefined ? text : this.parse(text)
    }
    if (end - start < 20 || end - start !== 20 + 8 * getU32(bytes, start))
      throw new DbError('invalid_binary_representation', 'invalid external pg_snapshot data')
    const numbers = Buffer.from(bytes.subarray(start + 4, end))
      .toString('hex')
      .match(/.{1,16}/g)!
    const [xmin, xmax, ...open] = numbers.map((hex) => BigInt(`0x${hex}`))
    return this.parse(`${xmin}:${xmax}:${open}`)
  }
}
