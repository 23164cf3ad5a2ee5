/**
 * INSERT, UPDATE and DELETE. Each input row is written by a generator that may wait for locks; the operator hands its
 * steps on. With RETURNING each written row comes out, else the rows are only counted. An input that has batches goes to the
 * batch writer (batch-writer.ts), unless a BEFORE trigger or a function with effects could see that values are computed ahead.
 *
 * Not here: locking the rows that were found (lock-rows.ts).
 */

import { DbError, END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { forNoKeyUpdate, forUpdate } from '../../../transaction/index.ts'
import { liveNumbers } from '../../catalog/column-order.ts'
import type { Value } from '../../types/type.ts'
import { failingRow } from '../constraints/disclosure.ts'
import {
  checkChildrenLater,
  checkParentsLater,
  referencedColumns,
  referencesToRows,
  referencingColumns,
  type WriterOf,
} from '../constraints/foreign-keys.ts'
import type { RowKeeper, TableTriggers, TriggerEvent } from '../constraints/triggers.ts'
import { type Eval, type Execution, evaluate, type NodeDescription, Operator, patiently } from '../execution.ts'
import { Lookahead, type LookaheadOptions } from '../lookahead.ts'
import type { Computation } from '../operators/basic.ts'
import type { RowDecoder } from '../scan/decoder.ts'
import { IndexScan } from '../scan/index-scan.ts'
import { relationOf } from '../scan/scan.ts'
import { resultIfSettled, settled } from '../settled.ts'
import { requireRealRun } from '../speculation.ts'
import { BareBatch, type Batch, RenamedBatch } from '../vector/batch.ts'
import { evaluate as evaluateBatch } from '../vector/evaluate.ts'
import type { Expression } from '../vector/term.ts'
import { constantVector } from '../vector/vector.ts'
import { foundXmin, ownXmax, type VersionRegisters, writtenXmin } from '../version-columns.ts'
import { boxing } from './batch-entries.ts'
import { BatchInput, type BatchPlan, loading, rowKeys } from './batch-input.ts'
import { takesBatches } from './batch-locks.ts'
import { areBatchRules, computedAhead, passesRules, type RowRule, recomputed, withGenerated } from './batch-rows.ts'
import { batchUpsert } from './batch-upsert.ts'
import { batchDeletion, batchInsertion, batchUpdate, declinedBatch, type RowObserver } from './batch-writer.ts'
import { LateColumns } from './late-columns.ts'
import { lockFound, type Recheck } from './lock-rows.ts'
import { markMoved } from './moved-rows.ts'
import { concurrent, isBacklogged, latest, newest } from './row-locks.ts'
import { copyRow, type RowVersions } from './row-versions.ts'
import type { ConflictingRow, RowWriter, Writing } from './row-writer.ts'
import { type RacingUpdate, SeedingWriter } from './seeding-writer.ts'
import { requireSameTable } from './table-in-use.ts'

export type { RowRule }

export interface ModifyOptions extends Partial<VersionRegisters> {
  readonly writer?: RowWriter
  readonly triggers: TableTriggers | undefined
  readonly returning: readonly Computation[] | undefined
  /** Set if RETURNING reads OLD or NEW. */
  readonly versions?: RowVersions
  /** Registers of the written row's columns by attribute number − 1, for RETURNING. */
  readonly rowRegisters: readonly number[]
  /** The registers that RETURNING reads. */
  readonly returned?: ReadonlySet<number> | undefined
  /** Whether the statement calls a function that may change what its other expressions read. */
  readonly hasEffects?: () => boolean
  /** Needed from the input. */
  readonly uses: ReadonlySet<number>
  /** The planner's estimate for an UPDATE or DELETE. */
  readonly expectedRows?: number
  /** Whether an input without batches is long, and nobody can tell that it runs ahead of the writes. */
  readonly mayCollect?: (() => boolean) | undefined
}

export interface WriteOptions extends ModifyOptions {
  /** The `values` of an INSERT or UPDATE, for a batch. */
  readonly expressions?: readonly (Expression | undefined)[] | undefined
  readonly writer: RowWriter
  readonly writerOf: WriterOf
  /** Of the table that the statement names, where they ask for transition tables. */
  readonly keeper: RowKeeper | undefined
  /** The row goes from one partition to another: to triggers it is an update. */
  readonly moves?: boolean
  /** What views that are written through ask of the new row. */
  readonly checks: readonly { readonly view: string; readonly test: Eval }[] | undefined
  /** What policies ask of the new row. */
  readonly policies: readonly RowRule[] | undefined
  /** Register for the table that the row is in, where RETURNING reads it. */
  readonly tableoid: number | undefined
  /** Register for the row's key, likewise. */
  readonly rowKey: number | undefined
}

/** What EXPLAIN shows of a change. */
export function changeOf(operation: string, on: NodeDescription['on']): NodeDescription {
  return { name: operation, on, alias: on?.name, properties: { 'Node Type': 'ModifyTable', Operation: operation } }
}

export abstract class Modify<Options extends ModifyOptions> extends Operator {
  readonly input: Operator
  readonly options: Options
  #running: Writing<boolean> | undefined
  /** Set while it has yielded between reading a row and writing it. */
  #hasRow = false
  #finished = false
  #count = 0
  /** The number of the transaction's catalog changes at `open`. */
  #catalogChanges = 0
  /** The next RETURNING expression of a row that is written; past the last one when there is no such row. */
  #returned = Number.POSITIVE_INFINITY
  /** The input; in a cluster, behind a Lookahead. */
  #rows: Operator
  /** Set if this execution reads the input in batches. */
  #batches: BatchInput | undefined
  /** Set if `write` has replaced the input's row. */
  protected restoreInput: (() => void) | undefined

  constructor(input: Operator, options: Options) {
    super()
    this.input = input
    this.options = options
    this.#rows = input
  }
  produces(): readonly number[] {
    return [...this.options.rowRegisters, ...(this.options.returning ?? []).map((c) => c.register)]
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  require(_needed: ReadonlySet<number>): void {
    this.input.require(this.options.uses)
  }
  open(x: Execution): void {
    const { triggers, expectedRows } = this.options
    this.#running = triggers === undefined ? undefined : this.#begin(x, triggers)
    this.#finished = this.#hasRow = false
    this.#catalogChanges = x.session.catalogWriter.changes.length
    this.restoreInput = undefined
    if (expectedRows !== undefined) x.tx.overlay.expectRows(expectedRows, x.tx.statement)
    this.#returned = Number.POSITIVE_INFINITY
    if (x.tx.isRemote() && this.#rows === this.input && this.options.writer?.locks !== false) {
      const single = this.options.writer?.locksSeveralKeys
      this.#rows = new Lookahead(this.input, {
        kind: 'write',
        single,
        rowLock: this.rowLock(),
        work: [(y) => this.dryRun(y)],
      })
    }
    if (this.#rows === this.input && x.tx.isRemote() && this.lookUp !== undefined)
      this.#rows = new Lookahead(this.input, { kind: 'read', work: [this.lookUp] })
    this.#rows.open(x)
    const hasBatches = this.input.hasBatches || this.options.mayCollect?.() === true
    const writer = hasBatches ? this.typicalWriter : undefined
    const plan = writer !== undefined && takesBatches(x, writer) ? this.batchPlan(x) : undefined
    this.#batches = plan && new BatchInput(x, this, writer!, this.#returning(x, plan))
  }
  /** The writer of its table, or of one of its tables. It decides the length of a batch. */
  protected get typicalWriter(): RowWriter | undefined {
    return this.options.writer
  }
  /** RETURNING may read the input's row. */
  #returning(x: Execution, plan: BatchPlan): BatchPlan {
    const registers = [...(this.options.returned?.intersection(this.input.produced()) ?? [])]
    return registers.length === 0 ? plan : (batch) => loading(x, batch, registers, plan(batch))
  }
  /** Returns undefined if this execution must compute and write its rows one by one. */
  batchPlan(_x: Execution): BatchPlan | undefined {
    return undefined
  }
  /** The read that a write without locks makes for each row, for dry runs. */
  protected get lookUp(): ((x: Execution) => Writing) | undefined {
    return undefined
  }
  /** See `LookaheadOptions.rowLock`. */
  protected rowLock(): LookaheadOptions['rowLock'] {
    return undefined
  }
  *dryRun(x: Execution): Writing {
    if (!(yield* this.write(x))) return
    for (const c of this.options.returning ?? []) if (c.suspends) yield* patiently(x, c.eval)
  }
  next(x: Execution): Step {
    requireRealRun(x)
    const { returning } = this.options
    // A sub-query in RETURNING had to wait: the row is written, its answer is not finished.
    if (returning !== undefined && this.#returned < returning.length) return this.#answer(x, returning)
    for (;;) {
      if (this.#hasRow) {
        this.#hasRow = false
        this.#running = this.#batches?.write(x) ?? this.write(x)
      } else if (this.#running === undefined) {
        if (isBacklogged(x)) return WAIT
        this.restoreInput?.()
        this.restoreInput = undefined
        const step = this.#batches?.next(x) ?? this.#rows.next(x)
        if (step === END) this.#finish(x)
        if (step !== ROW) return step
        // The row stays in the registers.
        this.#hasRow = (++this.#count & 255 & (x.pace - 1)) === 0 && x.spent
        if (this.#hasRow) return YIELD
        this.#running = this.#batches?.write(x) ?? this.write(x)
      }
      const result = this.#running.next()
      if (!result.done) return result.value
      this.#running = undefined
      if (!result.value) continue
      x.affected++
      if (returning === undefined) continue
      // A statement that read ahead of these rows would change the order of AFTER triggers.
      if (this.options.triggers?.hasAfter) x.tableCalls++
      this.#returned = 0
      return this.#answer(x, returning)
    }
  }
  #answer(x: Execution, returning: readonly Computation[]): Step {
    for (; this.#returned < returning.length; this.#returned++) {
      const c = returning[this.#returned]
      x.r[c.register] = c.eval(x)
    }
    return ROW
  }
  close(x: Execution): void {
    this.#running?.return(false)
    this.#batches?.close()
    this.#running = this.#batches = undefined
    this.#rows.close(x)
  }
  /** Makes the row in the target's registers OLD or NEW. */
  protected noteVersion(x: Execution, version: keyof RowVersions, exists = true): void {
    const { versions, xmax } = this.options
    if (xmax !== undefined && version === 'old') x.r[xmax] = ownXmax(x)
    if (versions !== undefined) copyRow(x, versions[version], exists)
  }

  /** Statement triggers before the first row: nothing is written by that. */
  *#begin(x: Execution, triggers: TableTriggers): Writing<boolean> {
    for (const { event, columns } of this.events()) yield* triggers.begin(x, event, columns)
    return false
  }
  #finish(x: Execution): void {
    const { triggers, writer } = this.options
    if (writer !== undefined && x.affected > 0)
      requireSameTable(x.session, writer.options.access.descriptor, this.#catalogChanges)
    if (triggers === undefined || this.#finished) return
    this.#finished = true
    for (const { event } of this.events().reverse()) triggers.finish(x, event)
  }
  /** What the statement is to triggers, rows or not. */
  protected abstract events(): { readonly event: TriggerEvent; readonly columns?: readonly number[] }[]

  /** Writes the row the registers describe; false when nothing was written. */
  abstract write(x: Execution): Writing<boolean>
}

/** What writes rows of a table, and looks after its foreign keys. */
abstract class Write<Options extends WriteOptions> extends Modify<Options> {
  /** Whether the rows of a batch may be computed and tested before the first of them is written. */
  protected computesAhead(event: TriggerEvent, policies = this.options.policies): boolean {
    const { returning, triggers, moves, checks, expressions, hasEffects } = this.options
    const isPure = expressions?.every((one) => one === undefined || one.term !== undefined)
    if (isPure === undefined || moves || triggers?.has('before', event) || !areBatchRules(policies)) return false
    return (isPure && (returning ?? triggers ?? checks) === undefined) || hasEffects?.() === false
  }

  /** Whether all rows of a batch in the writer's registers pass the rules. */
  passes(x: Execution, rows: Batch, rules: readonly RowRule[] | undefined): boolean {
    if (rules === undefined) return true
    const { writer, rowRegisters, tableoid } = this.options
    const { registers, access } = writer.options
    const shown = new RenamedBatch(rows, registers, rowRegisters)
    const oid = constantVector(access.descriptor.oid, rows.count)
    return passesRules(x, tableoid === undefined ? shown : shown.with([tableoid], [oid]), rules)
  }

  /**
   * Returns what the batch writer calls after each row, unless there is nothing to do.
   * @param assigned the columns of an update's SET list
   */
  observer(x: Execution, event: TriggerEvent, assigned?: readonly number[]): RowObserver | undefined {
    const { writer, triggers, keeper, checks, returned, rowRegisters } = this.options
    const { descriptor } = writer.options.access
    const keys = [
      ...(event === 'delete' ? [] : referencingColumns(descriptor)),
      ...(event === 'insert' ? [] : referencedColumns(x.session.catalog, descriptor)),
    ]
    const changed = assigned && [...assigned, ...recomputed(writer, assigned).map(({ column }) => column)]
    const checked = changed === undefined || keys.some((n) => changed.includes(n)) ? keys : []
    const readsAll = triggers?.has('after', event) || (keeper ?? checks) !== undefined
    if (!readsAll && returned === undefined && checked.length === 0) return undefined
    const isUpserted = event === 'update' && this instanceof Insert
    const isRead = (n: number): boolean =>
      readsAll || checked.includes(n) || returned?.has(rowRegisters[n - 1]) === true
    return {
      columns: liveNumbers(descriptor.columns).filter(isRead),
      written: (key, before, after) => {
        if (returned !== undefined) {
          if (isUpserted) this.showAt(x, before!, key)
          if (before !== undefined) this.noteVersion(x, 'old')
          if (after === undefined) this.noteVersion(x, 'new', false)
        }
        return this.finishRow(x, key, before, after, assigned, isUpserted)
      },
    }
  }

  /**
   * Queues the foreign key checks and AFTER triggers of a written row, tests the views' conditions, and shows the row to RETURNING.
   * Begins when it is called (../settled.ts).
   * @param key of the new row
   */
  protected finishRow(
    x: Execution,
    key: Uint8Array,
    before: readonly Value[] | undefined,
    values: readonly Value[] | undefined,
    assigned?: readonly number[],
    isUpserted = false,
  ): Writing<boolean> {
    const { writer, writerOf, keeper, triggers, checks, moves } = this.options
    if (before === undefined && !moves) this.noteVersion(x, 'old', false)
    if (values === undefined && moves) markMoved(x, key, 'partition')
    else if (before !== undefined) checkChildrenLater(x, writer.options.access, before, values, writerOf)
    if (values !== undefined) checkParentsLater(x, writer.options.access, values, before)
    if ((keeper ?? triggers ?? checks) !== undefined) return this.#observe(x, key, before, values, assigned, isUpserted)
    if (values !== undefined) this.#showWritten(x, values, key, isUpserted)
    return settled(true)
  }

  *#observe(
    x: Execution,
    key: Uint8Array,
    before: readonly Value[] | undefined,
    values: readonly Value[] | undefined,
    assigned: readonly number[] | undefined,
    isUpserted: boolean,
  ): Writing<boolean> {
    const { keeper, triggers, checks, moves } = this.options
    const event = before === undefined ? 'insert' : values === undefined ? 'delete' : 'update'
    if (keeper !== undefined) yield* keeper.keep(x, moves ? 'update' : event, before, values)
    if (triggers !== undefined) yield* triggers.after(x, event, before, values, assigned)
    if (values === undefined) return true
    if (checks !== undefined) yield* this.#checkViews(x, values)
    this.#showWritten(x, values, key, isUpserted)
    return true
  }

  /** The row as it is written must be one that the views show. */
  *#checkViews(x: Execution, values: readonly Value[]): Writing {
    const { writer } = this.options
    const checks = this.options.checks!
    this.#show(x, values)
    const passed = yield* evaluate(
      x,
      checks.map((c) => c.test),
    )
    const failed = passed.findIndex((p) => p !== true)
    if (failed < 0) return
    throw new DbError(
      'with_check_option_violation',
      `new row violates check option for view "${checks[failed].view}"`,
      { detail: failingRow(x, writer.options.access, values) },
    )
  }

  /** Raises insufficient_privilege for a row that policies do not allow. */
  protected *checkPolicies(x: Execution, values: readonly Value[], rules: readonly RowRule[]): Writing {
    this.#show(x, values)
    yield* requireRules(x, rules)
  }

  /** Completes and checks a row. As in PostgreSQL, a violated policy is reported before a violated constraint of the table. */
  protected *completeUnder(
    rules: readonly RowRule[],
    x: Execution,
    values: Value[],
    before?: readonly Value[],
    columns?: readonly number[],
  ): Writing {
    try {
      yield* this.options.writer.completing(x, values, before, columns)
    } catch (error) {
      if (error instanceof DbError && /^235(02|14)/.test(error.sqlstate) && error.table !== undefined)
        yield* this.checkPolicies(x, values, rules)
      throw error
    }
    yield* this.checkPolicies(x, values, rules)
  }

  /** Puts the row, as it is written, where RETURNING reads it. */
  #showWritten(x: Execution, values: readonly Value[], key: Uint8Array, isUpserted: boolean): void {
    const { xmin, xmax, writer, returning, moves } = this.options
    if (returning === undefined && !moves) return
    this.showAt(x, values, key)
    if (xmin !== undefined) x.r[xmin] = writtenXmin(x, writer.options.access, key)
    if (xmax !== undefined) x.r[xmax] = isUpserted ? ownXmax(x) : 0
    this.noteVersion(x, 'new')
  }

  protected showAt(x: Execution, values: readonly Value[], key: Uint8Array): void {
    const { rowKey } = this.options
    this.#show(x, values)
    if (rowKey !== undefined) x.r[rowKey] = key
  }

  /** Returns the key of an updated row, if RETURNING may read it. */
  protected keyAfter(x: Execution, key: Uint8Array, before: readonly Value[], values: readonly Value[]): Uint8Array {
    const { writer, returning } = this.options
    if (writer.locks && returning !== undefined)
      for (const column of writer.options.access.keyColumns)
        if (values[column - 1] !== before[column - 1]) return writer.keyOf(x, values)
    return key
  }

  #show(x: Execution, values: readonly Value[]): void {
    const { rowRegisters, tableoid, writer } = this.options
    show(x, rowRegisters, values)
    if (tableoid !== undefined) x.r[tableoid] = writer.options.access.descriptor.oid
  }
}

