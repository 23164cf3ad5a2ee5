/**
 * Indexes of near vectors (hnsw and ivfflat of the extension vector): an inverted file whose cells form a tree.
 *
 *   storage id │ path │ 0 │ 0              → centroids of the cell's children, one after the other
 *   storage id │ path │ 0 │ 1 │ entry id   → the row's vector │ tail of the row's key
 *
 * A path is the numbers of the children, from 1, on the way down from the root. A vector belongs to the cell that is reached by
 * the nearest centroid at each step. Cells that have grown are given children, once and for good, and their entries
 * move down afterwards. Meanwhile, and where a writer knew an older tree, entries lie above the cell that they belong to:
 * searches read the cells above those that they visit, which are nearly always empty.
 *
 * Nobody writes an entry twice, and only upkeep takes entries out: writers never meet in an index. An entry counts while its row has
 * the vector.
 *
 * After SPFresh (Xu et al., SOSP 2023). Not here: finding centroids (clustering.ts), searches (cell-search.ts), upkeep
 * (cell-maintenance.ts).
 */
import { ROW, successor } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { keyText, type Transaction, textKey } from '../../../transaction/index.ts'
import type { IndexInfo } from '../../catalog/descriptors.ts'
import type { Execution } from '../../execute/execution.ts'
import { latest } from '../../execute/modify/row-locks.ts'
import type { Writing } from '../../execute/modify/row-writer.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { operatorClasses } from '../../functions/catalog-rows.ts'
import type { DatabaseService } from '../../session/modules.ts'

export type Vector = Float32Array

/** A cell with more entries is given children. */
export const fullCell = 256
/** So many entries are added to a cell before somebody looks at it again. */
export const fewEntries = 64

// ---- vectors

/** The distance of an operator class. */
export type Metric = 'euclidean' | 'taxicab' | 'angle' | 'product'

const byClass: Readonly<Record<string, Metric>> = {
  vector_l2_ops: 'euclidean',
  vector_ip_ops: 'product',
  vector_cosine_ops: 'angle',
  halfvec_l2_ops: 'euclidean',
  halfvec_l1_ops: 'taxicab',
  halfvec_ip_ops: 'product',
  halfvec_cosine_ops: 'angle',
}

/** By the operator class's object id; each method has its own. */
const metrics = new Map(operatorClasses.map(({ oid, name }) => [oid, byClass[name]]))

export function metricOf({ columns }: IndexInfo): Metric {
  return metrics.get(columns[0].opclass)!
}

/** What brings a vector to where it lies among the centroids: of directions it has length 1. Infinite when it has none. */
export function scaleOf(metric: Metric, v: Vector): number {
  if (metric !== 'angle') return 1
  let square = 0
  for (let i = 0; i < v.length; i++) square += v[i] * v[i]
  return 1 / Math.sqrt(square)
}

/** The squared distance of a vector from a centroid, less the part that is the same for all centroids. */
function remoteness(centroids: Vector, at: number, v: Vector, scale: number): number {
  let product = 0
  let square = 0
  for (let i = 0; i < v.length; i++) {
    const c = centroids[at + i]
    product += c * v[i]
    square += c * c
  }
  return square - 2 * scale * product
}

/** The number of the nearest centroid. */
export function nearest(centroids: Vector, v: Vector, scale: number): number {
  let best = 0
  let least = Number.POSITIVE_INFINITY
  for (let i = 0, at = 0; at < centroids.length; i++, at += v.length) {
    const far = remoteness(centroids, at, v, scale)
    if (far >= least) continue
    least = far
    best = i
  }
  return best
}

export function readVector(view: DataView, at: number, into: Vector): void {
  for (let i = 0; i < into.length; i++) into[i] = view.getFloat32(at + 4 * i)
}

// ---- keys and values

export const childrenMark = 0
const entryMark = 1

export function rootCell(storage: number): Uint8Array {
  const out = new ByteWriter(5)
  out.u32(storage)
  out.u8(0)
  return out.copy()
}

export function childCell(parent: Uint8Array, child: number): Uint8Array {
  const out = new Uint8Array(parent.length + 1)
  out.set(parent)
  out[parent.length - 1] = child + 1
  return out
}

/** The key of a cell's centroids. */
export function childrenKey(cell: Uint8Array): Uint8Array {
  return successor(cell)
}

/** Where a cell's entries begin. */
export function entriesKey(cell: Uint8Array): Uint8Array {
  const out = childrenKey(cell)
  out[cell.length] = entryMark
  return out
}

