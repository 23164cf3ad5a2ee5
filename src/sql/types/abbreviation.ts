/**
 * Abbreviated keys, as in PostgreSQL's sort support: a double that orders values as far as it can tell them apart.
 * If a sorts before b, the abbreviation of a is not greater than that of b. Equal values have equal abbreviations.
 */
import { type Numeric, toFloat } from './number/numeric.ts'
import { builtinType } from './registry.ts'
import type { Type, Value } from './type.ts'

/** Never returns NaN. */
export type Abbreviate = (value: Value) => number

const textCharacters = 7

function ofNumber(value: number | bigint): number {
  const number = Number(value)
  return Number.isNaN(number) ? Number.POSITIVE_INFINITY : number
}

function ofNumeric(value: Numeric): number {
  return ofNumber(toFloat(value))
}

/** Seven bits for each of the first characters. All texts agree from the first character outside ASCII on. */
function ofText(text: string, length = text.length): number {
  let key = 0
  let end = length
  for (let i = 0; i < textCharacters; i++) {
    const code = i < end ? Math.min(127, text.charCodeAt(i)) : 0
    if (code === 127) end = 0
    key = key * 128 + code
  }
  return key
}

function ofPaddedText(text: string): number {
  let length = text.length
  while (length > 0 && text.charCodeAt(length - 1) === 0x20) length--
  return ofText(text, length)
}

/** The first twelve digits. */
function ofUuid(text: string): number {
  let key = 0
  for (let i = 0; i < 13; i++) {
    const code = text.charCodeAt(i)
    if (i !== 8) key = key * 16 + (code > 0x39 ? code - 0x57 : code - 0x30)
  }
  return key
}

const byOid: readonly [Abbreviate, readonly number[]][] = [
  [ofNumber, [16, 20, 21, 23, 700, 701, 1082, 1083, 1114, 1184]],
  [ofNumeric, [1700]],
  [ofText, [25, 1043]],
  [ofPaddedText, [1042]],
  [ofUuid, [2950]],
]

/** Keyed by comparison function, because a collation replaces that of a type. */
let byOrder: Map<Type['compare'], Abbreviate> | undefined

export function abbreviatorOf(type: Type): Abbreviate | undefined {
  byOrder ??= new Map(byOid.flatMap(([abbreviate, oids]) => oids.map((oid) => [builtinType(oid).compare, abbreviate])))
  return byOrder.get(type.compare)
}

/** 'number': doubles or coefficients order the values. 'text': so do their stored bytes, or their code points. 'padded': after trimming. */
export function sortFormOf(type: Type): 'number' | 'text' | 'padded' | undefined {
  const abbreviate = abbreviatorOf(type)
  if (abbreviate === undefined) return undefined
  return abbreviate === ofNumber || abbreviate === ofNumeric
    ? 'number'
    : abbreviate === ofPaddedText
      ? 'padded'
      : 'text'
}
