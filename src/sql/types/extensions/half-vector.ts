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

const half = new Float16Array(1)
const halfBits = new Uint16Array(half.buffer)

/** Rounds to single precision first, as pgvector does. Returns Infinity on overflow. */
export function roundToHalf(value: number): number {
  return Math.f16round(Math.fround(value))
}

function checkedHalf(value: number, text?: string): number {
  if (!Number.isFinite(value)) throw notFinite(value, 'halfvec')
  const rounded = roundToHalf(value)
  if (Number.isFinite(rounded)) return rounded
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
    for (let separator = ','; separator === ',';) {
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
    for (let i = 0; i < value.length; i++) {
      half[0] = value[i]
      out.u16(halfBits[0])
    }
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
      halfBits[0] = (bytes[at] << 8) | bytes[at + 1]
      out[i] = half[0]
      if (!Number.isFinite(out[i])) throw notFinite(out[i], this.name)
    }
    return out
  }
}
