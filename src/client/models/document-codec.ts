/** A collection's values between JavaScript and JSON text: plain JSON, or with BSON's types (typed-values.ts). */

import { isPlainObject, jsonOf, type Replacer, readJson, requireDefined, requireJson } from '../../encoding/json.ts'
import { dateOfMillis } from '../../io/node/date.ts'
import { millisOf } from '../../models/documents/expression.ts'
import { invalid } from '../../models/documents/paths.ts'
import { withMillis } from '../../models/documents/typed-values.ts'
import { Decimal128, ObjectId } from './bson.ts'
import type { Document } from './collection-types.ts'

/** Source text access, which Node has and the compiler's library lacks. */
const json = JSON as unknown as {
  rawJSON(text: string): unknown
  parse<T>(text: string, reviver: (key: string, value: unknown, context: { source?: string }) => unknown): T
}

const extendedJsonKey =
  /^\$(date|oid|binary|uuid|number(Int|Long|Double|Decimal)|timestamp|regularExpression|minKey|maxKey)$/

/** The tag of an object of Extended JSON, as mongoexport writes them. */
function extendedTagOf(value: unknown): string | undefined {
  if (!isPlainObject(value)) return undefined
  for (const key in value) return extendedJsonKey.test(key) && Object.keys(value).length === 1 ? key : undefined
  return undefined
}

function fromExtendedJson(tag: string, payload: unknown): unknown {
  const isText = typeof payload === 'string'
  const { base64, subType, $numberLong } = isPlainObject(payload) ? payload : ({} as Document)
  if (tag === '$oid' && isText) return new ObjectId(payload)
  if (tag === '$numberDecimal' && isText) return new Decimal128(payload)
  if (tag === '$numberLong' && isText && /^-?\d+$/.test(payload)) return BigInt(payload)
  if ((tag === '$numberInt' || tag === '$numberDouble') && isText && /^-?\d/.test(payload) && Number.isFinite(+payload))
    return Number(payload)
  if (tag === '$binary' && typeof base64 === 'string' && Number(subType) === 0) return Buffer.from(base64, 'base64')
  if (tag === '$date') {
    const millis = isText ? millisOf(withMillis(payload), true) : ($numberLong ?? payload)
    if (/^-?\d+$/.test(String(millis))) return dateOfMillis(Number(millis))
  }
  throw invalid(`unsupported Extended JSON value in "${tag}"`, 'Convert it to a string or a finite number.')
}

function long(key: string, value: bigint): unknown {
  if (BigInt.asIntN(64, value) === value) return { $numberLong: json.rawJSON(String(value)) }
  throw invalid(`"${key}" does not fit a 64-bit integer`, 'Use a Decimal128 or a string.')
}

/** Returns undefined for a value that JSON has, or that has no stored form. */
function storedFormOf(key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return long(key, value)
  if (typeof value !== 'object' || value === null) return undefined
  if (isPlainObject(value)) {
    const tag = extendedTagOf(value)
    if (tag === undefined) return undefined
    const converted = fromExtendedJson(tag, value[tag])
    return typeof converted === 'number' ? converted : storedFormOf(key, converted)
  }
  return storedFormOfInstance(key, value)
}

/** Goes by the name of the class, so that those of other packages and realms count. */
function storedFormOfInstance(key: string, value: Document): unknown {
  const kind = value._bsontype ?? Object.prototype.toString.call(value).slice(8, -1)
  if (kind === 'Date' && Number.isNaN(value.getTime())) throw invalid(`"${key}" is an invalid Date`)
  if (kind === 'Date') return { $date: value.getTime() }
  if (kind === 'ObjectId') return { $oid: value.toHexString() }
  if (kind === 'Decimal128') return { $numberDecimal: json.rawJSON(new Decimal128(String(value)).text) }
  if (kind === 'Long') return long(key, value.toBigInt())
  if (kind === 'Int32' || kind === 'Double') return requireJson.call({}, key, value.valueOf())
  if (kind === 'Uint8Array' || kind === 'ArrayBuffer')
    return { $binary: Buffer.from(value as Uint8Array).toString('base64') }
  if (kind === 'Binary' && value.sub_type === 0) return { $binary: (value as Buffer).toString('base64') }
  if (value._bsontype !== undefined)
    throw invalid(`"${key}" has the unsupported BSON type ${kind}`, 'Convert it to a string.')
  return undefined
}

const withBson = (inner: Replacer): Replacer =>
  function (key, value) {
    return storedFormOf(key, this[key]) ?? inner.call(this, key, value)
  }

const spelled = (regexp: RegExp): Document => ({ $regex: regexp.source, $options: regexp.flags.replace(/[gud]/g, '') })

const withPatterns: Replacer = function (key, value) {
  if (value instanceof RegExp) return spelled(value)
  if (isPlainObject(value) && value.$regex instanceof RegExp)
    return { ...spelled(value.$regex), ...value, $regex: value.$regex.source }
  return requireDefined.call(this, key, value)
}

/** A number inside a tag, as its source text. */
class Digits {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

function revive(key: string, value: unknown, { source }: { source?: string }): unknown {
  if (typeof value === 'number')
    return key === '$numberLong' || key === '$numberDecimal' ? new Digits(source!) : readJson(source!)
  const tag = extendedTagOf(value)
  const payload = tag && (value as Document)[tag]
  if (tag === '$date' && typeof payload === 'number') return dateOfMillis(payload)
  if (tag === '$oid' && ObjectId.isValid(payload)) return new ObjectId(payload)
  if (tag === '$binary' && typeof payload === 'string') return Buffer.from(payload, 'base64')
  if (!(payload instanceof Digits)) return value
  return tag === '$numberLong' ? BigInt(payload.text.replace(/\.0*$/, '')) : new Decimal128(payload.text)
}

export class DocumentCodec {
  readonly bson: boolean
  readonly #document: Replacer
  readonly #defined: Replacer
  readonly #operand: Replacer

  constructor(bson: boolean) {
    const wrap = bson ? withBson : (inner: Replacer) => inner
    this.bson = bson
    this.#document = wrap(requireJson)
    this.#defined = wrap(requireDefined)
    this.#operand = wrap(withPatterns)
  }

  /** An undefined property counts as absent. */
  document(document: unknown): string {
    const text = jsonOf(document, this.#document)
    if (!text.startsWith('{') || (this.bson && storedFormOf('', document)))
      throw invalid('a document must be an object')
    return text
  }

  /** Rejects undefined and regular expressions. */
  value(value: unknown): string {
    return jsonOf(value, this.#defined)
  }

  /** For filters: rejects undefined, and spells a regular expression as `$regex`. */
  operands(value: unknown): string {
    return jsonOf(value, this.#operand)
  }

  read<T>(text: string): T {
    return this.bson && text.includes('{"$') ? json.parse(text, revive) : readJson(text)
  }
}

export const [jsonCodec, bsonCodec] = [new DocumentCodec(false), new DocumentCodec(true)]
