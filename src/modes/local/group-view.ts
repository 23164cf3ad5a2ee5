/**
 * A continuous materialized view as a view of events: GROUP BY over one grow-only table, kept group by group.
 *
 *   state    {"keys": [texts of the group's values], "states": [saved aggregates]}     the same in whatever order events come
 *   answer   {"customer": "ada", "n": 2, "cents": 600}     by column; numbers that JavaScript writes otherwise are strings
 *   key      the text of the only value; a JSON array of all of them; of long ones the beginning and a hash
 *
 * An event for which the query raises an error stops the view, until the event is erased.
 *
 * Not here: when views are there (local/continuous-views.ts), partial aggregates (functions/aggregate/aggregates.ts).
 */
import { createHash } from 'node:crypto'
import { DbError } from '../../base/index.ts'
import { type View, type ViewEvent, view } from '../../events/store/views/view.ts'
import { exprKey } from '../../sql/bind/scope.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import { isNondeterministic } from '../../sql/catalog/collations.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { AggregateCall } from '../../sql/execute/aggregate/calls.ts'
import type { Eval, Execution } from '../../sql/execute/execution.ts'
import { jsonForm } from '../../sql/functions/json/json-output.ts'
import { planCall } from '../../sql/plan/clauses/aggregate-plan.ts'
import { icuCollationOf } from '../../sql/plan/expressions/collation.ts'
import { compile, typeOf } from '../../sql/plan/expressions/compile.ts'
import type { PlanScope } from '../../sql/plan/scope.ts'
import { isPortable, plainTypes } from '../../sql/plan/shipped-expressions.ts'
import type { Aggregate, Query } from '../../sql/query.ts'
import { portableContext, type Type, type TypeContext, type Value } from '../../sql/types/type.ts'
import { isLocalTable, isMerging, keyColumn } from './local-table.ts'
import { RowJson } from './row-json.ts'

interface State {
  keys: (string | null)[]
  states: unknown[]
}

function refused(what: string, hint: string): DbError {
  return new DbError('feature_not_supported', `a continuous view ${what}`, { hint })
}

/** The table that the query reads. Raises feature_not_supported. */
export function groupedTable(query: Query, catalog: Catalog): RelationDescriptor {
  const [node] = query.from
  const entry = node?.kind === 'entry' ? query.entries[node.entry] : undefined
  const table = entry?.kind === 'relation' ? catalog.relation(entry.relation) : undefined
  if (query.from.length !== 1 || query.setOperation !== undefined || table === undefined || !isLocalTable(table)) {
    throw refused(
      'must read exactly one table WITH (replication = local)',
      'Omit WITH (continuous) and use REFRESH, or aggregate one table and join the view.',
    )
  }
  if (isMerging(table))
    throw refused(
      'must read a grow-only table',
      `Rows of "${table.name}" can change. Omit WITH (continuous) and use REFRESH.`,
    )
  const plain =
    query.groupBy.length > 0 &&
    query.groupingSets === undefined &&
    query.having === undefined &&
    query.windows.length === 0 &&
    query.distinct === undefined &&
    query.orderBy.length === 0 &&
    query.limit === undefined &&
    query.offset === undefined &&
    query.ctes.length === 0 &&
    query.marks.length === 0 &&
    !query.hasSrf
  if (!plain)
    throw refused('supports only SELECT … FROM … WHERE … GROUP BY …', 'Move the rest into a query over the view.')
  return table
}

/** Raises feature_not_supported for expressions that do not depend on the row alone, or on the order of rows. */
export function checkGroupQuery(scope: PlanScope): void {
  const { query } = scope
  const [node] = query.from
  const entry = node.kind === 'entry' ? node.entry : -1
  const groups = new Set(query.groupBy.map(exprKey))
  const portable = [...query.groupBy, ...(query.where === undefined ? [] : [query.where])]
  for (const t of query.targets.filter((target) => !target.junk)) {
    if (groups.has(exprKey(t.expr))) continue
    const { expr } = t
    if (expr.kind !== 'agg')
      throw refused(
        `supports only grouping columns and single aggregates: "${t.name}" is neither`,
        'Compute it over the view.',
      )
    const code =
      expr.distinct || expr.orderBy.length > 0 || expr.direct !== undefined ? undefined : planCall(scope, expr, []).code
    if (code?.partial === undefined)
      throw refused(
        `cannot maintain the aggregate of "${t.name}": it may depend on row order`,
        'Use count, sum, avg, min, max, bool_and or bool_or, with numeric or integer types instead of floats.',
      )
    portable.push(...expr.args, ...(expr.filter === undefined ? [] : [expr.filter]))
  }
  const odd = portable.some((e) => !isPortable(scope, entry, e)) || query.groupBy.some((e) => !plainTypes.has(e.type))
  if (
    query.groupBy.some((e) => isNondeterministic(scope.builder.context.names.catalog, icuCollationOf(scope, [e]) ?? 0))
  )
    throw refused('cannot group by a nondeterministic collation', 'Group by lower() of the value.')
  if (odd)
    throw refused(
      'supports only immutable expressions without parameters or subqueries',
      'Move the rest into a query over the view.',
    )
}

/** Returns one text for all equal values. */
type Spelling = (text: string) => string

function spellingOf({ name }: Type, typmod: number): Spelling | undefined {
  if (/^_?float/.test(name)) return (text) => text.replace(/(?<![\de])-0(?![.\d])/g, '0')
  if (typmod >= 0) return undefined
  if (/^_?numeric$/.test(name))
    return (text) => text.replace(/\.(\d*?)0+(?!\d)/g, (_, digits) => (digits ? `.${digits}` : ''))
  return name === 'bpchar' ? (text) => text.replace(/ +$/, '') : undefined
}

