/**
 * Statements of a session: parsing, binding, planning, and the caches that spare them.
 *
 * A cached statement is good as long as the names it looked up still mean the same objects and those objects are
 * unchanged. The simple protocol shares plans between statements that differ only in literals: the literals of the first
 * one become parameters of the plan, those of the next are found by a small lexer (literals.ts).
 */

import { DbError, knobs, leaveWorker, probe, requireOrderingThread, TextCache } from '../../../base/index.ts'
import { bindCallNode } from '../../bind/call-statement.ts'
import { type BindContext, ParameterTypes, planWays } from '../../bind/context.ts'
import { bindModifyNode } from '../../bind/modify.ts'
import { bindSelectNode } from '../../bind/select.ts'
import { resolvesAlike } from '../../bind/type-name.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Node } from '../../parse/parser.ts'
import { parse, type RawStatement } from '../../parse/parser.ts'
import { fieldsOf, isReusable, makePlan, type Plan } from '../../plan/plan.ts'
import { PlanCache } from '../../plan/plan-cache.ts'
import type { Query } from '../../query.ts'
import type { Field, Portal, Prepared, Script } from '../../session-api.ts'
import { isRelativeTime } from '../../types/datetime/datetime-types.ts'
import { textOid, unknownOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import type { CommandContext } from '../contexts.ts'
import { BoundCall, callPortal } from '../portals/call-portal.ts'
import { counted } from '../portals/counted-portal.ts'
import { QueryPortal } from '../portals/query-portal.ts'
import { EmptyPortal, PlainPortal } from '../portals/utility-portal.ts'
import { requireTextCursor } from './binary-cursors.ts'
import { clientTypes, givenAlike, ListTemplates, packValues } from './list-templates.ts'
import type { ListColumn, Lists } from './lists.ts'
import { type Lifted, type Literals, liftLiterals, literalKey } from './literals.ts'
import type { StatementCounts } from './statement-statistics.ts'

export class PreparedStatement implements Prepared {
  readonly text: string
  #node: Node | undefined
  readonly parameterTypes: readonly Type[]
  fields: readonly Field[] | undefined
  query: Query | undefined
  readonly plans = new PlanCache()
  catalog: Catalog
  dependencies: BindContext['dependencies']
  /** Settings that plans depend on had this version. */
  settings: number
  /** Whose rights were asked for. */
  role: number
  /** Shared by statements that differ in literals. */
  lifted: Lifted | undefined
  /** Set while the statement runs through the template of its long lists, and is not bound itself. */
  lists: Lists | undefined
  /** Of such a template: the types of the values in each list. */
  listColumns: readonly (readonly ListColumn[])[] | undefined
  /** Of such a template: the byte offsets of the literals in its lists. */
  listLiterals: readonly number[] | undefined
  readonly preparedMicros: number
  /** Where its text begins in that which places of its parts are counted in. Bytes. */
  startByte = 0
  /** The PREPARE statement that made it, when one did. */
  source: string | undefined
  /** Its entry in the statement monitor. */
  counts: StatementCounts | undefined
  /** On a worker thread: its `query`, if that is known to need the ordering thread. */
  leavesWorker: Query | undefined

  constructor(
    text: string,
    node: Node | undefined,
    parameterTypes: readonly Type[],
    query: Query | undefined,
    fields: readonly Field[] | undefined,
    catalog: Catalog,
    dependencies: BindContext['dependencies'],
    settings: number,
    role: number,
    now: number,
  ) {
    this.text = text
    this.#node = node
    this.parameterTypes = parameterTypes
    this.query = query
    this.fields = fields
    this.catalog = catalog
    this.dependencies = dependencies
    this.settings = settings
    this.role = role
    this.preparedMicros = now
  }

  get node(): Node | undefined {
    if (this.lists !== undefined) this.#node ??= parse(this.text)[0].node
    return this.#node
  }
}

const planSettings = new Set([
  'search_path',
  'TimeZone',
  'DateStyle',
  'IntervalStyle',
  'extra_float_digits',
  'bytea_output',
  'lattice.plan_cache',
  'lattice.batch_rows',
  'lattice.compile_threshold',
  'lattice.distributed_execution',
  'max_parallel_workers_per_gather',
  'lattice.adaptive_join_rows',
  'work_mem',
  'row_security',
  'session_replication_role',
  ...planWays.map((way) => `enable_${way}`),
])

const hasPeers = ({ streamName }: RelationDescriptor): boolean => streamName !== undefined

export class StatementCache {
  readonly #session: CommandContext
  /** By text of a script: its parse. */
  readonly #parsed = new TextCache<RawStatement[]>(knobs.maxCachedStatements, knobs.maxCachedStatementCharacters)
  /** By statement text. */
  readonly #statements = new TextCache<PreparedStatement>(knobs.maxCachedStatements, knobs.maxCachedStatementCharacters)
  /** By text with literals cut out. */
  readonly #normalized = new TextCache<PreparedStatement>(knobs.maxCachedStatements, knobs.maxCachedStatementCharacters)
  /** Unnamed statements of the extended protocol, by text and the parameter types that the client gave. */
  readonly #unnamed = new TextCache<PreparedStatement>(knobs.maxCachedStatements, knobs.maxCachedStatementCharacters)
  readonly #templates = new ListTemplates(this, () => this.#session.types)
  settingsVersion = 0
  /** The newest that was given. */
  #versions = 0
  readonly #laid = new TextCache<number>(knobs.maxCachedStatements, knobs.maxCachedStatementCharacters)

  constructor(session: CommandContext) {
    this.#session = session
  }

  settingChanged(name: string): void {
    const plansFallback = name === 'lattice.consistency' && this.#session.catalog.relationsWhere(hasPeers).length > 0
    if (planSettings.has(name) || plansFallback) this.invalidatePlans()
  }

  invalidatePlans(): void {
    this.settingsVersion = ++this.#versions
  }

  /** The version of settings that a function lays over those of another version: the same for the same ones. */
  versionWith(version: number, settings: readonly string[]): number {
    const key = `${version} ${settings.join('\n')}`
    let found = this.#laid.get(key)
    if (found === undefined) {
      found = ++this.#versions
      this.#laid.set(key, found)
    }
    return found
  }

  forget(): void {
    this.#statements.clear()
    this.#normalized.clear()
    this.#unnamed.clear()
    this.#templates.clear()
  }

  /** Whether the text is likely to run without being parsed. */
  knows(text: string): boolean {
    return (
      this.#session.cachedSettings.planCache && (this.#unnamed.get(text) !== undefined || this.#templates.has(text))
    )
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
    let raw = this.#parsed.get(text)
    if (raw === undefined) {
      raw = session.reading.take(text) ?? parse(text)
      if (text.length < knobs.maxCachedTextLength) this.#parsed.set(text, raw)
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
    const statement = this.#normalized.get(literals.key)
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
    const cached = this.#statements.get(own)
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
      if (own.length < knobs.maxCachedTextLength) this.#statements.set(own, statement)
    }
    return this.#portal(statement, [], last)
  }

  /** Turns the statement's literals into parameters where its plan would be the same with any. */
  #normalize(statement: PreparedStatement, text: string): boolean {
    if (statement.query === undefined || text.length > knobs.maxSharedTextLength) return false
    const literals = literalKey(text)
    if (literals === undefined) return false
    const lifted = liftLiterals(statement.query, literals, text, this.#session.types.types)
    if (lifted === undefined) return false
    statement.query = lifted.query
    statement.lifted = lifted
    statement.plans.clear()
    this.#normalized.set(literals.key, statement)
    return true
  }

  // ---- extended protocol

  /**
   * Prepares a client's statement. An unnamed one may be the same object as an earlier one.
   * @param read returns the statement's parse tree
   */
  prepareText(
    text: string,
    given: readonly number[],
    unnamed: boolean,
    read: () => RawStatement | undefined,
  ): PreparedStatement {
    const session = this.#session
    if (!session.cachedSettings.planCache || session.block.failed) return this.prepare(text, read(), given)
    const key = given.some((type) => type !== 0) ? `${text}\0${given}` : text
    const known = unnamed ? this.#unnamed.use(key) : undefined
    if (known !== undefined && known.parameterTypes.length >= given.length && this.valid(known)) {
      session.reading.take(text)
      return known
    }
    const listed = this.#withLists(text, given)
    if (listed !== undefined) return listed
    const statement = this.prepare(text, known === undefined ? read() : { node: known.node! }, given)
    const isExact = key !== text || given.length <= statement.parameterTypes.length
    if (unnamed && statement.query !== undefined && isExact && text.length < knobs.maxCachedStatementCharacters / 4)
      this.#unnamed.set(key, statement)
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
    const { fields, catalog, settings, role } = template
    const statement = new PreparedStatement(
      text,
      undefined,
      types,
      undefined,
      fields,
      catalog,
      [],
      settings,
      role,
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
      this.settingsVersion,
      session.role,
      session.clock.wallMicros(),
    )
  }

  bind(statement: PreparedStatement, values: readonly Value[], last: boolean): Portal {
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
    if (!this.valid(statement)) this.#rebind(statement)
    return this.#portal(statement, values, last)
  }

  /**
   * What is to be run for the statement now: itself, bound again if what it names has changed. One that is shared by texts
   * with other literals is not: then it is the statement of this `text`, which needs no values.
   */
  renewed(statement: PreparedStatement, text: string): PreparedStatement {
    if (this.valid(statement)) return statement
    if (statement.lifted === undefined) {
      this.#rebind(statement)
      return statement
    }
    return this.#ofText(text, statement)
  }

  /** Whether a plan is what would be made of the statement, which is valid, now. */
  current(plan: Plan, statement: PreparedStatement): boolean {
    const { catalog } = this.#session
    if (plan.query !== statement.query || plan.role !== this.#session.role) return false
    if (plan.catalog === catalog) return true
    return plan.builder.reuse !== 'same-catalog' && sameTables(plan, plan.catalog, catalog)
  }

  #rebind(statement: PreparedStatement): void {
    // Values have come, or will come, as the types that parameters had: those stay.
    const types = statement.parameterTypes.map((t) => t.oid)
    const fresh = this.bindStatement(statement.text, statement.node!, statement.text, types, true)
    requireFields(statement, fresh)
    statement.query = fresh.query
    statement.fields = fresh.fields
    statement.plans.clear()
    statement.catalog = fresh.catalog
    statement.dependencies = fresh.dependencies
    statement.settings = fresh.settings
    statement.role = fresh.role
  }

  // ---- common

  /** What clients send comes by here: the monitor times it, and pg_stat_statements counts it in databases that have that. */
  counted(portal: Portal, text: string): Portal {
    const session = this.#session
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
    const context = session.bindContext(whole, types)
    const query = bindQueryNode(context, node)
    const resolved = types.oids.map((oid, i) => {
      if (oid === unknownOid) {
        if (given[i] === undefined || given[i] === 0)
          throw new DbError('indeterminate_datatype', `could not determine data type of parameter $${i + 1}`)
      }
      return session.types.types.type(oid)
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
      this.settingsVersion,
      session.role,
      session.clock.wallMicros(),
    )
  }

  /** Whether all names still mean what they did. */
  valid(statement: PreparedStatement): boolean {
    const session = this.#session
    if (statement.settings !== this.settingsVersion || statement.role !== session.role) return false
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
    return plan.role === session.role && plan.builder.observed.noteReuse() && isReusable(plan, session.clock)
  }

  /**
   * Returns a plan for the values, made if none fits or that one is in use. An `own` one is never shared.
   * @param values undefined if they are not known: the plan then tells the columns, and runs only if it assumes nothing
   */
  planOf(statement: PreparedStatement, values?: readonly Value[], own = false): Plan {
    const session = this.#session
    if (statement.leavesWorker === statement.query) throw leaveWorker
    const known = statement.plans.find(values, this.#isUsable)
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
      const context = session.bindContext(statement.text, parameters)
      const plan = makePlan(context, statement.query!, session.tables, session.tableRows)
      if (knobs.planReuse && known === undefined && !own && isReusable(plan, session.clock)) statement.plans.add(plan)
      return plan
    } catch (error) {
      if (error === leaveWorker) statement.leavesWorker = statement.query
      throw error
    } finally {
      timer?.cancel()
    }
  }
}

/** Whether the tables that a plan locks, those of its foreign keys too, are defined as they were. */
function sameTables(plan: Plan, before: Catalog, now: Catalog): boolean {
  const isSame = (oid: number): boolean => before.relation(oid) === now.relation(oid) && sameParts(before, now, oid)
  return plan.locks.every(({ key }) => isSame(Number(key))) && plan.related.every(isSame)
}

/** The client may have been told of the columns already. */
function requireFields(statement: PreparedStatement, fresh: PreparedStatement): void {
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
