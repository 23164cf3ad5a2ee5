/**
 * The hash join: the right side goes into a hash table, and batches of the left side probe it. A joined batch holds only the
 * positions of its rows on both sides. If the side that is read first is empty, the other may not be read at all.
 *
 * Not here: a table that outgrows its memory (join-partitions.ts).
 */

import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Type } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { Condition } from '../operators/basic.ts'
import { Arena } from '../vector/arena.ts'
import { BareBatch, type Batch, Selection } from '../vector/batch.ts'
import { JoinedBatch } from '../vector/column-store.ts'
import { DeferredError } from '../vector/deferred-error.ts'
import { evaluateAll, filter, RowLoader } from '../vector/evaluate.ts'
import { RowCursor } from '../vector/rows.ts'
import { isPlain } from '../vector/term.ts'
import { constantVector } from '../vector/vector.ts'
import { workOf } from '../work.ts'
import { HashedRows } from './hashed-rows.ts'
import { Join, type JoinKey, type JoinType, typeNames } from './join.ts'
import { JoinPartitions, type JoinSide } from './join-partitions.ts'
import { PeekingReader } from './peeking-reader.ts'

export interface HashJoinOptions {
  readonly keys: readonly JoinKey[]
  readonly condition: Condition | undefined
  readonly keyText: string
  readonly typeOfRegister: (register: number) => Type | undefined
  /** Whether the statement has calls or locks whose order a user can see. */
  readonly hasEffects: () => boolean
  /** Both sides must be read also if no row can match: a live query records them, or other nodes send them. */
  readonly readsBoth?: boolean
  /** Makes a right join return only the right rows that have a match, or only those without, once the left side has ended. */
  readonly existence?: 'semi' | 'anti' | undefined
  /** How often the rows have been divided already. */
  readonly level?: number
}

type Side = JoinSide & { readonly reader: PeekingReader }

export class HashJoin extends Join {
  readonly keys: readonly JoinKey[]
  readonly condition: Condition | undefined
  readonly keyText: string
  /** Left rows keep their order only as long as nothing goes to disk. */
  spills: boolean
  expectedRight = Number.POSITIVE_INFINITY
  /** Whether the left side's first batch is cheaper than the table, and is read before it. */
  peeks = false
  readonly #options: HashJoinOptions
  readonly #arena = new Arena()
  readonly #leftFailure = new DeferredError()
  /** The registers that are read above. */
  #needed: ReadonlySet<number> = new Set()
  #left!: Side
  #right!: Side
  #output: RowCursor | undefined
  #phase: 'closed' | 'peek' | 'build' | 'empty' | 'probe' | 'unmatched' | 'spilled' = 'closed'
  /** The left side is open, and its first batch waits for the table. */
  #hasPeeked = false
  #table: HashedRows | undefined
  #partitions: JoinPartitions | undefined
  #limit = 0
  #bytes = 0
  /** The kept row of NULLs that stands for no match. It follows the right side's rows. */
  #nullRow = 0
  /** Of a right or full join: 1 for each right row that has matched. */
  #marks: Uint8Array | undefined
  #marked = 0
  /** The left batch, each row's next match or -1, and the next row, which may have matched already. */
  #probed: Batch | undefined
  #matches: Int32Array | undefined
  #at = 0
  #hasMatched = false
  /** Loads the left batch's rows for a condition that is tested pair by pair. */
  #loader: RowLoader | undefined

