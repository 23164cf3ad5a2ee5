/**
 * Statements of a session: parsing, binding, planning, and the caches that spare them.
 *
 * A cached statement is good as long as the names it looked up still mean the same objects and those objects are
 * unchanged. The simple protocol shares plans between statements that differ only in literals: the literals of the first
 * one become parameters of the plan, those of the next are found by a small lexer (literals.ts).
 */

import { DbError, knobs, leaveWorker, probe, requireOrderingThread } from '../../../base/index.ts'
import { bindCallNode } from '../../bind/call-statement.ts'
import { type BindContext, ParameterTypes } from '../../bind/context.ts'
import { bindModifyNode } from '../../bind/modify.ts'
import { bindSelectNode } from '../../bind/select.ts'
import { resolvesAlike } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { isPublishedAlike } from '../../catalog/publications.ts'
import type { Node } from '../../parse/parser.ts'
import { parse, type RawStatement } from '../../parse/parser.ts'
import { fieldsOf, isReusable, makePlan, type Plan } from '../../plan/plan.ts'
import type { Query } from '../../query.ts'
import { type Field, type Portal, type Prepared, type Script, shortText } from '../../session-api.ts'
import { isRelativeTime } from '../../types/datetime/datetime-types.ts'
import { textOid, unknownOid } from '../../types/oids.ts'
import type { TypeLookup, Value } from '../../types/type.ts'
import type { CommandContext } from '../contexts.ts'
import { BoundCall, callPortal } from '../portals/call-portal.ts'
import { counted } from '../portals/counted-portal.ts'
import { QueryPortal } from '../portals/query-portal.ts'
import { EmptyPortal, PlainPortal } from '../portals/utility-portal.ts'
import { rejectUnlessReleasing } from '../scheduling.ts'
import { requireTextCursor } from './binary-cursors.ts'
import { CacheScopes } from './cache-scope.ts'
import { DeferredStatement } from './deferred-statement.ts'
import { clientTypes, givenAlike, ListTemplates, packValues } from './list-templates.ts'
import type { Lists } from './lists.ts'
import { type Lifted, type Literals, liftLiterals, literalKey } from './literals.ts'
import { PlanContext } from './plan-context.ts'
import { type PlanStore, use } from './plan-store.ts'
import { PreparedStatement, parseTreeBytes, StatementHandle } from './prepared-statement.ts'

export class StatementCache {
  readonly #session: CommandContext
  readonly scopes: CacheScopes
  readonly store: PlanStore
  readonly #templates = new ListTemplates(this)

  constructor(session: CommandContext) {
    this.#session = session
    this.scopes = new CacheScopes(session)
    this.store = session.database.plans
  }

  /** DISCARD PLANS. It also affects the sessions that share them. */
  forget(): void {
    this.store.evictGroups(this.scopes.current.key)
    this.forgetPrivate()
  }

  forgetPrivate(): void {
    this.store.evictGroups(this.scopes.privatePrefix)
  }

