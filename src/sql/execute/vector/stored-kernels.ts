/** Comparisons, lengths, hashes and jsonb fields of stored bytes, which spare the decoding of each value. */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import { hashRange } from '../../functions/hash.ts'
import { readI32 } from '../../types/base-type.ts'
import { binaryVersion, storedArrayLength, storedField } from '../../types/json/stored-jsonb.ts'
import { addressOf } from '../../types/network.ts'
import { byteaOid, jsonbOid, textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Type } from '../../types/type.ts'
import type { Kernel } from './kernels.ts'
import { isUuid } from './key-codes.ts'
import { codePointsOf, isPlainText } from './stored-text.ts'
import { sameBytes } from './string-table.ts'
import { codedVector, newValues, numberVector, Vector } from './vector.ts'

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

/** @param of returns NaN for a value that the function's own code must take */
function measure(of: (slab: Slab, start: number, end: number) => number, isStored: IsStored): Kernel {
  return ({ bytes, nulls, count }, _, arena) => {
    if (bytes === undefined || !isStored(bytes.type)) return undefined
    const [{ slabs, starts, ends }, out] = [bytes, arena.numbers()]
    for (let i = 0; i < count; i++)
      if (Number.isNaN((out[i] = nulls?.[i] ? 0 : of(slabs[i], starts[i], ends[i])))) return undefined
    return numberVector('number', out, nulls, count)
  }
}

/** `->` or `->>` with a constant key. The results are stored bytes too, so a chain of them, a comparison or a group decodes nothing. */
function jsonField(resultOid: number): Kernel {
  return ({ bytes, nulls, count }, key, arena) => {
    if (bytes === undefined || !key.isConstant || key.valueAt(0) === null) return undefined
    const step = storedField(key.valueAt(0), resultOid === textOid)
    const [out, starts, ends] = [new ByteWriter(16 * count), arena.integers(), arena.integers()]
    const result = new Vector(count)
    for (let i = 0; i < count; i++) {
      const slab = bytes.slabs[i]
      const start = bytes.starts[i]
      if (!nulls?.[i] && slab.bytes[start] !== binaryVersion) return undefined
      starts[i] = out.length
      if (nulls?.[i] || !step(slab, start + 1, bytes.ends[i], out))
        (result.nulls ??= arena.flags().fill(0, 0, count))[i] = 1
      ends[i] = out.length
    }
    result.bytes = { type: builtinType(resultOid), slabs: newValues(count).fill(out.slab), starts, ends }
    return result
  }
}

/**
 * Tests the containment of stored addresses and a constant: family │ bits │ is cidr │ number of bytes │ bytes.
 * @param holds takes the mask length of the first argument minus that of the second
 */
function subnet(holds: (longer: number) => boolean): Kernel {
  return (a, b, arena) => {
    const [{ bytes, nulls, count }, constant, sign] = a.isConstant ? [b, a, -1] : [a, b, 1]
    if (bytes === undefined || !constant.isConstant || constant.valueAt(0) === null) return undefined
    const { bytes: other, bits } = addressOf(constant.valueAt(0))
    const [{ slabs, starts }, out] = [bytes, arena.numbers()]
    for (let i = 0; i < count; i++) {
      const own = slabs[i].bytes
      const at = starts[i]
      let matches = !nulls?.[i] && own[at + 3] === other.length && holds(sign * (own[at + 1] - bits))
      for (let k = 0, left = matches ? Math.min(bits, own[at + 1]) : 0; matches && left > 0; k++, left -= 8)
        matches = (own[at + 4 + k] ^ other[k]) >> Math.max(8 - left, 0) === 0
      out[i] = +matches
    }
    return numberVector('boolean', out, nulls, count)
  }
}

const jsonLength = ({ bytes }: Slab, start: number, end: number): number =>
  bytes[start] === binaryVersion ? storedArrayLength(bytes, start + 1, end) : Number.NaN

/** Of an array of one dimension. */
const itemCount = ({ bytes }: Slab, start: number): number =>
  readI32(bytes, start) === 1 ? readI32(bytes, start + 12) || Number.NaN : Number.NaN
const cardinality = measure(itemCount, ({ category }) => category === 'A')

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

const kernels: readonly (readonly [string, Kernel])[] = [
  ['texteq', comparison(tests.eq, isPlainText)],
  ['textne', comparison(tests.ne, isPlainText)],
  ['textlen', measure(codePointsOf, isPlainText)],
  ['textoctetlen', measure(byteLength, isPlainText)],
  ['byteaoctetlen', measure(byteLength, isBytea)],
  ['hashtext', measure(hash, isPlainText)],
  ['jsonb_object_field', jsonField(jsonbOid)],
  ['jsonb_object_field_text', jsonField(textOid)],
  ['jsonb_array_length', measure(jsonLength, ({ oid }) => oid === jsonbOid)],
  ['array_cardinality', cardinality],
  ['array_length', (a, b, arena) => (b.isConstant && b.valueAt(0) === 1 ? cardinality(a, b, arena) : undefined)],
  [
    'tsvector_length',
    measure(
      ({ bytes }, start) => readI32(bytes, start),
      ({ name }) => name === 'tsvector',
    ),
  ],
  ['network_sub', subnet((longer) => longer > 0)],
  ['network_subeq', subnet((longer) => longer >= 0)],
  ['network_sup', subnet((longer) => longer < 0)],
  ['network_supeq', subnet((longer) => longer <= 0)],
  ['network_overlap', subnet(() => true)],
  ['uuid_hash', measure(hash, isUuid)],
  ...Object.entries(ordered).flatMap(([prefix, isStored]) =>
    Object.entries(tests).map(([test, results]) => [prefix + test, comparison(results, isStored)] as const),
  ),
]

/** Runs a kernel on the entries of a dictionary column. */
function onEntries(kernel: Kernel): Kernel {
  return (a, b, arena) => {
    const column = a.isConstant ? b : a
    const { entries, codes, count } = column
    if (entries === undefined || column.isConstant) return kernel(a, b, arena)
    const result = kernel(a === column ? entries : a, b === column ? entries : b, arena)
    return result && codedVector(result, codes, count)
  }
}

export const storedKernels = kernels.map(([name, kernel]) => [name, onEntries(kernel)] as const)
