/**
 * The triggers of a table that is written to. BEFORE triggers of a row may change it or leave it out; those AFTER it run
 * when the statement ends, in the order of its rows, or at the commit.
 *
 * Only writers of tables with triggers have one of these: others test for nothing but its absence.
 *
 * Not here: the functions (plpgsql/procedures.ts), CREATE TRIGGER (ddl/routine/triggers.ts).
 */

import type { Step } from '../../../base/index.ts'
import { columnsOf } from '../../bind/scope.ts'
import { liveNumbers } from '../../catalog/column-order.ts'
import type { Deferrable, RelationDescriptor, TriggerDescriptor } from '../../catalog/descriptors.ts'
import type { CompositeType, SqlRecord } from '../../types/container/record.ts'
import type { Value } from '../../types/type.ts'
import { type Eval, type Execution, patiently } from '../execution.ts'
import type { Writing } from '../modify/row-writer.ts'
import { isDry } from '../speculation.ts'
import { queueCheck } from './checks.ts'
import { systemTriggers } from './system-triggers.ts'
import { type NamedTransition, TransitionTable } from './transition-tables.ts'

export type TriggerEvent = TriggerDescriptor['events'][number]

/** What a trigger function is called for. */
export interface TriggerCall {
  readonly trigger: TriggerDescriptor
  readonly table: RelationDescriptor
  readonly rowType: CompositeType
  readonly event: TriggerEvent
  readonly old: SqlRecord | null
  readonly new: SqlRecord | null
  readonly transitions: readonly NamedTransition[] | undefined
}

export interface CompiledTrigger {
  readonly trigger: TriggerDescriptor
  readonly when: Eval | undefined
}

export interface TableTriggersOptions {
  readonly table: RelationDescriptor
  readonly rowType: CompositeType
  /** By name. */
  readonly triggers: readonly CompiledTrigger[]
  /** Registers of OLD's and NEW's columns by attribute number − 1, for WHEN. */
  readonly oldRegisters: readonly number[]
  readonly newRegisters: readonly number[]
  /** The `tableoid` of OLD and of NEW. */
  readonly tableOidRegisters: readonly number[]
}

type Row = readonly Value[] | undefined

/** What a statement does to the table by one kind of event. */
interface Changes {
  /** Runs the triggers after the statement. */
  readonly after: (x: Execution) => Writing
  readonly old: TransitionTable | undefined
  readonly new: TransitionTable | undefined
}

/** Keeps rows that a statement has written for the transition tables of its triggers. */
export interface RowKeeper {
  keep(x: Execution, event: TriggerEvent, old: Row, values: Row): Writing
}

/** @param positions by the columns of the keeper's table, those in rows of a table that inherits from it */
export function keeperFromBelow(keeper: RowKeeper, positions: readonly number[]): RowKeeper {
  const seen = (row: Row): Row => row && positions.map((at) => row[at])
  return { keep: (x, event, old, values) => keeper.keep(x, event, seen(old), seen(values)) }
}

export class TableTriggers implements RowKeeper {
  readonly #options: TableTriggersOptions
  /** For each field of the row type, its index in a row. Undefined if they are the same. */
  readonly #live: readonly number[] | undefined
  /** Whether any asks for transition tables. */
  readonly keeps: boolean

  constructor(options: TableTriggersOptions) {
    this.#options = options
    this.keeps = options.triggers.some(({ trigger: t }) => t.oldTable !== undefined || t.newTable !== undefined)
    const { columns } = options.table
    if (columns.some((c) => c.dropped || c.position)) this.#live = liveNumbers(columns).map((n) => n - 1)
  }

  get hasAfter(): boolean {
    return this.#options.triggers.some(({ trigger }) => trigger.timing === 'after')
  }