  /** Whether the text is likely to run without being parsed. */
  knows(text: string): boolean {
    if (!this.#session.cachedSettings.planCache) return false
    return this.store.get(this.scopes.current.prepared, text) !== undefined || this.#templates.has(text)
  }

  /** For types that a cached statement keeps. */
  get types(): TypeLookup {
    const session = this.#session
    return (this.scopes.current.isShared ? session.database.ownSessions.of(session.databaseOid) : session).types.types
  }

  remember(group: string, key: string, statement: PreparedStatement): void {
    statement.entry = this.store.set(group, key, statement, statement.bytes, statement.catalog)
  }

  // ---- simple protocol

  script(text: string): Script {
    const session = this.#session
    const quick = this.#quick(text) ?? this.#quickLists(text)
    if (quick !== undefined) {
      let done = false
      return {
        next: () => {
          if (done) return undefined
          done = true
          session.block.requireLive()
          return this.counted(quick(true), text)
        },
      }
    }
    let raw = this.store.get<RawStatement[]>('parsed', text)
    if (raw === undefined) {
      raw = session.reading.take(text) ?? parse(text)
      if (text.length < knobs.maxCachedTextLength) this.store.set('parsed', text, raw, parseTreeBytes(text))
    }
    if (raw.length === 0) {
      let done = false
      return {
        next: () => {
          if (done) return undefined
          done = true
          return new EmptyPortal()
        },
      }
    }
    if (raw.length > 1) requireOrderingThread()
    const statements = raw
    let at = 0
    return {
      next: () => {
        if (at >= statements.length) return undefined
        const s = statements[at++]
        const own = statements.length === 1 ? text : text.slice(s.start, s.start + s.length)
        return this.counted(this.#simple(own, s, text, at === statements.length), own)
      },
    }
  }

  /** A statement whose plan is known but for its literals. */
  #quick(text: string): ((last: boolean) => Portal) | undefined {
    if (text.length > knobs.maxSharedTextLength || !this.#session.cachedSettings.planCache) return undefined
    const literals = literalKey(text)
    if (literals === undefined) return undefined
    const statement = this.store.get<PreparedStatement>(this.scopes.current.normalized, literals.key)
    if (statement === undefined || !this.valid(statement)) return undefined
    const values = this.#literalValues(statement.lifted!, literals, text)
    return values === undefined ? undefined : (last) => this.#portal(statement, values, last, text)
  }

  /** A statement whose plan is known but for the literals in its long lists. */
  #quickLists(text: string): ((last: boolean) => Portal) | undefined {
    const session = this.#session
    const lists = session.cachedSettings.planCache && !session.block.failed ? this.#templates.listsOf(text) : undefined
    const template = lists?.parameters.length === 0 ? this.#templates.templateOf(lists, []) : undefined
    const values = template && packValues(lists!, template, [], session.types)
    if (values === undefined) return undefined
    session.reading.take(text)
    session.block.alone = true
    return (last) => new QueryPortal(session, template!, values, last, text, () => [this.#ofText(text, template!), []])
  }

  #ofText(text: string, shared: PreparedStatement): PreparedStatement {
    const fresh = this.bindStatement(text, parse(text)[0].node, text, [], false)
    requireFields(shared, fresh)
    return fresh
  }

  #literalValues(lifted: Lifted, literals: Literals, text: string): Value[] | undefined {
    const values: Value[] = []
    for (const p of lifted.parameters) {
      const literal = literals.items[p.literal]
      // Its transaction has not begun yet.
      if (isRelativeTime(p.type, literal.text)) return undefined
      try {
        values.push(p.type.parse(literal.text, p.typmod, this.#session.types))
      } catch (error) {
        // The ordinary way raises the error with its position.
        if (error instanceof DbError) return undefined
        throw error
      }
    }
    for (const f of lifted.fixed) if (literals.items[f.literal].raw(text) !== f.text) return undefined
    return values
  }

  #simple(own: string, raw: RawStatement, whole: string, last: boolean): Portal {
    const session = this.#session
    const kind = Object.keys(raw.node)[0]
    if (session.block.failed && kind !== 'TransactionStmt') session.block.requireLive()
    session.block.alone = own === whole
    if ('FetchStmt' in raw.node && !raw.node.FetchStmt.ismove)
      requireTextCursor(session.portals.get(raw.node.FetchStmt.portalname!))
    if (kind === 'CallStmt') return callPortal(session, raw.node, whole, last)
    if (!isQuery(kind))
      return session.utilityPortal(raw.node, own, last, raw.start === 0 && own === whole ? whole : own)
    const cached = this.store.get<PreparedStatement>(this.scopes.current.simple, own)
    if (cached !== undefined && this.valid(cached)) return this.#portal(cached, [], last)
    const statement = this.bindStatement(own, raw.node, whole, [], false)
    statement.startByte = own === whole ? 0 : raw.startByte
    if (session.cachedSettings.planCache) {
      if (own === whole && this.#normalize(statement, own)) {
        const literals = literalKey(own)!
        const values = this.#literalValues(statement.lifted!, literals, own)
        if (values !== undefined) return this.#portal(statement, values, last, own)
        // A literal that its type refuses: bound as it stands, it raises where it is computed.
        return this.#portal(this.bindStatement(own, raw.node, whole, [], false), [], last)
      }
      if (own.length < knobs.maxCachedTextLength) this.remember(this.scopes.current.simple, own, statement)
    }
    return this.#portal(statement, [], last)
  }

  /** Turns the statement's literals into parameters where its plan would be the same with any. */
  #normalize(statement: PreparedStatement, text: string): boolean {
    if (statement.query === undefined || text.length > knobs.maxSharedTextLength) return false
    const literals = literalKey(text)
    if (literals === undefined) return false
    const lifted = liftLiterals(statement.query, literals, text, this.types)
    if (lifted === undefined) return false
    statement.query = lifted.query
    statement.lifted = lifted
    statement.plans.clear()
    this.remember(this.scopes.current.normalized, literals.key, statement)
    return true
  }

  // ---- extended protocol

  /**
   * Prepares a client's statement.
   * @param read returns the statement's parse tree
   * @param source the PREPARE command, if there is one
   */
  prepareText(
    text: string,
    given: readonly number[],
    unnamed: boolean,
    read: () => Pick<RawStatement, 'node'> | undefined,
    source?: string,
  ): PreparedStatement | StatementHandle {
    const session = this.#session
    const isCached = session.cachedSettings.planCache && !session.block.failed
    // A handle may have to parse its text again on this thread.
    const isShort = text.length <= (unnamed ? knobs.maxCachedPreparedLength : shortText)
    const key = keyOf(source ?? text, given, source !== undefined)
    const known = isCached && isShort ? this.store.get<PreparedStatement>(this.scopes.current.prepared, key) : undefined
    if (known !== undefined && known.parameterTypes.length >= given.length && this.valid(known)) {
      session.reading.take(text)
      return new StatementHandle(known, session.latestStatement.micros)
    }
    const listed = isCached && source === undefined ? this.#withLists(text, given) : undefined
    if (listed !== undefined) return listed
    const statement = this.prepare(text, known === undefined ? read() : { node: known.node! }, given)
    statement.source = source
    const isExact = key !== text || given.length <= statement.parameterTypes.length
    if (!isCached || !isShort || !isExact || statement.query === undefined) return statement
    this.remember(this.scopes.current.prepared, key, statement)
    return new StatementHandle(statement, statement.preparedMicros)
  }

  /** Returns the statement behind a handle, bound again if it was evicted or is invalid now. */
  resolve(prepared: Prepared): PreparedStatement {
    if (prepared instanceof DeferredStatement) return this.resolve(prepared.prepared)
    if (!(prepared instanceof StatementHandle)) return prepared as PreparedStatement
    const last = use(prepared.entry)
    if (last !== undefined && this.valid(last)) return last
    this.#session.block.requireLive()
    const { text, source } = prepared
    // The client sends its values as the types that it was told.
    const types = prepared.parameterTypes.map(({ oid }) => oid)
    const [group, key] = [this.scopes.current.prepared, keyOf(source ?? text, types, source !== undefined)]
    let statement = this.store.get<PreparedStatement>(group, key)
    if (statement === undefined || !this.valid(statement)) {
      const parsed = last?.node ?? parse(source ?? text)[0].node
      statement = this.bindStatement(
        text,
        'PrepareStmt' in parsed ? parsed.PrepareStmt.query! : parsed,
        text,
        types,
        true,
      )
      statement.source = source
      this.remember(group, key, statement)
    }
    requireFields(prepared, statement)
    prepared.entry = statement.entry
    return statement
  }

  #withLists(text: string, given: readonly number[]): PreparedStatement | undefined {
    const session = this.#session
    const lists = this.#templates.listsOf(text)
    const template = lists && this.#templates.templateOf(lists, given)
    if (template === undefined) return undefined
    const types = clientTypes(lists!, template)
    if (given.length > types.length || !givenAlike(lists!, given)) return undefined
    session.reading.take(text)
    const { fields, catalog, scope } = template
    const statement = new PreparedStatement(
      text,
      undefined,
      types,
      undefined,
      fields,
      catalog,
      [],
      scope,
      session.clock.wallMicros(),
    )
    statement.lists = lists
    return statement
  }

