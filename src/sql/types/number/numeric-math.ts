/**
 * Roots, exponentials, logarithms and powers of numerics, to the result scales that PostgreSQL chooses: about 16
 * significant digits, never fewer decimals than the arguments have.
 *
 * Roots and natural logarithms of short values are first tried in double-double arithmetic. All other work is on
 * fixed-point bigints with guard digits:
 *
 *   ln x      x = d·10^e with d near 1 after halving; ln d = 2·artanh((d-1)/(d+1)); ln 2 and ln 10 from artanh(1/31),
 *             artanh(1/49), artanh(1/161)
 *   exp x     x = k·ln 10 + r; Taylor series of r/2^8, squared eight times
 *
 * The scales are checked against PostgreSQL's results (functions/golden/numeric.json).
 * Not here: the four operations (numeric.ts).
 */
import { charge, DbError } from '../../../base/index.ts'
import { DoubleDouble, setLogarithm } from './double-double.ts'
import {
  big,
  bigAt,
  compareNumeric,
  digitCount,
  digitsOf,
  divideAt,
  divideRounded,
  divisionByZero,
  groupWeight,
  isFiniteNumeric,
  isNumericNaN,
  multiply,
  Numeric,
  negate,
  numericInfinity,
  numericMinusInfinity,
  numericNaN,
  numericOf,
  numericOne,
  numericOverflow,
  numericZero,
  pow10,
  round,
  signOf,
  small10,
  subtract,
  toFloat,
  truncate,
} from './numeric.ts'

const leastDigits = 16
const mostDecimals = 1000
/** Extra digits of intermediate logarithms, so that their error does not reach the result. */
const guardDigits = 20
const log10e = Math.LOG10E
const accumulator = new DoubleDouble()

function clampScale(scale: number): number {
  return Math.min(Math.max(scale, 0), mostDecimals)
}

/** Integer square root, rounded down (Newton). */
function integerRoot(n: bigint): bigint {
  if (n < 2n) return n
  const estimate = Math.sqrt(Number(n))
  let x = Number.isFinite(estimate) ? BigInt(Math.ceil(estimate)) : 1n << BigInt(2 * n.toString(16).length)
  // After one step from any estimate, x is not below the root.
  do x = (x + n / x) >> 1n
  while (x * x > n)
  return x
}

/** The root rounded to a scale. */
export function squareRootAt(a: Numeric, scale: number): Numeric {
  const shift = 2 * (scale + 1) - a.scale
  if (typeof a.coefficient === 'number' && a.coefficient > 0 && shift >= 2 && shift < 2 * small10.length) {
    const root = accumulator
      .set(a.coefficient)
      .multiply(small10[shift & 1])
      .root()
      .multiply(small10[(shift >> 1) - 1])
      .rounded()
    if (root !== undefined) return new Numeric(root, scale)
  }
  const radicand = shift >= 0 ? big(a) * pow10(shift) : big(a) / pow10(-shift)
  return numericOf((integerRoot(radicand) + 5n) / 10n, scale)
}

export function squareRoot(a: Numeric): Numeric {
  if (isNumericNaN(a) || a.coefficient === Number.POSITIVE_INFINITY) return a
  if (signOf(a) < 0) {
    throw new DbError('invalid_argument_for_power_function', 'cannot take square root of a negative number')
  }
  const weight = groupWeight(a)
  return squareRootAt(a, clampScale(Math.max(leastDigits - (weight * 2 + 1), a.scale)))
}

/** artanh(1/n) × 10^digits. */
function artanhInverse(n: bigint, digits: number): bigint {
  const square = n * n
  let power = pow10(digits) / n
  let sum = power
  for (let k = 3n; power !== 0n; k += 2n) {
    charge(digits >> 5)
    power /= square
    sum += power / k
  }
  return sum
}

let constantDigits = 0
let ln2 = 0n
let ln10 = 0n

/** ln 2 and ln 10 to at least `digits` decimals, at the scale `constantDigits`. */
function prepareConstants(digits: number): void {
  if (constantDigits >= digits) return
  const [a, b, c] = [31n, 49n, 161n].map((n) => artanhInverse(n, digits + 20))
  constantDigits = digits + 20
  ln2 = 14n * a + 10n * b + 6n * c
  ln10 = 46n * a + 34n * b + 20n * c
}

