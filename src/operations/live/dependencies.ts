/** Finds what a live query's result depends on, through views and policies, and rejects what no commit would announce. */

import { DbError, knobs } from '../../base/index.ts'
import { functionRow } from '../../sql/bind/calls.ts'
import { contains } from '../../sql/bind/function-call.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery, mapChildren } from '../../sql/bind/scope.ts'
import { isNondeterministic } from '../../sql/catalog/collations.ts'
import type { FunctionDescriptor, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { liveColumn, tablesNamed } from '../../sql/catalog/inheritance.ts'
import { withParts } from '../../sql/catalog/partitions.ts'
import { isSecured } from '../../sql/catalog/privileges.ts'
import { systemRelation } from '../../sql/catalog/system-schema.ts'
import { requireCapability } from '../../sql/catalog/table-traits.ts'
import type { FunctionRow } from '../../sql/functions/function.ts'
import { functionsByName, mayInspectSession, operatorByOid } from '../../sql/functions/registry.ts'
import { parse } from '../../sql/parse/parser.ts'
import { rowConditions } from '../../sql/plan/row-security.ts'
import { type PlanBuilder, PlanScope } from '../../sql/plan/scope.ts'
import { tablePlanners } from '../../sql/plan/table-planner.ts'
import type { Expr, Query, Var } from '../../sql/query.ts'
import { boolOid } from '../../sql/types/oids.ts'
import type { Type } from '../../sql/types/type.ts'

const clockNames =
  /^(now|age|(transaction|statement)_timestamp|(svfop_)?(current_(date|time|timestamp)|localtime(stamp)?)(_n)?)$/i
/** The OID alias types and their arrays, whose text form is an object's name. */
const aliasTypes = /^_?reg(class|type|proc|procedure|namespace|role|collation)$/
/** Types whose values share `Type.key` across the types of one list. */
const keyFamilies = [
  [20, 21, 23],
  [25, 1043, 19],
]

/** Conditions `column = value` that all hold. A value depends only on the query's parameters and identity. */
export type Guard = readonly { readonly column: number; readonly value: Expr }[]

const unguarded: readonly Guard[] = [[]]

export interface TableRead {
  readonly table: RelationDescriptor
  /** Only rows that pass one of these can affect the result. */
  readonly guards: readonly Guard[]
}

/** The operands of a built-in `=` whose result is that of comparing `Type.key`, in both orders. Otherwise empty. */
export function hashedOperands(builder: PlanBuilder, expr: Expr): (readonly [Expr, Expr])[] {
  if (expr.kind !== 'func' || operatorByOid(expr.operator ?? 0)?.name !== '=') return []
  const { types } = builder.context.types
  const operands = expr.args.map((arg) => (arg.kind === 'relabel' && arg.typmod < 0 ? arg.arg : arg))
  const familyOf = ({ oid }: Type): number => keyFamilies.find((family) => family.includes(oid))?.[0] ?? oid
  const [left, right] = operands.map(({ type }) => types.type(type))
  const compared = types.type(expr.args[0].type)
  if (!left.hashable || familyOf(left) !== familyOf(right)) return []
  if (familyOf(compared) !== familyOf(left) && compared.kind !== 'p') return []
  return [
    [operands[0], operands[1]],
    [operands[1], operands[0]],
  ]
}

export function isColumn(expr: Expr, entry?: number): expr is Var {
  return expr.kind === 'var' && expr.up === 0 && expr.column > 0 && (entry ?? expr.entry) === expr.entry
}

export class Dependencies {
  readonly reads: TableRead[] = []
  /** Every relation whose definition matters, by OID. */
  readonly relations = new Map<number, RelationDescriptor>()
  /** Whether it calls a function that may read any table. */
  readsAnyTable = false
  /** Whether it may look up any object's definition or privileges, as has_table_privilege() does. */
  readsCatalog = false
  /** Whether its expressions depend only on the current row and the session: no subquery, clock or hidden rows. */
  isRowLocal = true
  /** Whether time alone may change the result. */
  readsClock = false
  readonly #builder: PlanBuilder
  /** The objects that have been visited outside and inside function bodies. */
  readonly #opened = [new Set<object>(), new Set<object>()]
  /** Above 0 within function bodies, which have their own parameters, and may have their own role and settings. */
  #routines = 0
  /** Above 0 within views, policies and function bodies, which may read with another role's privileges. */
  #nesting = 0
  /** Above 0 within policies and function bodies, whose parameters and volatility are not the query's. */
  #foreign = 0

  /** Throws feature_not_supported, naming the table, function or clause. */
  constructor(builder: PlanBuilder, root: Query | Expr) {
    this.#builder = builder
    if ('entries' in root) this.#query(root)
    else this.#within(root, true, () => this.#expr(root))
  }

  #query(query: Query): void {
    if (query.modify !== undefined) throw unsupported(`cannot run ${query.command.toUpperCase()}`, 'Use a SELECT.')
    if (query.marks.length > 0) throw unsupported('cannot lock rows', 'Remove FOR UPDATE or FOR SHARE.')
    query.entries.forEach((entry, index) => {
      if (entry.kind !== 'relation') return
      if (entry.sample !== undefined)
        throw unsupported('cannot use TABLESAMPLE', 'Filter by a hash of the key instead.')
      this.#relation(query, index, entry.relation, entry.only === true)
    })
    forEachQueryExpr(query, (expr) => this.#expr(expr))
    forEachSubquery(query, (inner) => this.#query(inner))
  }

  #relation(query: Query, entry: number, oid: number, only: boolean): void {
    const { names } = this.#builder.context
    const system = systemRelation(oid)?.descriptor
    const relation = system ?? names.catalog.relationOf(oid)
    const kind = system ? 'system relation' : relation.relkind === 'S' ? 'sequence' : undefined
    if (kind !== undefined || relation.persistence === 't')
      throw unsupported(
        `cannot read the ${kind ?? 'temporary relation'} "${relation.name}"`,
        'Live queries follow consensus and stream tables, and views of them.',
      )
    for (const part of withParts(names.catalog, oid)) this.relations.set(part.oid, part)
    if (relation.relkind === 'v') return this.#within(relation, false, () => this.#query(relation.view!))
    // Incremental views match keys by their bytes, and read columns from the stored rows.
    if (relation.columns.some((column) => column.virtual || this.#isFolding(column))) this.isRowLocal = false
    const guards = this.#routines > 0 ? unguarded : this.#guardsOf(query, entry, relation)
    for (const table of tablesNamed(names, relation, only)) {
      requireCapability(table, 'changeFeed', 'a live query')
      this.relations.set(table.oid, table)
      if (tablePlanners.of(table).visibleRows?.(table, entry, this.#builder) !== undefined) this.#noteClock()
      const own = (column: number): number => liveColumn(table, relation.columns[column - 1].name)!.number
      this.reads.push({ table, guards: guards.map((all) => all.map((one) => ({ ...one, column: own(one.column) }))) })
    }
    if (relation.rowSecurity !== true || (this.#nesting === 0 && !isSecured(names.rights, relation))) return
    for (const policy of relation.policies ?? [])
      if (policy.using !== undefined && '*r'.includes(policy.command))
        this.#within(policy, true, () => this.#expr(policy.using!))
  }

  #within(object: object, isForeign: boolean, visit: () => void): void {
    const opened = this.#opened[Math.min(this.#routines, 1)]
    if (opened.has(object)) return
    opened.add(object)
    this.#nesting++
    if (isForeign) this.#foreign++
    visit()
    if (isForeign) this.#foreign--
    this.#nesting--
  }

  /**
   * Weakens WHERE and the table's policies to equalities in disjunctive normal form. They are strict, so they also hold for
   * the nullable side of an outer join.
   */
  #guardsOf(query: Query, entry: number, table: RelationDescriptor): readonly Guard[] {
    const both = (a: readonly Guard[], b: readonly Guard[]): readonly Guard[] =>
      a.length * b.length > knobs.maxLiveGuards ? a : a.flatMap((first) => b.map((second) => [...first, ...second]))
    const isStored = (expr: Expr): expr is Var => isColumn(expr, entry) && !table.columns[expr.column - 1].virtual
    const visit = (condition: Expr): readonly Guard[] => {
      if (condition.kind === 'and') return condition.args.map(visit).reduce(both, unguarded)
      if (condition.kind === 'or') {
        const alternatives = condition.args.flatMap(visit)
        return alternatives.some(({ length }) => length === 0) ? unguarded : alternatives
      }
      if (isStored(condition))
        return [[{ column: condition.column, value: { kind: 'const', text: 't', type: boolOid, typmod: -1 } }]]
      for (const [column, other] of hashedOperands(this.#builder, condition)) {
        if (!isStored(column) || this.#isFolding(table.columns[column.column - 1])) continue
        const value = withoutBareSelects(other)
        if (this.#isConstant(value)) return [[{ column: column.column, value }]]
      }
      return unguarded
    }
    // Within a view, the policies are those of its owner.
    const policies =
      this.#nesting > 0 ? [] : rowConditions(new PlanScope(this.#builder, query, undefined), entry, table)
    return [...policies, ...(query.where ? [query.where] : [])].map(visit).reduce(both, unguarded)
  }

  /** Whether only parameters, the role and settings decide the value. */
  #isConstant(expr: Expr): boolean {
    if ((['var', 'sublink', 'agg'] as const).some((kind) => contains(expr, kind))) return false
    const { isRowLocal, readsCatalog, reads } = new Dependencies(this.#builder, expr)
    return isRowLocal && !readsCatalog && reads.length === 0
  }

  #noteClock(): void {
    this.readsClock = true
    this.isRowLocal = false
  }

  #isFolding({ collation = 0 }: { readonly collation?: number }): boolean {
    return isNondeterministic(this.#builder.context.names.catalog, collation)
  }

  #expr(expr: Expr): void {
    if (expr.kind === 'collate' && this.#isFolding(expr)) this.isRowLocal = false
    if (expr.kind === 'sublink') {
      this.isRowLocal = false
      this.#query(expr.query)
    }
    if (expr.kind === 'sqlvalue' && clockNames.test(expr.name)) this.#noteClock()
    if (aliasTypes.test(this.#builder.context.types.types.type(expr.type).name)) this.readsCatalog = true
    if ('func' in expr) this.#call(expr.func)
    if (expr.kind === 'sublink') for (const func of expr.funcs ?? []) this.#call(func)
    forEachChild(expr, (child) => this.#expr(child))
  }

  #call(oid: number): void {
    const { context } = this.#builder
    const row = functionRow(context, oid)
    if (row === undefined || row.volatility === 'i') return
    const routine = context.names.catalog.function(oid)
    if (routine?.prokind === 'a') return
    if (row.volatility === 'v' && this.#foreign === 0)
      throw unsupported(
        `cannot call the volatile function ${row.name}()`,
        routine
          ? 'Declare it STABLE if it only reads.'
          : 'Compute the value in the program and pass it as a parameter.',
      )
    if (routine === undefined && inspectsCatalog(row)) this.readsCatalog = true
    if (routine !== undefined) this.#within(routine, true, () => this.#routine(routine))
    else if (row.volatility !== 's' || clockNames.test(row.name)) this.#noteClock()
  }

  #routine({ sqlBody, language, body }: FunctionDescriptor): void {
    if (sqlBody !== undefined) {
      if (sqlBody.statements.some(({ entries }) => entries.some(({ kind }) => kind === 'relation')))
        this.isRowLocal = false
      this.#routines++
      for (const statement of sqlBody.statements) this.#query(statement)
      this.#routines--
    } else if (language !== 'sql' || this.#hasImplicitCalls || !this.#isSelfContained(parse(body))) {
      this.#noteClock()
      this.readsAnyTable = this.readsCatalog = true
    }
  }

  /** Whether an operator or a cast may call a function that reads tables. A parse tree does not show such calls. */
  get #hasImplicitCalls(): boolean {
    const { catalog } = this.#builder.context.names
    return [...catalog.all('operator'), ...catalog.all('cast')].some(
      ({ func }) => (catalog.function(func)?.volatility ?? 'i') !== 'i',
    )
  }

  /** Whether a parse tree names no table, and no function but the built-in ones that ignore the clock. */
  #isSelfContained(tree: unknown): boolean {
    if (typeof tree === 'string' && aliasTypes.test(tree)) this.readsCatalog = true
    if (typeof tree === 'string') return !/^SVFOP_/.test(tree) || !clockNames.test(tree)
    if (typeof tree !== 'object' || tree === null) return true
    if ('relname' in tree) return false
    if ('funcname' in tree) {
      const name = (tree.funcname as { String: { sval: string } }[]).at(-1)!.String.sval
      const rows = functionsByName(name, 11)
      if (rows.some(inspectsCatalog)) this.readsCatalog = true
      if (this.#builder.context.names.catalog.functionsNamed(name).length > 0 || clockNames.test(name)) return false
      if (rows.length === 0 || rows.some(({ volatility }) => volatility === 'v')) return false
    }
    return Object.values(tree).every((part) => this.#isSelfContained(part))
  }
}

/** Replaces `(SELECT f())`, a common way to write a policy, by `f()`. Where the two differ, the first is NULL. */
function withoutBareSelects(expr: Expr): Expr {
  if (expr.kind === 'relabel') return mapChildren(expr, withoutBareSelects)
  if (expr.kind !== 'sublink' || expr.link !== 'scalar') return expr
  const { entries, targets, windows, hasSrf, setOperation, groupingSets } = expr.query
  return entries.length + windows.length > 0 || hasSrf || setOperation || groupingSets ? expr : targets[0].expr
}

/** Exempts the common functions of policies, so that unrelated DDL does not reload their queries. */
function inspectsCatalog(row: FunctionRow): boolean {
  return mayInspectSession(row) && row.name !== 'current_setting' && !clockNames.test(row.name)
}

function unsupported(problem: string, hint: string): DbError {
  return new DbError('feature_not_supported', `a live query ${problem}`, { hint })
}
