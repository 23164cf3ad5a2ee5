/** Set operations on key spans. */
import { copyOf } from '../encoding/index.ts'
import type { Span } from './engine.ts'
import { compareKeys } from './key-order.ts'

/** Returns undefined if the spans are disjoint. */
export function intersection(a: Span, b: Span): Span | undefined {
  const start = compareKeys(a.start, b.start) > 0 ? a.start : b.start
  const end = a.end === undefined || (b.end !== undefined && compareKeys(b.end, a.end) < 0) ? b.end : a.end
  return end === undefined || compareKeys(start, end) < 0 ? { start, end } : undefined
}

/** Returns the parts of `span` that lie in none of the others. */
export function difference(span: Span, others: readonly Span[]): Span[] {
  let parts = [span]
  for (const { start, end } of others) {
    const outside: Span[] = [{ start: new Uint8Array(0), end: start }, ...(end ? [{ start: end, end: undefined }] : [])]
    parts = parts.flatMap((part) => outside.flatMap((side) => intersection(part, side) ?? []))
  }
  return parts
}

/** The span of all keys that start with `prefix`. */
export function prefixSpan(prefix: Uint8Array): Span {
  return { start: prefix, end: prefixEnd(prefix) }
}

/** The first key after all that start with `prefix`; undefined when there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  for (let i = prefix.length - 1; i >= 0; i--) {
    if (prefix[i] === 0xff) continue
    const out = copyOf(prefix, 0, i + 1)
    out[i]++
    return out
  }
  return undefined
}