  #of(
    timing: TriggerDescriptor['timing'],
    event: TriggerEvent,
    perRow: boolean,
    columns: readonly number[] | undefined,
  ): readonly CompiledTrigger[] {
    return this.#options.triggers.filter(
      ({ trigger: t }) =>
        t.timing === timing &&
        t.perRow === perRow &&
        t.events.includes(event) &&
        // UPDATE OF is about the columns that are assigned, changed or not.
        (event !== 'update' || t.columns.length === 0 || t.columns.some((c) => this.#isAssigned(c, columns!))),
    )
  }

  /** A generated column is assigned with its inputs, which a BEFORE trigger may always change. */
  #isAssigned(column: number, assigned: readonly number[]): boolean {
    const { generated } = this.#options.table.columns[column - 1]
    if (assigned.includes(column)) return true
    if (generated === undefined) return false
    return this.has('before', 'update') || columnsOf(generated).some((c) => assigned.includes(c))
  }

  has(timing: TriggerDescriptor['timing'], event: TriggerEvent): boolean {
    return this.#options.triggers.some(({ trigger: t }) => t.timing === timing && t.perRow && t.events.includes(event))
  }

  /**
   * Runs the BEFORE triggers of a row, or those INSTEAD of it: the values to go on with (of DELETE the old ones), or
   * undefined when one has left the row out. `columns` are those that an UPDATE assigns.
   */
  *row(
    x: Execution,
    timing: 'before' | 'instead',
    event: TriggerEvent,
    old: Row,
    values: Row,
    columns?: readonly number[],
  ): Writing<Value[] | undefined> {
    if (isDry(x)) return [...(values ?? old!)]
    // Generated columns are computed from what the triggers return: until then they are NULL.
    const { columns: all } = this.#options.table
    let current = timing === 'before' ? values?.map((v, i) => (all[i].generated === undefined ? v : null)) : values
    for (const one of this.#of(timing, event, true, columns)) {
      if (!(yield* this.#applies(x, one, old, current))) continue
      const returned = yield* call(x, this.#call(one, event, old, current), columns)
      if (returned === null) return undefined
      if (event !== 'delete') current = this.#values(returned)
    }
    return [...(current ?? old!)]
  }

  /** Queues the AFTER triggers of a row that has been written. */
  *after(x: Execution, event: TriggerEvent, old: Row, values: Row, columns?: readonly number[]): Writing {
    if (isDry(x)) return
    for (const one of this.#of('after', event, true, columns)) {
      if (one.when !== undefined && !(yield* this.#applies(x, one, old, values))) continue
      const what = this.#call(one, event, old, values, this.#changes(x, event))
      queueCheck(x, {
        constraint: one.trigger.deferral?.deferrable ? deferralOf(one.trigger) : undefined,
        table: what.table.oid,
        values: [what.old, what.new],
        prefetches: false,
        run: (y, rows) => callAfter(y, what, rows),
        shape: () => ({
          name: `trigger ${what.table.oid} ${event} ${one.trigger.name}`,
          types: [what.rowType, what.rowType],
        }),
      })
    }
  }

  #changes(x: Execution, event: TriggerEvent): Changes | undefined {
    return x.shared.get(this.#options.table)?.get(event)
  }

  /** Keeps a row that a statement on the table has written, where triggers ask for transition tables. */
  *keep(x: Execution, event: TriggerEvent, old: Row, values: Row): Writing {
    if (isDry(x)) return
    const changes = this.#changes(x, event)
    if (old !== undefined && changes?.old !== undefined) yield* changes.old.add(old)
    if (values !== undefined && changes?.new !== undefined) yield* changes.new.add(values)
  }

  /**
   * Runs the triggers before a statement; once, however many parts of it, or parents whose changes cascade, write to the
   * table. Those after it run when the last of them is through.
   */
  *begin(x: Execution, event: TriggerEvent, columns?: readonly number[]): Writing {
    const { table } = this.#options
    let begun: Map<TriggerEvent, Changes> | undefined = x.shared.get(table)
    if (begun === undefined) {
      begun = new Map()
      x.shared.set(table, begun)
    }
    const before = begun.get(event)
    // What cascades change after a trigger has read the transition tables counts as another statement's.
    if (before !== undefined && !before.old?.isRead && !before.new?.isRead) return
    const wants = (which: 'oldTable' | 'newTable') =>
      this.#options.triggers.some(({ trigger: t }) => t[which] !== undefined && t.events.includes(event))
    const changes: Changes = {
      after: (y) => this.statement(y, 'after', event, columns, changes),
      old: wants('oldTable') ? new TransitionTable(x, table) : undefined,
      new: wants('newTable') ? new TransitionTable(x, table) : undefined,
    }
    begun.set(event, changes)
    yield* this.statement(x, 'before', event, columns)
  }

  finish(x: Execution, event: TriggerEvent): void {
    const { after } = this.#changes(x, event)!
    const queued = x.afterStatement.lastIndexOf(after)
    if (queued >= 0) x.afterStatement[queued] = undefined
    x.afterStatement.push(after)
  }

  /** Runs the triggers of a statement, before or after it. */
  *statement(
    x: Execution,
    timing: 'before' | 'after',
    event: TriggerEvent,
    columns?: readonly number[],
    changes?: Changes,
  ): Writing {
    for (const one of this.#of(timing, event, false, columns)) {
      if (yield* this.#applies(x, one, undefined, undefined))
        yield* call(x, this.#call(one, event, undefined, undefined, changes))
    }
  }

  #call({ trigger }: CompiledTrigger, event: TriggerEvent, old: Row, values: Row, changes?: Changes): TriggerCall {
    const { table, rowType } = this.#options
    const transitions = changes && transitionsOf(trigger, changes)
    return { trigger, table, rowType, event, old: this.#record(old), new: this.#record(values), transitions }
  }

  #record(values: Row): SqlRecord | null {
    if (values === undefined) return null
    return this.#options.rowType.row(this.#live === undefined ? [...values] : this.#live.map((i) => values[i]))
  }

  #values(record: SqlRecord): Value[] {
    if (this.#live === undefined) return [...record.values]
    const values: Value[] = this.#options.table.columns.map(() => null)
    this.#live.forEach((column, i) => {
      values[column] = record.values[i]
    })
    return values
  }

  *#applies(x: Execution, { when }: CompiledTrigger, old: Row, values: Row): Writing<boolean> {
    if (when === undefined) return true
    const { oldRegisters, newRegisters, tableOidRegisters, table } = this.#options
    return yield* patiently(x, () => {
      for (const r of tableOidRegisters) x.r[r] = table.oid
      oldRegisters.forEach((r, i) => {
        x.r[r] = old?.[i] ?? null
      })
      newRegisters.forEach((r, i) => {
        x.r[r] = values?.[i] ?? null
      })
      return when(x) === true
    })
  }
}

/** The transition tables that a trigger asks for. */
function transitionsOf(
  { oldTable, newTable, table: relation }: TriggerDescriptor,
  changes: Changes,
): NamedTransition[] | undefined {
  if (oldTable === undefined && newTable === undefined) return undefined
  const named = (name: string | undefined, table: TransitionTable | undefined) =>
    name === undefined || table === undefined ? [] : [{ name, relation, table }]
  return [...named(oldTable, changes.old), ...named(newTable, changes.new)]
}

function deferralOf(trigger: TriggerDescriptor): Deferrable {
  return { oid: trigger.oid, deferrable: true, deferred: trigger.deferral!.deferred }
}

/** @param rows OLD and NEW, which may have been packed and unpacked since `what` was made */
function* callAfter(x: Execution, what: TriggerCall, rows: readonly Value[]): Writing {
  yield* call(x, rows[0] === what.old && rows[1] === what.new ? what : { ...what, old: rows[0], new: rows[1] })
}

/** Runs a trigger's function, handing on what it waits for. */
function* call(x: Execution, what: TriggerCall, assigned?: readonly number[]): Writing<SqlRecord | null> {
  for (const { table } of what.transitions ?? []) table.isRead = true
  const own = systemTriggers.get(what.trigger.func)
  if (own !== undefined) return own(what, x.types, assigned)
  const { procedures, catalog } = x.session
  const running: Generator<Step, SqlRecord | null, void> = procedures.trigger(
    catalog.function(what.trigger.func)!,
    what,
  )
  try {
    for (;;) {
      const next = running.next()
      if (next.done) return next.value
      x.blocker = x.session.blocker
      yield next.value
    }
  } finally {
    running.return(null)
  }
}
