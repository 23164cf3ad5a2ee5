/**
 * The applier that bridges and stream tables share. It writes other peers' rows with INSERT … ON CONFLICT DO UPDATE and
 * DELETE, many rows to a statement, so indexes, constraints and replica triggers work as for any write.
 */

import { knobs, type Step, WAIT, YIELD } from '../../base/index.ts'
import { ParameterTypes } from '../../sql/bind/context.ts'
import { bindModifyNode } from '../../sql/bind/modify.ts'
import { quoteIdentifier } from '../../sql/bind/type-name.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { partsOf } from '../../sql/ddl/type/stored-values.ts'
import { Execution } from '../../sql/execute/execution.ts'
import { lock } from '../../sql/execute/modify/row-locks.ts'
import type { RowWriter, Writing } from '../../sql/execute/modify/row-writer.ts'
import { forEachPrefetched } from '../../sql/execute/prefetch.ts'
import { parse } from '../../sql/parse/parser.ts'
import { standaloneWriter } from '../../sql/plan/modify/plan-modify.ts'
import { isReusable, makePlan, type Plan } from '../../sql/plan/plan.ts'
import type { PlanBuilder } from '../../sql/plan/scope.ts'
import type { CommandContext, WorkerContext } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { ownSession } from '../../sql/session/database/internal-sessions.ts'
import { lockedPlan } from '../../sql/session/portals/plan-locks.ts'
import { runPlan } from '../../sql/session/portals/run-plan.ts'
import type { PreparedStatement } from '../../sql/session/statements/prepared-statement.ts'
import { SqlArray } from '../../sql/types/container/array.ts'
import { textArrayOid, textOid } from '../../sql/types/oids.ts'
import { plainContext, type Value } from '../../sql/types/type.ts'
import { forUpdate } from '../../transaction/index.ts'

/** A row's values by attribute number − 1. */
export type Values = readonly Value[]

export interface AbsentRow {
  readonly key: Uint8Array
  readonly values: Value[]
}

/** Rows per statement. Few sizes keep the plans few. */
const statementSizes = [256, 32, 4, 1]

/** Returns a session in which only ENABLE REPLICA and ENABLE ALWAYS triggers fire. */
export function applierSession(database: Database, databaseOid: number, role: number): CommandContext {
  const session = ownSession(database, databaseOid, role)
  session.settings.initialize('session_replication_role', 'replica')
  session.settings.initialize('default_transaction_isolation', 'read committed')
  session.settings.initialize('default_transaction_read_only', 'off')
  session.settings.initialize('enable_seqscan', 'off')
  return session
}

/** Runs steps to their end. After a WAIT it waits for the blocker that `holder` has then. */
export async function drive<T>(
  database: Pick<Database, 'io'>,
  holder: { readonly blocker: { ready(): Promise<void> } | undefined },
  steps: Writing<T>,
): Promise<T> {
  try {
    for (;;) {
      const { done, value } = steps.next()
      if (done) return value
      await (value === WAIT ? holder.blocker!.ready() : database.io.scheduler.pace('applying replicated rows'))
    }
  } finally {
    steps.return(undefined as T)
  }
}

export function* commit(session: WorkerContext): Writing {
  for (let step: Step; (step = session.block.commit()) === WAIT;) yield step
}

export function qualifiedName(catalog: Catalog, object: { readonly schema: number; readonly name: string }): string {
  return `${quoteIdentifier(catalog.schema(object.schema)?.name ?? '')}.${quoteIdentifier(object.name)}`
}

/** Booleans, bytes, integers, text, dates, timestamps and UUIDs. */
const singleSpellingTypes = new Set([16, 17, 20, 21, 23, 25, 1043, 1082, 1114, 1184, 2950])

/** Whether equal values of a column can differ, as 1.0 and 1.00 do. The winning version's spelling must then be written. */
const hasSpellings = ({ type, collation }: Column): boolean => !singleSpellingTypes.has(type) || (collation ?? 0) > 100