  /** Returns undefined, and binds the statement itself, if its template no longer serves or a literal is invalid. */
  #bindLists(statement: PreparedStatement, lists: Lists, values: readonly Value[], last: boolean): Portal | undefined {
    const session = this.#session
    session.block.requireLive()
    const unlisted = (): [PreparedStatement, readonly Value[]] => {
      if (statement.lists !== undefined) this.#rebind(statement)
      statement.lists = undefined
      return [statement, values]
    }
    const template = this.#templates.renewed(lists, statement.parameterTypes)
    const fits = template !== undefined && sameFields(template.fields, statement.fields)
    const packed = fits ? packValues(lists, template, values, session.types) : undefined
    if (packed !== undefined) return new QueryPortal(session, template!, packed, last, statement.text, unlisted)
    unlisted()
    return undefined
  }

  prepare(text: string, raw: Pick<RawStatement, 'node'> | undefined, given: readonly number[]): PreparedStatement {
    const session = this.#session
    if (raw === undefined) return this.#utility(text, undefined, [])
    const kind = Object.keys(raw.node)[0]
    if (session.block.failed && kind !== 'TransactionStmt') session.block.requireLive()
    if (!isQuery(kind)) return this.#utility(text, raw.node, given)
    return this.bindStatement(text, raw.node, text, given, true)
  }

  #utility(text: string, node: Node | undefined, given: readonly number[]): PreparedStatement {
    const session = this.#session
    const parameters = new ParameterTypes(given)
    const call = node !== undefined && 'CallStmt' in node ? new BoundCall(session, node, text, parameters) : undefined
    // Binding the query inside a command gives the command's parameters their types.
    const inner = node && queryWithin(node)
    if (inner !== undefined && ('ExplainStmt' in node! || /\$\d/.test(text)))
      bindQueryNode(session.bindContext(text, parameters), inner)
    const fields =
      call?.fields ?? (node === undefined ? undefined : session.database.modules.utilityFields(session, node))
    const types = parameters.oids.map((oid) => session.types.types.type(oid === unknownOid ? textOid : oid))
    return new PreparedStatement(
      text,
      node,
      types,
      undefined,
      fields,
      session.catalog,
      [],
      this.scopes.current.key,
      session.clock.wallMicros(),
    )
  }

  bind(prepared: Prepared, values: readonly Value[], last: boolean): Portal {
    const statement = this.resolve(prepared)
    const session = this.#session
    const listed = statement.lists && this.#bindLists(statement, statement.lists, values, last)
    if (listed !== undefined) return listed
    if (statement.node === undefined) return new EmptyPortal()
    if (session.block.failed && Object.keys(statement.node)[0] !== 'TransactionStmt') session.block.requireLive()
    if (statement.query === undefined) {
      const { node, text } = statement
      const types = statement.parameterTypes.map((t) => t.oid)
      if ('CallStmt' in node) return callPortal(session, node, text, last, types, values)
      const bound = types.length === 0 ? undefined : { parameters: new ParameterTypes(types), values }
      return session.database.modules.utilityPortal(session, node, text, last, text, bound)
    }
    if (statement.entry === undefined && !this.valid(statement)) this.#rebind(statement)
    return this.#portal(statement, values, last)
  }

  /**
   * Returns the statement, or one that is bound again if it has become invalid. A statement with lifted literals is replaced
   * by that of `text`, which takes no values.
   */
  renewed(statement: PreparedStatement, text: string): PreparedStatement {
    if (this.valid(statement)) return statement
    if (statement.lifted !== undefined) return this.#ofText(text, statement)
    if (statement.entry !== undefined) return this.#boundAgain(statement)
    this.#rebind(statement)
    return statement
  }

  /** Whether a plan is what would be made of the statement, which is valid, now. */
  current(plan: Plan, statement: PreparedStatement): boolean {
    const { catalog } = this.#session
    if (plan.query !== statement.query || plan.role !== this.#session.role) return false
    if (plan.catalog === catalog) return true
    return plan.builder.reuse !== 'same-catalog' && sameTables(plan, plan.catalog, catalog)
  }

  #boundAgain(statement: PreparedStatement): PreparedStatement {
    // The parameters keep their types, because the client has been told them.
    const types = statement.parameterTypes.map((t) => t.oid)
    const fresh = this.bindStatement(statement.text, statement.node!, statement.text, types, true)
    requireFields(statement, fresh)
    fresh.source = statement.source
    fresh.startByte = statement.startByte
    return fresh
  }

  #rebind(statement: PreparedStatement): void {
    const fresh = this.#boundAgain(statement)
    statement.query = fresh.query
    statement.fields = fresh.fields
    statement.plans.clear()
    statement.catalog = fresh.catalog
    statement.dependencies = fresh.dependencies
    statement.scope = fresh.scope
  }

  // ---- common

  /** What clients send comes by here: the monitor times it, and pg_stat_statements counts it in databases that have that. */
  counted(portal: Portal, text: string): Portal {
    const session = this.#session
    if (session.rejection !== undefined) rejectUnlessReleasing(session, portal)
    if (session.cachedSettings.monitored && (portal instanceof QueryPortal || portal instanceof PlainPortal))
      portal.monitor(text)
    return session.catalog.extensionNamed('pg_stat_statements') === undefined ? portal : counted(session, portal, text)
  }

  bindStatement(
    own: string,
    node: Node,
    whole: string,
    given: readonly number[],
    parameters: boolean,
  ): PreparedStatement {
    const session = this.#session
    const types = new ParameterTypes(given, parameters)
    const context = (this.scopes.current.isShared ? new PlanContext(session) : session).bindContext(whole, types)
    const query = bindQueryNode(context, node)
    const resolved = types.oids.map((oid, i) => {
      if (oid === unknownOid) {
        if (given[i] === undefined || given[i] === 0)
          throw new DbError('indeterminate_datatype', `could not determine data type of parameter $${i + 1}`)
      }
      return context.types.types.type(oid)
    })
    const fields = fieldsOf(context, query, [])
    return new PreparedStatement(
      own,
      node,
      resolved,
      query,
      fields,
      session.catalog,
      context.dependencies,
      this.scopes.current.key,
      session.clock.wallMicros(),
    )
  }

  /** Whether all names still mean what they did. */
  valid(statement: PreparedStatement): boolean {
    const session = this.#session
    if (statement.scope !== this.scopes.current.key) return false
    const { catalog } = session
    if (statement.catalog === catalog) return true
    for (const d of statement.dependencies) {
      if (!resolvesAlike(session.names, d)) return false
      const relation = d.isType ? (catalog.type(d.oid)?.relation ?? 0) : d.oid
      if (statement.catalog.relation(relation) !== catalog.relation(relation)) return false
      if (catalog.statistics(d.oid) !== statement.catalog.statistics(d.oid)) return false
      if (!sameParts(statement.catalog, catalog, d.oid)) return false
    }
    // Cascades go to tables that the statement does not name.
    const plan = statement.plans.any
    if (plan !== undefined && !sameTables(plan, statement.catalog, catalog)) return false
    const guarded = !session.rights.superuser || plan?.guarded === true
    if (guarded && !statement.catalog.sameRoles(catalog)) return false
    // Types and functions are few: any change to them ends all cached statements.
    if (!statement.catalog.sameRoutines(catalog)) return false
    statement.catalog = catalog
    return true
  }

  /** @param text the client's, where the statement stands for others, too. */
  #portal(statement: PreparedStatement, values: readonly Value[], last: boolean, text = statement.text): Portal {
    return new QueryPortal(this.#session, statement, values, last, text)
  }

  readonly #isUsable = (plan: Plan): boolean => {
    const session = this.#session
    if (plan.builder.reuse === 'same-catalog' && plan.catalog !== session.catalog) return false
    const hasLoaded = (session.block.tx?.overlay.entries ?? 0) > knobs.minSampledRows
    return plan.role === session.role && plan.builder.observed.noteReuse(hasLoaded) && isReusable(plan, session.clock)
  }

  /**
   * Returns a plan for the values, made if none fits or that one is in use. An `own` one is never shared.
   * @param values undefined if they are not known: the plan then tells the columns, and runs only if it assumes nothing
   */
  planOf(statement: PreparedStatement, values?: readonly Value[], own = false): Plan {
    const session = this.#session
    if (statement.leavesWorker === statement.query) throw leaveWorker
    // A portal may be described after its session has left the statement's scope.
    const { key, isShared } = this.scopes.current
    const isCached = statement.entry === undefined || (statement.scope === key && statement.catalog === session.catalog)
    const known = isCached ? statement.plans.find(values, this.#isUsable, session) : undefined
    if (known !== undefined && !known.busy && !own) {
      probe('planReuse')
      return known
    }
    const parameters = new ParameterTypes(statement.parameterTypes.map((t) => t.oid))
    parameters.values = values
    // A literal may say 'now'.
    session.transaction()
    // Constant folding calls functions, possibly before the portal has started its timer.
    const timer = session.timeout.start()
    try {
      const shared = isShared && statement.entry !== undefined ? new PlanContext(session) : undefined
      const context = (shared ?? session).bindContext(statement.text, parameters)
      const plan = makePlan(
        context,
        statement.query!,
        (shared?.source ?? session).tables,
        (shared ?? session).tableRows,
      )
      plan.builder.borrower = shared
      if (!knobs.planReuse || own || !isCached || !isReusable(plan, session.clock)) return plan
      if (shared !== undefined) probe('sharedPlans')
      statement.plans.add(plan, known !== undefined)
      if (statement.entry !== undefined) this.store.resize(statement.entry, statement.bytes)
      return plan
    } catch (error) {
      if (error === leaveWorker) statement.leavesWorker = statement.query
      throw error
    } finally {
      timer?.cancel()
    }
  }
}

