/**
 * Double-double arithmetic (Dekker, 1971): the unevaluated sum of two doubles holds about 31 digits. That rounds most
 * quotients, roots and logarithms of short numerics correctly, without the allocations of bigints.
 */

/** Returns the upper 26 bits of a double. */
function upperHalf(a: number): number {
  const scaled = a * (2 ** 27 + 1)
  return scaled - (scaled - a)
}

/** Returns what rounding has dropped from `a * b`. */
function productError(a: number, b: number): number {
  const a1 = upperHalf(a)
  const b1 = upperHalf(b)
  return a1 * b1 - a * b + a1 * (b - b1) + (a - a1) * b1 + (a - a1) * (b - b1)
}

const word = new DataView(new ArrayBuffer(8))

/** An accumulator: each operation changes it and returns it. */
export class DoubleDouble {
  high = 0.5
  low = 0.5

  set(high: number, low = 0): this {
    this.high = high + low
    this.low = low - (this.high - high)
    return this
  }

  add(high: number, low = 0): this {
    const sum = this.high + high
    const part = sum - this.high
    return this.set(sum, this.high - (sum - part) + (high - part) + this.low + low)
  }

  multiply(high: number, low = 0): this {
    return this.set(this.high * high, productError(this.high, high) + this.high * low + this.low * high)
  }

  divide(divisor: number): this {
    const quotient = this.high / divisor
    return this.set(quotient, (this.high - quotient * divisor - productError(quotient, divisor) + this.low) / divisor)
  }

  /** The value must be positive. */
  root(): this {
    const root = Math.sqrt(this.high)
    return this.set(root, (this.high - root * root - productError(root, root) + this.low) / (2 * root))
  }

  /** Returns the nearest integer, as a bigint unless it is safe. Undefined near a tie, and beyond 63 bits. */
  rounded(): number | bigint | undefined {
    const whole = Math.floor(this.high)
    const rest = this.high - whole + this.low
    const nearest = Math.floor(rest + 0.5)
    if (!(Math.abs(rest - nearest) < 0.499 && Math.abs(whole) < 9.2e18)) return undefined
    if (Number.isSafeInteger(whole + nearest)) return whole + nearest + 0
    const upper = Math.floor(whole / 2 ** 32)
    const lower = whole - upper * 2 ** 32 + nearest
    word.setInt32(0, upper + Math.floor(lower / 2 ** 32))
    word.setUint32(4, lower)
    return word.getBigInt64(0)
  }
}

const [z, square, term] = [new DoubleDouble(), new DoubleDouble(), new DoubleDouble()]

/** 1, 1/3, 1/5, …: the terms of the series of artanh that need more than a double. */
const inverses = Array.from({ length: 7 }, (_, i) => new DoubleDouble().set(1).divide(2 * i + 1))

/** Sets `out` to ln(integer × 10^-scale), within 10^-25. The integer is positive and has at most 15 digits. */
export function setLogarithm(out: DoubleDouble, integer: number, scale: number): DoubleDouble {
  const doublings = Math.round(Math.log2(integer))
  const power = doublings < 31 ? 1 << doublings : 2 ** doublings
  z.set(integer - power).divide(integer + power)
  square.set(z.high, z.low).multiply(z.high, z.low)
  let tail = 0
  for (let i = 17; i >= inverses.length; i--) tail = tail * square.high + 1 / (2 * i + 1)
  out.set(tail)
  for (let i = inverses.length - 1; i >= 0; i--)
    out.multiply(square.high, square.low).add(inverses[i].high, inverses[i].low)
  out.multiply(2 * z.high, 2 * z.low)
  term.set(Math.LN2, 2.3190468138462996e-17).multiply(doublings)
  out.add(term.high, term.low)
  term.set(Math.LN10, -2.1707562233822494e-16).multiply(-scale)
  return out.add(term.high, term.low)
}
