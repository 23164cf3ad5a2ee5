/**
 * pgvector's halfvec: a vector of IEEE 754 half-precision floats. In memory it is a Float32Array of values that halves hold
 * exactly, so it shares vector's order, distances and index.
 *
 *   binary   dimensions i16 │ 0 i16 │ one f16 each
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { expectLength } from '../base-type.ts'
import { formatFloat4 } from '../number/floats.ts'
import { allocateShared, shared } from '../shared-buffer.ts'
import { checkDimensions, FloatVectorType, notFinite } from './float-vector.ts'

const infinityBits = 0x7c00
const single = new Float32Array(1)
const singleBits = new Uint32Array(single.buffer)
/** The distance between neighbouring halves, by biased exponent. */
const steps = Float64Array.from({ length: 32 }, (_, exponent) => 2 ** (Math.max(exponent, 1) - 25))

/** Rounds to single precision, and then to the nearest half with ties to even. Node.js 22 has no Math.f16round. */
function halfBits(value: number): number {
  single[0] = value
  const sign = (singleBits[0] >>> 16) & 0x8000
  const exponent = Math.max(((singleBits[0] >>> 23) & 0xff) - 112, 1)
  if (exponent > 30) return sign | infinityBits
  // Doubles from 2^52 are integers, so the sum rounds.
  const significand = Math.abs(single[0]) / steps[exponent] + 2 ** 52 - 2 ** 52
  return sign | (((exponent - 1) << 10) + significand)
}

function halfValue(bits: number): number {
  const exponent = (bits >> 10) & 31
  const fraction = bits & 1023
  if (exponent === 31) return fraction === 0 ? Number.POSITIVE_INFINITY : Number.NaN
  return (bits & 0x8000 ? -1 : 1) * (exponent === 0 ? fraction : fraction + 1024) * steps[exponent]
}

/** Returns Infinity on overflow. */
export function roundToHalf(value: number): number {
  return halfValue(halfBits(value))
}

function checkedHalf(value: number, text?: string): number {
  if (!Number.isFinite(value)) throw notFinite(value, 'halfvec')
  const half = roundToHalf(value)
  if (Number.isFinite(half)) return half
  throw new DbError(
    'numeric_value_out_of_range',
    `"${text ?? formatFloat4(Math.fround(value))}" is out of range for type halfvec`,
  )
}

export function toHalfVector(numbers: ArrayLike<number>): Float32Array {
  checkDimensions(numbers.length, 'halfvec')
  return Float32Array.from(numbers, (value) => checkedHalf(value))
}

const element = /\s*([+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|nan|(inf(?:inity)?)))\s*([,\]])/iy

export class HalfVectorType extends FloatVectorType {
  override parse(text: string, typmod: number): Float32Array {
    const invalid = (detail?: string): DbError =>
      new DbError('invalid_text_representation', `invalid input syntax for type halfvec: "${text}"`, { detail })
    const open = text.search(/\S/)
    if (text[open] !== '[') throw invalid('Vector contents must start with "[".')
    if (/^\s*\[\s*\]/.test(text)) checkDimensions(0, this.name)
    const numbers: number[] = []
    element.lastIndex = open + 1
    for (let separator = ','; separator === ','; ) {
      const match = element.exec(text)
      if (match === null) throw invalid()
      checkDimensions(
        numbers.push(checkedHalf(match[2] ? Number.POSITIVE_INFINITY : Number(match[1]), match[1])),
        this.name,
      )
      separator = match[3]
    }
    if (text.slice(element.lastIndex).trim() !== '') throw invalid('Junk after closing right brace.')
    return this.coerce(Float32Array.from(numbers), typmod)
  }

  override encode(value: Float32Array, out: ByteWriter): void {
    out.u16(value.length)
    out.u16(0)
    for (let i = 0; i < value.length; i++) out.u16(halfBits(value[i]))
  }

  override decode(bytes: Uint8Array, start: number, end: number): Float32Array {
    const length = (bytes[start] << 8) | bytes[start + 1]
    expectLength(start, end, 4 + 2 * length)
    checkDimensions(length, this.name)
    const unused = (bytes[start + 2] << 8) | bytes[start + 3]
    if (unused !== 0) throw new DbError('data_exception', `expected unused to be 0, not ${unused}`)
    const offset = allocateShared(4 * length)
    const out = new Float32Array(shared.buffer, offset, length)
    for (let i = 0, at = start + 4; i < length; i++, at += 2) {
      out[i] = halfValue((bytes[at] << 8) | bytes[at + 1])
      if (!Number.isFinite(out[i])) throw notFinite(out[i], this.name)
    }
    return out
  }
}
