/**
 * Statements with a replica's semantics. The publisher has already admitted the rows, so privileges, row security, rules and
 * NOT VALID checks do not apply, and deferrable constraints wait for the commit. User code still runs as the table's owner.
 */
import type { CopyStmt } from '@pgsql/types'
import { DbError, END, type Step, WAIT } from '../../../base/index.ts'
import { type BindContext, ParameterTypes } from '../../../sql/bind/context.ts'
import { bindModifyNode } from '../../../sql/bind/modify.ts'
import { bindSelectNode } from '../../../sql/bind/select.ts'
import type { Catalog } from '../../../sql/catalog/catalog.ts'
import type { Column, RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import { leavesOf, withParts } from '../../../sql/catalog/partitions.ts'
import { Rights } from '../../../sql/catalog/privileges.ts'
import { CopyIn } from '../../../sql/copy/copy-in.ts'
import { copyOptions } from '../../../sql/copy/format.ts'
import { lockRelation } from '../../../sql/ddl/context.ts'
import { fillIndex } from '../../../sql/ddl/index/indexes.ts'
import { withClaims } from '../../../sql/ddl/object-locks.ts'
import { runStatementTriggers } from '../../../sql/ddl/routine/triggers.ts'
import { emptyTables, requireTruncatable } from '../../../sql/ddl/table/tables.ts'
import { storageReplaced } from '../../../sql/ddl/table-hooks.ts'
import { awaited } from '../../../sql/execute/awaited.ts'
import type { Writing } from '../../../sql/execute/modify/row-writer.ts'
import { parse } from '../../../sql/parse/parser.ts'
import { isReusable, makePlan, type Plan } from '../../../sql/plan/plan.ts'
import type { CommandContext } from '../../../sql/session/contexts.ts'
import { lockedPlan } from '../../../sql/session/portals/plan-locks.ts'
import { type PlanResult, runPlan } from '../../../sql/session/portals/run-plan.ts'
import { asOwner } from '../../../sql/session/restricted.ts'
import type { Value } from '../../../sql/types/type.ts'
import { shareRowExclusive } from '../../../transaction/index.ts'
import { qualifiedName } from '../../apply/applier.ts'

const noRows = { row: () => true, copyOut: () => true }
const nothing = new Uint8Array(0)

export function withoutHeirs(catalog: Catalog, table: RelationDescriptor): string {
  return `${table.partitioning === undefined ? 'only ' : ''}${qualifiedName(catalog, table)}`
}

export function hasReplicaTriggers(catalog: Catalog, table: RelationDescriptor): boolean {
  return withParts(catalog, table.oid).some(({ oid }) =>
    catalog.triggersOf(oid).some(({ enabled }) => enabled === 'R' || enabled === 'A'),
  )
}

/** Its steps run in the session's transaction. The session's role is a superuser. */
export class ReplicaStatements {
  readonly session: CommandContext
  readonly #superuser: number
  readonly #plans = new Map<string, Plan>()
  #catalog: Catalog | undefined
  /** The role that queued each deferred check of the transaction. */
  #checkOwners: number[] = []

  constructor(session: CommandContext) {
    this.session = session
    this.#superuser = session.role
  }

  /** Runs a statement on one table. `values` may call a domain's checks. */
  query(table: RelationDescriptor, text: string, types: readonly number[], values: () => Value[]): Writing<PlanResult> {
    const { session } = this
    const planned = (): Plan => this.#plan(table, text, types)
    return this.#asOwnerOf(table, function* () {
      session.startStatement()
      const plan = yield* lockedPlan(session, planned)
      return yield* runPlan(session, plan, plan.fields ?? [], yield* session.casts.checking(values))
    })
  }

  *count(table: RelationDescriptor): Writing<number> {
    const text = `select pg_catalog.count(*) from ${withoutHeirs(this.session.catalog, table)}`
    return Number((yield* this.query(table, text, [], () => [])).rows[0][0])
  }

  /** COPY FROM in text format. `next` resolves to undefined at the end of the data. */
  copy(table: RelationDescriptor, columns: readonly Column[], next: () => Promise<Uint8Array | undefined>): Writing {
    const { session } = this
    if (columns.length === 0) return this.#insertEmpty(table, next)
    const node: CopyStmt = { attlist: columns.map(({ name }) => ({ String: { sval: name } })) }
    return this.#asOwnerOf(table, function* () {
      const portal = new CopyIn(session, node, copyOptions([], 'from', ''), false, table.oid)
      function* finish(again: () => Step, first = again()): Writing {
        for (let step = first; step !== END; step = again())
          if (step === WAIT) yield* awaited(session, portal.ready())
          else yield step
      }
      try {
        for (let chunk: Uint8Array | undefined; (chunk = yield* awaited(session, next())) !== undefined;)
          yield* finish(() => portal.copyIn(nothing), portal.copyIn(chunk))
        yield* finish(() => portal.copyDone())
        yield* finish(() => portal.run(noRows))
      } finally {
        portal.close()
      }
    })
  }

  /** Each byte is the line ending of a row without columns. */
  *#insertEmpty(table: RelationDescriptor, next: () => Promise<Uint8Array | undefined>): Writing {
    const text = `insert into ${qualifiedName(this.session.catalog, table)} default values`
    for (let chunk: Uint8Array | undefined; (chunk = yield* awaited(this.session, next())) !== undefined;)
      for (const _ of chunk) yield* this.query(table, text, [], () => [])
  }

  /** TRUNCATE ONLY, whatever refers to the table. */
  truncate(table: RelationDescriptor, restartsIdentity = false): Writing {
    const { session } = this
    return this.#alter(table, function* () {
      const parts = withParts(session.catalog, table.oid)
      for (const { oid } of parts) yield* lockRelation(session, oid)
      requireTruncatable(session, parts[0])
      for (const part of parts) yield* runStatementTriggers(session, part, 'before')
      yield* emptyTables(session, parts, restartsIdentity)
      for (const part of parts) yield* runStatementTriggers(session, part, 'after')
    })
  }

  /** Marks the secondary indexes as not built, so that neither writes nor queries use them. Returns their OIDs. */
  *suspendIndexes(table: RelationDescriptor): Writing<number[]> {
    const { session } = this
    let suspended: number[] = []
    yield* this.#alter(table, function* () {
      const { catalog } = session
      suspended = []
      for (const leaf of leavesOf(catalog, catalog.relationOf(table.oid))) {
        yield* lockRelation(session, leaf.oid, undefined, catalog)
        for (const index of leaf.indexes.map((oid) => catalog.relationOf(oid))) {
          const info = index.index!
          if (info.primary || info.exclusion !== undefined || info.build !== undefined) continue
          session.change('relation', index.oid, { ...index, index: { ...info, build: 'queued' } })
          suspended.push(index.oid)
        }
        session.change('relation', leaf.oid, { ...leaf })
      }
    })
    return suspended
  }

  /** Builds a suspended index by a sort, unless it has been dropped. */
  buildIndex(table: RelationDescriptor, oid: number): Writing {
    const { session } = this
    return this.#alter(table, function* () {
      const index = session.catalog.relation(oid)
      if (index?.index?.build !== 'queued') return
      yield* lockRelation(session, index.index.table, shareRowExclusive)
      const leaf = { ...session.catalog.relationOf(index.index.table) }
      session.catalogWriter.dropStorage(index.storage)
      session.change('relation', oid, {
        ...index,
        storage: session.newOid(),
        index: { ...index.index, build: undefined },
      })
      session.change('relation', leaf.oid, leaf)
      yield* storageReplaced(session, [leaf])
      yield* fillIndex(session, leaf, leaf, oid)
    })
  }

  /** Runs the deferred checks, which the commit must not run with the session's privileges. */
  *checkDeferred(): Writing {
    const { session } = this
    const owners = this.#checkOwners
    this.#checkOwners = []
    for (const owner of new Set(owners))
      yield* asOwner(session, owner, () =>
        session.deferred.runImmediate(session, (i) => (owners[i] ?? owner) === owner),
      )
  }

  *#alter(table: RelationDescriptor, change: () => Writing): Writing {
    this.session.startStatement()
    yield* this.#asOwnerOf(table, () =>
      withClaims(this.session, function* () {
        yield* change()
        return { tag: 'ALTER TABLE' }
      }),
    )
  }

  *#asOwnerOf<T>(table: RelationDescriptor, work: () => Writing<T>): Writing<T> {
    const { deferred } = this.session
    deferred.setMode(0, true)
    try {
      const result = yield* asOwner(this.session, table.owner, work)
      for (const { entries } = deferred.mark; this.#checkOwners.length < entries;) this.#checkOwners.push(table.owner)
      return result
    } catch (cause) {
      if (!(cause instanceof DbError) || cause.retryable) throw cause
      const hint = cause.hint ?? 'Make the table and its rows match the publisher.'
      throw new DbError(cause.code, `could not apply to table "${table.name}": ${cause.message}`, { hint, cause })
    }
  }

  /** Binding runs no user code, so it may resolve the table's name as the superuser. Planning folds user functions. */
  #plan(table: RelationDescriptor, text: string, types: readonly number[]): Plan {
    const { session } = this
    const { catalog } = session
    if (this.#catalog !== catalog) this.#plans.clear()
    this.#catalog = catalog
    let plan = this.#plans.get(text)
    if (plan?.role === session.role && isReusable(plan, session.clock)) return plan
    const context: BindContext = {
      ...session.bindContext(text, new ParameterTypes(types, true)),
      replicated: table.oid,
    }
    const names = { ...context.names, rights: new Rights(catalog, catalog.role(this.#superuser)!) }
    const [{ node }] = parse(text)
    const query =
      'SelectStmt' in node
        ? bindSelectNode({ ...context, names }, undefined, node, true)
        : bindModifyNode({ ...context, names }, undefined, node)
    plan = makePlan(context, query, session.tables, session.tableRows)
    this.#plans.set(text, plan)
    return plan
  }
}
