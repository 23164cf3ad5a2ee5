/**
 * Computes expressions for a batch, one operation at a time over whole vectors (Boncz et al., 2005).
 *
 * The order of errors stays that of rows: when an operation fails, the batch is computed again row by row, by the closures.
 */

import { DbError } from '../../../base/index.ts'
import type { SqlArray } from '../../types/container/array.ts'
import type { Eval, Execution } from '../execution.ts'
import { type Arena, noNulls } from './arena.ts'
import type { Batch } from './batch.ts'
import { call, forRows, maskOf, withResult } from './calls.ts'
import type { DeferredError } from './deferred-error.ts'
import { kernelOf } from './kernels.ts'
import { KeySet } from './key-set.ts'
import { type Expression, isPlain, type Shape, type Term } from './term.ts'
import { constantVector, newValues, numberVector, type Vector, valueVector } from './vector.ts'

/** Throws the error of any row. A batch of one row gets exactly what the closure does. */
export function evaluate(x: Execution, batch: Batch, expression: Expression): Vector {
  const { term } = expression
  if (term !== undefined && (batch.count > 1 || isPlain(expression))) return compute(x, batch, term)
  const values = newValues(batch.count)
  const rows = new RowLoader(batch, expression.uses)
  for (let i = 0; i < batch.count; i++) values[i] = expression.eval(rows.load(x, i))
  return valueVector(values)
}

/** Puts rows of a batch into the registers that an expression reads. */
export class RowLoader {
  readonly #registers: number[] = []
  readonly #vectors: Vector[] = []

  constructor(batch: Batch, registers: Iterable<number>) {
    for (const register of registers) {
      this.#registers.push(register)
      this.#vectors.push(batch.column(register))
    }
  }

