/**
 * MERGE: each row of the join goes to the first WHEN clause that fits it, whose operator writes it.
 *
 * Under READ COMMITTED a target row that has changed is matched with its source row again. Without a recheck, the statement restarts.
 */
import { DbError, ROW } from '../../../base/index.ts'
import { forNoKeyUpdate, forUpdate, rerunStatement } from '../../../transaction/index.ts'
import { type Eval, type Execution, type NodeDescription, patiently } from '../execution.ts'
import { relationOf } from '../scan/scan.ts'
import { resultIfSettled, settled } from '../settled.ts'
import { evaluate, trueRows } from '../vector/evaluate.ts'
import type { Expression } from '../vector/term.ts'
import { takeIntegers } from '../vector/vector.ts'
import type { BatchPlan } from './batch-input.ts'
import { areBatchRules, passesRules } from './batch-rows.ts'
import { type BatchWrite, declinedBatch } from './batch-writer.ts'
import { type JoinRecheck, lockFound, type Recheck, savedRow } from './lock-rows.ts'
import { changeOf, Modify, type ModifyOptions, type RowRule, requireRules, type WriteOptions } from './modify.ts'
import { latest, newest } from './row-locks.ts'
import type { Writing } from './row-writer.ts'

export interface MergeAction {
  readonly matched: boolean
  readonly condition: Expression | undefined
  /** Undefined for DO NOTHING. */
  readonly event: 'insert' | 'update' | 'delete' | undefined
  readonly columns: readonly number[]
  /** What policies ask of the row that is to be changed. */
  readonly found: readonly RowRule[] | undefined
  readonly writer: Modify<ModifyOptions> | undefined
}

export interface MergeOptions extends WriteOptions {
  /** Register of the key of the target's row; NULL where there is none. */
  readonly key: number
  readonly actions: readonly MergeAction[]
  readonly recheck: { readonly row: Recheck; readonly join: JoinRecheck } | undefined
  /** For RETURNING: the registers of MERGE_ACTION() and of the target row's presence. */
  readonly action: number | undefined
  readonly presence: number | undefined
}

const actionNames = { insert: 'INSERT', update: 'UPDATE', delete: 'DELETE' }

const doNothing: BatchWrite = { write: () => settled(false), needs: () => [] }

export class Merge extends Modify<MergeOptions> {
  override batchPlan(x: Execution): BatchPlan | undefined {
    const { actions, key, action, presence } = this.options
    const plans = actions.map(({ writer }): BatchPlan | undefined => (writer ? writer.batchPlan(x) : () => doNothing))
    const isPure = actions.every(({ condition, found }) => areBatchRules(found) && (!condition || condition.term))
    if (!isPure || plans.includes(undefined)) return undefined
    return (batch) => {
      const { count, arena } = batch
      const isUnmatched = batch.column(key).nullFlags(arena)
      // By row: its clause or -1, and its position among that clause's rows.
      const [clauses, places] = [arena.integers().fill(-1, 0, count), arena.integers()]
      const writes = actions.map(({ matched, condition, found }, clause) => {
        let rows = arena.integers()
        let size = 0
        for (let i = 0; i < count; i++) if (clauses[i] < 0 && matched === (isUnmatched[i] === 0)) rows[size++] = i
        if (size > 0 && condition !== undefined) {
          const passed = arena.integers()
          size = trueRows(evaluate(x, batch.select(rows, size), condition), passed, arena)
          rows = takeIntegers(rows, passed, size, arena)
        }
        for (let i = 0; i < size; i++) {
          clauses[rows[i]] = clause
          places[rows[i]] = i
        }
        if (size === 0) return doNothing
        const chosen = batch.select(rows, size)
        return passesRules(x, chosen, found) ? plans[clause]!(chosen) : declinedBatch
      })
      const write: BatchWrite['write'] = (row) => {
        if (clauses[row] < 0) return settled(false)
        if (action !== undefined) x.r[action] = actionNames[actions[clauses[row]].event!]
        if (presence !== undefined) x.r[presence] = true
        return writes[clauses[row]].write(places[row])
      }
      return {
        write,
        needs: (row) => (clauses[row] < 0 ? [] : writes[clauses[row]].needs(places[row])),
      }
    }
  }