/** Sums the series for |z| < 0.2 at the scale `digits`. Terms that are small enough are summed as doubles. */
function artanh(z: bigint, unit: bigint, digits: number): bigint {
  const bits = BigInt(4 * digits)
  /** In binary fixed point, so that a shift replaces a division. */
  const square = ((z * z) << bits) / (unit * unit)
  let power = z < 0n ? -z : z
  let sum = power
  let k = 3
  for (; power > 0x20_0000_0000_0000n; k += 2) {
    charge(digits)
    power = (power * square) >> bits
    sum += power / BigInt(k)
  }
  const factor = Number((square << 64n) >> bits) / 2 ** 64
  let tail = 0
  for (let term = Number(power) * factor; term > 0.01; term *= factor, k += 2) tail += term / k
  sum += BigInt(Math.round(tail))
  return z < 0n ? -sum : sum
}

/** ln of a positive value, × 10^digits. */
function lnFixed(a: Numeric, digits: number): bigint {
  const work = digits + 12 + String(digits).length
  prepareConstants(work)
  const unit = pow10(work)
  const length = digitCount(a)
  const exponent = length - a.scale
  // d in [0.1, 1), at the scale `work`; doubled until it is near 1.
  let d = length <= work ? big(a) * pow10(work - length) : big(a) / pow10(length - work)
  let doublings = 0n
  const near = (unit * 7n) / 10n
  while (d < near) {
    d <<= 1n
    doublings++
  }
  const sum = artanh(((d - unit) * unit) / (d + unit), unit, work)
  const scaled = (constant: bigint) => constant / pow10(constantDigits - work)
  const total = 2n * sum - doublings * scaled(ln2) + BigInt(exponent) * scaled(ln10)
  return divideRounded(total, pow10(work - digits))
}

/** e^a rounded to a scale. */
function exponentialAt(a: Numeric, scale: number): Numeric {
  const value = toFloat(a)
  if (Math.abs(value) >= 6000) {
    if (value > 0) throw numericOverflow()
    return new Numeric(0, scale)
  }
  const tens = Math.round(value * log10e)
  const digits = Math.max(scale + tens, 0) + 14
  prepareConstants(digits + 6)
  const unit = pow10(digits)
  const x = a.scale <= digits ? bigAt(a, digits) : divideRounded(big(a), pow10(a.scale - digits))
  const rest = x - divideRounded(BigInt(tens) * ln10, pow10(constantDigits - digits))
  // In binary fixed point, so that a shift replaces a division.
  const bits = BigInt(Math.ceil(digits * Math.log2(10)) + 8)
  const reduced = (rest << (bits - 8n)) / unit
  let term = 1n << bits
  let sum = term
  for (let k = 1n; term !== 0n; k++) {
    term = ((term * reduced) >> bits) / k
    sum += term
  }
  for (let i = 0; i < 8; i++) sum = (sum * sum) >> bits
  sum = (sum * unit) >> bits
  // sum × 10^(tens - digits), wanted × 10^scale
  const drop = digits - tens - scale
  return numericOf(drop >= 0 ? divideRounded(sum, pow10(drop)) : sum * pow10(-drop), scale)
}

export function exponential(a: Numeric): Numeric {
  if (isNumericNaN(a)) return a
  if (!isFiniteNumeric(a)) return signOf(a) > 0 ? a : numericZero
  const weight = Math.trunc(Math.min(Math.max(toFloat(a) * log10e, -2000), 2000))
  return exponentialAt(a, clampScale(Math.max(leastDigits - weight, a.scale)))
}

const tenth = new Numeric(1, 1)

/** log10 |a| as a double, also for values beyond the range of doubles. */
function log10Of(a: Numeric): number {
  if (typeof a.coefficient === 'number') return Math.log10(Math.abs(a.coefficient)) - a.scale
  const digits = digitsOf(a)
  return Math.log10(Number(digits.slice(0, 17))) + Math.max(digits.length - 17, 0) - a.scale
}

/**
 * The decimal exponent of ln a that determines the result scale of ln and log. Within 0.1 of 1 it is the exponent of
 * a - 1. Elsewhere only the two leading groups of four digits affect the scale that PostgreSQL prints.
 */
function lnWeight(a: Numeric): number {
  const distance = subtract(a, numericOne)
  if (distance.coefficient === 0) return 0
  if (compareNumeric(signOf(distance) < 0 ? negate(distance) : distance, tenth) <= 0) {
    return digitCount(distance) - distance.scale - 1
  }
  const leading = truncate(a, Math.min(a.scale, 4 - 4 * groupWeight(a)))
  return Math.trunc(Math.log10(Math.abs(log10Of(leading) * Math.LN10)))
}

/** ln a to at least `significant` significant digits. */
function lnSignificant(a: Numeric, significant: number): Numeric {
  const scale = significant + Math.max(1 - lnWeight(a), 0)
  return numericOf(lnFixed(a, scale), scale)
}