  load(x: Execution, row: number): Execution {
    for (let k = 0; k < this.#vectors.length; k++) x.r[this.#registers[k]] = this.#vectors[k].valueAt(row)
    return x
  }
}

/** Returns the rows that pass all tests. At an error, returns those before it and defers the error. */
export function filter(x: Execution, batch: Batch, tests: readonly Expression[], failure: DeferredError): Batch {
  if (batch.count > 1)
    try {
      let rest = batch
      for (let k = 0; k < tests.length && rest.count > 0; k++) rest = where(rest, evaluate(x, rest, tests[k]))
      return rest
    } catch (error) {
      if (!(error instanceof DbError)) throw error
    }
  const loaders = tests.map(({ uses }) => new RowLoader(batch, uses))
  const rows = batch.arena.integers()
  let count = 0
  try {
    for (let i = 0; i < batch.count; i++)
      if (tests.every((test, k) => test.eval(loaders[k].load(x, i)) === true)) rows[count++] = i
  } catch (error) {
    failure.defer(error)
  }
  return batch.select(rows, count)
}

const notReady = Symbol('a subquery has yet to run')

/** As `filter`, for tests with a `laterTerm`. Returns undefined if the rows must be tested one by one, by the closures. */
export function filterIfReady(x: Execution, batch: Batch, tests: readonly Expression[]): Batch | undefined {
  try {
    let rest = batch
    for (const { term, laterTerm } of tests)
      if (rest.count > 0) rest = where(rest, compute(x, rest, term ?? laterTerm!))
    return rest
  } catch (error) {
    if (error === notReady || error instanceof DbError) return undefined
    throw error
  }
}

/** Returns a vector for each expression. With a `failure`, they end before the row of an error, which is deferred. */
export function evaluateAll(
  x: Execution,
  batch: Batch,
  expressions: readonly Expression[],
  failure?: DeferredError,
): Vector[] {
  try {
    return expressions.map((expression) => evaluate(x, batch, expression))
  } catch (error) {
    if (!(error instanceof DbError) || batch.count === 1) throw error
  }
  const loaders = expressions.map(({ uses }) => new RowLoader(batch, uses))
  const columns = expressions.map(() => newValues(batch.count))
  let i = 0
  try {
    for (; i < batch.count; i++)
      for (let k = 0; k < columns.length; k++) columns[k][i] = expressions[k].eval(loaders[k].load(x, i))
  } catch (error) {
    if (i === 0 || failure === undefined) throw error
    failure.defer(error)
  }
  return columns.map((values) => valueVector(values.slice(0, i)))
}

/** Returns the rows whose value is true. */
export function where(batch: Batch, vector: Vector): Batch {
  const rows = batch.arena.integers()
  return batch.select(rows, trueRows(vector, rows, batch.arena))
}

export function trueRows(vector: Vector, rows: Int32Array, arena: Arena): number {
  const { count, entries, codes } = vector
  const { numbers, nulls = noNulls } = truthOf(entries ?? vector, arena)
  let kept = 0
  if (entries !== undefined) {
    const passes = arena.flags()
    for (let i = 0; i < entries.count; i++) passes[i] = numbers[i] & ~nulls[i]
    for (let i = 0; i < count; i++) {
      rows[kept] = i
      kept += passes[codes[i]]
    }
  } else if (nulls === noNulls)
    for (let i = 0; i < count; i++) {
      rows[kept] = i
      kept += numbers[i] | 0
    }
  else
    for (let i = 0; i < count; i++) {
      rows[kept] = i
      kept += numbers[i] & ~nulls[i]
    }
  return kept
}

/** Only booleans that are all NULL have no numbers. */
function truthOf(vector: Vector, arena: Arena): Vector {
  if (vector.unbox(arena)) return vector
  const { count } = vector
  return numberVector('boolean', arena.numbers().fill(0, 0, count), arena.flags().fill(1, 0, count), count)
}

function compute(x: Execution, batch: Batch, term: Term): Vector {
  const { count, arena } = batch
  const { shape } = term
  if (term.register !== undefined) return batch.column(term.register)
  if (term.constant !== undefined || term.steady) return constantVector(term.eval(x), count)
  if (shape === undefined) return byClosure(x, batch, term.eval, term.reads ?? [])
  switch (shape.kind) {
    case 'call': {
      const args = shape.args.map((arg) => compute(x, batch, arg))
      const kernel = shape.name === undefined || args.length > 2 ? undefined : kernelOf(shape.name)
      return kernel?.(args[0], args[1] ?? args[0], arena) ?? call(shape, args, batch, x.types)
    }
    case 'map':
      return call({ code: shape.map, strict: true }, [compute(x, batch, shape.arg)], batch, x)
    case 'and':
    case 'or':
      return connect(x, batch, shape.args, shape.kind === 'or' ? 1 : 0)
    case 'not': {
      const { numbers, nulls } = truthOf(compute(x, batch, shape.arg), arena)
      const out = arena.numbers()
      for (let i = 0; i < count; i++) out[i] = 1 - numbers[i]
      return numberVector('boolean', out, nulls, count)
    }
    case 'null':
    case 'not null': {
      const nulls = compute(x, batch, shape.arg).nullFlags(arena)
      const out = arena.numbers()
      const flip = shape.kind === 'null' ? 0 : 1
      for (let i = 0; i < count; i++) out[i] = nulls[i] ^ flip
      return numberVector('boolean', out, undefined, count)
    }
    case 'coalesce':
      return coalesce(x, batch, shape.args)
    case 'case':
      return choose(x, batch, shape)
    case 'subquery': {
      const { isReady, member } = shape
      if (!isReady(x)) throw notReady
      if (member === undefined) return constantVector(shape.eval(x), count)
      const set = member.set(x)
      return set.isEmpty ? constantVector(false, count) : set.test(compute(x, batch, member.arg), member.type, arena)
    }
    case 'in':
      return among(compute(x, batch, shape.arg), shape.list.eval(x), shape, arena)
  }
}

function byClosure(x: Execution, batch: Batch, closure: Eval, reads: readonly number[]): Vector {
  const { r } = x
  const args = reads.map((register) => batch.column(register))
  return forRows(args, batch, (columns, count) => {
    const out = newValues(count)
    const masks = columns.map((values) => maskOf(values, count))
    for (let i = 0, bytes = 0; i < count; i++) {
      for (let k = 0; k < reads.length; k++) r[reads[k]] = columns[k][i & masks[k]]
      bytes = withResult(bytes, (out[i] = closure(x)))
    }
    return out
  })
}

/** The rows of a batch that no branch has decided yet. */
class Undecided {
  /** Their positions. */
  readonly rows: Int32Array
  count: number
  readonly #batch: Batch

  constructor(batch: Batch) {
    this.#batch = batch
    this.count = batch.count
    this.rows = batch.arena.integers()
    for (let i = 0; i < batch.count; i++) this.rows[i] = i
  }