/** Raises insufficient_privilege when the row that the registers hold fails one of the tests. */
export function* requireRules(x: Execution, rules: readonly RowRule[]): Writing {
  const passed = yield* evaluate(
    x,
    rules.map((r) => r.test.eval),
  )
  const failed = passed.findIndex((p) => p !== true)
  if (failed >= 0) throw new DbError('insufficient_privilege', rules[failed].message)
}

function rowIn({ r }: Execution, registers: readonly number[]): Value[] {
  const values: Value[] = new Array(registers.length)
  for (let i = 0; i < registers.length; i++) values[i] = r[registers[i]] ?? null
  return values
}

/** Sets the registers of a row's columns. */
export function show(x: Execution, registers: readonly number[], values: readonly Value[]): void {
  for (let i = 0; i < registers.length; i++) x.r[registers[i]] = values[i] ?? null
}

export interface InsertOptions extends WriteOptions {
  /** How each column by attribute number − 1 gets its value; undefined for generated and dropped ones. */
  readonly values: readonly (Eval | undefined)[]
  readonly conflict: ConflictAction | undefined
  /** Reads the row that DO UPDATE changes, with slices for the columns that it only copies. */
  readonly conflictDecoder?: RowDecoder | undefined
  /** What policies ask of a row that a plain INSERT replaces, and of its successor. */
  readonly replacing?: Pick<ConflictAction, 'found' | 'policies'> | undefined
  /** Its batches may claim the table's tail. Their reader must call `BatchWrite.read`. */
  readonly appends?: boolean
  /** See `RowWriter.insert`. */
  readonly hasGeneratedKey?: boolean
}

