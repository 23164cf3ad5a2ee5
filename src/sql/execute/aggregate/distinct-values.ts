/**
 * The values that a DISTINCT aggregate has seen, by group. Once its hash table may grow no more, the rows that are not in it
 * go to a file. At the end they come back through a DISTINCT operator, which spills.
 */
import { END, ROW, type Step, WAIT } from '../../../base/index.ts'
import { int4Oid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Type } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { HashDistinct } from '../operators/distinct.ts'
import { KeptRows, KeptScan } from '../operators/row-store.ts'
import type { Arena } from '../vector/arena.ts'
import { KeyRuns } from '../vector/key-runs.ts'
import { firstRows, KeyTable } from '../vector/key-table.ts'
import { numberVector, type Vector } from '../vector/vector.ts'
import type { AggregateCall } from './calls.ts'

/** Estimate: the share of work_mem that the rows of one call take on their way to the file. */
const bufferShare = 1 / 8

export class DistinctValues {
  /** The rows that came after the table was full: the call's vectors, and last their groups. */
  deferred: KeptRows | undefined
  readonly #x: Execution
  readonly #call: AggregateCall
  /** Of the table's keys: the arguments, and the group if there are several. */
  readonly #types: readonly Type[]
  #seen: KeyTable | undefined
  /** Of presorted rows. */
  #runs: KeyRuns | undefined
  #replay: HashDistinct | undefined

  constructor(x: Execution, call: AggregateCall, hasKeys: boolean) {
    this.#x = x
    this.#call = call
    this.#types = hasKeys ? [...call.argTypes, builtinType(int4Oid)] : call.argTypes
  }

  /** About how much memory the table takes. */
  get size(): number {
    return this.#seen?.size ?? 0
  }

  release(): void {
    this.#seen?.release()
    this.#replay?.close(this.#x)
    this.deferred?.close(this.#x)
    this.#seen = this.#replay = this.deferred = undefined
  }

  /** Stops the table's growth, if rows can go to disk. */
  freeze(): void {
    const types = this.#call.spilled.map(({ type }) => type)
    if (this.#seen === undefined || !this.#x.session.spill.available || types.includes(undefined)) return
    this.deferred ??= new KeptRows(types, bufferShare)
  }

  /** Writes the positions of the rows that count now, and returns their number. */
  findNew(groups: Int32Array, count: number, vectors: readonly Vector[], rows: Int32Array, arena: Arena): number {
    const { argTypes, presorted } = this.#call
    const keys = vectors.slice(0, argTypes.length)
    let found = 0
    const numbers = arena.numbers()
    for (let i = 0; i < count; i++) numbers[i] = groups[i]
    const ofGroups = numberVector('number', numbers, undefined, count)
    if (this.#types.length > keys.length) keys.push(ofGroups)
    if (presorted) {
      const equal = (this.#runs ??= new KeyRuns(this.#types)).equalKeys(keys, count, arena)
      for (let i = 0; i < count; i++) if (equal[i] < keys.length) rows[found++] = i
      return found
    }
    const seen = (this.#seen ??= KeyTable.take(keys.length))
    if (this.deferred === undefined) {
      const known = seen.count
      const first = firstRows(seen.insert(keys, this.#types, count, arena), count, known, arena)
      rows.set(first.subarray(0, seen.count - known))
      return seen.count - known
    }
    const matches = seen.find(keys, this.#types, count, arena)
    for (let i = 0; i < count; i++) if (matches[i] < 0) rows[found++] = i
    const take = (vector: Vector): Vector => vector.take(rows, found, arena)
    if (found > 0) this.deferred.append(this.#x, [...vectors, ofGroups].map(take), found, arena)
    return 0
  }

  /** Passes the distinct ones of the deferred rows to `add`. Returns END, WAIT or YIELD. */
  replay(add: (groups: Int32Array, count: number, vectors: Vector[], arena: Arena) => void): Step {
    const { deferred } = this
    const x = this.#x
    if (deferred === undefined) return END
    x.blocker = deferred
    if (deferred.waiting) return WAIT
    const registers = this.#call.spilled.map(({ register }) => register)
    for (const replay = (this.#replay ??= this.#open(deferred, registers)); ;) {
      const step = replay.nextBatch(x)
      if (step === END) this.release()
      if (step !== ROW) return step
      const batch = replay.batch!
      const vectors = registers.map((register) => batch.column(register))
      const groups = batch.arena.integers()
      groups.set(vectors.pop()!.boxed().slice(0, batch.count))
      add(groups, batch.count, vectors, batch.arena)
    }
  }

  #open(deferred: KeptRows, registers: readonly number[]): HashDistinct {
    const { argTypes, spilled } = this.#call
    const columns = argTypes.map((type, k) => ({ register: registers[k], type, text: '' }))
    columns.push({ register: registers.at(-1)!, type: builtinType(int4Oid), text: '' })
    const typeOf = (register: number): Type | undefined => spilled[registers.indexOf(register)].type
    const distinct = new HashDistinct(new KeptScan(deferred, registers), columns, typeOf, () => false)
    distinct.require(new Set(registers))
    distinct.open(this.#x)
    return distinct
  }
}
