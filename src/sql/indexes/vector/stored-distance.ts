/**
 * Distances from a query to stored vectors, in single precision by WebAssembly's SIMD instructions. They only rank entries and
 * centroids: rows are ordered by the operator's own result.
 *
 *   memory   the query, little-endian │ one stored vector, big-endian        both padded with zeros to whole steps
 */
import { copyBytes } from '../../../encoding/index.ts'
import { type Metric, scaleOf, type Vector } from './cells.ts'

/** Format: the position of the stored vector, after the longest query. */
const storedAt = 16_384
/** Format: the bytes of one step of a kernel. */
const stepBytes = 32

type Code = readonly number[]
const leb128 = (n: number): Code => (n < 0x80 ? [n] : [(n & 0x7f) | 0x80, ...leb128(n >> 7)])
const sized = (code: Code): Code => [...leb128(code.length), ...code]
const section = (id: number, items: readonly Code[]): Code => [id, ...sized([items.length, ...items.flat()])]
const simd = (opcode: number, ...rest: Code): Code => [0xfd, ...leb128(opcode), ...rest]
const [get, set, tee] = [0x20, 0x21, 0x22]
const [abs, add, subtract, multiply] = [0xe0, 0xe4, 0xe5, 0xe6].map((opcode) => simd(opcode))
/** A kernel's locals: the bytes that are left, a sum for each half of a step, and a temporary. */
const [left, sums, temporary] = [0, [1, 2], 3] as const
const twice: Code = [tee, temporary, get, temporary]
const load = (offset: number): Code => [get, left, ...simd(0x00, 4, ...leb128(offset))]
const swapBytes = simd(0x0d, ...Array.from({ length: 16 }, (_, i) => i ^ 3))

/** By kernel: the code of the term that it sums, given that of four numbers of each vector. */
const terms = {
  product: (query: Code, stored: Code): Code => [...query, ...stored, ...multiply],
  square: (_: Code, stored: Code): Code => [...stored, ...twice, ...multiply],
  squaredDifference: (query: Code, stored: Code): Code => [...query, ...stored, ...subtract, ...twice, ...multiply],
  difference: (query: Code, stored: Code): Code => [...query, ...stored, ...subtract, ...abs],
}

function kernel(term: (query: Code, stored: Code) => Code): Code {
  const halves = sums.flatMap((sum, half) => {
    const stored = [...load(storedAt + 16 * half), ...twice, ...swapBytes]
    return [get, sum, ...term(load(16 * half), stored), ...add, set, sum]
  })
  const lanes = [0, 1, 2, 3].flatMap((lane) => [get, temporary, ...simd(0x1f, lane)])
  return sized([
    ...[1, 3, 0x7b], // three locals of type v128
    ...[0x03, 0x40, get, left, 0x41, stepBytes, 0x6b, set, left], // loop: left -= stepBytes
    ...[...halves, get, left, 0x0d, 0, 0x0b], // while left is not 0
    ...[get, sums[0], get, sums[1], ...add, set, temporary],
    ...[...lanes, 0x92, 0x92, 0x92, 0x0b], // f32.add of the lanes
  ])
}

type Kernels = Record<keyof typeof terms, (bytes: number) => number> & { memory: { buffer: ArrayBuffer } }

declare const WebAssembly: {
  Module: new (code: Uint8Array) => object
  Instance: new (module: object) => { exports: Kernels }
}

function instantiate(): Kernels {
  const names = Object.keys(terms)
  const exported = (name: string, kind: number, index: number): Code => [...sized([...Buffer.from(name)]), kind, index]
  const module = Uint8Array.from([
    ...[0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...section(1, [[0x60, 1, 0x7f, 1, 0x7d]]), // the type (i32) → f32
    ...section(3, Array(names.length).fill([0])),
    ...section(5, [[0, 1]]), // one page of memory
    ...section(7, [exported('memory', 2, 0), ...names.map((name, i) => exported(name, 0, i))]),
    ...section(10, Object.values(terms).map(kernel)),
  ])
  return new WebAssembly.Instance(new WebAssembly.Module(module)).exports
}

let kernels: Kernels
let memory: Uint8Array
/** Whose query the memory holds. */
let loaded: StoredDistance | undefined

export class StoredDistance {
  readonly #metric: Metric
  /** Of length 1 if angles count. */
  readonly #query: Vector
  readonly #paddedBytes: number

  constructor(metric: Metric, query: Vector) {
    kernels ??= instantiate()
    memory ??= new Uint8Array(kernels.memory.buffer)
    const scale = scaleOf(metric, query)
    this.#metric = metric
    this.#query = query.map((value) => value * scale)
    this.#paddedBytes = Math.ceil(query.byteLength / stepBytes) * stepBytes
  }

  /** Returns about the operator's result. If single precision overflows, it returns −∞, so that the row is examined. */
  toEntry(bytes: Uint8Array, at: number): number {
    const length = this.#load(bytes, at)
    const metric = this.#metric
    let distance: number
    if (metric === 'angle') {
      const square = kernels.square(length)
      distance = square < Number.POSITIVE_INFINITY ? 1 - kernels.product(length) / Math.sqrt(square) : square
    } else if (metric === 'product') distance = -kernels.product(length)
    else distance = metric === 'taxicab' ? kernels.difference(length) : Math.sqrt(kernels.squaredDifference(length))
    return Number.isFinite(distance) ? distance : Number.NEGATIVE_INFINITY
  }

  /** Ranks centroids as `nearest` does, except that for inner products the greatest product is the nearest. */
  toCentroid(bytes: Uint8Array, at: number): number {
    const length = this.#load(bytes, at)
    return (this.#metric === 'product' ? -kernels.product(length) : kernels.squaredDifference(length)) || 0
  }

  #load(bytes: Uint8Array, at: number): number {
    const query = this.#query
    if (loaded !== this) {
      loaded = this
      memory.fill(0, 0, this.#paddedBytes).fill(0, storedAt, storedAt + this.#paddedBytes)
      new Float32Array(memory.buffer).set(query)
    }
    copyBytes(bytes, at, at + query.byteLength, memory, storedAt)
    return this.#paddedBytes
  }
}
