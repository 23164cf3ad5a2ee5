/** The states of one aggregate call for all groups: doubles in one array where an accumulator exists, and objects otherwise. */
import { type Accumulator, accumulatorOf, exactSum, type Wide } from '../../functions/aggregate/accumulators.ts'
import { numericOf } from '../../types/number/numeric.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import { type Arena, fractions, noNulls, zeros } from '../vector/arena.ts'
import { withRoom } from '../vector/column-store.ts'
import { numberVector, type Vector } from '../vector/vector.ts'
import type { AggregateCall } from './calls.ts'

export interface States {
  /** About how much memory they take. */
  readonly size: number
  /** Makes sure that so many groups have a state. */
  grow(groups: number): void
  add(groups: Int32Array, count: number, args: readonly Vector[], arena: Arena): void
  /** Returns a group's state in the form of the aggregate's own code. Call it once, at the end. */
  stateOf(group: number): unknown
  /** Returns the results of some groups, if they need no call of `finish`. */
  results?(from: number, count: number, arena: Arena): Vector | undefined
}

export function statesOf(call: AggregateCall, types: TypeContext): States {
  const { signature = '' } = call
  if (signature === 'sum(numeric)' || signature === 'avg(numeric)') return new DecimalSums(call, types)
  const accumulator = accumulatorOf(signature)
  return accumulator === undefined ? new ObjectStates(call, types) : new DoubleStates(call, types, accumulator)
}

/** Estimate: the bytes of a state object. */
const stateBytes = 64

export class ObjectStates implements States {
  size = 0
  readonly states: unknown[] = []
  readonly #call: AggregateCall
  readonly #types: TypeContext

  constructor(call: AggregateCall, types: TypeContext) {
    this.#call = call
    this.#types = types
  }