export interface ConflictAction {
  readonly indexes: ReadonlySet<number> | undefined
  readonly update: boolean
  readonly columns: readonly number[]
  readonly values: readonly Eval[]
  /** The same, for a batch. */
  readonly expressions: readonly Expression[]
  readonly where: Expression | undefined
  /** Registers of EXCLUDED's columns. */
  readonly excluded: readonly number[]
  /** What policies ask of the row that is there, and of what becomes of it. */
  readonly found: readonly RowRule[] | undefined
  readonly policies: readonly RowRule[] | undefined
}

export class Insert extends Write<InsertOptions> {
  protected override get lookUp(): ((x: Execution) => Writing) | undefined {
    const { writer, conflict, replacing, values } = this.options
    if (!(writer instanceof SeedingWriter) || (conflict ?? replacing) === undefined) return undefined
    return function* (x) {
      const row = yield* evaluate(x, values)
      yield* writer.findConflict(x, row, writer.keyOf(x, row), undefined)
    }
  }

  override batchPlan(x: Execution): BatchPlan | undefined {
    const { writer, expressions = [], conflict, replacing, policies, appends } = this.options
    if (!this.computesAhead('insert') || replacing !== undefined) return undefined
    if (conflict?.update && !this.computesAhead('update', [...(conflict.found ?? []), ...(conflict.policies ?? [])]))
      return undefined
    const { registers } = writer.options
    const given = expressions.flatMap((one, i) => (one === undefined ? [] : i + 1))
    const late = given.filter((n) => expressions[n - 1]!.term === undefined)
    const early = given.filter((n) => !late.includes(n))
    if (late.length > 0 && !this.#mayComeLate(x, late)) return undefined
    const mayAppend = appends === true && writer.appendable && conflict === undefined
    const insertion = { mayAppend, observer: this.observer(x, 'insert'), late }
    const prepare = conflict === undefined ? batchInsertion(x, writer, insertion) : batchUpsert(x, this, insertion)
    if (prepare === undefined) return undefined
    const filled = [...early, ...late].map((n) => registers[n - 1])
    return (batch) => {
      const drawn = new LateColumns(
        batch,
        late.map((n) => expressions[n - 1]!),
      )
      const vectors = [...early.map((n) => evaluateBatch(x, batch, expressions[n - 1]!)), ...drawn.vectors]
      const rows = withGenerated(x, writer, new BareBatch(batch.count, batch.arena, x.r, filled, vectors))
      if (!this.passes(x, rows, policies)) return declinedBatch
      const prepared = mayAppend ? { ...prepare(rows), read: () => writer.claimTail(x) } : prepare(rows)
      const valuesOf = boxing(writer, rows, given)
      return late.length === 0 ? prepared : drawn.before(x, prepared, (row) => this.write(x, valuesOf(row)))
    }
  }

  /** Whether the batch needs these columns only to write a row. Remote locks are requested ahead, and so need all keys. */
  #mayComeLate(x: Execution, columns: readonly number[]): boolean {
    const { writer, rowRegisters, policies = [] } = this.options
    const ahead = [...computedAhead(writer), ...policies.map(({ test }) => test)]
    const late = columns.flatMap((n) => [writer.options.registers[n - 1], rowRegisters[n - 1]])
    return !x.tx.isRemote() && !ahead.some(({ uses }) => late.some((register) => uses.has(register)))
  }

