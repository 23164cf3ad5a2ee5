/**
 * What all joins have in common, and the nested loop. Left, right, full, semi and anti joins null-extend or filter by
 * registers: a side without a match has all its registers set to null.
 *
 * Not here: joins by keys (hash-join.ts, merge-join.ts).
 */
import { END, floatZero, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Type } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { Lookahead } from '../lookahead.ts'
import { type Condition, union } from '../operators/basic.ts'
import { Materialize } from '../operators/materialize.ts'
import type { Expression } from '../vector/term.ts'
import { workOf } from '../work.ts'

const none: ReadonlySet<number> = new Set()

export type JoinType = 'inner' | 'left' | 'right' | 'full' | 'semi' | 'anti'

export type LoopType = 'inner' | 'left' | 'semi' | 'anti'

/** Receives the row count of an input that was read to its end. */
export type RowObserver = (x: Execution, input: Operator, rows: number) => void

export const typeNames: Record<JoinType, string> = {
  inner: '',
  left: ' Left',
  right: ' Right',
  full: ' Full',
  semi: ' Semi',
  anti: ' Anti',
}

export abstract class Join extends Operator {
  readonly type: JoinType
  readonly left: Operator
  readonly right: Operator
  /** Registers of the right side that are read above, or by the join's condition. */
  rightRegisters: readonly number[] = []
  /** These, and then those that only the keys read. */
  protected rightKept: readonly number[] = []
  observeLeft: RowObserver | undefined = undefined
  observeRight: RowObserver | undefined = undefined
  /** Since `open`: the rows of each side, and those of the result. A right side that is read for each left row counts none. */
  leftRows = 0
  rightRows = 0
  rows = 0
  /** The row count of a side that has ended. */
  leftTotal: number | undefined = undefined
  rightTotal: number | undefined = undefined
  /** Whose runtime filter drops rows below the left side. */
  leftFilter: 'own' | 'other' | undefined = undefined
  #ofLeft: ReadonlySet<number> = none
  #leftKept: readonly number[] | undefined

  constructor(type: JoinType, left: Operator, right: Operator) {
    super()
    this.type = type
    this.left = left
    this.right = right
  }
  /** Whether the right side does not depend on the left one. */
  get readsRightOnce(): boolean {
    return true
  }
  /** The left rows that `rows` come from. */
  get joinedLeftRows(): number {
    return this.leftRows
  }
  resetCounts(): void {
    this.leftRows = this.rightRows = this.rows = 0
    this.leftTotal = this.rightTotal = undefined
  }
  /** Call it at the left side's end. @param input as EXPLAIN shows it */
  protected endLeft(x: Execution, input: Operator, rows: number): void {
    if (this.leftTotal === undefined) this.observeLeft?.(x, input, rows)
    this.leftTotal = rows
  }
  produces(): readonly number[] {
    // Down the left sides in one pass: chains of hundreds of joins are common in generated statements.
    const parts: (readonly number[])[] = []
    let at: Operator = this
    while (at instanceof Join) {
      if (at.type !== 'semi' && at.type !== 'anti') parts.push(at.right.produces())
      at = at.left
    }
    return [at.produces(), ...parts.reverse()].flat()
  }
  protected override allProduced(): ReadonlySet<number> {
    if (this.type === 'semi' || this.type === 'anti') return this.left.produced()
    return union(this.left.produced(), this.right.produced())
  }
  override inputs(): readonly Operator[] {
    return [this.left, this.right]
  }
  /** Registers of the left side that are read above, or by the join. */
  protected get leftKept(): readonly number[] {
    this.#leftKept ??= [...this.left.produced()].filter((r) => this.#ofLeft.has(r))
    return this.#leftKept
  }
  /** @param left registers that the join reads of the left side, beside those needed; `right` likewise. */
  protected requireSides(needed: ReadonlySet<number>, left: ReadonlySet<number>, right: ReadonlySet<number>): void {
    this.#ofLeft = union(needed, left)
    this.#leftKept = undefined
    this.left.require(this.#ofLeft)
    this.right.require(union(needed, right))
    const produced = [...this.right.produced()]
    this.rightRegisters = produced.filter((r) => needed.has(r))
    this.rightKept = [...this.rightRegisters, ...produced.filter((r) => right.has(r) && !needed.has(r))]
  }
  /** `require` of joins by keys. */
  protected requireKeyed(
    needed: ReadonlySet<number>,
    keys: readonly JoinKey[],
    condition: Condition | undefined,
  ): void {
    const uses = (side: 'left' | 'right') => new Set(keys.flatMap((k) => [...k[side].uses]))
    const all = condition === undefined ? needed : union(needed, condition.uses)
    this.requireSides(all, uses('left'), uses('right'))
  }
  /** For EXPLAIN, whose text has the type of the join within its name. */
  protected jsonType(nodeType: string): Readonly<Record<string, string>> {
    return { 'Node Type': nodeType, 'Join Type': typeNames[this.type].trim() || 'Inner' }
  }
  protected nullRight(x: Execution): void {
    for (const r of this.rightRegisters) x.r[r] = null
  }
}

export interface JoinKey {
  readonly left: KeyPart
  readonly right: KeyPart
}

/** One value of a key. */
export interface KeyPart extends Expression {
  /** Where the value is, if it need not be computed. */
  readonly register: number | undefined
  /** Gives equal keys for equal values of either side. */
  readonly type: Type
}

/** What rows with equal keys have in common; undefined where a part is NULL, which equals nothing. */
export function keyValue(x: Execution, parts: readonly KeyPart[]): unknown {
  if (parts.length === 1) {
    const [part] = parts
    const v = part.register === undefined ? part.eval(x) : x.r[part.register]
    if (typeof v === 'number' && (v | 0) === v) return v
    return v === null ? undefined : part.type.key(v)
  }
  let out: unknown = ''
  for (let i = 0; i < parts.length; i++) {
    const v = parts[i].eval(x)
    if (v === null) return undefined
    const part = parts[i].type.key(v)
    out = i === 0 ? part : pairKey(out, part)
  }
  return out
}

const pairBase = 2 ** 26

/** Small integers share one double, which is far cheaper to hash than a string. */
function pairKey(a: unknown, b: unknown): unknown {
  const isSmall = (v: unknown): v is number => typeof v === 'number' && (v & (pairBase - 1)) === v
  if (isSmall(a) && isSmall(b)) return a * pairBase + b
  const text = (v: unknown): string => (typeof v === 'string' ? `${v.length}:${v}` : `${v};`)
  return text(a) + text(b)
}

/** For each left row, the right side afresh: it may look up by the left row's values. One that is kept is read again. */
export class NestedLoop extends Join {
  readonly condition: Condition | undefined
  readonly rightUses: ReadonlySet<number>
  /** Whether a left row has begun, and may have further results. */
  isInRow = false
  #matched = false
  /** The right row in the registers has yet to be tested. */
  #held = false
  readonly #keepsRight: boolean
  /** The right side's work since `open`. */
  protected rightWork = floatZero
  /** After so many left rows, or so much of that work, `beyondLimit` may take over. */
  protected leftLimit = Number.POSITIVE_INFINITY
  protected workLimit = Number.POSITIVE_INFINITY

