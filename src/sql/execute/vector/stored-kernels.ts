/** Comparisons, lengths and hashes of stored bytes, which spare the decoding of each value. */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import { hashRange } from '../../functions/hash.ts'
import { byteaOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import type { Kernel } from './kernels.ts'
import { isUuid } from './key-codes.ts'
import { codePointsOf, isPlainText } from './stored-text.ts'
import { sameBytes } from './string-table.ts'
import { numberVector } from './vector.ts'

type IsStored = (type: Type) => boolean

/** Limit: a longer constant is compared as a value, and does not enlarge the shared buffer. */
const maxComparedLength = 1024
const compared = new ByteWriter(64)

/** Returns the sign of a range's order against `compared`. */
function orderOf({ bytes }: Slab, start: number, end: number): number {
  const { buffer, length } = compared
  const shared = Math.min(length, end - start)
  let at = 0
  while (at < shared && bytes[start + at] === buffer[at]) at++
  return Math.sign(at < shared ? bytes[start + at] - buffer[at] : end - start - length)
}

/** @param results for a first argument that is less, equal and greater */
function comparison(results: readonly number[], isStored: IsStored): Kernel {
  const isEquality = results[0] === results[2]
  return (a, b, arena) => {
    const [{ bytes, nulls, count }, constant, sign] = a.isConstant ? [b, a, -1] : [a, b, 1]
    if (bytes === undefined || !isStored(bytes.type) || !constant.isConstant) return undefined
    const value: string | Uint8Array | null = constant.valueAt(0)
    if (value === null || value.length > maxComparedLength) return undefined
    compared.reset()
    bytes.type.encode(value, compared)
    const { length } = compared
    const [{ slabs, starts, ends }, { view }, out] = [bytes, compared.slab, arena.numbers()]
    if (isEquality)
      for (let i = 0; i < count; i++)
        out[i] = results[+(ends[i] - starts[i] === length && sameBytes(slabs[i].view, starts[i], ends[i], view, 0))]
    else for (let i = 0; i < count; i++) out[i] = results[1 + sign * orderOf(slabs[i], starts[i], ends[i])]
    return numberVector(results[0] < 0 ? 'number' : 'boolean', out, nulls, count)
  }
}

function measure(of: (slab: Slab, start: number, end: number) => number, isStored: IsStored): Kernel {
  return ({ bytes, nulls, count }, _, arena) => {
    if (bytes === undefined || !isStored(bytes.type)) return undefined
    const [{ slabs, starts, ends }, out] = [bytes, arena.numbers()]
    for (let i = 0; i < count; i++) out[i] = nulls?.[i] ? 0 : of(slabs[i], starts[i], ends[i])
    return numberVector('number', out, nulls, count)
  }
}

const isBytea: IsStored = ({ oid }) => oid === byteaOid
const byteLength = (_: Slab, start: number, end: number): number => end - start
const hash = ({ bytes }: Slab, start: number, end: number): number => hashRange(bytes, start, end)

const tests = {
  eq: [0, 1, 0],
  ne: [1, 0, 1],
  lt: [1, 0, 0],
  le: [1, 1, 0],
  gt: [0, 0, 1],
  ge: [0, 1, 1],
  cmp: [-1, 0, 1],
}

/** By the prefix of their comparisons: the types whose values are ordered as their stored bytes are. */
const ordered: Record<string, IsStored> = {
  uuid_: isUuid,
  bytea: isBytea,
  macaddr_: ({ oid }) => oid === 829,
  macaddr8_: ({ oid }) => oid === 774,
}

export const storedKernels: readonly (readonly [string, Kernel])[] = [
  ['texteq', comparison(tests.eq, isPlainText)],
  ['textne', comparison(tests.ne, isPlainText)],
  ['textlen', measure(codePointsOf, isPlainText)],
  ['textoctetlen', measure(byteLength, isPlainText)],
  ['byteaoctetlen', measure(byteLength, isBytea)],
  ['hashtext', measure(hash, isPlainText)],
  ['uuid_hash', measure(hash, isUuid)],
  ...Object.entries(ordered).flatMap(([prefix, isStored]) =>
    Object.entries(tests).map(([test, results]) => [prefix + test, comparison(results, isStored)] as const),
  ),
]