function keyOf(text: string, types: readonly number[], isCommand: boolean): string {
  return isCommand || types.some((type) => type !== 0) ? `${text}\0${types}\0${isCommand}` : text
}

/** Whether the tables that a plan locks, those of its foreign keys too, are defined as they were. */
function sameTables(plan: Plan, before: Catalog, now: Catalog): boolean {
  const isSame = (oid: number): boolean => {
    const relation = now.relation(oid)
    if (before.relation(oid) !== relation || !sameParts(before, now, oid)) return false
    // A parent's statistics are merged from those of its members.
    if ((relation?.partitionOf ?? relation?.parents) && before.statistics(oid) !== now.statistics(oid)) return false
    return relation === undefined || isPublishedAlike(before, now, relation)
  }
  return plan.locks.every(({ key }) => isSame(Number(key))) && plan.related.every(isSame)
}

/** The client may have been told of the columns already. */
function requireFields(statement: Prepared, fresh: PreparedStatement): void {
  if (!sameFields(statement.fields, fresh.fields))
    throw new DbError('feature_not_supported', 'cached plan must not change result type')
}

function sameParts(before: Catalog, now: Catalog, oid: number): boolean {
  const relation = now.relation(oid)
  if (relation === undefined) return true
  if (relation.view !== undefined) return false
  return relation.indexes.every((i) => before.relation(i) === now.relation(i))
}