/** Writes the children of cells that had none. */
export function putChildren(tx: Transaction, cells: readonly Cell[]): void {
  for (const { key, centroids } of cells) {
    value.reset()
    for (let i = 0; i < centroids!.length; i++) value.f32(centroids![i])
    tx.put(childrenKey(key), value.copy())
  }
}

const key = new ByteWriter(64)
const value = new ByteWriter(1024)

/**
 * @param row the key of the row that has the vector
 * @param mayStage see `isNew` of `Transaction.put`
 */
export function putEntry(
  x: Execution,
  cell: Cell,
  storage: number,
  v: Vector,
  row: Uint8Array,
  mayStage = false,
): void {
  cell.added++
  key.reset()
  key.raw(cell.key)
  key.u8(entryMark)
  key.i64(x.session.sequences.nextRowId(x.tx, storage))
  value.reset()
  for (let i = 0; i < v.length; i++) value.f32(v[i])
  value.range(row, 4, row.length)
  x.tx.put(key.copy(), value.buffer, 0, value.length, mayStage)
}

// ---- what is known of the trees

export class Cell {
  readonly key: Uint8Array
  centroids: Vector | undefined
  children: readonly Cell[] = []
  /** Entries added here, and how many they were when somebody looked whether it has children. */
  added = 0
  lookedAt = Number.NEGATIVE_INFINITY

  constructor(key: Uint8Array) {
    this.key = key
  }

  divide(centroids: Vector, dimensions: number): void {
    this.centroids = centroids
    this.children = Array.from({ length: centroids.length / dimensions }, (_, i) => new Cell(childCell(this.key, i)))
  }
}

/** Cells that upkeep should look at. */
export class WornCells {
  readonly #keys = new Set<string>()

  add(cell: Uint8Array): void {
    this.#keys.add(keyText(cell, 0, cell.length))
  }

  /** Takes one out; those above others come first. */
  next(): Uint8Array | undefined {
    let next: string | undefined
    for (const text of this.#keys) if (next === undefined || text.length < next.length) next = text
    if (next === undefined) return undefined
    this.#keys.delete(next)
    return Uint8Array.from(textKey(next))
  }
}

/** Floats of centroids that are kept; beyond them all are forgotten, and read again where they are needed. */
const mostFloats = 1 << 26

/** The trees of a node's indexes as far as it has seen them: what is known stays true, but cells may have children by now. */
export class KnownCells implements DatabaseService {
  readonly #roots = new Map<number, Cell>()
  readonly #worn = new Map<number, WornCells>()
  #floats = 0

  /** The cell for a vector, by what is known. */
  find(storage: number, v: Vector, scale: number): Cell {
    let cell = this.#roots.get(storage)
    if (cell === undefined) this.#roots.set(storage, (cell = new Cell(rootCell(storage))))
    while (cell.centroids !== undefined) cell = cell.children[nearest(cell.centroids, v, scale)]
    return cell
  }

  learn(cell: Cell, centroids: Vector, dimensions: number): void {
    this.#floats += centroids.length
    if (this.#floats > mostFloats) {
      this.#roots.clear()
      this.#floats = centroids.length
    }
    cell.divide(centroids, dimensions)
  }

  storageDropped(storage: number): void {
    this.forget(storage)
  }

  forget(storage: number): void {
    this.#roots.delete(storage)
    this.#worn.delete(storage)
  }

  wear(storage: number, cell: Uint8Array): void {
    let worn = this.#worn.get(storage)
    if (worn === undefined) this.#worn.set(storage, (worn = new WornCells()))
    worn.add(cell)
  }

  /** What was noted until now. */
  takeWorn(storage: number): WornCells {
    const worn = this.#worn.get(storage)
    this.#worn.delete(storage)
    return worn ?? new WornCells()
  }
}

/** The cell for a vector, by what the store has where little is known. */
export function* findCell(x: Execution, cells: KnownCells, { info, codec }: IndexAccess, v: Vector): Writing<Cell> {
  const scale = scaleOf(metricOf(info), v)
  for (;;) {
    const cell = cells.find(codec.storage, v, scale)
    if (cell.added < cell.lookedAt + fewEntries) return cell
    if ((yield* latest(x, childrenKey(cell.key))) !== ROW) {
      cell.lookedAt = cell.added
      return cell
    }
    const { slab, valueStart, valueEnd } = x.tx.found
    const centroids = new Float32Array((valueEnd - valueStart) / 4)
    readVector(slab.view, valueStart, centroids)
    cells.learn(cell, centroids, v.length)
  }
}
