/**
 * Grouping and aggregation. Group keys and aggregate arguments are in registers when a row arrives; results go to
 * registers of their own. Hash aggregation keeps a state per group; over sorted input one group at a time suffices,
 * and that is what becomes of the groups that the memory has no room for (hash-overflow.ts).
 *
 * Grouping sets run side by side, each with its own table; keys that a set leaves out are NULL in its rows. What their
 * tables have no room for is sorted with the number of its set as the first key.
 */

import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { AggregateCode, CallSite } from '../../functions/function.ts'
import { plainContext, type Type, type Value } from '../../types/type.ts'
import { rowBytes } from '../../types/value-bytes.ts'
import { type Eval, type Execution, type NodeDescription, type Operator, patiently } from '../execution.ts'
import { overflow } from '../join/hash-overflow.ts'
import type { GatheredRow, SeqScan } from '../scan/scan.ts'
import { GroupTable } from './group-table.ts'
import { GradualSort } from './incremental-sort.ts'
import { OneInput } from './one-input.ts'
import { abbreviationsOf, type RowOrder, rowOrder, type SortKey } from './sort-order.ts'

export interface AggregateCall {
  readonly code: AggregateCode
  readonly site: CallSite
  readonly args: readonly Eval[]
  readonly filter: Eval | undefined
  readonly distinct: boolean
  readonly argTypes: readonly Type[]
  /** ORDER BY inside the call, or WITHIN GROUP: positions in `args` of the sort keys, after the real arguments. */
  readonly order: readonly SortKey[]
  readonly orderArgs: readonly Eval[]
  /** WITHIN GROUP: how many of `args` are direct. They are computed when the group's keys are in their registers. */
  readonly direct: number | undefined
  readonly output: number
  readonly uses: ReadonlySet<number>
  readonly strict: boolean
  /** rank(…) WITHIN GROUP and its like: rows are compared with the row that the direct arguments make. */
  readonly hypothetical: boolean
  /** Rows come in the order of DISTINCT and ORDER BY: none need be kept. */
  readonly presorted: boolean
  readonly text: string
}

export interface GroupKey {
  readonly input: Eval
  readonly output: number
  readonly type: Type
  readonly uses: ReadonlySet<number>
  readonly text: string
}

/** Of calls that keep nothing besides their state, as most: groups may be millions. */
const nothing: undefined[] = []

/** NULL among the keys of DISTINCT, which are otherwise integers and strings. */
const nullKey = 0.5

/** The state of one group. */
class Group {
  readonly keys: Value[]
  readonly states: any[]
  /** Rows kept for ordered and distinct aggregates. */
  readonly kept: (Value[][] | undefined)[]
  readonly seen: (Set<any> | undefined)[]
  /** Of presorted DISTINCT: the last value. */
  readonly last: (string | number | undefined)[]
  /** Direct arguments of ordered-set aggregates, from the first row. */
  readonly direct: (Value[] | undefined)[]
  readonly carried: Value[]

  /** @param keeps some call keeps rows or values. */
  constructor(keys: Value[], count: number, carried: Value[], keeps: boolean) {
    this.keys = keys
    this.states = new Array(count)
    this.kept = keeps ? [] : nothing
    this.seen = keeps ? [] : nothing
    this.last = keeps ? [] : nothing
    this.direct = keeps ? [] : nothing
    this.carried = carried
  }
}

export interface GroupingSet {
  /** Which of the keys it groups by. */
  readonly keys: readonly number[]
  /** GROUPING() bits by call. */
  readonly grouping: readonly number[]
}

export interface AggregateOptions {
  readonly keys: readonly GroupKey[]
  readonly calls: readonly AggregateCall[]
  readonly sets: readonly GroupingSet[]
  readonly groupingRegisters: readonly number[]
  /** With grouping sets: where the number of a row's set stands when it is sorted. */
  readonly setKey: GroupKey | undefined
  /** Registers that follow from the keys and are taken from a group's first row. */
  readonly carried: readonly number[]
  /** Input arrives sorted by the keys: groups end when the key changes. One set only. */
  readonly sorted: boolean
  /** The input, when it may bring gathered rows among others. */
  readonly gathering: SeqScan | undefined
  /** Types of registers, for spilling. */
  readonly typeOfRegister: (register: number) => Type | undefined
}