  /** @param computed the values of the statement's expressions, if a batch has computed them */
  *write(x: Execution, computed?: Value[]): Writing<boolean> {
    const { writer, conflict, triggers, policies } = this.options
    let values: Value[] | undefined = computed ?? (yield* evaluate(x, this.options.values))
    if (triggers !== undefined) values = yield* triggers.row(x, 'before', 'insert', undefined, values)
    if (values === undefined) return false
    yield* policies ? this.completeUnder(policies, x, values) : writer.completing(x, values)
    const key = writer.keyOf(x, values)
    if (this.options.replacing !== undefined) yield* this.#replace(x, values, key)
    else if (conflict === undefined) yield* writer.insert(x, values, key, this.options.hasGeneratedKey)
    else {
      const there = yield* writer.findConflict(x, values, key, conflict.indexes, conflict.update)
      if (there !== undefined) {
        if (conflict.update) return yield* this.#resolve(x, values, there)
        // To leave a row out because of one that the snapshot does not show would not be serializable.
        if (writer.locks && x.tx.isolation !== 'read committed' && (yield* newest(x, there.key)) > x.tx.snapshot)
          throw concurrent('update')
        return false
      }
      if (writer instanceof SeedingWriter) yield* writer.seed(x, values, key, yield* this.#racingUpdate(x, values, key))
      // Other unique indexes than the arbiters still refuse.
      else if (conflict.indexes !== undefined) yield* writer.insert(x, values, key)
      else writer.put(x, values, key)
    }
    return yield* this.finishRow(x, key, undefined, values)
  }

  *#replace(x: Execution, values: readonly Value[], key: Uint8Array): Writing {
    const { writer, replacing } = this.options
    if (!(yield* writer.findConflict(x, values, key, undefined)))
      return yield* (writer as SeedingWriter).seed(x, values, key)
    yield* this.checkPolicies(x, (yield* writer.conflictingValues(x, key))!, replacing!.found!)
    yield* this.checkPolicies(x, values, replacing!.policies!)
    yield* writer.insert(x, values, key)
  }

