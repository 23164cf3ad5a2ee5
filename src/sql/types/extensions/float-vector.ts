/**
 * vector and vector(n), of the extension of that name (pgvector): up to 16000 finite floats of single precision, kept as a
 * Float32Array. The modifier is the number of dimensions.
 *
 *   text     [1,2.5,-3]
 *   binary   dimensions i16 │ 0 i16 │ one f32 each
 *   key      01, one f32 that sorts; …; 00
 *
 * Not here: distances, arithmetic, casts (functions/extensions/float-vector.ts); int2vector and oidvector (array.ts).
 */
import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType } from '../base-type.ts'
import { formatFloat4, parseFloatText } from '../number/floats.ts'
import { copyToShared, shared } from '../shared-buffer.ts'
import type { TypeContext } from '../type.ts'

export const maxDimensions = 16_000

/** Raises data_exception for a number of dimensions that a column does not take. */
export function expectDimensions(typmod: number, dimensions: number): void {
  if (typmod !== -1 && typmod !== dimensions)
    throw new DbError('data_exception', `expected ${typmod} dimensions, not ${dimensions}`)
}

/** Raises program_limit_exceeded, data_exception. */
export function checkDimensions(dimensions: number, name = 'vector'): void {
  if (dimensions < 1) throw new DbError('data_exception', `${name} must have at least 1 dimension`)
  if (dimensions > maxDimensions)
    throw new DbError('program_limit_exceeded', `${name} cannot have more than ${maxDimensions} dimensions`)
}

/** Of numbers that singles may not hold. */
export function toVector(numbers: ArrayLike<number>): Float32Array {
  checkDimensions(numbers.length)
  const out = new Float32Array(numbers.length)
  for (let i = 0; i < out.length; i++) {
    out[i] = numbers[i]
    if (!Number.isFinite(out[i])) throw notFinite(out[i])
  }
  return out
}

export function notFinite(value: number, name = 'vector'): DbError {
  return new DbError('data_exception', `${Number.isNaN(value) ? 'NaN' : 'infinite value'} not allowed in ${name}`)
}

function malformed(text: string, detail?: string): DbError {
  return new DbError('invalid_text_representation', `malformed vector literal: "${text}"`, { detail })
}

/** What Number() reads as decimal numbers, if it reads them. */
const decimals = /^[\d\s,.eE+-]*$/

function parseElement(element: string, plain: boolean, text: string): number {
  const value = plain || decimals.test(element) ? Number(element) : Number.NaN
  if (element.trim() !== '' && !Number.isNaN(value)) return value
  if (/^\s*[+-]?(nan|inf(inity)?|0x.+)\s*$/i.test(element)) return parseFloatText(element, false)
  throw new DbError('invalid_text_representation', `invalid input syntax for type vector: "${text}"`)
}

const { swap32 } = Buffer.prototype
const scratch = new DataView(new ArrayBuffer(4))

export class FloatVectorType extends BaseType {
  parse(text: string, typmod: number): Float32Array {
    const open = text.search(/\S/)
    if (text[open] !== '[') throw malformed(text, 'Vector contents must start with "[".')
    const close = text.indexOf(']', open)
    const body = close < 0 ? text.slice(open + 1).replace(/,$/, '') : text.slice(open + 1, close)
    if (body.includes(',,')) throw malformed(text)
    const plain = decimals.test(body)
    const numbers = body === '' ? [] : body.split(',').map((element) => parseElement(element, plain, text))
    if (close < 0) throw malformed(text, 'Unexpected end of input.')
    if (text.slice(close + 1).trim() !== '') throw malformed(text, 'Junk after closing right brace.')
    return this.coerce(toVector(numbers), typmod)
  }

  format(value: Float32Array): string {
    let out = '['
    for (let i = 0; i < value.length; i++) out += (i === 0 ? '' : ',') + formatFloat4(value[i])
    return `${out}]`
  }

  override coerce(value: Float32Array, typmod: number): Float32Array {
    expectDimensions(typmod, value.length)
    return value
  }

  encode(value: Float32Array, out: ByteWriter): void {
    out.u16(value.length)
    out.u16(0)
    for (let i = 0; i < value.length; i++) out.f32(value[i])
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): Float32Array {
    const length = (bytes[start] << 8) | bytes[start + 1]
    if (end - start < 4 || end - start < 4 + 4 * length)
      throw new DbError('protocol_violation', 'insufficient data left in message')
    if (end - start > 4 + 4 * length) throw new DbError('invalid_binary_representation', 'incorrect binary data format')
    checkDimensions(length)
    const unused = (bytes[start + 2] << 8) | bytes[start + 3]
    if (unused !== 0) throw new DbError('data_exception', `expected unused to be 0, not ${unused}`)
    const at = copyToShared(bytes, start + 4, end)
    swap32.call(new Uint8Array(shared.buffer, at, 4 * length))
    const out = new Float32Array(shared.buffer, at, length)
    if (client !== undefined) for (const value of out) if (!Number.isFinite(value)) throw notFinite(value)
    return out
  }

  /** Number by number; what another one begins with comes before it. */
  override compare(a: Float32Array, b: Float32Array): number {
    const length = Math.min(a.length, b.length)
    for (let i = 0; i < length; i++) if (a[i] !== b[i]) return a[i] < b[i] ? -1 : 1
    return a.length - b.length
  }

  override key(value: Float32Array): string {
    return value.join()
  }

  override encodeKey(value: Float32Array, out: ByteWriter): void {
    for (let i = 0; i < value.length; i++) {
      // There are two zeros, which are equal.
      scratch.setFloat32(0, value[i] + 0)
      const bits = scratch.getInt32(0)
      out.u8(1)
      out.u32(bits < 0 ? ~bits : bits ^ 0x80000000)
    }
    out.u8(0)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    let at = start
    while (bytes[at] !== 0) at += 5
    return at + 1
  }
}
