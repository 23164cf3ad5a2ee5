/** The BSON values that JavaScript lacks. Those of the `bson` package are accepted wherever these are. */
import { dateOfMillis } from '../../io/node/date.ts'
import { NodeClock } from '../../io/node/node-clock.ts'
import { NodeRandom } from '../../io/node/node-random.ts'
import { objectIdAt } from '../../models/documents/ordered-ids.ts'
import { invalid } from '../../models/documents/paths.ts'

const [clock, random] = [new NodeClock(), new NodeRandom()]
let lastMicros = 0

/**
 * A 12-byte identifier that begins with its time of creation.
 *
 *   await orders.findOne({ _id: new ObjectId('65f0a1b2c3d4e5f601234567') })
 */
export class ObjectId {
  readonly hex: string

  /** Without an argument, creates a new identifier. */
  constructor(hex?: string) {
    if (hex !== undefined && !ObjectId.isValid(hex))
      throw invalid('an ObjectId must be a string of 24 hexadecimal digits')
    this.hex = hex?.toLowerCase() ?? objectIdAt((lastMicros = Math.max(lastMicros + 1, clock.wallMicros())), random)
  }

  static isValid(hex: unknown): boolean {
    return typeof hex === 'string' && /^[0-9a-f]{24}$/i.test(hex)
  }

  get _bsontype(): 'ObjectId' {
    return 'ObjectId'
  }

  /** To the second. */
  getTimestamp(): Date {
    return dateOfMillis(Number.parseInt(this.hex.slice(0, 8), 16) * 1000)
  }

  equals(other: { toString(): string } | null | undefined): boolean {
    return other?.toString().toLowerCase() === this.hex
  }

  toHexString(): string {
    return this.hex
  }

  toString(): string {
    return this.hex
  }

  toJSON(): string {
    return this.hex
  }
}

const maxDigits = 34
const maxExponent = 6111

/**
 * A finite decimal number of up to 34 digits.
 *
 *   await orders.updateOne({ _id }, { $inc: { total: new Decimal128('19.90') } })
 */
export class Decimal128 {
  readonly text: string

  constructor(text: string) {
    const match = typeof text === 'string' ? /^([+-]?)(?=\.?\d)0*(\d*)(?:\.(\d*))?(e[+-]?\d+)?$/i.exec(text) : null
    const [, sign, whole, fraction, exponent = ''] = match ?? []
    const digits = `${whole}${fraction ?? ''}`.replace(/^0+/, '').replace(/(?<!0)0+$/, '')
    if (match === null || digits.length > maxDigits || Math.abs(Number(exponent.slice(1))) > maxExponent)
      throw invalid(`a Decimal128 must be the text of a finite number of at most ${maxDigits} digits`)
    this.text = `${sign === '-' ? '-' : ''}${whole || '0'}${fraction ? `.${fraction}` : ''}${exponent}`
  }

  static fromString(text: string): Decimal128 {
    return new Decimal128(text)
  }

  get _bsontype(): 'Decimal128' {
    return 'Decimal128'
  }

  toString(): string {
    return this.text
  }

  toJSON(): string {
    return this.text
  }
}