  *#racingUpdate(x: Execution, proposed: readonly Value[], key: Uint8Array): Writing<RacingUpdate | undefined> {
    const { update, excluded, where, columns, found = [], policies = [], values: assigned } = this.options.conflict!
    if (!update) return undefined
    this.showAt(x, proposed, key)
    show(x, excluded, proposed)
    try {
      for (const test of [where?.eval, ...[...found, ...policies].map((rule) => rule.test.eval)])
        if (test !== undefined && (yield* patiently(x, test)) !== true) return undefined
      const values = [...proposed]
      for (const [i, value] of (yield* evaluate(x, assigned)).entries()) values[columns[i] - 1] = value
      yield* this.options.writer.completing(x, values, proposed, columns)
      return { columns, values }
    } catch (error) {
      if (!(error instanceof DbError) || !/^2[23]/.test(error.sqlstate)) throw error
      throw new DbError('feature_not_supported', `DO UPDATE must be valid for a new row too: ${error.message}`, {
        hint: 'Another session may insert the key at the same time. Correct the SET list, or use a consensus table.',
      })
    }
  }

  *#resolve(x: Execution, proposed: readonly Value[], { key, isRead }: ConflictingRow): Writing<boolean> {
    const { writer, triggers } = this.options
    const conflict = this.options.conflict!
    const { access } = writer.options
    if (writer.locks && !isRead && (yield* latest(x, key)) !== ROW) return false
    if (writer.locks && x.tx.isolation !== 'read committed' && (yield* newest(x, key)) > x.tx.snapshot)
      throw concurrent('update')
    if (writer.locks ? x.tx.overlay.writtenBy(key) === x.tx.statement : writer.wrote(x, key, 'updated')) {
      throw new DbError('cardinality_violation', 'ON CONFLICT DO UPDATE command cannot affect row a second time', {
        hint: 'Ensure that no rows proposed for insertion within the same command have duplicate constrained values.',
      })
    }
    if (this.options.xmin !== undefined) x.r[this.options.xmin] = foundXmin(x, access, key)
    const before = yield* writer.conflictingValues(x, key, this.options.conflictDecoder)
    if (before === undefined) return false
    this.showAt(x, before, key)
    this.noteVersion(x, 'old')
    show(x, conflict.excluded, proposed)
    if (conflict.where !== undefined && (yield* patiently(x, conflict.where.eval)) !== true) return false
    if (conflict.found !== undefined) yield* this.checkPolicies(x, before, conflict.found)
    let values: Value[] | undefined = [...before]
    const written = yield* evaluate(x, conflict.values)
    for (let i = 0; i < written.length; i++) values[conflict.columns[i] - 1] = written[i]
    if (triggers !== undefined) {
      values = yield* triggers.row(x, 'before', 'update', before, values, conflict.columns)
      if (values === undefined || writer.wrote(x, key, 'updated')) return false
    }
    if (conflict.policies === undefined) yield* writer.completing(x, values, before, conflict.columns)
    else yield* this.completeUnder(conflict.policies, x, values, before, conflict.columns)
    yield* writer.update(x, key, before, values, conflict.columns)
    return yield* this.finishRow(x, this.keyAfter(x, key, before, values), before, values, conflict.columns, true)
  }

  protected events() {
    const { conflict } = this.options
    const insert = { event: 'insert' as const }
    return conflict?.update ? [insert, { event: 'update' as const, columns: conflict.columns }] : [insert]
  }

  describe(): NodeDescription {
    return changeOf('Insert', relationOf(this.options.writer.options.access.descriptor))
  }
}

