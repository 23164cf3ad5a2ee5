/**
 * Keys that come in any order and are walked in theirs, by turns: a transaction that writes a row, scans, writes the next.
 * They are kept as sorted runs, each more than twice as long as the next, so that a key is merged a logarithmic number of
 * times (Bentley and Saxe, "Decomposable Searching Problems", 1980). Runs never change: a walk sees what was there at its start.
 *
 *   a c d f k m p q │ b g n │ e │ not yet sorted
 *
 * Keys are latin1 strings, which compare as their bytes do; one may be added more than once.
 *
 * Not here: what is written under them (overlay.ts).
 */
type Run = readonly string[]

export class SortedKeys {
  #runs: Run[] | undefined
  #fresh: string[] = []

  add(key: string): void {
    this.#fresh.push(key)
  }

  /** All of them, each once. */
  all(): Run {
    return this.#merged(Number.POSITIVE_INFINITY)[0] ?? []
  }

  /** Those in [start, end). */
  walk(start: string, end: string | undefined, reverse: boolean): KeyWalk {
    return new KeyWalk(this.#merged(2), start, end, reverse)
  }

  /** The runs, when each is more than `ratio` times the next. */
  #merged(ratio: number): readonly Run[] {
    this.#runs ??= []
    const runs = this.#runs
    if (this.#fresh.length > 0) {
      runs.push(this.#fresh.sort().filter((key, i, all) => i === 0 || key !== all[i - 1]))
      this.#fresh = []
    }
    while (runs.length > 1 && runs.at(-2)!.length <= ratio * runs.at(-1)!.length)
      runs.push(merge(runs.pop()!, runs.pop()!))
    return runs
  }
}

export class KeyWalk {
  /** The key that it stands at; undefined at the end. */
  key: string | undefined
  readonly reverse: boolean
  readonly #parts: { readonly run: Run; readonly low: number; readonly high: number; at: number }[] = []

  constructor(runs: readonly Run[], start: string, end: string | undefined, reverse: boolean) {
    this.reverse = reverse
    for (const run of runs) {
      const low = lowerBound(run, start)
      const high = end === undefined ? run.length : lowerBound(run, end)
      if (low < high) this.#parts.push({ run, low, high, at: reverse ? high - 1 : low })
    }
    this.#choose()
  }

  advance(): void {
    for (const part of this.#parts)
      if (part.at >= part.low && part.at < part.high && part.run[part.at] === this.key) part.at += this.reverse ? -1 : 1
    this.#choose()
  }

  /** To the first key at or above this one; in reverse to the last one below it. */
  seek(key: string): void {
    for (const part of this.#parts)
      part.at = Math.min(Math.max(lowerBound(part.run, key), part.low), part.high) - (this.reverse ? 1 : 0)
    this.#choose()
  }

  #choose(): void {
    let first: string | undefined
    for (const { run, low, high, at } of this.#parts)
      if (at >= low && at < high && (first === undefined || run[at] < first !== this.reverse)) first = run[at]
    this.key = first
  }
}

function lowerBound(keys: Run, key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const mid = (low + high) >> 1
    if (keys[mid] < key) low = mid + 1
    else high = mid
  }
  return low
}

function merge(a: Run, b: Run): string[] {
  const out = new Array<string>(a.length + b.length)
  let i = 0
  let j = 0
  let n = 0
  while (i < a.length && j < b.length) {
    if (a[i] < b[j]) out[n++] = a[i++]
    else if (a[i] === b[j]) {
      out[n++] = a[i++]
      j++
    } else out[n++] = b[j++]
  }
  while (i < a.length) out[n++] = a[i++]
  while (j < b.length) out[n++] = b[j++]
  out.length = n
  return out
}
