/**
 * The client's JSON codec, for SQL values, data models and event stores. Writing rejects a value that JSON.stringify would change.
 * Reading returns a bigint for an integer that no number prints as.
 */
import { DbError } from '../base/index.ts'

/** Source text access, which Node has and the compiler's library lacks. */
const json = JSON as unknown as {
  rawJSON(text: string): unknown
  parse(text: string, reviver: (key: string, value: unknown, context: { source?: string }) => unknown): unknown
}

const mayHoldLargeInteger = /(?:^|[\s:,[])-?\d(?:\d{15}|[\d.]*[eE])/
/** The limit of `numeric`. The `json` type accepts any exponent. */
const maxDigits = 131_072

/** Returns undefined for a fraction. */
function integerOf(literal: string): bigint | undefined {
  const [, whole, fraction = '', exponent = '0'] = /^(-?\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(literal)!
  const shift = Number(exponent) - fraction.length
  if (shift > maxDigits) throw new DbError('numeric_value_out_of_range', 'a JSON number is too large to read')
  const [digits, scale] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(shift))]
  return shift >= 0 ? digits * scale : digits % scale === 0n ? digits / scale : undefined
}

function exactInteger(_key: string, value: unknown, { source }: { source?: string }): unknown {
  // An older browser gives no source text.
  if (typeof value !== 'number' || source === undefined || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value
  const exact = integerOf(source)
  return exact === undefined || (Number.isFinite(value) && exact === integerOf(String(value))) ? value : exact
}

export function readJson<T = unknown>(text: string): T {
  return mayHoldLargeInteger.test(text) ? (json.parse(text, exactInteger) as T) : JSON.parse(text)
}

export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Whether the object's enumerable properties are its whole state, unlike those of a Map, a Blob or an Error. */
function isRecord(value: object): boolean {
  if (Symbol.iterator in value || Symbol.asyncIterator in value) return false
  if (Object.prototype.toString.call(value) !== '[object Object]') return false
  return isPlainObject(value) || Object.keys(value).length > 0
}

function misfit(key: string, shown: unknown): DbError {
  return new DbError('invalid_parameter_value', `${key === '' ? 'the value' : `"${key}"`} is not JSON: ${shown}`, {
    hint: 'Convert it to a string, a finite number, null, an array or a plain object.',
  })
}

export type Replacer = (this: Record<string, unknown>, key: string, value: unknown) => unknown

/** `value` is the result of `toJSON`, if there is one. An undefined property counts as absent. */
export const requireJson: Replacer = function (key, value) {
  const given = this[key]
  if (given instanceof Uint8Array) throw misfit(key, given.constructor.name)
  switch (typeof value) {
    case 'bigint':
      return json.rawJSON(String(value))
    case 'number':
      if (!Number.isFinite(value)) throw misfit(key, value)
      return value
    case 'undefined':
      if (Array.isArray(this)) throw misfit(key, 'undefined in an array')
      return value
    case 'function':
    case 'symbol':
      throw misfit(key, typeof value)
    case 'object':
      // An invalid date converts itself to null.
      if (value === null && given !== null) throw misfit(key, `an invalid ${(given as object).constructor?.name}`)
      if (value !== null && !Array.isArray(value) && !isRecord(value)) throw misfit(key, value.constructor?.name)
  }
  return value
}

/** For filters, which a dropped undefined property would widen. */
export const requireDefined: Replacer = function (key, value) {
  if (value !== undefined) return requireJson.call(this, key, value)
  throw new DbError('invalid_parameter_value', `${key === '' ? 'the filter' : `"${key}"`} is undefined`, {
    hint: 'Omit it, or use null.',
  })
}

export function jsonOf(value: unknown, replacer = requireJson): string {
  if (typeof value === 'string') return JSON.stringify(value)
  let text: string | undefined
  try {
    text = JSON.stringify(value, replacer)
  } catch (cause) {
    if (cause instanceof RangeError)
      throw new DbError('program_limit_exceeded', 'the value is too large or too deeply nested', { cause })
    if (!(cause instanceof TypeError)) throw cause
    throw new DbError('invalid_parameter_value', `the value is not JSON: ${cause.message}`, { cause })
  }
  if (text === undefined) throw new DbError('invalid_parameter_value', 'the value is undefined', { hint: 'Use null.' })
  return text
}
