/**
 * PostgreSQL's `point` and `box`. Both values are a `Box`: a point is one without extent.
 *
 *   text     (x,y)               (maxX,maxY),(minX,minY)
 *   binary   x f64 │ y f64       the same corners as two points
 */
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, expectLength, invalidSyntax, readF64, type TypeFacts } from '../base-type.ts'
import { keyFloat64 } from '../key-encoding.ts'
import { compareFloat, formatFloat8, parseFloatText } from '../number/floats.ts'
import type { TypeContext } from '../type.ts'
import type { Box } from './geometry.ts'

export function pointAt(x: number, y: number): Box {
  return { minX: x, minY: y, maxX: x, maxY: y }
}

/** Takes any two opposite corners. NaN counts as the greatest coordinate. */
export function boxOf(x1: number, y1: number, x2: number, y2: number): Box {
  const keepsX = compareFloat(x1, x2) < 0
  const keepsY = compareFloat(y1, y2) < 0
  return { minX: keepsX ? x1 : x2, minY: keepsY ? y1 : y2, maxX: keepsX ? x2 : x1, maxY: keepsY ? y2 : y1 }
}

/** Subscripts 0 and 1 give a point's coordinates, and a box's upper right and lower left corners. */
export function componentOf(value: Box | null, isBox: boolean, subscript: number | null): Box | number | null {
  if (value === null || (subscript !== 0 && subscript !== 1)) return null
  if (isBox) return subscript === 0 ? pointAt(value.maxX, value.maxY) : pointAt(value.minX, value.minY)
  return subscript === 0 ? value.minX : value.minY
}

/** The accepted texts, with `n` for each number and without spaces. */
const layouts: Readonly<Record<string, RegExp>> = {
  point: /^(n,n|\(n,n\))$/,
  box: /^((n,n|\(n,n\)),(n,n|\(n,n\))|\(\(n,n\),\(n,n\)\)|\(n,n,n,n\))$/,
}
const numberText = /[^\s(),]+/g

export class PointOrBoxType extends BaseType {
  readonly #isBox: boolean

  constructor(facts: TypeFacts) {
    super(facts, 'bytes')
    this.#isBox = facts.name !== 'point'
  }

  override get ordered(): boolean {
    return false
  }

  override get hashable(): boolean {
    return false
  }

  parse(text: string): Box {
    const layout = text.replace(numberText, 'n').replace(/\s/g, '')
    const numbers = layouts[this.name].test(layout) ? text.match(numberText)! : undefined
    if (numbers === undefined || numbers.some((n) => Number.isNaN(Number(n)) && !/^[+-]?(nan|inf(inity)?)$/i.test(n)))
      throw invalidSyntax(this.name, text)
    return this.#of(numbers.map((n) => parseFloatText(n, false)))
  }

  format({ minX, minY, maxX, maxY }: Box, { extraFloatDigits }: TypeContext): string {
    const pair = (x: number, y: number): string =>
      `(${formatFloat8(x, extraFloatDigits)},${formatFloat8(y, extraFloatDigits)})`
    return this.#isBox ? `${pair(maxX, maxY)},${pair(minX, minY)}` : pair(minX, minY)
  }

  encode(value: Box, out: ByteWriter): void {
    for (const n of this.#numbers(value)) out.f64(n)
  }

  decode(bytes: Uint8Array, start: number, end: number): Box {
    expectLength(start, end, this.length)
    const x = readF64(bytes, start)
    const y = readF64(bytes, start + 8)
    return this.#isBox ? boxOf(x, y, readF64(bytes, start + 16), readF64(bytes, start + 24)) : pointAt(x, y)
  }

  override key(value: Box): string {
    return this.#numbers(value).join()
  }

  /** Exclusion constraints keep their columns in keys. */
  override encodeKey(value: Box, out: ByteWriter): void {
    for (const n of this.#numbers(value)) keyFloat64(n, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + this.length
  }

  #of([x1, y1, x2, y2]: readonly number[]): Box {
    return this.#isBox ? boxOf(x1, y1, x2, y2) : pointAt(x1, y1)
  }

  #numbers({ minX, minY, maxX, maxY }: Box): number[] {
    return this.#isBox ? [maxX, maxY, minX, minY] : [minX, minY]
  }
}
