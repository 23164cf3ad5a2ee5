/**
 * UPDATE and DELETE of a table whose rows are in several, its partitions or those that inherit from it, and INSERT into
 * a partitioned one. Each of them has an operator of its own, which writes its rows: that of the table where a row is,
 * which its key tells, or of the partition where it goes. Where an UPDATE may change which that is, the row is deleted in
 * the one and inserted in the other.
 *
 * Not here: writing a row (modify.ts).
 */
import { storageOfKey } from '../../../base/index.ts'
import { forNoKeyUpdate } from '../../../transaction/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import { checkMovedLater } from '../constraints/foreign-keys.ts'
import type { TriggerEvent } from '../constraints/triggers.ts'
import { type Eval, type Execution, evaluate, type NodeDescription, patiently } from '../execution.ts'
import { relationOf } from '../scan/scan.ts'
import { evaluate as evaluateBatch } from '../vector/evaluate.ts'
import { newValues } from '../vector/vector.ts'
import type { BatchPlan } from './batch-input.ts'
import { dividedPlan } from './divided-batch.ts'
import { lockFound, type Recheck } from './lock-rows.ts'
import {
  changeOf,
  type Delete,
  type Insert,
  Modify,
  type ModifyOptions,
  show,
  type Update,
  type WriteOptions,
} from './modify.ts'
import type { PartitionTargets } from './partition-targets.ts'
import type { RowWriter, Writing } from './row-writer.ts'

interface MemberOptions extends ModifyOptions {
  /** The one that the statement names. */
  readonly table: RelationDescriptor
  readonly on: 'Insert' | 'Update' | 'Delete'
  readonly event: { readonly event: TriggerEvent; readonly columns?: readonly number[] }[]
}

abstract class MemberModify<Options extends MemberOptions> extends Modify<Options> {
  protected events() {
    return [...this.options.event]
  }
  describe(): NodeDescription {
    return changeOf(this.options.on, relationOf(this.options.table))
  }
}

export interface PartitionInsertOptions extends MemberOptions {
  /** Of the new row by attribute number − 1: computed once, here. */
  readonly values: readonly (Eval | undefined)[]
  /** Where the partitions' operators find them. */
  readonly given: readonly number[]
  readonly inserts: PartitionTargets<Insert>
  readonly expressions?: WriteOptions['expressions']
}

export class PartitionInsert extends MemberModify<PartitionInsertOptions> {
  protected override get typicalWriter(): RowWriter | undefined {
    const [first] = this.options.inserts.planned
    return first?.options.writer
  }

  /** A wrong guess of a row's partition costs only time, because each partition tests its rows. */
  override batchPlan(x: Execution): BatchPlan | undefined {
    const { inserts, expressions } = this.options
    const leaves = [...inserts.planned]
    const columns = [...new Set(leaves.flatMap(({ options }) => options.writer.options.partitionColumns ?? []))]
    const keys = columns.flatMap((n) => (expressions?.[n - 1]?.term === undefined ? [] : expressions[n - 1]!))
    // Dry runs of a declined row would draw its values twice.
    const draws = x.tx.isRemote() && expressions?.some((one) => one !== undefined && one.term === undefined)
    if (draws || keys.length < columns.length || leaves[0].batchPlan(x) === undefined) return undefined
    return dividedPlan(x, (batch) => {
      const [vectors, values] = [keys.map((key) => evaluateBatch(x, batch, key)), newValues(expressions!.length)]
      return (row) => {
        for (let k = 0; k < columns.length; k++) values[columns[k] - 1] = vectors[k].valueAt(row)
        return inserts.peek(x, values)
      }
    })
  }

  *write(x: Execution): Writing<boolean> {
    const { inserts, given } = this.options
    const values = yield* evaluate(x, this.options.values)
    show(x, given, values)
    const insert = yield* patiently(x, () => inserts.of(x, values))
    return insert !== undefined && (yield* insert.write(x))
  }
}

/** What writes to one of the tables. */
export interface MemberWriters {
  readonly table: RelationDescriptor
  readonly change: Update | Delete
  /** The same, of an UPDATE that may move rows: the new row is made here. */
  readonly update: Update | undefined
  /** Takes away rows that go elsewhere. */
  readonly leave: Delete
}

export interface MemberChangeOptions extends MemberOptions {
  /** Register of the row's key. */
  readonly key: number
  /** By what keys begin with. */
  readonly parts: ReadonlyMap<number, MemberWriters>
  /** Of an UPDATE that may move rows. */
  readonly moving:
    | {
        readonly recheck: Recheck
        readonly columns: readonly number[]
        readonly values: readonly Eval[]
        /** Where the partitions' operators find the values of a row that is inserted. */
        readonly given: readonly number[]
        readonly inserts: PartitionTargets<Insert>
      }
    | undefined
}

export class MemberChange extends MemberModify<MemberChangeOptions> {
  protected override get typicalWriter(): RowWriter | undefined {
    const [first] = this.options.parts.values()
    return first?.change.options.writer
  }

  override batchPlan(x: Execution): BatchPlan | undefined {
    const { parts, moving, key } = this.options
    const [first] = parts.values()
    if (moving !== undefined || first.change.batchPlan(x) === undefined) return undefined
    return dividedPlan(x, (batch) => {
      const keys = batch.column(key)
      return (row) => parts.get(storageOfKey(keys.valueAt(row)))!.change
    })
  }

  *write(x: Execution): Writing<boolean> {
    const { parts, moving, rowRegisters } = this.options
    const key: Uint8Array = x.r[this.options.key]
    const part = parts.get(storageOfKey(key))!
    if (moving === undefined) return yield* part.change.write(x)
    if (!(yield* lockFound(x, key, forNoKeyUpdate, moving.recheck))) return false
    const { triggers, writer } = part.change.options
    if (writer.wrote(x, key, 'updated')) return false
    const before: Value[] = rowRegisters.map((r) => x.r[r] ?? null)
    let values: Value[] | undefined = before.slice()
    const computed = yield* evaluate(x, moving.values)
    for (let i = 0; i < computed.length; i++) values[moving.columns[i] - 1] = computed[i]
    if (triggers !== undefined) {
      values = yield* triggers.row(x, 'before', 'update', before, values, moving.columns)
      if (values === undefined || writer.wrote(x, key, 'updated')) return false
    }
    const target = yield* patiently(x, () => moving.inserts.of(x, values))
    if (target === undefined) return false
    if (target.options.writer.options.access.descriptor.oid === part.table.oid)
      return yield* part.update!.write(x, values)
    if (!(yield* part.leave.write(x))) return false
    show(x, moving.given, values)
    const isInserted = yield* target.write(x)
    const moved = isInserted ? rowRegisters.map((r) => x.r[r] ?? null) : undefined
    checkMovedLater(x, this.options.table, writer.options.access, before, moved, part.leave.options.writerOf)
    return isInserted
  }
}