/** Format: added to the version of a view with spellings, whose groups an earlier release kept apart. It forces a rebuild. */
export const canonicalKeys = 2 ** 32

interface Plan {
  readonly x: Execution
  readonly json: RowJson
  readonly columns: readonly number[]
  readonly registers: readonly number[]
  readonly key: number
  readonly where: Eval | undefined
  readonly groups: readonly { readonly input: Eval; readonly type: Type; readonly spelling: Spelling | undefined }[]
  readonly calls: readonly AggregateCall[]
  readonly outputs: readonly {
    readonly name: string
    readonly group: number
    readonly call: number
    readonly type: number
  }[]
  readonly plain: TypeContext
}

/**
 * The view of the query. @param version another one for each query that had the name. @param run an execution for the
 * scope's expressions, once they are compiled.
 */
export function groupView(
  name: string,
  version: number,
  scope: PlanScope,
  table: RelationDescriptor,
  columns: readonly string[],
  run: () => Execution,
): View<State, unknown> {
  const plan = planned(scope, table, columns, run)
  return view<unknown>()<State, unknown>({
    name,
    version: plan.groups.some(({ spelling }) => spelling !== undefined) ? version + canonicalKeys : version,
    commutative: true,
    initial: () => ({ keys: [], states: [] }),
    key: (event) => {
      const keys = groupOf(plan, event)
      return keys && keyText(keys.map((key, i) => (key === null ? key : (plan.groups[i].spelling?.(key) ?? key))))
    },
    reduce: (state, event) => stepped(plan, state, groupOf(plan, event)!),
    result: (state) => answer(plan, state),
  })
}

function planned(scope: PlanScope, table: RelationDescriptor, columns: readonly string[], run: () => Execution): Plan {
  const { query } = scope
  const [node] = query.from
  const entry = node.kind === 'entry' ? node.entry : 0
  const groups = query.groupBy.map((e) => ({
    input: compile(scope, e).eval,
    type: typeOf(scope, e.type),
    spelling: spellingOf(typeOf(scope, e.type), e.typmod),
  }))
  const groupKeys = query.groupBy.map(exprKey)
  const calls: AggregateCall[] = []
  const outputs = query.targets
    .filter((t) => !t.junk)
    .map((t, i) => {
      const group = groupKeys.indexOf(exprKey(t.expr))
      const call = group < 0 ? calls.push(planCall(scope, t.expr as Aggregate, [])) - 1 : -1
      return { name: columns[i], group, call, type: t.expr.type }
    })
  const where = query.where === undefined ? undefined : compile(scope, query.where).eval
  const source = scope.source(entry)
  const byColumn = source.kind === 'registers' ? [...source.byColumn] : []
  const x = run()
  const key = keyColumn(table)
  return {
    x,
    json: new RowJson(table, x.types, key),
    columns: byColumn.map(([c]) => c),
    registers: byColumn.map(([, r]) => r),
    key: key.number,
    where,
    groups,
    calls,
    outputs,
    plain: portableContext(x.types),
  }
}

/** Loads the event's row; the texts of its group's values, undefined when it is in none. */
function groupOf(plan: Plan, event: ViewEvent<unknown>): (string | null)[] | undefined {
  const { x, json, columns, registers, key, where, groups, plain } = plan
  const values: Value[] = []
  json.decode({ key: event.key, row: event.bytes }, columns, values)
  values[key - 1] = event.key
  for (let i = 0; i < columns.length; i++) x.r[registers[i]] = values[columns[i] - 1] ?? null
  if (where !== undefined && where(x) !== true) return undefined
  return groups.map(({ input, type }) => {
    const value = input(x)
    return value === null ? null : type.format(value, plain)
  })
}

/** The state after the row that `groupOf` has loaded. */
function stepped({ x, calls, plain }: Plan, before: State, keys: (string | null)[]): State {
  const states = calls.map(({ code, site, filter, args, strict }, i) => {
    let state = code.init(site, x.types)
    if (before.states.length > 0) state = code.partial!.merge(state, before.states[i], plain)
    const own = filter === undefined || filter.eval(x) === true ? args.map((a) => a.eval(x)) : undefined
    if (own !== undefined && !(strict && own.includes(null))) state = code.step(state, ...own)
    return code.partial!.save(state, plain)
  })
  // Of several spellings, every store shows the same one.
  return { keys: before.keys.length > 0 && String(before.keys) < String(keys) ? before.keys : keys, states }
}

function answer({ x, calls, groups, outputs, plain }: Plan, { keys, states }: State): Record<string, unknown> {
  const out: [string, unknown][] = outputs.map(({ name, group, call, type }) => {
    let value: Value
    if (group >= 0) value = keys[group] === null ? null : groups[group].type.parse(keys[group]!, -1, plain)
    else {
      const { code, site } = calls[call]
      value = code.finish(code.partial!.merge(code.init(site, x.types), states[call], plain), plain)
    }
    return [name, value === null ? null : jsonOf(jsonForm(type, plain).text(value))]
  })
  return Object.fromEntries(out)
}

/** Numbers that would not be written like this again stay text. */
function jsonOf(text: string): unknown {
  const value: unknown = JSON.parse(text)
  return typeof value === 'number' && String(value) !== text ? text : value
}

/** Characters; views take keys of 1 KiB in UTF-8. */
const longestKey = 250

function keyText(keys: readonly (string | null)[]): string {
  const text = keys.length === 1 && keys[0] !== null ? keys[0].replace(/^\[null\]$/, '$&\0') : JSON.stringify(keys)
  if (text.length <= longestKey) return text
  return `${text.slice(0, 100)}…${createHash('sha256').update(text).digest('hex')}`
}
