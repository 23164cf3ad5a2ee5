/**
 * Rates one core at startup. The cluster derives a node's role from its first rating, so that must already be accurate.
 * BigInt multiplication is native code and needs no JIT warm-up, and the fastest of many short runs was not preempted.
 */
import type { Clock } from '../../io/index.ts'

const runs = 20
const productsPerRun = 100
/** V8 multiplies operands of up to 33 words with the schoolbook method. */
const words = 32
const bits = 64 * words
const factor = (1n << BigInt(bits)) / 3n
/** Keeps ratings comparable with those that nodes of earlier releases publish. */
const multiplicationsPerStep = 2

/** Returns millions of steps per second, or 0 on a simulated clock, which stands still meanwhile. */
export function rateCpu(clock: Pick<Clock, 'monotonicMicros'>): number {
  let fastestMicros = Number.POSITIVE_INFINITY
  let product = factor
  for (let run = 0; run < runs; run++) {
    const start = clock.monotonicMicros()
    for (let i = 0; i < productsPerRun; i++) product = BigInt.asUintN(bits, product * factor)
    fastestMicros = Math.min(fastestMicros, clock.monotonicMicros() - start)
    if (fastestMicros === 0) return 0
  }
  return Math.ceil((productsPerRun * words * words) / multiplicationsPerStep / fastestMicros)
}
