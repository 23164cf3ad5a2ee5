/**
 * Turns the values of a key column into doubles that are equal exactly when the values are.
 *
 * A number is its own code, and so is a numeric of up to 15 digits. Any other value gets a number from a string table, and a
 * code beyond all of those.
 */
import { ByteWriter } from '../../../encoding/index.ts'
import { Numeric, trimScale } from '../../types/number/numeric.ts'
import { bpcharOid, uuidOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import type { DomainType } from '../../types/user-types.ts'
import type { Arena } from './arena.ts'
import { isPlainText } from './stored-text.ts'
import { hashOf, StringTable } from './string-table.ts'
import type { Vector } from './vector.ts'

/** Format: the code of NULL. String n has n + 2 times this, and an unknown one minus this. */
export const nullCode = 2 ** 900
const perString = 1 / nullCode
/** Limit: distinct decimals below this are distinct doubles. */
const maxCoefficient = 1e15
/** Limit: the largest power of ten that is an exact double. */
const maxScale = 22

/** Limit: a longer key gets a buffer of its own. */
const maxSharedKeyLength = 16_384

/** Estimate: comparing a value with this many others is cheaper than encoding it. */
const maxComparedValues = 8

const shared = new ByteWriter(256)

export function isUuid(type: Type): boolean {
  return type.kind === 'd' ? isUuid((type as DomainType).baseType) : type.oid === uuidOid
}

type Strings = Pick<StringTable, 'count' | 'size' | 'clear' | 'prefetch' | 'numberOf'>

/** Numbers each string by its hash, and keeps none. */
export const stringHashes: Strings = {
  count: 0,
  size: 0,
  clear: () => true,
  prefetch: () => {},
  numberOf: (slab, start, end, _adds, hash = hashOf(slab, start, end)) => hash >>> 2,
}

export class KeyCodes {
  #strings: Strings | undefined

  /** @param strings `stringHashes` if codes of unequal values may be equal too */
  constructor(strings?: Strings) {
    this.#strings = strings
  }

  get size(): number {
    return this.#strings?.size ?? 0
  }

  get stringCount(): number {
    return this.#strings?.count ?? 0
  }

  clear(): void {
    if (this.#strings?.clear() === false) this.#strings = undefined
  }

  /** Writes row i's code to `out[at + i * stride]`. @param adds otherwise new values all get the code of no known one */
  encode(vector: Vector, type: Type, adds: boolean, out: Float64Array, at: number, stride: number, arena: Arena): void {
    const { count, entries, bytes, nulls } = vector
    // The jsonb values true and 1 differ.
    if (
      vector.hasNumbers &&
      (vector.kind !== 'boolean' || type.storage === 'bool') &&
      writeNumbers(vector, out, at, stride)
    ) {
      if (nulls !== undefined) for (let i = 0; i < count; i++) if (nulls[i] !== 0) out[at + i * stride] = nullCode
    } else if (entries !== undefined) {
      const { codes } = vector
      const own = arena.numbers()
      this.encode(entries, type, adds, own, 0, 1, arena)
      for (let i = 0; i < count; i++, at += stride) out[at] = own[codes[i]]
    } else if (bytes !== undefined && (isUuid(type) || (isPlainText(type) && isPlainText(bytes.type)))) {
      const { slabs, starts, ends } = bytes
      const strings = (this.#strings ??= new StringTable())
      const isPadded = type.oid === bpcharOid
      const [hashes, trimmed] = [arena.integers(), isPadded ? arena.integers() : ends]
      for (let i = 0; i < count; i++) {
        if (isPadded)
          for (trimmed[i] = ends[i]; trimmed[i] > starts[i] && slabs[i].bytes[trimmed[i] - 1] === 0x20;) trimmed[i]--
        hashes[i] = hashOf(slabs[i], starts[i], trimmed[i])
      }
      strings.prefetch(hashes, count)
      for (let i = 0; i < count; i++, at += stride)
        out[at] = nulls?.[i] ? nullCode : stringCode(strings.numberOf(slabs[i], starts[i], trimmed[i], adds, hashes[i]))
    } else {
      const values = vector.boxed()
      // While the rows have few values, each is encoded once.
      const firstRows: number[] = []
      for (let i = 0; i < count; i++) {
        let same = i > 0 && values[i] === values[i - 1] ? i - 1 : -1
        if (firstRows.length <= maxComparedValues) {
          for (let k = 0; same < 0 && k < firstRows.length; k++)
            if (values[firstRows[k]] === values[i]) same = firstRows[k]
          if (same < 0) firstRows.push(i)
        }
        out[at + i * stride] = same < 0 ? this.codeOf(values[i], type, adds) : out[at + same * stride]
      }
    }
  }

  codeOf(value: Value, type: Type, adds: boolean): number {
    if (typeof value === 'number' && Math.abs(value) < nullCode) return value + 0
    if (value === null || value === undefined) return nullCode
    if (typeof value === 'boolean' && type.storage === 'bool') return value ? 1 : 0
    if (value instanceof Numeric) {
      const { coefficient, scale } = isShort(value) ? value : trimScale(value)
      if (typeof coefficient === 'number' && Math.abs(coefficient) < maxCoefficient && scale <= maxScale)
        return coefficient / 10 ** scale + 0
    }
    const key = isUuid(type) ? value : type.key(value)
    const out = typeof key === 'string' && key.length > maxSharedKeyLength ? new ByteWriter(key.length) : shared
    out.reset()
    if (isUuid(type)) type.encode(key, out)
    else if (typeof key === 'string') out.utf8(key)
    else if (typeof key === 'bigint' ? BigInt.asIntN(64, key) === key : Number.isSafeInteger(key)) {
      // No UTF-8 has this byte, or the next.
      out.u8(0xfe)
      out.reserve(8)
      out.slab.view.setBigInt64(out.length, BigInt(key))
      out.length += 8
    } else {
      out.u8(0xff)
      out.utf8(String(key))
    }
    return stringCode((this.#strings ??= new StringTable()).numberOf(out.slab, 0, out.length, adds))
  }
}

function isShort({ coefficient, scale }: Numeric): boolean {
  return typeof coefficient === 'number' && Math.abs(coefficient) < maxCoefficient && scale <= maxScale
}

function stringCode(number: number): number {
  return (number < 0 ? -1 : number + 2) * nullCode
}

/** The inverse of `stringCode`. */
export function stringOf(code: number): number {
  return (code * perString - 2) | 0
}

/** Returns false if some number is not its own code. */
function writeNumbers({ count, numbers, kind, scale }: Vector, out: Float64Array, at: number, stride: number): boolean {
  const limit = kind === 'decimal' ? maxCoefficient : nullCode
  if (scale > maxScale) return false
  for (let i = 0, to = at; i < count; i++, to += stride) {
    if (Math.abs(numbers[i]) >= limit) return false
    out[to] = numbers[i] + 0
  }
  const divisor = 10 ** scale
  if (scale > 0) for (let i = 0; i < count; i++, at += stride) out[at] /= divisor
  return true
}
