/**
 * The initial zero of a field that later holds fractions, infinity or timestamps. V8 stores a field that starts at 0 as a small
 * integer, and discards all optimized code that uses its class at the first other value. Never show it: it may print as -0.
 */
export const floatZero: number = -0