export interface ChangeOptions extends WriteOptions {
  /** Register of the row's key. */
  readonly key: number
  readonly recheck: Recheck
  /** UPDATE: the columns assigned, and their values. */
  readonly columns: readonly number[]
  readonly values: readonly Eval[]
}

export class Update extends Write<ChangeOptions> {
  constructor(input: Operator, options: ChangeOptions) {
    super(input, options)
    lockAsFound(input, forNoKeyUpdate)
  }

  protected override rowLock(): LookaheadOptions['rowLock'] {
    return { register: this.options.key, mode: forNoKeyUpdate }
  }

  override batchPlan(x: Execution): BatchPlan | undefined {
    const { writer, expressions, columns, rowRegisters, key, policies } = this.options
    if (!this.computesAhead('update') || expressions!.some((one) => one!.term === undefined)) return undefined
    const prepare = batchUpdate(x, writer, columns, this.observer(x, 'update', columns))
    if (prepare === undefined) return undefined
    const { registers } = writer.options
    const assigned = columns.map((n) => registers[n - 1])
    return (batch) => {
      const vectors = expressions!.map((one) => evaluateBatch(x, batch, one!))
      const before = new RenamedBatch(batch, rowRegisters, registers)
      const after = withGenerated(x, writer, before.with(assigned, vectors), columns)
      return this.passes(x, after, policies) ? prepare(rowKeys(this.input, batch, key), before, after) : declinedBatch
    }
  }

