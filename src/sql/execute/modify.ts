/**
 * INSERT, UPDATE and DELETE. Each input row is written by a generator that may wait for locks; the operator hands its
 * steps on. With RETURNING each written row comes out, else the rows are only counted.
 *
 * READ COMMITTED, as PostgreSQL: a row that changed while its lock was waited for is read again in its newest version
 * and the condition tested again; a join is run again as a whole (`rerunStatement`). Above that level it is 40001.
 */
import { DbError, END, ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import { forNoKeyUpdate, forUpdate, rerunStatement } from '../../transaction/index.ts'
import type { Value } from '../types/type.ts'
import type { Computation } from './basic.ts'
import type { RowDecoder } from './decoder.ts'
import { type Eval, type Execution, evaluate, type NodeDescription, Operator, patiently } from './execution.ts'
import { checkChildrenLater, checkParentsLater, type WriterOf } from './foreign-keys.ts'
import { IndexScan } from './index-scan.ts'
import { rowBytes } from './row-bytes.ts'
import { concurrent, latest, newest } from './row-locks.ts'
import type { RowWriter, Writing } from './row-writer.ts'
import { changedRows, RowsAhead } from './rows-ahead.ts'
import { relationOf } from './scan.ts'
import type { RowKeeper, TableTriggers, TriggerEvent } from './triggers.ts'

export interface ModifyOptions {
  readonly triggers: TableTriggers | undefined
  readonly returning: readonly Computation[] | undefined
  /** Registers of the written row's columns by attribute number − 1, for RETURNING. */
  readonly rowRegisters: readonly number[]
  /** Needed from the input. */
  readonly uses: ReadonlySet<number>
}

/** A test of a row by row-level security. */
export interface RowRule {
  readonly test: Eval
  /** What is said of a row that fails. */
  readonly message: string
}

export interface WriteOptions extends ModifyOptions {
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

interface RowSource {
  next(x: Execution): Step
}

/** What EXPLAIN shows of a change. */
export function changeOf(operation: string, on: NodeDescription['on']): NodeDescription {
  return { name: operation, on, alias: on?.name, properties: { 'Node Type': 'ModifyTable', Operation: operation } }
}

export abstract class Modify<Options extends ModifyOptions> extends Operator {
  readonly input: Operator
  readonly options: Options
  #running: Writing<boolean> | undefined
  #finished = false
  #count = 0
  /** The next RETURNING expression of a row that is written; past the last one when there is no such row. */
  #returned = Number.POSITIVE_INFINITY
  /** The input, or its rows ahead of their writing. */
  #rows: RowSource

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
  require(_needed: ReadonlySet<number>): void {
    this.input.require(this.options.uses)
  }
  open(x: Execution): void {
    const { triggers } = this.options
    this.#running = triggers === undefined ? undefined : this.#begin(x, triggers)
    this.#finished = false
    this.#returned = Number.POSITIVE_INFINITY
    this.#rows = x.tx.asksOthers ? this.ahead(this.input) : this.input
    this.input.open(x)
  }
  /** The input's rows, with their locks where these are asked for at other nodes. */
  protected ahead(input: Operator): RowSource {
    return input
  }
  next(x: Execution): Step {
    const { returning } = this.options
    // A sub-query in RETURNING had to wait: the row is written, its answer is not finished.
    if (returning !== undefined && this.#returned < returning.length) return this.#answer(x, returning)
    for (;;) {
      if (this.#running === undefined) {
        const step = this.#rows.next(x)
        if (step === END) this.#finish(x)
        if (step !== ROW) return step
        if ((++this.#count & 255 & (x.pace - 1)) === 0 && x.spent) {
          this.#running = this.write(x)
          return YIELD
        }
        this.#running = this.write(x)
      }
      const result = this.#running.next()
      if (!result.done) return result.value
      this.#running = undefined
      if (!result.value) continue
      x.affected++
      if (returning === undefined) continue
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
    this.#running = undefined
    this.input.close(x)
  }
  /** Statement triggers before the first row: nothing is written by that. */
  *#begin(x: Execution, triggers: TableTriggers): Writing<boolean> {
    for (const { event, columns } of this.events()) yield* triggers.begin(x, event, columns)
    return false
  }
  #finish(x: Execution): void {
    const { triggers } = this.options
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
  /** The row as it is written must be one that the views show. */
  protected *checkViews(x: Execution, values: readonly Value[]): Writing {
    const { writer, rowRegisters } = this.options
    const checks = this.options.checks!
    show(x, rowRegisters, values)
    const passed = yield* evaluate(
      x,
      checks.map((c) => c.test),
    )
    const failed = passed.findIndex((p) => p !== true)
    if (failed < 0) return
    throw new DbError(
      'with_check_option_violation',
      `new row violates check option for view "${checks[failed].view}"`,
      { detail: `Failing row contains ${writer.describe(x, values)}.` },
    )
  }

  /** Raises insufficient_privilege for a row that policies do not allow. */
  protected *checkPolicies(x: Execution, values: readonly Value[], rules: readonly RowRule[]): Writing {
    show(x, this.options.rowRegisters, values)
    yield* requireRules(x, rules)
  }

  /** Puts the row, as it is written, where RETURNING reads it. */
  protected showWritten(x: Execution, values: readonly Value[], key: Uint8Array): void {
    const { rowRegisters, tableoid, rowKey, writer } = this.options
    show(x, rowRegisters, values)
    if (rowKey !== undefined) x.r[rowKey] = key
    if (tableoid !== undefined) x.r[tableoid] = writer.options.access.descriptor.oid
  }

  /** Queues what foreign keys ask of a row that was inserted, changed or deleted. */
  protected checkForeignKeys(
    x: Execution,
    before: readonly Value[] | undefined,
    values: readonly Value[] | undefined,
  ): void {
    const { writer, writerOf } = this.options
    if (before !== undefined) checkChildrenLater(x, writer.options.access, before, values, writerOf)
    if (values !== undefined) checkParentsLater(x, writer.options.access, values, before)
  }
}

/** Raises insufficient_privilege when the row that the registers hold fails one of the tests. */
export function* requireRules(x: Execution, rules: readonly RowRule[]): Writing {
  const passed = yield* evaluate(
    x,
    rules.map((r) => r.test),
  )
  const failed = passed.findIndex((p) => p !== true)
  if (failed >= 0) throw new DbError('insufficient_privilege', rules[failed].message)
}

/** Sets the registers of a row's columns. */
export function show(x: Execution, registers: readonly number[], values: readonly Value[]): void {
  for (let i = 0; i < registers.length; i++) x.r[registers[i]] = values[i] ?? null
}

export interface InsertOptions extends WriteOptions {
  /** How each column by attribute number − 1 gets its value; undefined for generated and dropped ones. */
  readonly values: readonly (Eval | undefined)[]
  readonly conflict: ConflictAction | undefined
  /** Many rows are expected: as long as they come behind all others of the table, they need neither locks nor look-ups. */
  readonly bulk: boolean
}

export interface ConflictAction {
  readonly indexes: ReadonlySet<number> | undefined
  readonly update: boolean
  readonly columns: readonly number[]
  readonly values: readonly Eval[]
  readonly where: Eval | undefined
  /** Registers of EXCLUDED's columns. */
  readonly excluded: readonly number[]
  /** What policies ask of the row that is there, and of what becomes of it. */
  readonly found: readonly RowRule[] | undefined
  readonly policies: readonly RowRule[] | undefined
}

interface Proposal {
  readonly values: Value[]
  readonly key: Uint8Array
}

export class Insert extends Write<InsertOptions> {
  /** The row that is written next, where it was taken ahead. */
  #proposed: Proposal | undefined;

  *write(x: Execution): Writing<boolean> {
    const { writer, conflict, returning, triggers, checks, keeper, moves } = this.options
    const proposal = this.#proposed ?? (yield* this.#propose(x))
    this.#proposed = undefined
    if (proposal === undefined) return false
    const { values, key } = proposal
    if (conflict === undefined) {
      if (!this.#bulk || !(yield* this.#append(x, values, key))) yield* writer.insert(x, values, key)
    } else {
      const there = yield* writer.findConflict(x, values, key, conflict.indexes, conflict.update)
      if (there !== undefined) {
        if (conflict.update) return yield* this.#resolve(x, values, there.key)
        // To leave a row out because of one that the snapshot does not show would not be serializable.
        if (x.tx.isolation !== 'read committed' && (yield* newest(x, there.key)) > x.tx.snapshot)
          throw concurrent('update')
        return false
      }
      // Other unique indexes than the arbiters still refuse.
      if (conflict.indexes !== undefined) yield* writer.insert(x, values, key)
      else writer.put(x, values, key)
    }
    this.checkForeignKeys(x, undefined, values)
    if (keeper !== undefined) yield* keeper.keep(x, moves ? 'update' : 'insert', undefined, values)
    if (triggers !== undefined) yield* triggers.after(x, 'insert', undefined, values)
    if (checks !== undefined) yield* this.checkViews(x, values)
    if (returning !== undefined) this.showWritten(x, values, key)
    return true
  }

  /** The row as it shall be written; undefined: a trigger has left it out. */
  *#propose(x: Execution): Writing<Proposal | undefined> {
    const { writer, triggers, policies } = this.options
    let values: Value[] | undefined = yield* evaluate(x, this.options.values)
    if (triggers !== undefined) values = yield* triggers.row(x, 'before', 'insert', undefined, values)
    if (values === undefined) return undefined
    yield* writer.completing(x, values)
    if (policies !== undefined) yield* this.checkPolicies(x, values, policies)
    return { values, key: writer.keyOf(x, values) }
  }

  /** Triggers may look for the rows before theirs: with them, each is written before the next is made. */
  protected override ahead(input: Operator): RowSource {
    const { triggers, writer, conflict } = this.options
    if (triggers !== undefined) return input
    const propose = (x: Execution) => this.#propose(x)
    const ahead = new RowsAhead<Proposal & { readonly claims: readonly Uint8Array[] }>(input, {
      mode: forNoKeyUpdate,
      free: true,
      *take(x) {
        const proposal = (yield* propose(x))!
        const claims = yield* patiently(x, () => writer.claimsOf(x, proposal.values, proposal.key, conflict?.indexes))
        return { ...proposal, claims }
      },
      keysOf: (row) => row.claims,
      bytesOf: (row) => rowBytes(row.values),
      give: (_x, row) => {
        this.#proposed = row
      },
    })
    return { next: (x) => (this.#bulk ? input : ahead).next(x) }
  }

  #bulk = false
  #claimed = false
  override open(x: Execution): void {
    super.open(x)
    this.#bulk = this.options.bulk && this.options.conflict === undefined
    this.#claimed = false
  }

  *#append(x: Execution, values: readonly Value[], key: Uint8Array): Writing<boolean> {
    if (!this.#claimed) {
      let step = x.tx.claimTail(key)
      for (; step === WAIT; step = x.tx.claimTail(key)) {
        x.blocker = x.tx.blocker
        yield WAIT
      }
      this.#claimed = step === ROW
    }
    this.#bulk = this.#claimed && this.options.writer.append(x, values, key)
    return this.#bulk
  }

  *#resolve(x: Execution, proposed: readonly Value[], key: Uint8Array): Writing<boolean> {
    const { writer, rowRegisters, returning, triggers, checks, keeper } = this.options
    const conflict = this.options.conflict!
    const { access } = writer.options
    if ((yield* latest(x, key)) !== ROW) return false
    if (x.tx.isolation !== 'read committed' && (yield* newest(x, key)) > x.tx.snapshot) throw concurrent('update')
    const own = x.tx.own(key)
    if (own !== undefined && own.statement === x.tx.statement) {
      throw new DbError('cardinality_violation', 'ON CONFLICT DO UPDATE command cannot affect row a second time', {
        hint: 'Ensure that no rows proposed for insertion within the same command have duplicate constrained values.',
      })
    }
    const { found } = x.tx
    const before = access.descriptor.columns.map((c) =>
      c.dropped ? null : access.read(c.number, found.slab.bytes, found.slab.view, found.valueStart),
    )
    show(x, rowRegisters, before)
    show(x, conflict.excluded, proposed)
    if (conflict.where !== undefined && (yield* patiently(x, conflict.where)) !== true) return false
    if (conflict.found !== undefined) yield* this.checkPolicies(x, before, conflict.found)
    let values: Value[] | undefined = [...before]
    const written = yield* evaluate(x, conflict.values)
    for (let i = 0; i < written.length; i++) values[conflict.columns[i] - 1] = written[i]
    if (triggers !== undefined) {
      values = yield* triggers.row(x, 'before', 'update', before, values, conflict.columns)
      if (values === undefined || writer.wrote(x, key, 'updated')) return false
    }
    yield* writer.completing(x, values)
    if (conflict.policies !== undefined) yield* this.checkPolicies(x, values, conflict.policies)
    yield* writer.update(x, key, before, values)
    this.checkForeignKeys(x, before, values)
    if (keeper !== undefined) yield* keeper.keep(x, 'update', before, values)
    if (triggers !== undefined) yield* triggers.after(x, 'update', before, values, conflict.columns)
    if (checks !== undefined) yield* this.checkViews(x, values)
    if (returning !== undefined) this.showWritten(x, values, key)
    return true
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

/** How a locked row is looked at again. */
export interface Recheck {
  /** Only one relation is read: its newest version can be tested by itself. */
  readonly single: boolean
  /** @param key of the row: a partition may have other layouts than the next. */
  readonly decoder: (key: Uint8Array) => RowDecoder
  readonly condition: Eval | undefined
}

/** Locks a row the statement found, and brings the registers up to date. False: the row no longer qualifies. */
export function* lockFound(
  x: Execution,
  key: Uint8Array,
  mode: number,
  recheck: Recheck,
  policy: 'wait' | 'nowait' | 'skip' = 'wait',
): Writing<boolean> {
  const locks = x.tx.lockCount
  for (;;) {
    const step = x.tx.lockRow(key, mode, policy)
    if (step === ROW) break
    if (step === END) return false
    x.blocker = x.tx.blocker
    yield WAIT
  }
  if (x.tx.store.visible === x.tx.snapshot) return true
  const at = yield* newest(x, key)
  if (at <= x.tx.snapshot) return true
  if ((yield* latest(x, key)) !== ROW) {
    if (x.tx.isolation !== 'read committed') throw concurrent('delete')
    // Another one may want to add it again.
    x.tx.unlockSince(locks)
    return false
  }
  if (x.tx.isolation !== 'read committed') throw concurrent('update')
  if (!recheck.single) throw rerunStatement
  const { found } = x.tx
  recheck.decoder(key).decode(x.r, found.slab.bytes, found.slab.view, found.valueStart)
  return recheck.condition === undefined || (yield* patiently(x, recheck.condition)) === true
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
  protected override ahead(input: Operator): RowSource {
    return new RowsAhead(input, changedRows(this.options.key, forNoKeyUpdate, this.options.uses))
  }

  /** @param decided the locked row as BEFORE triggers have left it, where they have run already */
  *write(x: Execution, decided?: Value[]): Writing<boolean> {
    const {
      writer,
      key: keyRegister,
      recheck,
      columns,
      rowRegisters,
      returning,
      triggers,
      checks,
      policies,
      keeper,
    } = this.options
    const key: Uint8Array = x.r[keyRegister]
    if (decided === undefined) {
      if (writer.locks && !(yield* lockFound(x, key, forNoKeyUpdate, recheck))) return false
      if (writer.wrote(x, key, 'updated')) return false
    }
    const before: Value[] = new Array(rowRegisters.length)
    for (let i = 0; i < rowRegisters.length; i++) before[i] = x.r[rowRegisters[i]] ?? null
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
    yield* writer.completing(x, values)
    if (policies !== undefined) yield* this.checkPolicies(x, values, policies)
    yield* writer.update(x, key, before, values)
    this.checkForeignKeys(x, before, values)
    if (keeper !== undefined) yield* keeper.keep(x, 'update', before, values)
    if (triggers !== undefined) yield* triggers.after(x, 'update', before, values, columns)
    if (checks !== undefined) yield* this.checkViews(x, values)
    if (returning !== undefined) this.showWritten(x, values, key)
    return true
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
  protected override ahead(input: Operator): RowSource {
    return new RowsAhead(input, changedRows(this.options.key, forUpdate, this.options.uses))
  }

  *write(x: Execution): Writing<boolean> {
    const { writer, key: keyRegister, recheck, rowRegisters, triggers, keeper, moves } = this.options
    const key: Uint8Array = x.r[keyRegister]
    if (writer.locks && !(yield* lockFound(x, key, forUpdate, recheck))) return false
    if (writer.wrote(x, key, 'deleted')) return false
    const before = rowRegisters.map((r) => x.r[r] ?? null)
    if (triggers !== undefined) {
      const kept = yield* triggers.row(x, 'before', 'delete', before, undefined)
      if (kept === undefined || writer.wrote(x, key, 'deleted')) return false
    }
    yield* writer.delete(x, key, before)
    this.checkForeignKeys(x, before, undefined)
    if (keeper !== undefined) yield* keeper.keep(x, moves ? 'update' : 'delete', before, undefined)
    if (triggers !== undefined) yield* triggers.after(x, 'delete', before, undefined)
    return true
  }
  protected events() {
    return [{ event: 'delete' as const }]
  }
  describe(): NodeDescription {
    return changeOf('Delete', relationOf(this.options.writer.options.access.descriptor))
  }
}

/** SELECT … FOR UPDATE and the weaker forms: rows go on once they are locked. */
export interface RowLock {
  readonly key: number
  readonly mode: number
  readonly policy: 'wait' | 'nowait' | 'skip'
  readonly recheck: Recheck
}

export class LockRows extends Operator {
  readonly input: Operator
  readonly locks: readonly RowLock[]
  #running: Writing<boolean> | undefined

  constructor(input: Operator, locks: readonly RowLock[]) {
    super()
    this.input = input
    this.locks = locks
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  require(needed: ReadonlySet<number>): void {
    this.input.require(new Set([...needed, ...this.locks.map((l) => l.key)]))
  }
  open(x: Execution): void {
    this.#running = undefined
    this.input.open(x)
  }
  next(x: Execution): Step {
    for (;;) {
      if (this.#running === undefined) {
        const step = this.input.next(x)
        if (step !== ROW) return step
        this.#running = this.#lock(x)
      }
      const result = this.#running.next()
      if (!result.done) return result.value
      this.#running = undefined
      if (result.value) return ROW
    }
  }
  *#lock(x: Execution): Writing<boolean> {
    for (const l of this.locks) {
      const key: Uint8Array | null = x.r[l.key]
      // The missing side of an outer join has no row to lock.
      if (key === null || key === undefined) continue
      if (!(yield* lockFound(x, key, l.mode, l.recheck, l.policy))) return false
    }
    return true
  }
  close(x: Execution): void {
    this.#running?.return(false)
    this.#running = undefined
    this.input.close(x)
  }
  describe(): NodeDescription {
    return { name: 'LockRows' }
  }
}
