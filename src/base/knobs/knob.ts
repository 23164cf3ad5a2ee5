/** The declaration of a knob: a constant that must not change results, with its test values beside its default. */

export interface Knob<T extends number | boolean> {
  readonly default: T
  /** The values that tests draw besides the default. The first is the most extreme. */
  readonly tests: readonly T[]
}

/** Declares a threshold, a retention count or a timeout. `tiny` is the value that crosses it soonest. */
export function threshold(value: number, tiny: number, ...others: number[]): Knob<number> {
  return { default: value, tests: [tiny, ...others] }
}

/** Declares the switch of a fast path, which is on by default. */
export function fastPath(): Knob<boolean> {
  return { default: true, tests: [false] }
}