/** Its steps run in the session's transaction, and set the session's blocker. */
export class Applier {
  readonly session: WorkerContext
  readonly #statements = new Map<string, PreparedStatement>()
  readonly #writers = new Map<number, { readonly builder: PlanBuilder; readonly writer: RowWriter }>()
  readonly #plans = new Map<string, Plan>()
  #catalog: Catalog | undefined
  readonly #hidesRows: ((table: RelationDescriptor) => boolean) | undefined

  /** @param hidesRows selects the tables whose hidden rows it must write too */
  constructor(session: WorkerContext, hidesRows?: (table: RelationDescriptor) => boolean) {
    this.#hidesRows = hidesRows
    this.session = session
  }

  /** Locks rows, present or not, and begins a statement that sees their newest versions. */
  *lock(keys: readonly Uint8Array[]): Writing {
    const { session } = this
    const x = new Execution(0, [], session.transaction(), session)
    x.startSlice()
    for (const step of forEachPrefetched(x, keys, function* (key) {
      yield* lock(x, key, forUpdate)
    })) {
      session.blocker = x.blocker
      yield step
      x.startSlice()
    }
    session.startStatement()
  }

  /** Checks the domains within values that were parsed without their constraints. */
  *checkDomains(table: RelationDescriptor, columns: readonly number[], rows: readonly Values[]): Writing {
    const { catalog, types } = this.session
    const isConstrained = (oid: number): boolean =>
      Boolean(catalog.type(oid)?.notNull || catalog.type(oid)?.checks?.length) ||
      partsOf({ catalog }, oid).some(isConstrained)
    for (const number of rows.length === 0 ? [] : columns) {
      const { type } = table.columns[number - 1]
      if (!isConstrained(type)) continue
      const plain = plainContext(types)
      const texts = rows.map((row) =>
        row[number - 1] === null ? null : types.types.type(type).format(row[number - 1], plain),
      )
      const text = (): string => `SELECT count(v::${qualifiedName(catalog, catalog.type(type)!)}) FROM unnest($1) v`
      yield* this.query(`domains ${type}`, text, [textArrayOid], [new SqlArray(textOid, [texts.length], [1], texts)])
    }
  }

