/**
 * The hash join: the right side in a hash table, the left side probes it.
 *
 * Not here: what becomes of a table that grows too large (join-batches.ts), probing in batches (hash-probe.ts).
 */

import { END, probe, ROW, type Step, YIELD } from '../../../base/index.ts'
import { uuidOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import type { BatchSource } from '../batch/row-batch.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { Condition } from '../operators/basic.ts'
import type { RowDecoder } from '../scan/decoder.ts'
import type { HashProbe } from './hash-probe.ts'
import { Join, type JoinKey, type JoinType, type KeyPart, keyValue, typeNames } from './join.ts'
import { JoinBatches } from './join-batches.ts'
import { JoinTable } from './join-table.ts'

export class HashJoin extends Join {
  declare batches: HashProbe | undefined
  readonly keys: readonly JoinKey[]
  readonly condition: Condition | undefined
  readonly keyText: string
  readonly typeOfRegister: (register: number) => Type | undefined
  /** Left rows keep their order only as long as nothing goes to disk. */
  spills: boolean
  expectedRight = Number.POSITIVE_INFINITY
  /** How often the rows have been divided already. */
  readonly level: number
  /** The registers that are read above. */
  needed: ReadonlySet<number> = new Set()
  /** The right side's batches, if it is a sequential scan and the only key is one of its UUID columns. */
  storedKeys: BatchSource | undefined
  /** Set once this execution reads them: the decoder of the other columns. Null if it does not. */
  #withoutKey: RowDecoder | null | undefined
  #keylessDecoder: RowDecoder | undefined
  #limit = 0
  #partitions: JoinBatches | undefined
  /** Undefined once the join has spilled. */
  table: JoinTable | undefined
  #built = false
  #opened = false
  /** The next row that has the left row's key, −1: there is none. */
  #chain = -1
  #matched = false
  #probing = false
  #held = false
  /** After the left side's end: the next row that may have matched nothing, −1 before. */
  #tail = -1
  #bytes = 0
  readonly #leftKey: readonly KeyPart[]
  readonly #rightKey: readonly KeyPart[]

  constructor(
    type: JoinType,
    left: Operator,
    right: Operator,
    keys: readonly JoinKey[],
    condition: Condition | undefined,
    keyText: string,
    typeOfRegister: (register: number) => Type | undefined,
    level = 0,
  ) {
    super(type, left, right)
    this.keys = keys
    this.condition = condition
    this.keyText = keyText
    this.typeOfRegister = typeOfRegister
    this.spills = keys.length > 0
    this.level = level
    this.#leftKey = keys.map((k) => k.left)
    this.#rightKey = keys.map((k) => k.right)
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.left]
  }
  require(needed: ReadonlySet<number>): void {
    this.needed = needed
    this.requireKeyed(needed, this.keys, this.condition)
  }
  open(x: Execution): void {
    const hasUuidKeys = this.keys.length === 1 && this.keys[0].left.type.oid === uuidOid
    this.table = new JoinTable(this.rightKept, this.#outer, hasUuidKeys)
    this.#withoutKey = undefined
    this.#built = false
    this.#opened = false
    this.#chain = -1
    this.#probing = false
    this.#held = false
    this.#tail = -1
    this.leftRows = 0
    this.batches?.reset()
    // Without keys all rows are equal: nothing would divide them.
    this.#limit = this.spills ? x.session.cachedSettings.workMemory : Number.POSITIVE_INFINITY
    this.right.open(x)
  }
  /** Right rows that match nothing are part of the result. */
  get #outer(): boolean {
    return this.type === 'right' || this.type === 'full'
  }
  #readRight(x: Execution): Step {
    const table = this.table!
    if (this.#withoutKey === undefined) this.#withoutKey = this.#startStoredKeys(x)
    const decoder = this.#withoutKey
    for (;;) {
      const step = decoder === null ? this.right.next(x) : this.storedKeys!.next(x)
      if (step !== ROW) return step
      if (decoder === null) this.#add(x, keyValue(x, this.#rightKey))
      else this.#addBatch(x, decoder)
      if (this.#bytes > this.#limit) {
        // A lower bound, which is reason enough to plan again if the estimate was far below it.
        if (table.rows > this.expectedRight) this.observeRight?.(x, this.right, table.rows)
        this.#partitions = this.#divide(x)
        if (this.#partitions !== undefined) return END
        this.#limit = Number.POSITIVE_INFINITY
      }
    }
  }
  #add(x: Execution, key: unknown): void {
    if (key === undefined && !this.#outer) return
    const bytes = this.table!.add(key, x.r)
    this.#bytes += bytes
    x.grow(bytes)
  }
  /** A key that is read above has to be decoded anyway. */
  #startStoredKeys(x: Execution): RowDecoder | null {
    const source = this.storedKeys
    if (source === undefined || this.rightRegisters.includes(this.#rightKey[0].register!) || source.start(x) !== ROW)
      return null
    probe('storedJoinKeys')
    return (this.#keylessDecoder ??= source.scan.decoderOf(new Set(this.rightRegisters)))
  }
  #addBatch(x: Execution, decoder: RowDecoder): void {
    const { batch } = this.storedKeys!
    const register = this.#rightKey[0].register!
    const column = batch.columnOf(register)
    x.r[register] = null
    for (let i = 0; i < batch.count; i++) {
      batch.load(x, i, decoder)
      this.#add(x, batch.uuidAt(column, i) ?? undefined)
    }
    // It throws the error of a row after these.
    batch.clear()
  }
  /** Hands what is in the table over to batches; undefined where it has to stay. */
  #divide(x: Execution): JoinBatches | undefined {
    const { type, left, right, leftKept, rightKept, typeOfRegister } = this
    const batches = JoinBatches.begin(x, this.level, {
      left: { input: left, registers: leftKept, keepAll: type !== 'inner' && type !== 'semi' && type !== 'right' },
      right: { input: right, registers: rightKept, keepAll: this.#outer },
      typeOfRegister,
      keyOf: (side) => keyValue(x, side === 'left' ? this.#leftKey : this.#rightKey),
      join: (l, r, level) => {
        const { keys, condition, keyText } = this
        const join = new HashJoin(type, l, r, keys, condition, keyText, typeOfRegister, level)
        join.require(this.needed)
        return join
      },
    })
    if (batches === undefined) return undefined
    x.shrink(this.#bytes)
    this.#bytes = 0
    const scan = this.#withoutKey && this.storedKeys!.scan
    const keyAt = scan ? rightKept.indexOf(this.#rightKey[0].register!) : -1
    scan?.resume(scan.batch.count)
    this.table!.visit((key, values) => {
      if (keyAt >= 0) values[keyAt] = key ?? null
      batches.take(x, key, values)
    })
    this.table = undefined
    return batches
  }
  buildRegisters(): readonly number[] {
    return this.right.produces()
  }
  /** Returns END once the right side is read. */
  build(x: Execution): Step {
    if (this.#built) return END
    const step = this.#readRight(x)
    if (step !== END) return step
    this.#built = true
    if (this.#partitions === undefined) this.#endBuild(x)
    return END
  }
  next(x: Execution): Step {
    const started = this.batches === undefined ? this.build(x) : this.batches.start(x)
    if (started !== END) return started === ROW ? this.batches!.nextRow(x) : started
    if (this.#partitions !== undefined) return this.#partitions.next(x)
    const { type, condition } = this
    const registers = this.rightRegisters
    const table = this.table!
    for (;;) {
      if (this.#tail >= 0) return this.#unmatched(x)
      if (!this.#probing) {
        const step = this.left.next(x)
        if (step === END) {
          this.observeLeft?.(x, this.left, this.leftRows)
          if (!this.#outer) return END
          this.#tail = 0
          continue
        }
        if (step !== ROW) return step
        this.leftRows++
        const key = keyValue(x, this.#leftKey)
        this.#chain = key === undefined ? -1 : table.find(key)
        this.#probing = true
        this.#matched = false
      }
      while (this.#chain >= 0) {
        const row = this.#chain
        if (!this.#held) {
          table.load(row, x.r, registers)
          if (x.tick()) {
            this.#held = true
            return YIELD
          }
        }
        if (condition !== undefined) {
          this.#held = true
          const pass = condition.eval(x)
          this.#held = false
          if (pass !== true) {
            this.#chain = table.after(row)
            continue
          }
        }
        this.#held = false
        table.mark(row)
        this.#matched = true
        this.#chain = table.after(row)
        if (type === 'semi') {
          this.#probing = false
          return ROW
        }
        if (type === 'anti') {
          this.#chain = -1
          break
        }
        return ROW
      }
      this.#probing = false
      if (!this.#matched && (type === 'left' || type === 'full' || type === 'anti')) {
        this.nullRight(x)
        return ROW
      }
    }
  }
  #endBuild(x: Execution): void {
    this.observeRight?.(x, this.right, this.table!.rows)
    this.table!.index('newest')
    this.right.close(x)
    this.left.open(x)
    this.#opened = true
  }
  /** Returns the test for a value of the only key, once the right side is read. Undefined if that has spilled. */
  keyTest(): ((value: number) => boolean) | undefined {
    const table = this.table
    const { type } = this.#leftKey[0]
    return table && ((value) => table.find((value | 0) === value ? value : type.key(value)) >= 0)
  }
  #unmatched(x: Execution): Step {
    const table = this.table!
    while (this.#tail < table.rows) {
      if (x.tick()) return YIELD
      const row = this.#tail++
      if (table.isMarked(row)) continue
      this.nullLeft(x)
      table.load(row, x.r, this.rightRegisters)
      return ROW
    }
    return END
  }
  close(x: Execution): void {
    if (this.#partitions !== undefined) this.#partitions.close(x)
    else {
      if (this.#opened) this.left.close(x)
      if (!this.#built) this.right.close(x)
    }
    this.#partitions = undefined
    this.#opened = false
    this.table = undefined
    this.batches?.reset()
    this.#chain = -1
    this.#tail = -1
    x.shrink(this.#bytes)
    this.#bytes = 0
  }
  describe(): NodeDescription {
    const details: [string, string][] = [['Hash Cond', this.keyText]]
    if (this.condition !== undefined) details.push(['Join Filter', this.condition.text])
    const name = `${this.batches === undefined ? '' : 'Batch '}Hash${typeNames[this.type]} Join`
    return { name, details, properties: this.jsonType('Hash Join') }
  }
}