export function bindQueryNode(context: BindContext, node: Node): Query {
  if ((node as any).CallStmt) return bindCallNode(context, node)
  return (node as any).SelectStmt
    ? bindSelectNode(context, undefined, node, true)
    : bindModifyNode(context, undefined, node)
}

function queryWithin(node: Node): Node | undefined {
  const [[kind, command]] = Object.entries<{ objtype?: string; query?: Node }>(node as never)
  if (isQuery(kind)) return node
  const takesParameters = kind === 'ExplainStmt' || kind === 'DeclareCursorStmt' || command.objtype === 'OBJECT_TABLE'
  return takesParameters && command.query !== undefined ? queryWithin(command.query) : undefined
}

export function isQuery(kind: string): boolean {
  return (
    kind === 'SelectStmt' ||
    kind === 'InsertStmt' ||
    kind === 'UpdateStmt' ||
    kind === 'DeleteStmt' ||
    kind === 'MergeStmt'
  )
}

/** Whether a statement is run by a plan. Of CALL that is what its arguments are computed by. */
export function isPlanned(kind: string): boolean {
  return kind === 'CallStmt' || isQuery(kind)
}

function sameFields(a: readonly Field[] | undefined, b: readonly Field[] | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return a.length === b.length && a.every((f, i) => f.name === b[i].name && f.type.oid === b[i].type.oid)
}