  write(x: Execution): Writing<boolean> {
    return this.#merge(x, x.r[this.options.key] ?? null, this.options.recheck)
  }

  *#merge(x: Execution, key: Uint8Array | null, recheck?: MergeOptions['recheck']): Writing<boolean> {
    const { actions, writer, action, presence } = this.options
    for (const { matched, condition, found, event, writer: operator } of actions) {
      if (matched !== (key !== null)) continue
      if (condition !== undefined && (yield* patiently(x, condition.eval)) !== true) continue
      if (operator === undefined) return false
      if (found !== undefined) yield* requireRules(x, found)
      if (key !== null && writer.wrote(x, key, 'updated'))
        throw new DbError('cardinality_violation', 'MERGE command cannot affect row a second time', {
          hint: 'Ensure that not more than one source row matches any one target row.',
        })
      if (key !== null && recheck !== undefined && writer.locks) {
        const locking = lockFound(x, key, event === 'delete' ? forUpdate : forNoKeyUpdate, recheck.row)
        if (resultIfSettled(locking) === undefined) {
          this.restoreInput = savedRow(x, this.input)
          if (!(yield* locking)) return yield* this.#merge(x, null)
          if ((yield* newest(x, key)) > x.tx.snapshot)
            return yield* this.#merge(x, (yield* recheck.join.passes(x)) ? key : null)
        }
      }
      if (action !== undefined) x.r[action] = actionNames[event!]
      if (presence !== undefined) x.r[presence] = true
      if (yield* operator.write(x)) return true
      // A row on its way to another partition that a trigger has kept out of it.
      if (key !== null && writer.wrote(x, key, 'updated')) return false
      // Left out by a trigger, or deleted by others: then it has to be looked at as a row without a match.
      if (key !== null && x.tx.isolation === 'read committed' && (yield* latest(x, key)) !== ROW) throw rerunStatement
      return false
    }
    return false
  }

  protected events() {
    return eventsOf(this.options.actions)
  }

  describe(): NodeDescription {
    return changeOf('Merge', relationOf(this.options.writer.options.access.descriptor))
  }
}

export interface ViewMergeOptions extends ModifyOptions, Pick<MergeOptions, 'action'> {
  /** The view's. */
  readonly name: string
  /** Whether the view has a row. */
  readonly isMatched: Eval
  readonly actions: readonly Omit<MergeAction, 'found'>[]
}

/** MERGE into a view with INSTEAD OF triggers. Its rows have no keys, so one may be affected twice, as in PostgreSQL. */
export class ViewMerge extends Modify<ViewMergeOptions> {
  *write(x: Execution): Writing<boolean> {
    const { actions, action } = this.options
    const isMatched = (yield* patiently(x, this.options.isMatched)) === true
    for (const { matched, condition, event, writer } of actions) {
      if (matched !== isMatched) continue
      if (condition !== undefined && (yield* patiently(x, condition.eval)) !== true) continue
      if (writer === undefined) return false
      if (action !== undefined) x.r[action] = actionNames[event!]
      return yield* writer.write(x)
    }
    return false
  }

  protected events() {
    return eventsOf(this.options.actions)
  }

  describe(): NodeDescription {
    return changeOf('Merge', { kind: 'Relation', name: this.options.name })
  }
}

/** Returns each kind of change once. */
function eventsOf(actions: readonly Pick<MergeAction, 'event' | 'columns'>[]) {
  return (['insert', 'update', 'delete'] as const).flatMap((event) => {
    const alike = actions.filter((a) => a.event === event)
    return alike.length === 0 ? [] : [{ event, columns: alike.flatMap((a) => a.columns) }]
  })
}