export class Aggregation extends OneInput {
  readonly options: AggregateOptions
  #tables: GroupTable<Group>[] = []
  #at = 0
  #set = 0
  #filled = false
  #current: Group | undefined
  #bytes = 0
  #done = false
  /** Groups that had no room, one at a time. */
  #rest: Operator | undefined
  /** A group whose results take several steps: kept rows are sorted, users' functions run. */
  #finishing: Generator<Step, Step, void> | undefined
  readonly #orders: readonly (RowOrder | undefined)[]
  /** For each grouping set. */
  readonly #keyTypes: readonly (readonly Type[])[]
  readonly #keeps: boolean
  readonly #suspends: boolean
  /** The last row's steps that may be suspended: they are taken apart from the others, which must not be taken twice. */
  #due: { readonly group: Group; readonly call: number; readonly values: readonly Value[] }[] = []

  constructor(input: Operator, options: AggregateOptions) {
    super(input)
    this.options = options
    this.#keyTypes = options.sets.map((s) => s.keys.map((k) => options.keys[k].type))
    this.#keeps = options.calls.some((c) => c.distinct || c.order.length > 0 || c.direct !== undefined)
    this.#suspends = options.calls.some((c) => c.code.suspends)
    this.#orders = options.calls.map((c) =>
      c.order.length === 0 || c.presorted
        ? undefined
        : rowOrder(
            c.order,
            c.order.map((_, i) => (c.direct === undefined ? c.args.length : 0) + i),
          ),
    )
  }
  override produces(): readonly number[] {
    const { keys, calls, groupingRegisters, carried } = this.options
    return [...keys.map((k) => k.output), ...calls.map((c) => c.output), ...groupingRegisters, ...carried]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  override require(): void {
    const all = new Set<number>(this.options.carried)
    for (const k of this.options.keys) for (const u of k.uses) all.add(u)
    for (const c of this.options.calls) for (const u of c.uses) all.add(u)
    this.input.require(all)
  }
  override open(x: Execution): void {
    this.#tables = []
    for (let s = 0; s < this.#keyTypes.length; s++)
      this.#tables.push(new GroupTable(this.#keyTypes[s], this.options.sets[s].keys))
    this.#at = 0
    this.#set = 0
    this.#filled = false
    this.#current = undefined
    this.#done = false
    this.#finishing = undefined
    this.#due = []
    this.input.open(x)
  }
  next(x: Execution): Step {
    if (this.#finishing !== undefined) return this.#finishing.next().value
    if (this.options.sorted) return this.#nextSorted(x)
    if (!this.#filled) {
      const step = this.#rest === undefined ? this.#fill(x) : END
      if (step !== END) return step
      if (this.#rest !== undefined) {
        const step = this.#rest.next(x)
        if (step !== END) return step
        this.#rest.close(x)
        this.#rest = undefined
      }
      this.#filled = true
      this.input.close(x)
      this.#addEmptyGroups(x)
    }
    for (;;) {
      const groups = this.#tables[this.#set]?.groups
      if (groups === undefined) return END
      if (this.#at < groups.length) {
        if (x.tick()) return YIELD
        return this.#emit(x, groups[this.#at++], this.#set)
      }
      this.#set++
      this.#at = 0
    }
  }
  /** The input's next row, once the last one is through. */
  #read(x: Execution): Step {
    for (const due = this.#due; due.length > 0; due.shift()) {
      const [{ group, call, values }] = due
      group.states[call] = this.options.calls[call].code.step(group.states[call], ...values)
    }
    return this.input.next(x)
  }
  #fill(x: Execution): Step {
    const { keys, sets } = this.options
    const plain = sets.length === 1 && sets[0].keys.length === keys.length
    const table = this.#tables[0]
    const values: Value[] = new Array(keys.length)
    const owns = plain ? [] : sets.map((set): Value[] => set.keys.map(() => null))
    // A group that had no room could come gathered later, and would be there twice: what is gathered stays in memory.
    const spills = keys.length > 0 && this.options.gathering === undefined
    let limit = spills ? x.session.cachedSettings.workMemory : Number.POSITIVE_INFINITY
    for (;;) {
      const step = this.#read(x)
      if (step !== ROW) return step
      const gathered = this.options.gathering?.gathered
      if (gathered !== undefined) {
        this.takeGathered(x, gathered)
        continue
      }
      for (let i = 0; i < keys.length; i++) values[i] = keys[i].input(x)
      if (plain) this.#step(x, table.find(values) ?? this.#add(x, 0, values))
      else {
        for (let s = 0; s < sets.length; s++) {
          const own = owns[s]
          for (let i = 0; i < own.length; i++) own[i] = values[sets[s].keys[i]]
          this.#step(x, this.#tables[s].find(own) ?? this.#add(x, s, own))
        }
      }
      if (this.#bytes <= limit) continue
      this.#rest = this.#overflow(x)
      if (this.#rest !== undefined) return END
      limit = Number.POSITIVE_INFINITY
    }
  }
  /** Groups that were made elsewhere: they are few, and kept whatever memory there is. */
  takeGathered(x: Execution, [texts, saved]: GatheredRow): void {
    const { keys, calls } = this.options
    const plain = plainContext(x.types)
    const values = keys.map(({ type }, i) => (texts[i] === null ? null : type.parse(texts[i]!, -1, plain)))
    const { states } = this.#tables[0].find(values) ?? this.#add(x, 0, values)
    for (let i = 0; i < calls.length; i++) states[i] = calls[i].code.partial!.merge(states[i], saved[i], plain)
  }
  /** Takes a group over with its states; one that is here already is merged with it. Of plain grouping only. */
  adopt(x: Execution, values: readonly Value[], states: readonly any[]): void {
    const { calls } = this.options
    const known = this.#tables[0].find(values)
    const plain = plainContext(x.types)
    const own = known ?? this.#add(x, 0, values)
    for (let i = 0; i < calls.length; i++) {
      const { partial } = calls[i].code
      own.states[i] =
        known === undefined ? states[i] : partial!.merge(own.states[i], partial!.save(states[i], plain), plain)
    }
  }
  /** Whether there are groups, made elsewhere as long as no row was taken here. */
  get hasGroups(): boolean {
    return this.#tables[0].groups.length > 0
  }
  /** Sorts and groups the remaining rows that another table does not take. Returns false if they cannot spill. */
  spillRest(x: Execution, take: (x: Execution) => boolean): boolean {
    const putKeys = this.#takePlain()
    this.#rest = this.#overflow(x, (y) => take(y) || putKeys(y))
    return this.#rest !== undefined
  }
  /** From now on only groups that are in the table grow; the rows of others are sorted and grouped after. */
  #overflow(x: Execution, take?: (x: Execution) => boolean): Operator | undefined {
    const { calls, carried, sets, setKey, typeOfRegister } = this.options
    const keys = setKey === undefined ? this.options.keys : [setKey, ...this.options.keys]
    const needed = new Set(carried)
    for (const c of calls) for (const u of c.uses) needed.add(u)
    const sorted = overflow(x, {
      input: this.input,
      read: (x) => this.#read(x),
      keys: keys.map((k) => ({ register: k.output, type: k.type })),
      needed,
      typeOfRegister,
      tables: sets.length,
      take: take ?? (setKey === undefined ? this.#takePlain() : this.#takeForSet(setKey)),
    })
    if (sorted === undefined) return undefined
    const rest = new Aggregation(sorted, {
      ...this.options,
      keys: keys.map((k) => ({ ...k, input: (x) => x.r[k.output] })),
      sorted: true,
    })
    rest.open(x)
    return rest
  }
  /** Takes rows of groups that are in the table; others' keys are put where the sort finds them. */
  #takePlain(): (x: Execution) => boolean {
    const { keys } = this.options
    const [table] = this.#tables
    const values: Value[] = new Array(keys.length)
    return (x) => {
      for (let i = 0; i < keys.length; i++) values[i] = keys[i].input(x)
      const group = table.find(values)
      if (group !== undefined) this.#step(x, group)
      else for (let i = 0; i < keys.length; i++) x.r[keys[i].output] = values[i]
      return group !== undefined
    }
  }
  #takeForSet(setKey: GroupKey): (x: Execution, set: number) => boolean {
    const { keys, sets } = this.options
    const values: Value[] = new Array(keys.length)
    return (x, set) => {
      if (set === 0) for (let i = 0; i < keys.length; i++) values[i] = keys[i].input(x)
      const chosen = sets[set].keys
      const group = this.#tables[set].find(chosen.map((k) => values[k]))
      if (group !== undefined) {
        this.#step(x, group)
        return true
      }
      for (const k of keys) x.r[k.output] = null
      for (const k of chosen) x.r[keys[k].output] = values[k]
      x.r[setKey.output] = set
      return false
    }
  }
  /** @param own the values of the set's own keys, in their order. */
  #add(x: Execution, set: number, own: readonly Value[]): Group {
    const chosen = this.options.sets[set].keys
    const values: Value[] = []
    for (let k = 0; k < this.options.keys.length; k++) values.push(null)
    for (let i = 0; i < chosen.length; i++) values[chosen[i]] = own[i]
    const group = this.#newGroup(x, values)
    this.#tables[set].add(group)
    this.#count(x, 80 + 32 * this.options.calls.length + rowBytes(own))
    return group
  }
  #newGroup(x: Execution, values: Value[]): Group {
    const { calls, carried } = this.options
    const group = new Group(
      values,
      calls.length,
      carried.length === 0 ? nothing : carried.map((c) => x.r[c]),
      this.#keeps,
    )
    for (let i = 0; i < calls.length; i++) {
      group.states[i] = calls[i].code.init(calls[i].site, x.types)
      if (this.#orders[i] !== undefined) group.kept[i] = []
      if (calls[i].distinct && !calls[i].presorted) group.seen[i] = new Set()
    }
    return group
  }
  #step(x: Execution, group: Group): void {
    const { calls } = this.options
    const { states } = group
    for (let i = 0; i < calls.length; i++) {
      const call = calls[i]
      if (call.filter !== undefined && call.filter(x) !== true) continue
      const { args, code } = call
      if (group.kept[i] !== undefined || call.distinct || code.collects || code.suspends) {
        this.#keepRow(x, group, i)
        continue
      }
      if (args.length === 1) {
        const v = args[0](x)
        if (v !== null || !call.strict) states[i] = code.step(states[i], v)
      } else if (args.length === 0) states[i] = code.step(states[i])
      else if (args.length === 2) {
        const a = args[0](x)
        const b = args[1](x)
        if (!call.strict || (a !== null && b !== null)) states[i] = code.step(states[i], a, b)
      } else {
        const values = args.map((a) => a(x))
        if (!call.strict || !values.includes(null)) states[i] = code.step(states[i], ...values)
      }
    }
  }
  #keepRow(x: Execution, group: Group, i: number): void {
    const call = this.options.calls[i]
    if (call.direct !== undefined) {
      if (group.direct[i] === undefined) {
        this.#showKeys(x, group)
        group.direct[i] = call.args.map((a) => a(x))
      }
      this.#push(x, group.kept[i]!, valuesOf(x, call.orderArgs))
      return
    }
    const values = valuesOf(x, call.args)
    if (call.strict && values.includes(null)) return
    if (call.distinct) {
      const only = values.length === 1 && values[0] !== null ? call.argTypes[0].key(values[0]) : undefined
      const isPlain = (typeof only === 'string' && call.argTypes[0].storage === 'bytes') || Number.isInteger(only)
      const key = isPlain
        ? (only as string | number)
        : values[0] === null && values.length === 1
          ? nullKey
          : values.map((v, k) => keyPart(v, call.argTypes[k])).join('')
      if (call.presorted) {
        if (group.last[i] === key) return
        group.last[i] = key
      } else {
        if (group.seen[i]!.has(key)) return
        group.seen[i]!.add(key)
        this.#count(x, 48 + (typeof key === 'string' ? key.length : 8))
      }
    }
    const kept = group.kept[i]
    if (kept === undefined) {
      if (call.code.collects) this.#count(x, rowBytes(values))
      if (call.code.suspends) this.#due.push({ group, call: i, values })
      else group.states[i] = stepWith(call.code, group.states[i], values, values.length)
    } else {
      for (let k = 0; k < call.orderArgs.length; k++) values.push(call.orderArgs[k](x))
      this.#push(x, kept, values)
    }
  }
  #push(x: Execution, kept: Value[][], row: Value[]): void {
    kept.push(row)
    this.#count(x, rowBytes(row))
  }
  #count(x: Execution, bytes: number): void {
    this.#bytes += bytes
    x.grow(bytes)
  }
  *#finish(x: Execution, group: Group): Generator<Step, Step, void> {
    for (const [i, call] of this.options.calls.entries()) {
      const kept = group.kept[i]
      const { code } = call
      if (kept === undefined) {
        x.r[call.output] = yield* patiently(x, () => code.finish(group.states[i], x.types))
        continue
      }
      const order = this.#orders[i]!
      const first = call.direct === undefined ? call.args.length : 0
      const [key] = abbreviationsOf(call.order)
      const sort = new GradualSort(kept, order, key && ((row) => key.abbreviate(row[first])))
      while (sort.step(x) === YIELD) yield YIELD
      const direct = call.direct === undefined ? [] : (group.direct[i] ?? call.args.map((a) => a(x)))
      let state = group.states[i]
      let before: Value[] | undefined
      for (const row of sort.rows) {
        if (code.suspends) state = yield* patiently(x, () => code.step(state, ...row.slice(0, call.args.length)))
        else if (call.direct === undefined) state = stepWith(code, state, row, first)
        else if (call.hypothetical)
          state = code.step(state, order(row, direct), before === undefined || order(before, row) !== 0)
        else if (!call.strict || row[0] !== null) state = stepWith(code, state, row, row.length)
        before = row
        if (x.tick()) yield YIELD
      }
      x.r[call.output] = yield* patiently(x, () => code.finish(state, x.types, ...direct))
    }
    this.#finishing = undefined
    return ROW
  }
  /** ROW, or another step when `next` has to go on with it. */
  #emit(x: Execution, group: Group, set: number): Step {
    const { calls, groupingRegisters, sets, carried } = this.options
    this.#showKeys(x, group)
    for (let i = 0; i < carried.length; i++) x.r[carried[i]] = group.carried[i]
    for (let i = 0; i < groupingRegisters.length; i++) x.r[groupingRegisters[i]] = sets[set].grouping[i]
    if (group.kept.length > 0 || this.#suspends) {
      this.#finishing = this.#finish(x, group)
      return this.#finishing.next().value
    }
    for (let i = 0; i < calls.length; i++) x.r[calls[i].output] = calls[i].code.finish(group.states[i], x.types)
    return ROW
  }
  #showKeys(x: Execution, group: Group): void {
    const { keys } = this.options
    for (let i = 0; i < keys.length; i++) x.r[keys[i].output] = group.keys[i]
  }
  /** The set of a group that came out of the sort. */
  #setOf(group: Group): number {
    return this.options.setKey === undefined ? 0 : group.keys[0]
  }
  /** A set without keys has one row even when nothing came in. */
  #addEmptyGroups(x: Execution): void {
    const { sets } = this.options
    for (let s = 0; s < sets.length; s++) {
      if (sets[s].keys.length === 0 && this.#tables[s].groups.length === 0) this.#add(x, s, [])
    }
  }
  #nextSorted(x: Execution): Step {
    const { keys } = this.options
    if (this.#done) return END
    for (;;) {
      const step = this.#read(x)
      if (step !== ROW && step !== END) return step
      if (step === END) {
        this.#done = true
        if (this.#current === undefined) {
          if (keys.length > 0) return END
          this.#current = this.#newGroup(x, [])
        }
        return this.#emit(x, this.#current, this.#setOf(this.#current))
      }
      const values = keys.map((k) => k.input(x))
      const group = this.#current
      if (group === undefined) this.#current = this.#newGroup(x, values)
      else if (!values.every((v, i) => sameKey(v, group.keys[i], keys[i].type))) {
        x.shrink(this.#bytes)
        this.#bytes = 0
        this.#current = this.#newGroup(x, values)
        this.#step(x, this.#current)
        return this.#emit(x, group, this.#setOf(group))
      }
      this.#step(x, this.#current!)
    }
  }
  override close(x: Execution): void {
    if (this.#rest !== undefined) this.#rest.close(x)
    else if (!this.#filled) this.input.close(x)
    this.#rest = undefined
    this.#finishing = undefined
    this.#tables = []
    this.#current = undefined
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

function valuesOf(x: Execution, evals: readonly Eval[]): Value[] {
  if (evals.length === 1) return [evals[0](x)]
  return evals.length === 2 ? [evals[0](x), evals[1](x)] : evals.map((e) => e(x))
}

/** Steps with the first `count` values. A spread call costs several times as much. */
function stepWith(code: AggregateCode, state: unknown, values: readonly Value[], count: number): unknown {
  if (count === 1) return code.step(state, values[0])
  return count === 2 ? code.step(state, values[0], values[1]) : code.step(state, ...values.slice(0, count))
}

function sameKey(a: Value, b: Value, type: Type): boolean {
  if (a === null || b === null) return a === b
  return type.key(a) === type.key(b)
}

/** A key's part that no other sequence of parts can look like. */
export function keyPart(value: Value, type: Type): string {
  if (value === null || value === undefined) return 'n'
  const key = type.key(value)
  return typeof key === 'string' ? `s${key.length}:${key}` : `v${String(key)};`
}

export interface DistinctColumn {
  readonly register: number
  readonly type: Type
  /** For EXPLAIN. */
  readonly text: string
}

/** DISTINCT by hashing; rows that the memory has no room for are sorted (hash-overflow.ts). */
export class HashDistinct extends OneInput {
  readonly columns: readonly DistinctColumn[]
  #seen = new Set<unknown>()
  #bytes = 0
  #needed = new Set<number>()
  #rest: Operator | undefined
  #limit = 0
  readonly typeOfRegister: (register: number) => Type | undefined

  constructor(
    input: Operator,
    columns: readonly DistinctColumn[],
    typeOfRegister: (register: number) => Type | undefined,
  ) {
    super(input)
    this.columns = columns
    this.typeOfRegister = typeOfRegister
  }
  override require(needed: ReadonlySet<number>): void {
    this.#needed = new Set([...needed, ...this.columns.map((c) => c.register)])
    this.input.require(this.#needed)
  }
  override open(x: Execution): void {
    this.#seen = new Set()
    this.#limit = x.session.cachedSettings.workMemory
    this.input.open(x)
  }
  next(x: Execution): Step {
    if (this.#rest !== undefined) return this.#rest.next(x)
    for (;;) {
      const step = this.input.next(x)
      if (step !== ROW) return step
      const key = this.#key(x)
      if (this.#seen.has(key)) continue
      this.#seen.add(key)
      const bytes = 64 + (typeof key === 'string' ? key.length : 8)
      this.#bytes += bytes
      x.grow(bytes)
      if (this.#bytes > this.#limit) this.#overflow(x)
      return ROW
    }
  }
  #key(x: Execution): unknown {
    if (this.columns.length === 1) {
      const [{ register, type }] = this.columns
      return x.r[register] === null ? null : type.key(x.r[register])
    }
    let key = ''
    for (const c of this.columns) key += keyPart(x.r[c.register], c.type)
    return key
  }
  #overflow(x: Execution): void {
    const { input, columns, typeOfRegister } = this
    const take = () => this.#seen.has(this.#key(x))
    const sorted = overflow(x, { input, keys: columns, needed: this.#needed, typeOfRegister, take })
    this.#limit = Number.POSITIVE_INFINITY
    if (sorted === undefined) return
    this.#rest = new Unique(sorted, columns)
    this.#rest.open(x)
  }
  override close(x: Execution): void {
    if (this.#rest !== undefined) this.#rest.close(x)
    else this.input.close(x)
    this.#rest = undefined
    this.#seen = new Set()
    x.shrink(this.#bytes)
    this.#bytes = 0
  }
  describe(): NodeDescription {
    return {
      name: 'HashAggregate',
      details: [['Group Key', this.columns.map((c) => c.text)]],
      properties: { 'Node Type': 'Aggregate', Strategy: 'Hashed', 'Partial Mode': 'Simple' },
    }
  }
}

/** DISTINCT and DISTINCT ON over input sorted by the columns: the first row of each run. */
export class Unique extends OneInput {
  readonly columns: readonly { readonly register: number; readonly type: Type }[]
  #last: Value[] | undefined

  constructor(input: Operator, columns: readonly { readonly register: number; readonly type: Type }[]) {
    super(input)
    this.columns = columns
  }
  override require(needed: ReadonlySet<number>): void {
    this.input.require(new Set([...needed, ...this.columns.map((c) => c.register)]))
  }
  override open(x: Execution): void {
    this.#last = undefined
    this.input.open(x)
  }
  next(x: Execution): Step {
    for (;;) {
      const step = this.input.next(x)
      if (step !== ROW) return step
      if (this.#isRepeated(x)) continue
      this.#last ??= []
      for (let i = 0; i < this.columns.length; i++) this.#last[i] = x.r[this.columns[i].register]
      return ROW
    }
  }
  #isRepeated(x: Execution): boolean {
    const last = this.#last
    if (last === undefined) return false
    for (let i = 0; i < last.length; i++) {
      const { register, type } = this.columns[i]
      if (!sameKey(x.r[register], last[i], type)) return false
    }
    return true
  }
  describe(): NodeDescription {
    return { name: 'Unique' }
  }
}