  /** @param decided the locked row as BEFORE triggers have left it, where they have run already */
  *write(x: Execution, decided?: Value[]): Writing<boolean> {
    const { writer, key: keyRegister, recheck, columns, rowRegisters, triggers, policies } = this.options
    const key: Uint8Array = x.r[keyRegister]
    if (decided === undefined) {
      if (writer.locks && !(yield* lockFound(x, key, forNoKeyUpdate, recheck))) return false
      if (writer.wrote(x, key, 'updated')) return false
    }
    const before = rowIn(x, rowRegisters)
    this.noteVersion(x, 'old')
    let values = decided
    if (values === undefined) {
      values = before.slice()
      const computed = yield* evaluate(x, this.options.values)
      for (let i = 0; i < columns.length; i++) values[columns[i] - 1] = computed[i]
      if (triggers !== undefined) {
        values = yield* triggers.row(x, 'before', 'update', before, values, columns)
        if (values === undefined || writer.wrote(x, key, 'updated')) return false
      }
    }
    if (policies === undefined) yield* writer.completing(x, values, before, columns)
    else yield* this.completeUnder(policies, x, values, before, columns)
    yield* writer.update(x, key, before, values, columns)
    return yield* this.finishRow(x, this.keyAfter(x, key, before, values), before, values, columns)
  }
  protected events() {
    return [{ event: 'update' as const, columns: this.options.columns }]
  }
  describe(): NodeDescription {
    return changeOf('Update', relationOf(this.options.writer.options.access.descriptor))
  }
}