  grow(groups: number): void {
    const { code, site } = this.#call
    for (; this.states.length < groups; this.size += stateBytes) this.states.push(code.init(site, this.#types))
  }

  add(groups: Int32Array, count: number, args: readonly Vector[]): void {
    const { states } = this
    const { code, strict } = this.#call
    const columns = args.map((arg) => arg.boxed())
    const [a, b] = columns
    for (let i = 0; i < count; i++) {
      const group = groups[i]
      if (columns.length === 1) {
        if (!strict || a[i] !== null) states[group] = code.step(states[group], a[i])
      } else if (columns.length === 2) {
        if (!strict || (a[i] !== null && b[i] !== null)) states[group] = code.step(states[group], a[i], b[i])
      } else {
        const values: Value[] = columns.map((column) => column[i])
        if (!strict || !values.includes(null)) states[group] = code.step(states[group], ...values)
      }
    }
    if (code.collects)
      for (const column of columns) for (let i = 0; i < count; i++) this.size += 32 + valueBytes(column[i])
  }

  stateOf(group: number): unknown {
    return this.states[group]
  }
}

/** Takes the rows from `from` on. Returns `count`, or the row of an unusual value. */
type Loop = (
  acc: Float64Array,
  groups: Int32Array,
  from: number,
  count: number,
  values: Float64Array,
  nulls: Uint8Array,
) => number

const loops = new Map<Accumulator, Loop>()
const someGroups = zeros.map((_, i) => i >> 4)

function loopOf(accumulator: Accumulator): Loop {
  let loop = loops.get(accumulator)
  if (loop === undefined) {
    const { initial, source: step, isUnusual = 'false', result } = accumulator
    const load = initial.map((_, k) => `s${k} = acc[at + ${k}]`)
    const store = initial.map((_, k) => `acc[at + ${k}] = s${k}`)
    // A state stays in registers while its group repeats. Otherwise each row would wait for the store of the one before.
    const source = `return function accumulate(acc, groups, from, count, values, nulls) {
      let i = from, at = groups[i] * ${initial.length}, ${load}
      for (; i < count; i++) {
        if (nulls[i] !== 0) continue
        if (groups[i] * ${initial.length} !== at) {
          ${store}
          at = groups[i] * ${initial.length}
          ${load}
        }
        const value = ${result === 'count' ? 0 : 'values[i]'}
        if (${isUnusual}) break
        ${step}
      }
      ${store}
      return i
    }`
    loop = new Function(source)() as Loop
    loop(fractions.slice(), someGroups, 0, fractions.length, fractions, noNulls)
    loops.set(accumulator, loop)
  }
  return loop
}

const noValues = new Float64Array(0)
/** Never written. */
const noWide: Wide = new Map()

class DoubleStates implements States {
  protected acc = noValues
  protected wide = noWide
  protected readonly call: AggregateCall
  readonly #types: TypeContext
  readonly #accumulator: Accumulator
  #groups = 0

  constructor(call: AggregateCall, types: TypeContext, accumulator: Accumulator) {
    this.call = call
    this.#types = types
    this.#accumulator = accumulator
  }

  get size(): number {
    return 12 * this.#groups * this.#accumulator.initial.length + 48 * this.wide.size
  }

  grow(groups: number): void {
    const { initial } = this.#accumulator
    if (groups <= this.#groups) return
    this.acc = withRoom(this.acc, groups * initial.length)
    if (initial[0] !== 0) this.acc.fill(initial[0], this.#groups * initial.length, groups * initial.length)
    this.#groups = groups
  }

  add(groups: Int32Array, count: number, args: readonly Vector[], arena: Arena): void {
    const arg = args.length === 0 ? undefined : args[0]
    const { acc } = this
    const accumulator = this.#accumulator
    if (arg === undefined || accumulator.result === 'count') {
      const nulls = arg?.nullFlags(arena) ?? noNulls
      if (this.#groups === 1 && nulls === noNulls) acc[0] += count
      else loopOf(accumulator)(acc, groups, 0, count, noValues, nulls)
    } else if (arg.unbox(arena)) {
      const loop = loopOf(accumulator)
      const { numbers, nulls = noNulls } = arg
      for (let i = 0; i < count && (i = loop(acc, groups, i, count, numbers, nulls)) < count; i++)
        this.#take(groups[i], numbers[i])
    } else {
      const values = arg.boxed()
      for (let i = 0; i < count; i++) if (values[i] !== null) this.#take(groups[i], values[i])
    }
  }

  #take(group: number, value: Value): void {
    if (this.wide === noWide) this.wide = new Map()
    this.#accumulator.take(this.acc, group * this.#accumulator.initial.length, this.wide, value)
  }

  stateOf(group: number): unknown {
    const state = this.call.code.init(this.call.site, this.#types)
    this.#accumulator.save(this.acc, group * this.#accumulator.initial.length, this.wide, state)
    return state
  }

  results(from: number, count: number, arena: Arena, result = this.#accumulator.result): Vector | undefined {
    const { acc } = this
    if (result === undefined || this.wide.size > 0) return undefined
    const stride = this.#accumulator.initial.length
    const out = arena.numbers()
    let nulls: Uint8Array | undefined
    for (let i = 0, at = from * stride; i < count; i++, at += stride) {
      const isNull = stride === 1 ? Number.isNaN(acc[at]) : acc[at + 1] === 0
      if (isNull) (nulls ??= arena.flags().fill(0, 0, count))[i] = 1
      else if (Number.isNaN(acc[at])) return undefined
      out[i] = isNull ? 0 : acc[at]
    }
    return numberVector('number', out, nulls, count)
  }
}

/** Sums the coefficients of the first scale that comes. Other numerics go to the aggregate's own states. */
class DecimalSums extends DoubleStates {
  #scale = -1
  #groups = 0
  readonly #others: ObjectStates
  readonly #types: TypeContext

  constructor(call: AggregateCall, types: TypeContext) {
    super(call, types, exactSum)
    this.#others = new ObjectStates(call, types)
    this.#types = types
  }

  override get size(): number {
    return super.size + this.#others.size
  }

  override grow(groups: number): void {
    this.#groups = Math.max(this.#groups, groups)
    super.grow(groups)
  }

  override add(groups: Int32Array, count: number, args: readonly Vector[], arena: Arena): void {
    const [arg] = args
    if (arg.unbox(arena) && this.#scale < 0) this.#scale = arg.scale
    if (arg.hasNumbers && arg.scale === this.#scale) return super.add(groups, count, args, arena)
    this.#others.grow(this.#groups)
    this.#others.add(groups, count, args)
  }

  override stateOf(group: number): unknown {
    const { code, site } = this.call
    const [sum, count, carried] = [this.acc[2 * group], this.acc[2 * group + 1], this.wide.get(2 * group)]
    const others = this.#others.stateOf(group) ?? code.init(site, this.#types)
    if (count === 0) return others
    const state = code.step(others, numericOf(carried === undefined ? sum : carried + BigInt(sum), this.#scale))
    state.count += count - 1
    return state
  }

  override results(from: number, count: number, arena: Arena): Vector | undefined {
    if (this.call.signature !== 'sum(numeric)' || this.#others.size > 0 || this.#scale < 0) return undefined
    const sums = super.results(from, count, arena, 'value')
    return sums && numberVector('decimal', sums.numbers, sums.nulls, count, this.#scale)
  }
}
