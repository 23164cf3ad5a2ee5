/** `pg_snapshot` and `txid_snapshot`, whose values are their text: `xmin:xmax:open,open,…`. */

import { DbError, getU32 } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import { canonical, writeI64 } from './base-type.ts'
import { OpaqueType } from './catalog-types.ts'
import type { TypeContext } from './type.ts'

type Id = number | bigint

/** Invariant: xmin <= each open id < xmax. Ids are numbers where that is exact. */
export interface IdSnapshot {
  readonly xmin: Id
  readonly xmax: Id
  readonly open: readonly Id[]
}

const idLimit = 2n ** 64n

export function parseSnapshot(text: string): IdSnapshot {
  let at = 0
  const id = (): Id => {
    const start = at
    let value = 0
    for (; at < text.length && text[at] !== ':' && text[at] !== ','; at++)
      value = 10 * value + text.charCodeAt(at) - 0x30
    return at++ - start <= 15 ? value : canonical(BigInt(text.slice(start, at - 1)))
  }
  if (/^\d{1,20}:\d{1,20}:(\d{1,20}(,|$))*$/.test(text)) {
    const xmin = id()
    const xmax = id()
    const open: Id[] = []
    let isValid = xmin > 0 && xmin <= xmax && (typeof xmax === 'number' || xmax < idLimit)
    for (let last = xmin; isValid && at < text.length;) {
      const next = id()
      isValid = next >= last && next < xmax
      if (open.length === 0 || next !== last) open.push((last = next))
    }
    if (isValid) return { xmin, xmax, open }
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
    for (const id of [xmin, xmax, ...open]) writeI64(typeof id === 'number' ? id : BigInt.asIntN(64, id), out)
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