  /** @param rightUses registers that the right side reads, those of the left one among them. */
  constructor(
    type: LoopType,
    left: Operator,
    right: Operator,
    condition: Condition | undefined,
    rightUses: ReadonlySet<number>,
  ) {
    super(type, left, right)
    this.condition = condition
    this.rightUses = rightUses
    this.#keepsRight = right instanceof Materialize
  }
  override get readsRightOnce(): boolean {
    return this.#keepsRight
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.left]
  }
  require(needed: ReadonlySet<number>): void {
    const all = this.condition === undefined ? needed : union(needed, this.condition.uses)
    this.requireSides(all, this.rightUses, none)
  }
  open(x: Execution): void {
    this.restart(x)
    this.left.open(x)
  }
  /** Resets the counts, and tells the right side how many rows are wanted of it. */
  protected restart(x: Execution): void {
    this.isInRow = false
    this.rightWork = 0
    this.resetCounts()
    if (this.type === 'semi' || this.type === 'anti') this.right.expect(1)
    else if (x.tx.isRemote()) this.right.expect(this.rowGoal)
  }
  protected get isBeyondLimit(): boolean {
    return this.leftRows >= this.leftLimit || this.rightWork > this.workLimit
  }
  next(x: Execution): Step {
    for (const { session } = x; ;) {
      if (!this.isInRow) {
        const taken = this.isBeyondLimit ? this.beyondLimit(x) : undefined
        if (taken !== undefined) return taken
        const step = this.left.next(x)
        if (step === END) this.endLeft(x, this.leftSource, this.leftRows)
        if (step !== ROW) return step
        this.leftRows++
        session.work += workOf.lookup
      }
      const before = session.work
      const step = this.nextOfRow(x)
      this.rightWork += session.work - before
      if (step === ROW) this.rows++
      if (step !== END) return step
    }
  }
  /** Returns the next result of the left row in the registers. A call after `isInRow` has turned false begins another row. */
  nextOfRow(x: Execution): Step {
    const { type, condition, right } = this
    if (!this.isInRow) this.beginRow(x)
    for (;;) {
      if (!this.#held) {
        x.session.work += workOf.row
        const step = right.next(x)
        if (step === END) {
          this.endRow(x)
          if (this.#keepsRight) this.rightTotal ??= this.rightRows
          if (this.#matched || (type !== 'left' && type !== 'anti')) return END
          this.nullRight(x)
          return ROW
        }
        if (step !== ROW) return step
        if (this.#keepsRight && this.leftRows === 1) this.rightRows++
        this.#held = true
        if (x.tick()) return YIELD
      }
      const passes = condition === undefined || condition.eval(x) === true
      this.#held = false
      if (!passes) continue
      this.#matched = true
      if (type === 'semi' || type === 'anti') this.endRow(x)
      return type === 'anti' ? END : ROW
    }
  }
  /** The left input as EXPLAIN shows it. */
  protected get leftSource(): Operator {
    return this.left instanceof Lookahead ? this.left.inputs()[0] : this.left
  }
  protected beyondLimit(_x: Execution): Step | undefined {
    return undefined
  }
  /** Opens the right side for the left row in the registers. */
  beginRow(x: Execution): void {
    this.right.open(x)
    this.isInRow = true
    this.#matched = this.#held = false
  }
  endRow(x: Execution): void {
    this.isInRow = false
    if (!this.#keepsRight) this.right.close(x)
  }
  close(x: Execution): void {
    this.left.close(x)
    this.right.close(x)
    this.isInRow = false
  }
  describe(): NodeDescription {
    return {
      name: `Nested Loop${typeNames[this.type]}${this.type === 'inner' ? '' : ' Join'}`,
      details: this.condition === undefined ? [] : [['Join Filter', this.condition.text]],
      properties: this.jsonType('Nested Loop'),
    }
  }
}