  /** Inserts or replaces rows with distinct keys. Columns that are not listed get their defaults. */
  upsert(table: RelationDescriptor, columns: readonly number[], rows: readonly Values[]): Writing {
    return this.#write(table, 'upsert', columns, rows, (values) => {
      const key = keyOf(table)
      const others = table.columns.filter(
        (c) => !c.dropped && c.generated === undefined && (!key.includes(c.number) || hasSpellings(c)),
      )
      const assignments = others.map(({ name }) => `${quoteIdentifier(name)} = excluded.${quoteIdentifier(name)}`)
      return `INSERT INTO ${qualifiedName(this.session.catalog, table)} (${namesOf(table, columns)})
        OVERRIDING SYSTEM VALUE ${values} ON CONFLICT (${namesOf(table, key)})
        DO ${others.length === 0 ? 'NOTHING' : `UPDATE SET ${assignments}`}`
    })
  }

  /**
   * Inserts complete rows whose keys are locked and known to be free. Unless a trigger or an index needs the statement,
   * it skips the look-up of each key. The table must have no foreign keys.
   */
  *insertAbsent(table: RelationDescriptor, columns: readonly number[], rows: readonly AbsentRow[]): Writing {
    const { session } = this
    if (rows.length === 0) return
    this.#followCatalog()
    let compiled = this.#writers.get(table.oid)
    if (compiled === undefined) {
      const builder = session.planBuilder(session.bindContext('', new ParameterTypes([], false)))
      this.#writers.set(table.oid, (compiled = { builder, writer: standaloneWriter(builder, table).writer }))
    }
    const { builder, writer } = compiled
    if (!writer.appendable || writer.options.triggers !== undefined)
      return yield* this.upsert(
        table,
        columns,
        rows.map(({ values }) => values),
      )
    const x = (builder.running = new Execution(builder.registers, [], session.transaction(), session))
    for (const reset of builder.resets) reset(x)
    x.startSlice()
    for (const { key, values } of rows) {
      yield* writer.completing(x, values)
      writer.put(x, values, key)
      if (!x.tick()) continue
      yield YIELD
      x.startSlice()
    }
  }

  /** Deletes the rows that have the keys of these rows. */
  delete(table: RelationDescriptor, rows: readonly Values[]): Writing {
    const key = keyOf(table)
    return this.#write(table, 'delete', key, rows, (values) => {
      const equal = namesOf(table, key).map((name) => `t.${name} = v.${name}`)
      return `DELETE FROM ${qualifiedName(this.session.catalog, table)} t
        USING (${values}) v (${namesOf(table, key)}) WHERE ${equal.join(' AND ')}`
    })
  }

  /** Runs a statement and returns its rows. `name` identifies the result of `text` under the current catalog. */
  *query(name: string, text: () => string, types: readonly number[], values: Values): Writing<readonly Values[]> {
    const { session } = this
    const plan = yield* lockedPlan(session, () => {
      this.#followCatalog()
      let statement = this.#statements.get(name)
      if (statement === undefined) {
        const sql = text()
        statement = session.statementCache.prepare(sql, parse(sql)[0], types)
        this.#statements.set(name, statement)
      }
      return session.statementCache.planOf(statement)
    })
    return (yield* runPlan(session, plan, plan.fields ?? [], values)).rows
  }

  /** As `query`, for a write to one table. */
  modify(table: RelationDescriptor, ...statement: Parameters<Applier['query']>): Writing<readonly Values[]> {
    return this.#hidesRows?.(table) ? this.#writeHidden(table, ...statement) : this.query(...statement)
  }

  /** As `query`, for a write that must also reach the rows that policies or a TTL hide from the table's owner. */
  *#writeHidden(
    table: RelationDescriptor,
    name: string,
    text: () => string,
    types: readonly number[],
    values: Values,
  ): Writing<readonly Values[]> {
    const { session } = this
    const plan = yield* lockedPlan(session, () => {
      this.#followCatalog()
      const known = this.#plans.get(name)
      if (known?.role === session.role && isReusable(known, session.clock)) return known
      const sql = text()
      const context = { ...session.bindContext(sql, new ParameterTypes(types, true)), replicated: table.oid }
      const made = makePlan(
        context,
        bindModifyNode(context, undefined, parse(sql)[0].node),
        session.tables,
        session.tableRows,
      )
      this.#plans.set(name, made)
      return made
    })
    return (yield* runPlan(session, plan, plan.fields ?? [], values)).rows
  }

  /** Runs this applier's steps from within another statement, which does not see their writes. */
  *nested<T>(x: Execution, steps: Writing<T>): Writing<T> {
    const resume = x.tx.suspendStatement()
    try {
      for (;;) {
        const { done, value } = steps.next()
        if (done) return value
        x.blocker = this.session.blocker
        yield value
      }
    } finally {
      resume()
    }
  }

  #followCatalog(): void {
    if (this.#catalog === this.session.catalog) return
    this.#catalog = this.session.catalog
    this.#statements.clear()
    this.#writers.clear()
    this.#plans.clear()
  }

  *#write(
    table: RelationDescriptor,
    verb: string,
    columns: readonly number[],
    rows: readonly Values[],
    text: (values: string) => string,
  ): Writing {
    for (let done = 0; done < rows.length;) {
      const size = statementSizes.find(
        (n) => n <= rows.length - done && n * columns.length <= knobs.maxApplyParameters,
      )!
      const types: number[] = []
      const values: Value[] = []
      for (const end = done + size; done < end; done++)
        for (const number of columns) {
          types.push(table.columns[number - 1].type)
          values.push(rows[done][number - 1])
        }
      const list = (): string =>
        `VALUES ${Array.from({ length: size }, (_, row) => `(${columns.map((_, i) => `$${row * columns.length + i + 1}`)})`)}`
      yield* this.modify(table, `${verb} ${table.oid} ${size} ${columns}`, () => text(list()), types, values)
    }
  }
}

function keyOf(table: RelationDescriptor): readonly number[] {
  return table.constraints.find(({ type }) => type === 'p')!.columns
}

function namesOf(table: RelationDescriptor, columns: readonly number[]): string[] {
  return columns.map((number) => quoteIdentifier(table.columns[number - 1].name))
}
