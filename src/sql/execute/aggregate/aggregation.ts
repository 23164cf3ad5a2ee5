/**
 * Grouping and aggregation over batches. Grouping sets run side by side, each with its own groups.
 *
 * Input that is sorted by the keys takes the same way, but its groups are returned and dropped after each batch. Once the
 * groups fill their memory, the rows of further groups are sorted, which spills, and are aggregated like that.
 */
import { DbError, END, floatZero, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { plainContext, type Type } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { sortedRest } from '../operators/hash-overflow.ts'
import type { GatheredRow, SeqScan } from '../scan/seq-scan.ts'
import { Arena } from '../vector/arena.ts'
import { BareBatch, type Batch } from '../vector/batch.ts'
import { BatchOperator } from '../vector/batch-operator.ts'
import { evaluate } from '../vector/evaluate.ts'
import { BatchReader } from '../vector/rows.ts'
import { isPlain, registerExpression } from '../vector/term.ts'
import { constantVector, type Vector, valueVector } from '../vector/vector.ts'
import { type Arguments, argumentsOf } from './aggregator.ts'
import type { AggregateCall, GroupingSet, GroupKey } from './calls.ts'
import { type GroupLayout, Groups } from './groups.ts'

export interface AggregateOptions {
  readonly keys: readonly GroupKey[]
  readonly calls: readonly AggregateCall[]
  readonly sets: readonly GroupingSet[]
  readonly groupingRegisters: readonly number[]
  /** With grouping sets: where the number of a row's set stands when it is sorted. */
  readonly setKey: GroupKey | undefined
  /** Registers that follow from the keys and are taken from a group's first row. */
  readonly carried: readonly number[]
  /** Input arrives sorted by the keys. One set only. */
  readonly sorted: boolean
  /** The input, if it may bring groups of other nodes among its rows. */
  readonly gathering: SeqScan | undefined
  /** Types of registers, for spilling. */
  readonly typeOfRegister: (register: number) => Type | undefined
  /** Whether the statement has calls whose order a user can see. */
  readonly hasEffects: () => boolean
}

export class Aggregation extends BatchOperator {
  readonly input: Operator
  readonly options: AggregateOptions
  readonly #arena = new Arena()
  readonly #suspends: boolean
  #reader!: BatchReader
  #layouts: readonly GroupLayout[] = []
  /** By grouping set. */
  #groups: Groups[] = []
  #isReading = false
  /** The rest of the input's batch. */
  #pending: Batch | undefined
  /** The rows at its start that are taken one at a time. */
  #singles = 0
  /** Of sorted input: the groups that are complete. */
  #complete = 0
  /** The set whose groups are being returned. */
  #set = 0
  #hashMemory = floatZero
  /** The size at which groups spill. */
  #limit = floatZero
  #bytes = 0
  /** Aggregates the groups that had no room. */
  #rest: Aggregation | undefined
  /** Their rows, on the way to its sort. */
  #unmatched: Batch[] = []

  constructor(input: Operator, options: AggregateOptions) {
    super()
    this.input = input
    this.options = options
    this.#suspends = options.calls.some((call) => call.code.suspends)
    if (options.gathering !== undefined) options.gathering.onGathered = (x, group) => this.#takeGathered(x, group)
  }
  produces(): readonly number[] {
    const { keys, calls, groupingRegisters, carried } = this.options
    return [...keys.map((k) => k.output), ...calls.map((c) => c.output), ...groupingRegisters, ...carried]
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  require(): void {
    const { keys, calls, carried, sets, groupingRegisters, hasEffects } = this.options
    this.needed = new Set(this.produces())
    const read = new Set([...carried, ...keys.flatMap((k) => [...k.input.uses]), ...calls.flatMap((c) => [...c.uses])])
    this.input.require(read)
    const inputs = [
      ...keys.map((k) => k.input),
      ...calls.flatMap((c) => [...c.args, ...c.orderArgs, c.filter ?? []].flat()),
    ]
    const isOrdered = this.#suspends ? () => true : inputs.every(isPlain) ? () => false : hasEffects
    this.#reader = new BatchReader(this.input, read, isOrdered, this.options.sorted ? this : this.input)
    const direct = calls.flatMap((c) => (c.direct === undefined ? [] : c.args.flatMap((arg) => [...arg.uses])))
    const first = [
      ...new Set([
        ...carried,
        ...direct.filter((r) => this.input.produced().has(r) && !keys.some((k) => k.output === r)),
      ]),
    ]
    this.#layouts = sets.map((set) => {
      const outputs = set.keys.map((k) => keys[k].output)
      const constants = [
        ...keys.flatMap(({ output }, k) => (set.keys.includes(k) ? [] : [[output, null] as const])),
        ...groupingRegisters.map((register, i) => [register, set.grouping[i]] as const),
      ]
      const computed = [...calls.map((call) => call.output), ...constants.map(([register]) => register)]
      const types = set.keys.map((k) => keys[k].type)
      return { calls, keys: set.keys, types, outputs, kept: [...outputs, ...first], computed, constants }
    })
  }
  open(x: Execution): void {
    const { keys, sorted, gathering } = this.options
    this.#release(x)
    this.#groups = this.#layouts.map((layout) => new Groups(x, layout))
    // A group that had no room could come gathered later, and would be there twice.
    const spills = keys.length > 0 && !sorted && gathering === undefined
    this.#hashMemory = x.session.cachedSettings.hashMemory
    this.#limit = spills ? this.#hashMemory : Number.POSITIVE_INFINITY
    this.#isReading = true
    this.#reader.open(x)
  }

  nextBatch(x: Execution): Step {
    this.#arena.advance()
    const most = Math.max(1, Math.min(this.rowGoal, x.pace))
    while (this.#isReading) {
      let step: Step
      if (this.#rest !== undefined) {
        step = this.#rest.nextBatch(x)
        if (step === ROW) this.batch = this.#withGrouping(this.#rest.batch!)
      } else if (this.#complete > 0) {
        step = this.#groups[0].nextBatch(x, this.#complete, most, this.#arena, this)
        if (step !== END) return step
        this.#groups[0].release()
        this.#groups = [new Groups(x, this.#layouts[0])]
        this.#complete = 0
        continue
      } else if ((step = this.#read(x)) === ROW) {
        if (this.#bytes > this.#limit) this.#overflow(x)
        continue
      }
      if (step !== END) return step
      this.#closeInput(x)
      for (const groups of this.#groups) groups.addEmptyGroup(this.#arena)
    }
    for (; this.#set < this.#groups.length; this.#set++) {
      const groups = this.#groups[this.#set]
      if (groups.returned > 0 && groups.returned < groups.count && x.spent) return YIELD
      const step = groups.nextBatch(x, groups.count, this.#suspends ? 1 : most, this.#arena, this)
      // Deferred DISTINCT values may have been collected.
      if (step === YIELD) this.#account(x)
      if (step !== END) return step
    }
    return END
  }

  /** Takes the next rows of the input. Returns ROW if there were some. */
  #read(x: Execution): Step {
    if (this.#suspends) for (const groups of this.#groups) for (const one of groups.aggregators) one.catchUp()
    if (this.#bytes > this.#hashMemory && this.#spillDistinct(x)) return WAIT
    if (this.#pending === undefined) {
      const step = this.#reader.nextBatch(x)
      if (step !== ROW) return step
      this.#pending = this.#reader.batch!
      this.#singles = this.#suspends ? this.#pending.count : 0
    }
    const pending = this.#pending
    let taken: number
    if (this.#singles > 0) this.#singles -= taken = this.#take(x, pending.slice(0, 1), false)
    else if ((taken = this.#take(x, pending, pending.count > 1)) < 0) {
      this.#singles = pending.count
      return ROW
    }
    this.#pending = taken === pending.count ? undefined : pending.slice(taken, pending.count)
    this.#account(x)
    return ROW
  }

  #account(x: Execution): void {
    let bytes = 0
    for (const groups of this.#groups) bytes += groups.size
    const more = bytes - this.#bytes
    this.#bytes = bytes
    if (more < 0) x.shrink(-more)
    else x.grow(more)
  }

  /** Makes DISTINCT calls defer their new values. Returns whether the statement must wait for a file. */
  #spillDistinct(x: Execution): boolean {
    for (const { aggregators } of this.#groups)
      for (const { distinct } of aggregators) {
        distinct?.freeze()
        const rows = distinct?.deferred
        if (rows === undefined || !(rows.waiting || rows.overflows(x))) continue
        x.blocker = rows
        return true
      }
    return false
  }

  /**
   * Returns how many rows it has taken, which are fewer where sorted groups end.
   * @param retries returns -1 after an error in an expression, so that the rows are taken one at a time and the first error is raised
   */
  #take(x: Execution, batch: Batch, retries: boolean): number {
    const { keys, calls, sorted } = this.options
    let vectors: Vector[]
    let args: Arguments[]
    try {
      vectors = keys.map((key) => evaluate(x, batch, key.input))
      args = calls.map((call) => argumentsOf(x, batch, call))
    } catch (error) {
      if (retries && error instanceof DbError) return -1
      throw error
    }
    if (this.#rest !== undefined) return this.#takeKnown(x, batch, vectors)
    for (const groups of this.#groups) {
      const numbers = groups.insert(batch, vectors)
      const last = numbers[batch.count - 1]
      if (sorted && last > 0) {
        const count = numbers.indexOf(last)
        const first = batch.slice(0, count)
        if (count > 0)
          groups.add(
            numbers,
            calls.map((call) => argumentsOf(x, first, call)),
            batch.arena,
          )
        this.#complete = last
        return count
      }
      groups.add(numbers, args, batch.arena)
    }
    return batch.count
  }

  /** Adds the rows of the groups that are in memory. The others get their keys in registers, for the sort. */
  #takeKnown(x: Execution, batch: Batch, vectors: readonly Vector[]): number {
    const { keys, calls, setKey } = this.options
    const { arena } = batch
    for (const [set, groups] of this.#groups.entries()) {
      const numbers = groups.find(batch, vectors)
      const [known, others, own] = [arena.integers(), arena.integers(), arena.integers()]
      let [found, left] = [0, 0]
      for (let i = 0; i < batch.count; i++)
        if (numbers[i] < 0) others[left++] = i
        else own[found] = numbers[(known[found++] = i)]
      const rows = batch.select(known, found)
      if (found > 0)
        groups.add(
          own,
          calls.map((call) => argumentsOf(x, rows, call)),
          arena,
        )
      const columns = vectors.map((vector, k) =>
        groups.layout.keys.includes(k) ? vector : constantVector(null, batch.count),
      )
      const keyed = batch.with(
        keys.map((key) => key.output),
        columns,
      )
      const marked = setKey === undefined ? keyed : keyed.with([setKey.output], [constantVector(set, batch.count)])
      if (left > 0) this.#unmatched.push(marked.select(others, left))
    }
    return batch.count
  }

  #overflow(x: Execution): void {
    const { calls, carried, setKey, typeOfRegister } = this.options
    const keys = setKey === undefined ? this.options.keys : [setKey, ...this.options.keys]
    const read = new Set([...carried, ...calls.flatMap((call) => [...call.uses])])
    const sorted = sortedRest(x, {
      keys: keys.map((key) => ({ register: key.output, type: key.type })),
      registers: [...this.input.produced()].filter((register) => read.has(register)),
      typeOfRegister,
      next: (y) => {
        while (this.#unmatched.length === 0) {
          const step = this.#read(y)
          if (step !== ROW) return step
        }
        return this.#unmatched.shift()!
      },
    })
    this.#limit = Number.POSITIVE_INFINITY
    if (sorted === undefined) return
    const inner = new Aggregation(sorted, {
      ...this.options,
      keys: keys.map((key) => ({ ...key, input: registerExpression(key.output) })),
      sets: [{ keys: [...keys.keys()], grouping: [] }],
      groupingRegisters: [],
      sorted: true,
    })
    inner.require()
    inner.open(x)
    this.#rest = inner
  }

  /** Adds GROUPING() to groups that come from the sort. */
  #withGrouping(batch: Batch): Batch {
    const { setKey, sets, groupingRegisters } = this.options
    if (setKey === undefined) return batch
    const own = batch.column(setKey.output).boxed()
    return batch.with(
      groupingRegisters,
      groupingRegisters.map((_, i) => valueVector(own.map((set) => sets[set].grouping[i]))),
    )
  }

  #takeGathered(x: Execution, [texts, saved]: GatheredRow): void {
    const [groups] = this.#groups
    const plain = plainContext(x.types)
    const keys = this.options.keys.map(({ type }, k) =>
      constantVector(texts[k] === null ? null : type.parse(texts[k], -1, plain), 1),
    )
    const [group] = groups.insert(new BareBatch(1, this.#arena, x.r), keys)
    for (const [c, aggregator] of groups.aggregators.entries()) aggregator.addSaved(group, saved[c])
    this.#arena.release()
  }

  #closeInput(x: Execution): void {
    if (!this.#isReading) return
    this.#isReading = false
    this.#rest?.close(x)
    this.#rest = undefined
    this.#reader.close(x)
  }
  close(x: Execution): void {
    this.#closeInput(x)
    this.#release(x)
  }
  #release(x: Execution): void {
    this.dropBatch()
    this.#arena.release()
    for (const groups of this.#groups) groups.release()
    if (this.#groups.length > 0) this.#groups = []
    if (this.#unmatched.length > 0) this.#unmatched = []
    this.#pending = this.#rest = undefined
    this.#singles = this.#complete = this.#set = 0
    x.shrink(this.#bytes)
    this.#bytes = 0
  }
  describe(): NodeDescription {
    const { keys, sets, sorted } = this.options
    const [name, strategy] =
      sets.length > 1
        ? ['MixedAggregate', 'Mixed']
        : keys.length === 0
          ? ['Aggregate', 'Plain']
          : sorted
            ? ['GroupAggregate', 'Sorted']
            : ['HashAggregate', 'Hashed']
    const details: [string, string | string[]][] = keys.length === 0 ? [] : [['Group Key', keys.map((k) => k.text)]]
    const remote = this.options.calls.map((c) => c.text).join(', ')
    if (this.options.gathering !== undefined) details.push(['Remote Aggregate', remote === '' ? 'groups' : remote])
    return { name, details, properties: { 'Node Type': 'Aggregate', Strategy: strategy, 'Partial Mode': 'Simple' } }
  }
}