  /** The vector is valid after `rows` has changed. */
  compute(x: Execution, term: Term, rows = this.rows, count = this.count): Vector {
    return compute(x, this.#batch.select(rows, count), term)
  }
}

/** AND, or OR if true decides. An argument is computed only for the rows that those before it left open. */
function connect(x: Execution, batch: Batch, args: readonly Term[], decisive: number): Vector {
  const { count, arena } = batch
  const open = new Undecided(batch)
  const { rows } = open
  const out = arena.numbers().fill(1 - decisive, 0, count)
  let unknown: Uint8Array | undefined
  for (let k = 0; k < args.length && open.count > 0; k++) {
    const { numbers, nulls = noNulls } = truthOf(open.compute(x, args[k]), arena)
    if (nulls !== noNulls) unknown ??= arena.flags().fill(0, 0, count)
    let left = 0
    for (let i = 0; i < open.count; i++) {
      const row = rows[i]
      const decides = numbers[i] === decisive && nulls[i] === 0
      if (unknown !== undefined) unknown[row] = decides ? 0 : unknown[row] | nulls[i]
      if (decides) out[row] = decisive
      else rows[left++] = row
    }
    open.count = left
  }
  return numberVector('boolean', out, unknown, count)
}

/** Puts together the results of branches. It keeps numbers while they have one kind and scale. */
class Merge {
  vector: Vector
  readonly #arena: Arena

  constructor({ count, arena }: Batch) {
    this.#arena = arena
    this.vector = numberVector('unknown', arena.numbers().fill(0, 0, count), arena.flags().fill(1, 0, count), count)
  }

  /** Sets the given rows. The others stay as they are, and are NULL at first. */
  add(from: Vector, rows: Int32Array): void {
    const { vector } = this
    const { count } = from
    if (from.isConstant && from.valueAt(0) === null) return
    if (vector.values === undefined && from.unbox(this.#arena)) {
      if (vector.kind === 'unknown') [vector.kind, vector.scale] = [from.kind, from.scale]
      if (vector.kind === from.kind && vector.scale === from.scale) {
        const { numbers, nulls = noNulls } = from
        for (let i = 0; i < count; i++) {
          vector.numbers[rows[i]] = numbers[i]
          vector.nulls![rows[i]] = nulls[i]
        }
        return
      }
    }
    const [source, target] = [from.boxed(), vector.boxed()]
    for (let i = 0; i < count; i++) target[rows[i]] = source[i]
    this.vector = valueVector(target)
  }

  finish(): Vector {
    const { vector } = this
    return vector.kind === 'unknown' ? valueVector(vector.boxed()) : vector
  }
}

function coalesce(x: Execution, batch: Batch, args: readonly Term[]): Vector {
  const first = compute(x, batch, args[0])
  if (first.nullFlags(batch.arena) === noNulls) return first
  const [open, merge] = [new Undecided(batch), new Merge(batch)]
  for (let k = 0; k < args.length && open.count > 0; k++) {
    const vector = k === 0 ? first : open.compute(x, args[k])
    const nulls = vector.nullFlags(batch.arena)
    merge.add(vector, open.rows)
    let left = 0
    for (let i = 0; i < open.count; i++) if (nulls[i] !== 0) open.rows[left++] = open.rows[i]
    open.count = left
  }
  return merge.finish()
}

function choose(x: Execution, batch: Batch, { operand, tests, results, otherwise }: Shape & { kind: 'case' }): Vector {
  const { arena } = batch
  const open = new Undecided(operand ? batch.with([operand.register], [compute(x, batch, operand.term)]) : batch)
  const [merge, chosen] = [new Merge(batch), arena.integers()]
  for (let k = 0; k < tests.length && open.count > 0; k++) {
    const { numbers, nulls = noNulls } = truthOf(open.compute(x, tests[k]), arena)
    let [count, left] = [0, 0]
    for (let i = 0; i < open.count; i++)
      if (numbers[i] !== 0 && nulls[i] === 0) chosen[count++] = open.rows[i]
      else open.rows[left++] = open.rows[i]
    open.count = left
    if (count > 0) merge.add(open.compute(x, results[k], chosen, count), chosen)
  }
  if (open.count > 0) merge.add(open.compute(x, otherwise), open.rows)
  return merge.finish()
}

/** They live as long as their lists, which are constants or parameters. */
const lists = new WeakMap<SqlArray, KeySet>()

function among(arg: Vector, list: SqlArray | null, { type, element }: Shape & { kind: 'in' }, arena: Arena): Vector {
  if (list === null) return constantVector(null, arg.count)
  let set = lists.get(list)
  if (set?.type !== element) lists.set(list, (set = new KeySet(list.items, element)))
  return set.test(arg, type, arena)
}
