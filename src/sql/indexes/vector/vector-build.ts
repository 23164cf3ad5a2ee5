/**
 * Indexes of near vectors over rows that are there: the tree comes from a sample of them, then each row goes to its cell.
 *
 * Not here: what the index is made of (cells.ts).
 */
import { type Step, YIELD } from '../../../base/index.ts'
import type { DdlContext } from '../../ddl/context.ts'
import type { IndexBuild } from '../../ddl/index/index-definer.ts'
import { forEachRow } from '../../ddl/index/indexes.ts'
import { relay } from '../../execute/awaited.ts'
import type { CompiledIndex } from '../../execute/modify/row-writer.ts'
import {
  Cell,
  findCell,
  fullCell,
  KnownCells,
  metricOf,
  putChildren,
  putEntry,
  rootCell,
  scaleOf,
  type Vector,
} from './cells.ts'
import { growTree, RepeatableRandom } from './clustering.ts'
import { indexedVector } from './vector-writer.ts'

/** Vectors of a sample: so many, or as many as fit into so many floats. */
const sampled = 1 << 14
const sampledFloats = 1 << 24

/** Draws from what is added so that each has the same chance (Vitter's R); vectors lie where centroids do. */
export class VectorSample {
  readonly vectors: Vector[] = []
  count = 0
  readonly #session: DdlContext
  readonly #index: CompiledIndex
  readonly #random = new RepeatableRandom()

  constructor(session: DdlContext, index: CompiledIndex) {
    this.#session = session
    this.#index = index
  }

  add(v: Vector): void {
    const { vectors } = this
    const most = Math.min(sampled, Math.floor(sampledFloats / v.length))
    this.count++
    const at = vectors.length < most ? vectors.length : this.#random.below(this.count)
    if (at >= most) return
    const scale = scaleOf(metricOf(this.#index.access.info), v)
    vectors[at] = v.map((value) => value * scale)
  }

  /** The cells that should have children, from this one down. */
  *grow(cell: Uint8Array): Generator<Step, readonly Cell[], void> {
    const { vectors, count } = this
    if (count <= fullCell) return []
    const growing = growTree(new Cell(cell), vectors, count / vectors.length, this.#random)
    for (;;) {
      const { done, value } = growing.next()
      if (this.#session.sliceSpent) yield YIELD
      if (done) return value
    }
  }
}

export function* buildVectorIndex({ session, source, writer, x, index }: IndexBuild): Generator<Step, void, void> {
  const { codec } = index.access
  const sample = new VectorSample(session, index)
  yield* forEachRow(session, source, (_key, row) => {
    const v = indexedVector(x, writer, index, row)
    if (v !== undefined) sample.add(v)
    return undefined
  })
  putChildren(x.tx, yield* sample.grow(rootCell(codec.storage)))
  // Others know the tree once it is committed.
  const cells = new KnownCells()
  const add = function* (key: Uint8Array, v: Vector): Generator<Step, void, void> {
    const cell = yield* findCell(x, cells, index.access, v)
    putEntry(x, cell, codec.storage, v, key)
    if (cell.added > fullCell) session.service(KnownCells).wear(codec.storage, cell.key)
  }
  yield* forEachRow(session, source, (key, row) => {
    const v = indexedVector(x, writer, index, row)
    return v && relay(session, x, add(key, v))
  })
}
