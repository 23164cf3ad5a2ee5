/**
 * The ways to run a fragment on several nodes, with their costs. One table drives: each node takes a share of it.
 * That is the largest one, or the one that the gateway's own plan would start from.
 *
 *   co-located   a table that is joined on the driving table's key, also by EXISTS, is cut at the same keys
 *   broadcast    each node reads any other table whole, from its own replica or from the leaseholders
 *   shuffle      the driving table and one other are redistributed by the hash of their join key
 */
import { knobs } from '../../../base/index.ts'
import { conjuncts } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { conjunction } from '../../bind/view-target.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { type FragmentInput, spanText } from '../../execute/distributed/fragment.ts'
import type { Operator } from '../../execute/execution.ts'
import { TableScan } from '../../execute/scan/scan.ts'
import { storageSpan } from '../../execute/tables.ts'
import type { FragmentHosts } from '../../ports/cluster.ts'
import type { Expr, Query } from '../../query.ts'
import { textOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { relationRows } from '../cost/estimate.ts'
import { planEstimate } from '../cost/plan-estimates.ts'
import { RowWidths } from '../cost/row-widths.ts'
import { icuCollationOf } from '../expressions/collation.ts'
import { typeOf } from '../expressions/compile.ts'
import { withImpliedEqualities } from '../joins/equivalence.ts'
import { addFrom, addWhere, emptyProblem } from '../joins/from-problem.ts'
import { type Condition, condition, containsSublink, type EquiKey, equiKey, type Rel } from '../joins/rel.ts'
import { isJoinable } from '../joins/semi-join.ts'
import { rowCost } from '../paths/access-path.ts'
import { asStored, isColumn } from '../paths/key-bounds.ts'
import { membersOf } from '../paths/members.ts'
import { planQuery } from '../plan-query.ts'
import { PlanBuilder, PlanScope } from '../scope.ts'
import { type Alignment, byKeyPrefix, byPartition, divide, type Share } from './assignment.ts'
import { FragmentInputs } from './fragment-inputs.ts'
import { isShippable, type Portable, portable, type TableEntry, tableEntries } from './portable.ts'
import type { SplitQuery } from './split-query.ts'

/** In cost units, where a millisecond is 100: planning a fragment, and encoding and decoding its rows. */
const fragmentCost = 150
const shippedRowCost = 0.1
const encodedByteCost = 0.0012
/** Stored tuples travel as they are. */
const shippedByteCost = 0.0003
/** Estimate: column blocks take a half to a quarter of their tuples' size. */
const tupleBytesPerStoredByte = 3
/** A pull returns at most this much per round trip. */
const pullBytes = 512 * 1024
/** The barrier on the worker, the start, and the first pull. */
const startRounds = 3

export interface Table {
  readonly rel: Rel
  readonly entry: TableEntry
  /** Its position in the fragment's `tableEntries`. */
  readonly position: number
  readonly descriptor: RelationDescriptor
  readonly storages: readonly number[]
  readonly rows: number
}

/** The fragment that sends one side of a shuffle. */
export interface Producer {
  readonly table: Table
  readonly columns: readonly number[]
  readonly portable: Portable
}

export interface Strategy {
  readonly cost: number
  readonly rows: number
  readonly driver: Table
  /** For `divide`, if the fragments finish their groups. */
  readonly keyType?: Type | undefined
  readonly nodes: number
  /** More than `nodes` if those have worker threads. */
  readonly shares: number
  readonly readsLocally: boolean
  readonly aligned: readonly { readonly table: Table; readonly align: Alignment }[]
  /** The driving table's and the other side's. Empty without a shuffle. */
  readonly producers: readonly Producer[]
}

export function sliceInputs({ driver, aligned }: Pick<Strategy, 'driver' | 'aligned'>, share: Share): FragmentInput[] {
  const { spans, fraction } = share
  const slice = (entry: number, own: Share['spans'], required: boolean): FragmentInput => {
    return { kind: 'slice', entry, fraction, spans: own.map(spanText), required }
  }
  return [slice(driver.position, spans, true), ...aligned.map((a) => slice(a.table.position, a.align(spans), false))]
}

export class Strategies {
  readonly #scope: PlanScope
  /** Of the fragment's query. */
  readonly #trial: PlanScope
  readonly #hosts: FragmentHosts
  readonly #split: SplitQuery
  readonly #read: readonly RelationDescriptor[]
  /** The tables whose rows the result is the union over, the largest first. */
  readonly #tables: readonly Table[]
  readonly #conditions: readonly Condition[]
  /** The tables of the EXISTS subqueries in WHERE, and the conditions of those. */
  readonly #probed: Table[] = []
  readonly #probing: Condition[] = []
  #maxRows = Number.POSITIVE_INFINITY

  /** @param read all tables that the fragment reads */
  constructor(scope: PlanScope, split: SplitQuery, read: readonly RelationDescriptor[]) {
    this.#scope = scope
    this.#hosts = scope.builder.context.hosts!
    this.#split = split
    this.#read = read
    const { query } = split
    const trial = (this.#trial = new PlanScope(this.#builder(), query, undefined))
    const problem = emptyProblem([])
    for (const node of query.from) addFrom(problem, trial, node, false)
    for (const c of conjuncts(query.where)) addWhere(problem, trial, c)
    this.#conditions = withImpliedEqualities(problem.conditions.filter((c) => !c.hasSublink))
    const entries = tableEntries(query)
    const tables = problem.items.flatMap((item) => item.tables ?? []).map((rel) => tableOf(rel, entries))
    this.#tables = tables.filter(({ position }) => position >= 0).sort((a, b) => b.rows - a.rows)
    for (const expr of conjuncts(query.where)) {
      const link = expr.kind === 'not' ? expr.arg : expr
      if (link.kind === 'sublink' && link.link === 'exists' && isJoinable(link.query))
        this.#addProbed(link.query, entries)
    }
  }

  #addProbed(query: Query, entries: readonly TableEntry[]): void {
    const scope = new PlanScope(this.#trial.builder, query, this.#trial, this.#trial.problem)
    const problem = emptyProblem()
    for (const node of query.from) addFrom(problem, scope, node, false)
    const tables = problem.items.flatMap((item) => item.tables ?? []).map((rel) => tableOf(rel, entries))
    this.#probed.push(...tables.filter(({ position }) => position >= 0))
    this.#probing.push(...conjuncts(query.where).flatMap((e) => (containsSublink(e) ? [] : condition(scope, e))))
  }

  /** Also returns the cost of the fragment on the gateway alone, and that of its dearest subquery that every share repeats. */
  all(): { strategies: Strategy[]; localCost: number; repeatedCost: number } {
    const isDivisible = (table: Table): boolean =>
      this.#split.kind !== 'Aggregate' || this.#groupedKeyType(table) !== undefined
    if (!this.#tables.some(isDivisible)) return { strategies: [], localCost: 0, repeatedCost: 0 }
    const local = this.#estimate(this.#split.query, [], this.#holds([this.#hosts.nodeId], this.#read))
    const first = outermostTable(local.operator)
    const drivers = this.#tables
      .filter(isDivisible)
      .filter(({ descriptor, rows }, i) => i === 0 || (descriptor.oid === first && rows >= knobs.minDriverRows))
    // Shares have disjoint groups, though each is estimated to have them all.
    if (this.#split.kind === 'Aggregate' && this.#split.query.limit === undefined) this.#maxRows = local.rows
    const strategies = drivers.flatMap((driver) => this.#drivenBy(driver))
    return { strategies, localCost: local.cost, repeatedCost: local.setCost }
  }

  #drivenBy(driver: Table): Strategy[] {
    const others = this.#tables.filter((table) => table !== driver)
    const keyType = this.#groupedKeyType(driver)
    const shares = divide(this.#scope.builder.context, driver.storages, keyType)
    if (shares === undefined || (shares.length < 2 && shares.every(({ node }) => node === this.#hosts.nodeId)))
      return []
    const aligned = [...others, ...this.#probed].flatMap((table) => {
      const align = this.#alignment(driver, table)
      return align === undefined ? [] : [{ table, align }]
    })
    const partner = others.find((table) => this.#keys(driver, table).length > 0)
    // Threads read any table without copying it.
    const mayShuffle = driver === this.#tables[0] && this.#hosts.hostKind === undefined && keyType === undefined
    const shuffle = partner && mayShuffle ? this.#shuffle(driver, partner, shares) : undefined
    return [{ ...this.#sliced(driver, aligned, shares), keyType }, ...(shuffle === undefined ? [] : [shuffle])]
  }

  #sliced(driver: Table, aligned: Strategy['aligned'], shares: readonly Share[]): Strategy {
    const largest = shares.reduce((a, b) => (b.fraction > a.fraction ? b : a))
    const pulled = aligned.filter(
      ({ align }) => !shares.every(({ node, spans }) => this.#holdsSpans([node], align(spans))),
    )
    const cut = [driver, ...aligned.map(({ table }) => table)]
    const rest = this.#finalStage(cut, sliceInputs({ driver, aligned }, largest), shares, pulled.length === 0)
    const pulling = pulled.reduce((sum, { table }) => sum + this.#tableShipping(table.descriptor) * largest.fraction, 0)
    return { ...rest, cost: rest.cost + pulling, driver, aligned, producers: [] }
  }

  #shuffle(driver: Table, partner: Table, shares: readonly Share[]): Strategy | undefined {
    const [key] = this.#keys(driver, partner)
    const fraction = 1 / shares.length
    const inputs = [driver, partner].map(({ position }, i): FragmentInput => {
      return { kind: 'shuffle', entry: position, fraction, columns: [], sources: [], first: i === 1 }
    })
    const rest = this.#finalStage([driver, partner], inputs, shares, true)
    let { cost } = rest
    const producers: Producer[] = []
    for (const [i, table] of [driver, partner].entries()) {
      const columns = [...(rest.inputs.columns.get(inputs[i])?.keys() ?? [-1])]
      const query = this.#producerQuery(table, columns, key.condition.scope, i === 0 ? key.left : key.right)
      const sent = query && portable(this.#scope, query)
      const own = divide(this.#scope.builder.context, table.storages)
      if (sent === undefined || own === undefined) return undefined
      const largest = own.reduce((a, b) => (b.fraction > a.fraction ? b : a))
      const scan = this.#estimate(
        query!,
        sliceInputs({ driver: { ...table, position: 0 }, aligned: [] }, largest),
        true,
      )
      cost += scan.cost + fragmentCost + this.#shipping(scan.rows, scan.width, own)
      producers.push({ table, columns, portable: sent })
    }
    return { ...rest, cost, driver, aligned: [], producers }
  }

  /** The fragment whose rows go to the gateway. Tables that are not `cut` are broadcast. */
  #finalStage(cut: readonly Table[], inputs: readonly FragmentInput[], shares: readonly Share[], cutAreLocal: boolean) {
    const nodes = shares.map(({ node }) => node)
    const { catalog } = this.#scope.builder.context.names
    const uncut = tableEntries(this.#split.query).filter((entry) => !cut.some((table) => table.entry === entry))
    const storages = new Set(cut.flatMap((table) => table.storages))
    const isRead = (table: RelationDescriptor): boolean =>
      !storages.has(table.storage) || uncut.some(({ relation }) => catalog.relationOf(relation) === table)
    const remote = this.#read.filter((table) => isRead(table) && !this.#holds(nodes, [table]))
    // A leaseholder sends a broadcast table once for each node, unless lookups need less of it.
    const readsLocally = cutAreLocal && remote.length === 0
    const estimate = this.#estimate(this.#split.query, inputs, readsLocally)
    const serving = remote.reduce((sum, table) => sum + Math.min(estimate.cost, this.#tableShipping(table)), 0)
    const rows = Math.min(this.#maxRows, estimate.rows * nodes.length)
    const cost = estimate.cost + serving + fragmentCost + this.#shipping(rows, estimate.width, shares)
    return {
      cost: cost + startRounds * this.#roundTripCost(shares),
      rows,
      nodes: new Set(nodes).size,
      shares: shares.length,
      readsLocally,
      inputs: estimate.inputs,
    }
  }

  #producerQuery({ rel, entry }: Table, columns: readonly number[], scope: PlanScope, key: Expr): Query | undefined {
    if (columns.some((column) => column <= 0 || !isShippable(typeOf(scope, entry.columns[column - 1].type))))
      return undefined
    const own = this.#conditions.filter((c) => c.rels.size === 1 && c.rels.has(rel) && !scope.policies.includes(c.expr))
    const values = columns.map((column): Expr => {
      const { type, typmod } = entry.columns[column - 1]
      return { kind: 'var', up: 0, entry: 0, column, type, typmod }
    })
    return {
      ...emptyQuery(),
      entries: [entry],
      from: [{ kind: 'entry', entry: 0 }],
      where: conjunction(own.map((c) => asStored(rel, c.scope, c.expr))),
      targets: [...values, asStored(rel, scope, key)].map((expr) => ({ expr, name: 'column', junk: false })),
    }
  }

  #keys(a: Table, b: Table): EquiKey[] {
    const between = [...this.#conditions, ...this.#probing].filter(
      (c) => c.rels.size === 2 && c.rels.has(a.rel) && c.rels.has(b.rel),
    )
    return between
      .flatMap((c) => equiKey(c, new Set([a.rel]), new Set([b.rel])) ?? [])
      .filter(({ condition, left, right }) => icuCollationOf(condition.scope, [left, right]) === undefined)
  }

  #alignment(driver: Table, other: Table): Alignment | undefined {
    const { builder } = this.#scope
    const joinsOn = (ours: number, theirs: number): boolean =>
      driver.entry.columns[ours - 1]?.type === other.entry.columns[theirs - 1]?.type &&
      this.#keys(driver, other).some(
        ({ condition: { scope }, left, right }) =>
          left.type === driver.entry.columns[ours - 1]?.type &&
          isColumn(driver.rel, scope, left, ours) &&
          isColumn(other.rel, scope, right, theirs),
      )
    const [a, b] = [driver, other].map(({ descriptor }) => descriptor.partitioning)
    if (a !== undefined && b !== undefined) {
      const sameKey = a.columns.length === b.columns.length && a.columns.every((c, i) => joinsOn(c, b.columns[i]))
      const sameOrder = a.strategy === b.strategy && String(a.collations) === String(b.collations)
      return sameKey && sameOrder
        ? byPartition(builder.context.names.catalog, driver.descriptor, other.descriptor)
        : undefined
    }
    const [ours, theirs] = [this.#firstKey(driver), this.#firstKey(other)]
    const isAligned = ours !== undefined && theirs !== undefined && joinsOn(ours.column, theirs.column)
    return isAligned ? byKeyPrefix(ours.type, other.descriptor.storage) : undefined
  }

  /** Returns the first column of a table's primary key, if boundary keys can be read by it. */
  #firstKey({ rel, descriptor }: Table): { column: number; type: Type } | undefined {
    if (membersOf(rel.scope, rel.entry) !== undefined) return undefined
    const { primary, key, keyColumns } = this.#scope.builder.tableAccess(descriptor.oid)
    if (primary === undefined || key.columns[0]?.descending !== false) return undefined
    const { type } = key.columns[0]
    return type.length > 0 || type.oid === textOid ? { column: keyColumns[0], type } : undefined
  }

  /** Returns the type of the table's first key column, if the fragments finish groups that have it as a key. */
  #groupedKeyType(table: Table): Type | undefined {
    const first = this.#split.kind === 'Aggregate' ? this.#firstKey(table) : undefined
    const isKey = (e: Expr): boolean =>
      e.type === table.entry.columns[first!.column - 1]?.type && isColumn(table.rel, this.#trial, e, first!.column)
    return first !== undefined && this.#split.query.groupBy.some(isKey) ? first.type : undefined
  }

  #builder(): PlanBuilder {
    const { context, tables, rows } = this.#scope.builder
    const builder = new PlanBuilder(context, tables, rows)
    builder.distributes = false
    return builder
  }

  #estimate(query: Query, given: readonly FragmentInput[], readsLocally: boolean) {
    const builder = this.#builder()
    const inputs = new FragmentInputs(query, given)
    builder.fragmentInputs = inputs
    builder.readsLocally = readsLocally
    if (query === this.#split.query && this.#split.kind === 'Partial Aggregate') builder.partialQueries.add(query)
    const { operator } = planQuery(builder, query, undefined)
    const width = query.targets.reduce((sum, { expr }) => sum + RowWidths.guess(typeOf(this.#scope, expr.type)), 0)
    const setCost = Math.max(
      0,
      ...builder.subplans.map(({ plan, isSet }) => (isSet ? planEstimate(plan, { subplans: [] }).cost : 0)),
    )
    return { ...planEstimate(operator, builder), setCost, width, inputs, operator }
  }

  #holds(nodes: readonly number[], tables: readonly RelationDescriptor[]): boolean {
    return this.#holdsSpans(
      nodes,
      tables.flatMap(({ storage }) => (storage === 0 ? [] : [storageSpan(storage)])),
    )
  }

  #holdsSpans(nodes: readonly number[], spans: Share['spans']): boolean {
    const parts = spans.flatMap((span) => this.#hosts.replicasOver(span))
    return parts.every((part) => nodes.every((node) => part.nodes.includes(node)))
  }

  #roundTripCost(shares: readonly Share[]): number {
    return 100 * Math.max(...shares.map(({ node }) => this.#hosts.roundTripMs(node) ?? 1))
  }

  #shipping(rows: number, width: number, from: readonly Share[]): number {
    const rounds = (rows * width) / from.length / pullBytes
    return rows * (shippedRowCost + width * encodedByteCost) + rounds * this.#roundTripCost(from)
  }

  /** The cost of sending all stored rows of a table once. */
  #tableShipping({ oid, storage }: RelationDescriptor): number {
    const rows = relationRows(this.#scope, oid)
    const analyzed = this.#scope.builder.context.names.catalog.statistics(oid)
    const stored = storage === 0 ? 0 : this.#hosts.estimate(storageSpan(storage)).bytes
    // Rows travel as tuples, whose size ANALYZE measures. Column blocks are smaller.
    const bytes = analyzed?.rows ? (rows * analyzed.bytes) / analyzed.rows : stored * tupleBytesPerStoredByte
    return rows * rowCost + bytes * shippedByteCost
  }
}

/** Returns the oid of the table whose rows the plan loops over. */
function outermostTable(operator: Operator | undefined): number | undefined {
  if (operator instanceof TableScan) return operator.options.access.descriptor.oid
  return operator && outermostTable(operator.inputs()[0])
}

function tableOf(rel: Rel, entries: readonly TableEntry[]): Table {
  const { scope } = rel
  const entry = scope.entry(rel.entry) as TableEntry
  const descriptor = scope.builder.context.names.catalog.relationOf(entry.relation)
  const stored = membersOf(scope, rel.entry)?.map(({ access }) => access.descriptor) ?? [descriptor]
  const rows = stored.reduce((sum, { oid }) => sum + relationRows(scope, oid), 0)
  // An entry that stands in two places cannot be given a share in one of them.
  const position = entries.indexOf(entry) === entries.lastIndexOf(entry) ? entries.indexOf(entry) : -1
  return { rel, entry, position, descriptor, storages: stored.map(({ storage }) => storage), rows }
}