/** A look-up by the whole primary key with nothing else to test: what it finds is locked, so it may be at once. */
function lockAsFound(input: Operator, mode: number): void {
  if (!(input instanceof IndexScan)) return
  const { unique, index, filter } = input.options
  if (unique && index === undefined && filter === undefined) input.lockMode = mode
}

export class Delete extends Write<ChangeOptions> {
  constructor(input: Operator, options: ChangeOptions) {
    super(input, options)
    lockAsFound(input, forUpdate)
  }

  protected override rowLock(): LookaheadOptions['rowLock'] {
    return { register: this.options.key, mode: forUpdate }
  }

  /** Whether a function, a trigger, a foreign key or the client may have acted on a row's lock. Call after the last row. */
  reliesOnLocks(x: Execution): boolean {
    const { writer, triggers, keeper, returning } = this.options
    if (x.volatileCalls > 0 || (triggers ?? keeper ?? returning) !== undefined) return true
    return referencesToRows(x.session.catalog, writer.options.access.descriptor).length > 0
  }

  override batchPlan(x: Execution): BatchPlan | undefined {
    const { writer, rowRegisters, key } = this.options
    const prepare = this.computesAhead('delete') && batchDeletion(x, writer, this.observer(x, 'delete'))
    if (!prepare) return undefined
    return (batch) =>
      prepare(rowKeys(this.input, batch, key), new RenamedBatch(batch, rowRegisters, writer.options.registers))
  }

  /** Begins when it is called (../settled.ts). Most rows need no generator. */
  write(x: Execution): Writing<boolean> {
    const { writer, key: keyRegister, recheck, rowRegisters, triggers } = this.options
    const key: Uint8Array = x.r[keyRegister]
    if (triggers !== undefined || !writer.locks) return this.#write(x, key)
    const locking = lockFound(x, key, forUpdate, recheck)
    const locked = resultIfSettled(locking)
    if (locked === undefined) return this.#write(x, key, locking)
    if (!locked.value || writer.wrote(x, key, 'deleted')) return settled(false)
    const before = rowIn(x, rowRegisters)
    this.noteVersion(x, 'old')
    this.noteVersion(x, 'new', false)
    const deleting = writer.delete(x, key, before)
    if (resultIfSettled(deleting) === undefined) return this.#afterDeleting(x, deleting, key, before)
    return this.finishRow(x, key, before, undefined)
  }

  *#afterDeleting(x: Execution, deleting: Writing, key: Uint8Array, before: readonly Value[]): Writing<boolean> {
    yield* deleting
    return yield* this.finishRow(x, key, before, undefined)
  }

  *#write(x: Execution, key: Uint8Array, locking?: Writing<boolean>): Writing<boolean> {
    const { writer, recheck, rowRegisters, triggers } = this.options
    if (writer.locks && !(yield* locking ?? lockFound(x, key, forUpdate, recheck))) return false
    if (writer.wrote(x, key, 'deleted')) return false
    const before = rowIn(x, rowRegisters)
    this.noteVersion(x, 'old')
    this.noteVersion(x, 'new', false)
    if (triggers !== undefined) {
      const kept = yield* triggers.row(x, 'before', 'delete', before, undefined)
      if (kept === undefined || writer.wrote(x, key, 'deleted')) return false
    }
    yield* writer.delete(x, key, before)
    return yield* this.finishRow(x, key, before, undefined)
  }
  protected events() {
    return [{ event: 'delete' as const }]
  }
  describe(): NodeDescription {
    return changeOf('Delete', relationOf(this.options.writer.options.access.descriptor))
  }
}