  constructor(type: JoinType, left: Operator, right: Operator, options: HashJoinOptions) {
    super(type, left, right)
    this.#options = options
    this.keys = options.keys
    this.condition = options.condition
    this.keyText = options.keyText
    this.spills = options.keys.length > 0
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.left]
  }
  require(needed: ReadonlySet<number>): void {
    this.#needed = needed
    this.requireKeyed(needed, this.keys, this.condition)
    const { hasEffects } = this.#options
    const sideOf = (name: 'left' | 'right', registers: readonly number[]): Side => {
      const keys = this.keys.map((key) => key[name])
      const isOrdered = name === 'right' && keys.every(isPlain) ? () => false : hasEffects
      return {
        reader: new PeekingReader(this[name], new Set(registers), isOrdered),
        keys,
        types: keys.map((k) => k.type),
        registers,
        keepsAll: name === 'left' ? this.#keepsLeft : this.#keepsRight,
      }
    }
    this.#left = sideOf('left', this.leftKept)
    this.#right = sideOf('right', this.rightKept)
  }
  open(x: Execution): void {
    this.#release(x)
    this.resetCounts()
    this.#hasPeeked = false
    if (!this.peeks || this.#keepsRight || this.#options.readsBoth) return this.#startBuild(x)
    this.#phase = 'peek'
    this.#left.reader.open(x)
  }
  /** Returns END when the phase is over. */
  #peek(x: Execution): Step {
    const { reader } = this.#left
    // While the query can take another plan, it pays to know that lookups for the left rows would beat the table.
    const built = Number.isFinite(x.workLimit + this.expectedRight) ? this.expectedRight : 0
    const step = reader.peek(x, this.leftKept, built / knobs.hashedRowsPerPeekedRow, built * workOf.vectorRow)
    if (step === ROW) {
      if (reader.total !== undefined) this.endLeft(x, this.left, reader.total)
      this.#hasPeeked = true
      this.#startBuild(x)
    } else if (step === END) {
      this.endLeft(x, this.left, 0)
      this.#phase = 'empty'
      reader.close(x)
    } else return step
    return END
  }
  #startBuild(x: Execution): void {
    this.#table = new HashedRows(this.rightKept, this.keys.length)
    this.#phase = 'build'
    // Without keys all rows are equal: nothing would divide them.
    this.#limit = this.spills ? x.session.cachedSettings.hashMemory : Number.POSITIVE_INFINITY
    this.#right.reader.open(x)
  }
  override get joinedLeftRows(): number {
    return this.leftRows - Math.max(0, (this.#probed?.count ?? 0) - this.#at - 1)
  }
  /** Right rows that match nothing are part of the result. */
  get #keepsRight(): boolean {
    return this.type === 'right' || this.type === 'full'
  }
  get #keepsLeft(): boolean {
    return this.type === 'left' || this.type === 'full' || this.type === 'anti'
  }

  override get hasBatches(): boolean {
    return true
  }
  next(x: Execution): Step {
    this.#output ??= new RowCursor([...this.produced()].filter((register) => this.#needed.has(register)))
    return this.#output.next(x, this, this.rowGoal)
  }
  override nextBatch(x: Execution): Step {
    for (;;) {
      this.#arena.advance()
      const phase = this.#phase
      if (phase === 'spilled') return this.#partitions!.nextBatch(x, this)
      if (phase === 'empty') return END
      if (phase === 'unmatched') return this.#unmatched(x)
      const step = phase === 'peek' ? this.#peek(x) : phase === 'build' ? this.#build(x) : this.#probe(x)
      if (step !== END) return step
    }
  }

  /** Returns END when the phase is over. */
  #build(x: Execution): Step {
    const table = this.#table!
    const { reader, keys, types } = this.#right
    for (;;) {
      const step = reader.nextBatch(x)
      if (step === END) break
      if (step !== ROW) return step
      table.add(reader.batch!, evaluateAll(x, reader.batch!, keys), types)
      x.session.work += 4 * workOf.vectorRow * reader.batch!.count
      this.rightRows = table.rows.count
      this.#count(x)
      if (this.#bytes <= this.#limit) continue
      // A lower bound, which is reason enough to plan again if the estimate was far below it.
      if (table.rows.count > this.expectedRight) this.observeRight?.(x, this.right, table.rows.count)
      if (this.#divide(x)) return END
      this.#limit = Number.POSITIVE_INFINITY
    }
    this.#nullRow = this.rightTotal = table.rows.count
    this.observeRight?.(x, this.right, table.rows.count)
    table.index('newest')
    if (this.type === 'left' || this.type === 'full') table.rows.appendNulls(this.#arena)
    if (this.#keepsRight) this.#marks = new Uint8Array(table.rows.count)
    this.#count(x)
    reader.close(x)
    const { readsBoth, hasEffects } = this.#options
    this.#phase = this.#nullRow > 0 || this.#keepsLeft || readsBoth || hasEffects() ? 'probe' : 'empty'
    if (this.#phase === 'probe' && !this.#hasPeeked) this.#left.reader.open(x)
    return END
  }
  #count(x: Execution): void {
    const more = this.#table!.size - this.#bytes
    this.#bytes += more
    x.grow(more)
  }

  /** Hands the table's rows over to files. Returns false if they have to stay. */
  #divide(x: Execution): boolean {
    const { typeOfRegister, level = 0 } = this.#options
    const { rows } = this.#table!
    this.#partitions = JoinPartitions.begin(x, level, {
      left: this.#left,
      right: this.#right,
      first: rows,
      hasPeeked: this.#hasPeeked,
      typeOfRegister,
      join: (left, right, next) => {
        const join = new HashJoin(this.type, left, right, { ...this.#options, level: next })
        join.require(this.#needed)
        return join
      },
    })
    if (this.#partitions === undefined) return false
    this.#phase = 'spilled'
    this.#hasPeeked = false
    this.#bytes -= rows.size
    this.#release(x)
    return true
  }

  /** Returns END if it has no rows yet. */
  #probe(x: Execution): Step {
    if (this.#probed === undefined || this.#at === this.#probed.count) {
      const step = this.#readLeft(x)
      if (step !== ROW) return step
    } else if (x.spent) return YIELD
    const { condition } = this
    const { existence } = this.#options
    if (existence !== undefined && condition === undefined) return this.#markMatches()
    const arena = this.#arena
    const [rows, matches] = [arena.integers(), arena.integers()]
    const tests = this.type === 'inner' ? condition?.tests : undefined
    const isTested = condition !== undefined && tests === undefined
    const count = isTested ? this.#testPairs(x, rows, matches) : this.#pair(x, rows, matches)
    if (count === 0) return END
    x.session.work += count * (isTested ? workOf.row : workOf.vectorRow)
    if (this.#marks !== undefined) for (let i = 0; i < count; i++) this.#marks[matches[i]] = 1
    if (existence !== undefined) return END
    const isWhole = count === this.#probed!.count && rows[0] === 0 && this.#table!.isUnique && !isTested
    const left = isWhole ? this.#probed! : new Selection(this.#probed!, rows, count, arena)
    const joined =
      this.type === 'semi' || this.type === 'anti' ? left : new JoinedBatch(left, this.#table!.rows, matches, arena)
    this.batch = tests === undefined ? joined : filter(x, joined, tests, arena)
    this.rows += this.batch.count
    return this.batch.count > 0 ? ROW : END
  }
  #markMatches(): Step {
    const [marks, matches, { following }] = [this.#marks!, this.#matches!, this.#table!]
    for (const { count } = this.#probed!; this.#at < count; this.#at++)
      for (let row = matches[this.#at]; row >= 0 && marks[row] === 0; row = following[row]) {
        marks[row] = 1
        this.#marked++
      }
    // The other left rows cannot change the result.
    if (
      this.#options.existence === 'semi' &&
      this.#marked === this.#nullRow &&
      !this.#options.readsBoth &&
      !this.#options.hasEffects()
    ) {
      this.#phase = 'unmatched'
      this.#at = 0
    }
    return END
  }
  #readLeft(x: Execution): Step {
    const { reader, keys, types } = this.#left
    this.#probed = this.#loader = undefined
    this.#at = 0
    this.#leftFailure.raise()
    const step = this.#hasPeeked ? ROW : reader.nextBatch(x)
    this.#hasPeeked = false
    if (step === END) {
      this.endLeft(x, this.left, this.leftRows)
      this.#phase = 'unmatched'
    }
    if (step !== ROW) return step
    const vectors = evaluateAll(x, reader.batch!, keys, this.#leftFailure)
    const all = reader.batch!.slice(0, vectors[0]?.count ?? reader.batch!.count)
    this.leftRows += all.count
    x.session.work += all.count * workOf.vectorRow
    const [batch, own] = this.#keepsLeft || all.count === 1 ? [all, vectors] : this.#table!.candidates(all, vectors)
    if (batch.count === 0) return END
    this.#probed = batch
    this.#matches = this.#table!.find(batch, own, types, batch.count)
    if (all.count > 1) this.#count(x)
    return ROW
  }

  /** Writes the positions of the next pairs, and returns their count. */
  #pair(x: Execution, rows: Int32Array, out: Int32Array): number {
    const { type } = this
    const { following, isUnique } = this.#table!
    const matches = this.#matches!
    const end = this.#probed!.count
    const keepsLeft = this.#keepsLeft
    const nullRow = this.#nullRow
    let i = this.#at
    let count = 0
    if (type === 'semi' || type === 'anti' || (isUnique && !keepsLeft))
      for (const flip = type === 'anti' ? 0 : 1; i < end; i++) {
        rows[count] = i
        out[count] = matches[i]
        count += (matches[i] >>> 31) ^ flip
      }
    else
      for (const most = Math.min(batchCapacity, Math.max(end, x.pace)); i < end && count < most;) {
        const match = matches[i]
        if (match >= 0 || keepsLeft) {
          rows[count] = i
          out[count++] = match < 0 ? nullRow : match
        }
        if (match < 0 || (matches[i] = following[match]) < 0) i++
      }
    this.#at = i
    return count
  }

  /** As `#pair`, for a condition that decides about unmatched rows, suspends or has effects. In the last two cases it returns each row at once. */
  #testPairs(x: Execution, rows: Int32Array, out: Int32Array): number {
    const { type } = this
    const { eval: test, uses, tests } = this.condition!
    const { following, rows: kept } = this.#table!
    const matches = this.#matches!
    const batch = this.#probed!
    const loader = (this.#loader ??= new RowLoader(
      batch,
      this.leftKept.filter((register) => uses.has(register)),
    ))
    const columns = kept.columns.filter((_, k) => uses.has(kept.registers[k]))
    const registers = kept.registers.filter((register) => uses.has(register))
    const most = tests === undefined ? 1 : batchCapacity
    const settled = this.#options.existence && this.#marks
    let count = 0
    try {
      for (let left = x.pace; this.#at < batch.count && count < most && left > 0; left--) {
        if (!this.#keepsLeft && !this.#hasMatched)
          while (this.#at < batch.count - 1 && matches[this.#at] < 0) this.#at++
        const i = this.#at
        const match = matches[i]
        if (match >= 0 && settled?.[match]) {
          if ((matches[i] = following[match]) >= 0) continue
        } else if (match >= 0) {
          loader.load(x, i)
          for (let k = 0; k < columns.length; k++) x.r[registers[k]] = columns[k].valueAt(match)
          const passes = test(x) === true
          matches[i] = passes && (type === 'semi' || type === 'anti') ? -1 : following[match]
          this.#hasMatched ||= passes
          if (passes && settled !== undefined) settled[match] = 1
          if (passes && type !== 'anti') {
            rows[count] = i
            out[count++] = match
          }
          if (matches[i] >= 0) continue
        }
        if (!this.#hasMatched && this.#keepsLeft) {
          rows[count] = i
          out[count++] = this.#nullRow
        }
        this.#hasMatched = false
        this.#at++
      }
    } catch (error) {
      if (count === 0) throw error
      this.#arena.defer(error)
    }
    return count
  }

  #unmatched(x: Execution): Step {
    const marks = this.#marks
    if (marks === undefined) return END
    if (x.spent) return YIELD
    const arena = this.#arena
    const matches = arena.integers()
    const wanted = this.#options.existence === 'semi' ? 1 : 0
    let count = 0
    for (; this.#at < this.#nullRow && count < x.pace; this.#at++)
      if (marks[this.#at] === wanted) matches[count++] = this.#at
    if (count === 0) return END
    const nulls = this.leftKept.map(() => constantVector(null, count))
    this.batch = new JoinedBatch(
      new BareBatch(count, arena, x.r, this.leftKept, nulls),
      this.#table!.rows,
      matches,
      arena,
    )
    return ROW
  }

  /** Returns the rows of a scan whose value of the only key may be in the table. */
  keepMatching(batch: Batch): Batch {
    if (this.#phase !== 'probe') return batch
    const { keys, types } = this.#left
    const vectors = [batch.column(keys[0].register!)]
    const candidates = batch.arena.integers()
    const found = this.#table!.keys.candidates(vectors, candidates)
    if (found >= 0) return batch.select(candidates, found)
    const rows = this.#table!.find(batch, vectors, types, batch.count)
    let count = 0
    for (let i = 0; i < batch.count; i++) if (rows[i] >= 0) rows[count++] = i
    return batch.select(rows, count)
  }

  close(x: Execution): void {
    const phase = this.#phase
    this.#phase = 'closed'
    if (phase === 'spilled') this.#partitions!.close(x)
    else if (phase !== 'closed' && phase !== 'empty') (phase === 'build' ? this.#right : this.#left).reader.close(x)
    if (this.#hasPeeked) this.#left.reader.close(x)
    this.#hasPeeked = false
    this.#partitions = undefined
    this.#release(x)
  }
  #release(x: Execution): void {
    this.#arena.release()
    this.#leftFailure.clear()
    this.#output?.start()
    this.#table?.keys.release()
    this.batch = this.#table = this.#marks = this.#probed = this.#matches = this.#loader = undefined
    this.#at = 0
    this.#marked = 0
    this.#hasMatched = false
    x.shrink(this.#bytes)
    this.#bytes = 0
  }
  describe(): NodeDescription {
    const details: [string, string][] = [['Hash Cond', this.keyText]]
    if (this.condition !== undefined) details.push(['Join Filter', this.condition.text])
    const { existence } = this.#options
    const type = typeNames[this.type] + (existence === undefined ? '' : typeNames[existence])
    return {
      name: `Hash${type} Join`,
      details,
      properties: { 'Node Type': 'Hash Join', 'Join Type': type.trim() || 'Inner' },
    }
  }
}