function checkLogarithm(a: Numeric): void {
  if (signOf(a) < 0) {
    throw new DbError('invalid_argument_for_logarithm', 'cannot take logarithm of a negative number')
  }
  if (a.coefficient === 0) throw new DbError('invalid_argument_for_logarithm', 'cannot take logarithm of zero')
}

export function naturalLogarithm(a: Numeric): Numeric {
  if (isNumericNaN(a)) return a
  checkLogarithm(a)
  if (!isFiniteNumeric(a)) return a
  const scale = clampScale(Math.max(leastDigits - lnWeight(a), a.scale))
  const { coefficient } = a
  const isShort = typeof coefficient === 'number' && coefficient < 1e15 && scale <= 20
  const short = isShort ? setLogarithm(accumulator, coefficient, a.scale).multiply(small10[scale]).rounded() : undefined
  return short === undefined ? numericOf(lnFixed(a, scale), scale) : new Numeric(short, scale)
}

export function logarithm(base: Numeric, a: Numeric): Numeric {
  if (isNumericNaN(base) || isNumericNaN(a)) return numericNaN
  if (!isFiniteNumeric(base) || !isFiniteNumeric(a)) checkLogarithm(signOf(a) < 0 ? a : base)
  checkLogarithm(base)
  checkLogarithm(a)
  if (!isFiniteNumeric(base)) return isFiniteNumeric(a) ? numericZero : numericNaN
  if (!isFiniteNumeric(a)) return numericInfinity
  const weight = lnWeight(a) - lnWeight(base)
  const scale = clampScale(Math.max(leastDigits - weight, base.scale, a.scale))
  const significant = Math.max(scale + weight, 0) + guardDigits
  const divisor = lnSignificant(base, significant)
  if (divisor.coefficient === 0) throw divisionByZero()
  return divideAt(lnSignificant(a, significant), divisor, scale)
}

function isIntegral(a: Numeric): boolean {
  return compareNumeric(a, truncate(a, 0)) === 0
}

export function power(base: Numeric, exponent: Numeric): Numeric {
  if (!isFiniteNumeric(base) || !isFiniteNumeric(exponent)) return powerSpecial(base, exponent)
  if (base.coefficient === 0 && signOf(exponent) < 0) {
    throw new DbError('invalid_argument_for_power_function', 'zero raised to a negative power is undefined')
  }
  const integral = isIntegral(exponent)
  if (signOf(base) < 0 && !integral) {
    throw new DbError(
      'invalid_argument_for_power_function',
      'a negative number raised to a non-integer power yields a complex result',
    )
  }
  if (integral) {
    const n = toFloat(exponent)
    if (n >= -0x80000000 && n <= 0x7fffffff) return powerInteger(base, n, clampScale(Math.max(leastDigits, base.scale)))
  }
  if (base.coefficient === 0) return new Numeric(0, leastDigits)
  return powerReal(base, exponent)
}

function powerReal(base: Numeric, exponent: Numeric): Numeric {
  const magnitude = signOf(base) < 0 ? negate(base) : base
  const odd = signOf(base) < 0 && big(truncate(exponent, 0)) % 2n !== 0n
  // The result scale comes from a logarithm of about 8 digits. The rounding shows when the result is a power of ten.
  const rough = Math.max(8 - lnWeight(magnitude), 0)
  const estimate = toFloat(multiply(numericOf(lnFixed(magnitude, rough), rough), exponent))
  if (Math.abs(estimate) > 6020) {
    if (estimate > 0) throw numericOverflow()
    return new Numeric(0, mostDecimals)
  }
  const weight = Math.trunc(estimate * log10e)
  const scale = clampScale(Math.max(leastDigits - weight, base.scale, exponent.scale))
  const ln = lnSignificant(magnitude, Math.max(scale + weight, 0) + guardDigits)
  const result = exponentialAt(raw(ln, exponent), scale)
  return odd ? negate(result) : result
}

function powerInteger(base: Numeric, n: number, scale: number): Numeric {
  if (n === 0) return numericOf(pow10(scale), scale)
  if (n === 1) return round(base, scale)
  if (n === 2) return round(multiply(base, base), scale)
  if (base.coefficient === 0) return new Numeric(0, scale)
  if (n === -1) return divideAt(numericOne, base, scale)
  const weight = n * log10Of(base)
  if (weight > 3 * 32767 * 4) throw numericOverflow()
  if (weight + 1 < -scale || weight + 1 < -mostDecimals) return new Numeric(0, scale)
  return powerBySquaring(base, n, scale, Math.max(1 + scale + Math.trunc(weight), 1))
}

