/** The merge join: both sides sorted on the keys. Inner and left joins; right rows of equal keys are kept and read again. */
import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { Condition } from '../operators/basic.ts'
import { KeptRows } from '../operators/row-store.ts'
import { Join, type JoinKey, typeNames } from './join.ts'

export class MergeJoin extends Join {
  readonly keys: readonly JoinKey[]
  readonly condition: Condition | undefined
  readonly keyText: string
  readonly typeOfRegister: (register: number) => Type | undefined
  #rightState: 'start' | 'row' | 'end' = 'start'
  #rightKey: Value[] = []
  #group = new KeptRows(undefined)
  #groupKey: Value[] | undefined
  #pendingRow: Value[] | undefined
  #leftKey: Value[] | undefined
  #at = 0
  #matched = false
  #phase: 'left' | 'advance' | 'group' | 'emit' = 'left'

  constructor(
    type: 'inner' | 'left',
    left: Operator,
    right: Operator,
    keys: readonly JoinKey[],
    condition: Condition | undefined,
    keyText: string,
    typeOfRegister: (register: number) => Type | undefined,
  ) {
    super(type, left, right)
    this.keys = keys
    this.condition = condition
    this.keyText = keyText
    this.typeOfRegister = typeOfRegister
  }
  require(needed: ReadonlySet<number>): void {
    this.requireKeyed(needed, this.keys, this.condition)
  }
  open(x: Execution): void {
    this.#rightState = 'start'
    this.#group = new KeptRows(this.rightRegisters.map(this.typeOfRegister))
    this.#groupKey = undefined
    this.#pendingRow = undefined
    this.#phase = 'left'
    this.left.open(x)
    this.right.open(x)
  }
  #compare(a: readonly Value[], b: readonly Value[]): number {
    for (let i = 0; i < this.keys.length; i++) {
      const d = this.keys[i].left.type.compare(a[i], b[i])
      if (d !== 0) return d
    }
    return 0
  }
  #readRight(x: Execution): Step {
    const step = this.right.next(x)
    if (step === ROW) {
      this.#rightKey = this.keys.map((k) => k.right.eval(x))
      this.#pendingRow = this.rightRegisters.map((r) => x.r[r])
      this.#rightState = 'row'
    } else if (step === END) {
      this.#pendingRow = undefined
      this.#rightState = 'end'
    }
    return step
  }
  next(x: Execution): Step {
    for (;;) {
      switch (this.#phase) {
        case 'left': {
          const step = this.left.next(x)
          if (step !== ROW) return step
          this.#leftKey = this.keys.map((k) => k.left.eval(x))
          this.#at = 0
          this.#matched = false
          const known =
            this.#groupKey !== undefined &&
            !this.#leftKey.includes(null) &&
            this.#compare(this.#leftKey, this.#groupKey) === 0
          this.#phase = known ? 'emit' : 'advance'
          break
        }
        case 'advance': {
          const step = this.#advance(x)
          if (step !== ROW && step !== END) return step
          break
        }
        case 'group': {
          const step = this.#readRight(x)
          if (step !== ROW && step !== END) return step
          // NULL is in no group, and in no type's order.
          const same = step === ROW && !this.#rightKey.includes(null)
          if (same && this.#compare(this.#groupKey!, this.#rightKey) === 0) {
            this.#group.push(x, this.#pendingRow!)
            if (!this.#group.overflows(x)) break
            return this.#wait(x)
          }
          this.#phase = 'emit'
          break
        }
        case 'emit': {
          while (this.#at < this.#group.count) {
            if (x.tick()) return YIELD
            const row = this.#group.find(x, this.#at)
            if (row === undefined) return this.#wait(x)
            for (let i = 0; i < row.length; i++) x.r[this.rightRegisters[i]] = row[i]
            // A condition that has to wait is asked again for the same row.
            const holds = this.condition === undefined || this.condition.eval(x) === true
            this.#at++
            if (!holds) continue
            this.#matched = true
            return ROW
          }
          this.#phase = 'left'
          if (!this.#matched && this.type === 'left') {
            this.nullRight(x)
            return ROW
          }
        }
      }
    }
  }
  /** Moves the right side up to the left key; begins a group of equal ones, or an empty group. */
  #advance(x: Execution): Step {
    this.#forget(x)
    this.#groupKey = undefined
    if (this.#leftKey!.includes(null)) {
      this.#phase = 'emit'
      return ROW
    }
    for (;;) {
      if (this.#rightState === 'start') {
        const step = this.#readRight(x)
        if (step !== ROW && step !== END) return step
      }
      if (this.#rightState === 'end') {
        this.#phase = 'emit'
        return END
      }
      const d = this.#rightKey.includes(null) ? 1 : this.#compare(this.#leftKey!, this.#rightKey)
      if (d < 0) {
        this.#phase = 'emit'
        return ROW
      }
      if (d === 0) {
        this.#groupKey = this.#rightKey
        this.#group.push(x, this.#pendingRow!)
        this.#phase = 'group'
        return ROW
      }
      const step = this.#readRight(x)
      if (step !== ROW && step !== END) return step
    }
  }
  close(x: Execution): void {
    this.left.close(x)
    this.right.close(x)
    this.#forget(x)
  }
  /** Ends the group. */
  #forget(x: Execution): void {
    if (this.#group.count === 0) return
    this.#group.close(x)
    this.#group = new KeptRows(this.rightRegisters.map(this.typeOfRegister))
  }
  #wait(x: Execution): Step {
    x.blocker = this.#group
    return WAIT
  }
  describe(): NodeDescription {
    const details: [string, string][] = [['Merge Cond', this.keyText]]
    if (this.condition !== undefined) details.push(['Join Filter', this.condition.text])
    return { name: `Merge${typeNames[this.type]} Join`, details, properties: this.jsonType('Merge Join') }
  }
}
