/**
 * Indexes of near vectors over rows that are there: the tree comes from a sample of them, then each row goes to its cell.
 *
 * Not here: what the index is made of (execute/index/cells.ts).
 */
import { DbError, type Step, YIELD } from '../../../base/index.ts'
import type { Execution } from '../../execute/execution.ts'
import {
  Cell,
  findCell,
  fullCell,
  indexedVector,
  KnownCells,
  metricOf,
  putChildren,
  putEntry,
  rootCell,
  scaleOf,
  type Vector,
} from '../../execute/index/cells.ts'
import { growTree } from '../../execute/index/clustering.ts'
import type { CompiledIndex, RowWriter } from '../../execute/modify/row-writer.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { DdlContext } from '../context.ts'
import { forEachRow, relay } from './indexes.ts'

const mostDimensions = 2000
/** Vectors of a sample: so many, or as many as fit into so many floats. */
const sampled = 1 << 14
const sampledFloats = 1 << 24

/** Raises invalid_parameter_value, program_limit_exceeded. @param typmod of the column */
export function requireDimensions(typmod: number, method: string): void {
  if (typmod < 0)
    throw new DbError('invalid_parameter_value', 'column does not have dimensions', {
      hint: 'Give it the type vector(n), or index an expression: (embedding::vector(n)).',
    })
  if (typmod > mostDimensions)
    throw new DbError(
      'program_limit_exceeded',
      `column cannot have more than ${mostDimensions} dimensions for ${method} index`,
    )
}

/** Raises invalid_parameter_value when hnsw's parameters do not fit each other. */
export function requireCandidates(options: readonly string[]): void {
  const read = (name: string, usual: number) =>
    Number(options.find((o) => o.startsWith(`${name}=`))?.slice(name.length + 1) ?? usual)
  if (read('ef_construction', 64) < 2 * read('m', 16))
    throw new DbError('invalid_parameter_value', 'ef_construction must be greater than or equal to 2 * m')
}

/** Draws from what is added so that each has the same chance (Vitter's R); vectors lie where centroids do. */
export class VectorSample {
  readonly vectors: Vector[] = []
  count = 0
  readonly #session: DdlContext
  readonly #index: CompiledIndex

  constructor(session: DdlContext, index: CompiledIndex) {
    this.#session = session
    this.#index = index
  }

  add(v: Vector): void {
    const { vectors } = this
    const most = Math.min(sampled, Math.floor(sampledFloats / v.length))
    this.count++
    const at = vectors.length < most ? vectors.length : this.#session.database.io.random.below(this.count)
    if (at >= most) return
    const scale = scaleOf(metricOf(this.#index.access.info), v)
    vectors[at] = v.map((value) => value * scale)
  }

  /** The cells that should have children, from this one down. */
  *grow(cell: Uint8Array): Generator<Step, readonly Cell[], void> {
    const { vectors, count } = this
    if (count <= fullCell) return []
    const growing = growTree(new Cell(cell), vectors, count / vectors.length, this.#session.database.io.random)
    for (;;) {
      const { done, value } = growing.next()
      if (this.#session.sliceSpent) yield YIELD
      if (done) return value
    }
  }
}

export function* fillNeighbours(
  session: DdlContext,
  access: TableAccess,
  writer: RowWriter,
  x: Execution,
  index: CompiledIndex,
): Generator<Step, void, void> {
  const { codec } = index.access
  const sample = new VectorSample(session, index)
  yield* forEachRow(session, access, (_key, row) => {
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
    if (cell.added > fullCell) session.cells.wear(codec.storage, cell.key)
  }
  yield* forEachRow(session, access, (key, row) => {
    const v = indexedVector(x, writer, index, row)
    return v && relay(session, x, add(key, v))
  })
}