/** Squares and multiplies, keeping only as many significant digits as the result can show (and guards). */
function powerBySquaring(base: Numeric, n: number, scale: number, significant: number): Numeric {
  const keep = significant + Math.ceil(Math.log10(Math.abs(n))) + 12
  let factor = base
  let result = numericOne
  for (let rest = Math.abs(n); ;) {
    if (rest % 2 === 1) result = shorten(raw(result, factor), keep)
    rest = Math.floor(rest / 2)
    if (rest === 0) break
    factor = shorten(raw(factor, factor), keep)
  }
  if (n < 0) return divideAtAnyScale(result, scale)
  const final = result.scale >= 0 ? result : numericOf(big(result) * pow10(-result.scale), 0)
  if (digitCount(final) - final.scale > 131072) throw numericOverflow()
  return round(final, scale)
}

/** A product without the limits of SQL's numeric; its scale may be negative or large. */
function raw(a: Numeric, b: Numeric): Numeric {
  return numericOf(big(a) * big(b), a.scale + b.scale)
}

function shorten(a: Numeric, keep: number): Numeric {
  const extra = digitCount(a) - keep
  return extra <= 0 ? a : numericOf(divideRounded(big(a), pow10(extra)), a.scale - extra)
}

/** 1 / a, where the scale of `a` may be negative. */
function divideAtAnyScale(a: Numeric, scale: number): Numeric {
  const shift = scale + a.scale
  if (shift >= 0) return numericOf(divideRounded(pow10(shift), big(a)), scale)
  return numericOf(divideRounded(1n, big(a) * pow10(-shift)), scale)
}

function powerSpecial(base: Numeric, exponent: Numeric): Numeric {
  const one = new Numeric(1, 0)
  if (isNumericNaN(base)) return exponent.coefficient === 0 ? one : numericNaN
  if (isNumericNaN(exponent)) return compareNumeric(base, numericOne) === 0 ? one : numericNaN
  if (exponent.coefficient === 0) return one
  if (isFiniteNumeric(base)) {
    if (compareNumeric(base, numericOne) === 0) return one
    return powerInfiniteExponent(base, exponent)
  }
  if (!isFiniteNumeric(exponent)) {
    if (signOf(exponent) < 0) return numericZero
    return numericInfinity
  }
  if (signOf(base) < 0) {
    if (!isIntegral(exponent)) {
      throw new DbError(
        'invalid_argument_for_power_function',
        'a negative number raised to a non-integer power yields a complex result',
      )
    }
    if (signOf(exponent) < 0) return numericZero
    return big(truncate(exponent, 0)) % 2n === 0n ? numericInfinity : numericMinusInfinity
  }
  return signOf(exponent) < 0 ? numericZero : numericInfinity
}

function powerInfiniteExponent(base: Numeric, exponent: Numeric): Numeric {
  const positive = signOf(exponent) > 0
  if (base.coefficient === 0) {
    if (positive) return numericZero
    throw new DbError('invalid_argument_for_power_function', 'zero raised to a negative power is undefined')
  }
  const magnitude = compareNumeric(signOf(base) < 0 ? negate(base) : base, numericOne)
  if (magnitude === 0) return new Numeric(1, 0)
  return magnitude > 0 === positive ? numericInfinity : numericZero
}

/** n! */
export function factorial(n: number | bigint): Numeric {
  if (n < 0) throw new DbError('numeric_value_out_of_range', 'factorial of a negative number is undefined')
  if (n > 32177) throw numericOverflow()
  let result = 1n
  for (let i = 2n; i <= BigInt(n); i++) result *= i
  return numericOf(result, 0)
}

/** Greatest common divisor; the result has the larger scale. */
export function greatestDivisor(a: Numeric, b: Numeric): Numeric {
  if (!isFiniteNumeric(a) || !isFiniteNumeric(b)) return numericNaN
  const scale = Math.max(a.scale, b.scale)
  let x = bigAt(a, scale)
  let y = bigAt(b, scale)
  const cost = 1 + (y.toString(16).length >> 6)
  while (y !== 0n) {
    charge(cost)
    ;[x, y] = [y, x % y]
  }
  return numericOf(x < 0n ? -x : x, scale)
}

export function leastMultiple(a: Numeric, b: Numeric): Numeric {
  if (!isFiniteNumeric(a) || !isFiniteNumeric(b)) return numericNaN
  const scale = Math.max(a.scale, b.scale)
  if (a.coefficient === 0 || b.coefficient === 0) return numericOf(0, scale)
  const divisor = big(greatestDivisor(a, b))
  const product = (bigAt(a, scale) / divisor) * bigAt(b, scale)
  return numericOf(product < 0n ? -product : product, scale)
}
