/**
 * Index intersection: the row keys that several indexes all produce. PostgreSQL's BitmapAnd, over hashes of keys.
 *
 * The inputs are read in turns, so the estimates need not tell which one is the smallest:
 *
 *   read until one input ends ─► read the others, up to a multiple of its size ─► keep its keys that those also have
 *
 * An input that is still unfinished then is ignored. The result is a superset, so the caller rechecks each row.
 */
import { END, knobs, ROW, type Step } from '../../../base/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { KeyScan, RowKeys } from './key-scan.ts'

/** Reading this many keys costs about as much as fetching one row. */
export const keysPerFetch = 8
const keyOverheadBytes = 16

interface Input {
  readonly scan: KeyScan
  readonly keys: RowKeys
  ended: boolean
}

/** FNV-1a, shortened to a small integer. */
function hashOf(keys: RowKeys, i: number): number {
  const { bytes } = keys
  let hash = 0x811c9dc5 | 0
  for (let at = keys.startOf(i), end = keys.startOf(i + 1); at < end; at++)
    hash = Math.imul(hash ^ bytes[at], 0x1000193)
  return (hash ^ (hash >>> 30)) & 0x3fff_ffff
}

export class KeyIntersection extends KeyScan {
  readonly #scans: readonly KeyScan[]
  #inputs: readonly Input[] = []
  /** Each input is read up to this many keys in the current turn. */
  #goal = 0
  #smallest: Input | undefined
  /** Set once reading is over: the hashes that every finished input has, or null without a second finished input. */
  #shared: Set<number> | null | undefined
  #at = 0
  #memory = 0

  constructor(scans: readonly KeyScan[]) {
    super()
    this.#scans = scans
  }

  override inputs(): readonly Operator[] {
    return this.#scans
  }

  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }

  open(x: Execution): void {
    this.close(x)
    for (const scan of this.#scans) scan.open(x)
    this.#inputs = this.#scans.map((scan) => ({ scan, keys: new RowKeys(), ended: false }))
    this.#goal = knobs.intersectionKeysPerTurn
    this.#at = 0
  }

  next(x: Execution): Step {
    if (this.#shared === undefined) {
      const step = this.#readInputs(x)
      if (step !== END) return step
      this.#shared = this.#intersect()
    }
    const { scan, keys, ended } = this.#smallest ?? this.#inputs[0]
    while (this.#at < keys.count) {
      const i = this.#at++
      if (this.#shared === null || this.#shared.has(hashOf(keys, i))) return this.select(keys, i)
    }
    if (ended) return END
    const step = scan.next(x)
    this.bytes = scan.bytes
    this.start = scan.start
    this.end = scan.end
    return step
  }

  /** Returns END when reading is over. */
  #readInputs(x: Execution): Step {
    for (
      ;
      this.#smallest === undefined && this.#goal <= knobs.maxIntersectionKeys;
      this.#goal += knobs.intersectionKeysPerTurn
    )
      for (const input of this.#inputs) {
        const step = this.#read(x, input, this.#goal)
        if (step !== ROW) return step
        if (!input.ended) continue
        this.#smallest = input
        break
      }
    if (this.#smallest === undefined) return END
    const budget = Math.min(knobs.maxIntersectionKeys, this.#smallest.keys.count * keysPerFetch)
    for (const input of this.#inputs) {
      const step = this.#read(x, input, budget)
      if (step !== ROW) return step
    }
    return END
  }

  /** Returns ROW when the input has ended or has `count` keys. */
  #read(x: Execution, input: Input, count: number): Step {
    const { scan, keys } = input
    while (!input.ended && keys.count < count) {
      const step = scan.next(x)
      if (step === END) input.ended = true
      else if (step !== ROW) return step
      else {
        keys.add(scan.bytes, scan.start, scan.end)
        const bytes = keyOverheadBytes + scan.end - scan.start
        this.#memory += bytes
        x.grow(bytes)
      }
    }
    return ROW
  }

  #intersect(): Set<number> | null {
    const finished = this.#inputs.filter((input) => input.ended && input !== this.#smallest)
    if (finished.length === 0) return null
    let shared: Set<number> | null = null
    for (const { keys } of [this.#smallest!, ...finished]) {
      const kept = new Set<number>()
      for (let i = 0; i < keys.count; i++) {
        const hash = hashOf(keys, i)
        if (shared === null || shared.has(hash)) kept.add(hash)
      }
      shared = kept
    }
    return shared
  }

  close(x: Execution): void {
    for (const scan of this.#scans) scan.close(x)
    this.#inputs = []
    this.#smallest = undefined
    this.#shared = undefined
    x.shrink(this.#memory)
    this.#memory = 0
  }

  describe(): NodeDescription {
    return { name: 'Index Intersection' }
  }
}
