/** Makes the access paths of a live query record their reads, whatever table method, index or partition serves them. */
import { knobs, probe } from '../../../base/index.ts'
import { forEachChild } from '../../bind/scope.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { supports } from '../../catalog/table-traits.ts'
import type { Operator } from '../../execute/execution.ts'
import type { JoinKey, JoinType } from '../../execute/join/join.ts'
import { rowOrder } from '../../execute/operators/sort-order.ts'
import type { ScannedTable, ScanSite } from '../../execute/reads/read-predicate.ts'
import {
  type Argument,
  RecordedKeys,
  RecordedScan,
  type Recording,
  recordOpening,
} from '../../execute/reads/recorded-scan.ts'
import { BatchedScan } from '../../execute/scan/batched-scan.ts'
import { xmaxColumn, xminColumn } from '../../execute/version-columns.ts'
import type { Expr } from '../../query.ts'
import { planEstimate } from '../cost/plan-estimates.ts'
import { orderedType } from '../expressions/collation.ts'
import type { Item } from '../joins/join-order.ts'
import { type Condition, type EquiKey, type Rel, subset } from '../joins/rel.ts'
import { built, type Order } from '../paths/access-path.ts'
import { asStored, bare } from '../paths/key-bounds.ts'
import { membersOf } from '../paths/members.ts'
import type { PlanScope } from '../scope.ts'
import { requireFollowed } from './followed-sources.ts'
import { columnOperand, ScanPredicate, storedColumn } from './scan-predicate.ts'

const recordings = new WeakMap<Operator, PlannedRecording>()
const serials = new WeakMap<object, number>()
let lastSerial = 0

function serialOf(object: object): number {
  if (!serials.has(object)) serials.set(object, ++lastSerial)
  return serials.get(object)!
}

export function withRecording(rel: Rel, table: RelationDescriptor, paths: Item['paths']): Item['paths'] {
  const { builder } = rel.scope
  if (builder.context.reads === undefined) return paths
  const tables = membersOf(rel.scope, rel.entry)?.map(
    ({ access, numbers }): ScannedTable => ({
      descriptor: access.descriptor,
      positions: numbers && table.columns.map(({ number }) => numbers.indexOf(number)),
    }),
  ) ?? [{ descriptor: table, positions: undefined }]
  for (const { descriptor } of tables) requireFollowed(builder.context, descriptor)
  if (!supports(table, 'changeFeed')) return paths
  return (available, conditions, order) =>
    paths(available, conditions, order).map((path) => ({
      ...path,
      build() {
        const scan = built(path)
        const known = new Set([...available, rel])
        const applied = [...conditions.filter((c) => subset(c.rels, known)), ...rel.laterConditions]
        return new PlannedRecording(rel, table, tables, applied, path.ordered ? order : undefined).attach(scan)
      },
    }))
}

class PlannedRecording implements Recording {
  readonly rel: Rel
  readonly predicate: ScanPredicate
  readonly args: Argument[]
  readonly #table: RelationDescriptor
  readonly #tables: readonly ScannedTable[]
  /** An index may test or order these without loading them. */
  readonly #columns = new Set<number>()
  readonly #sortColumns: number[] = []
  readonly #sortsAfter: ScanSite['sortsAfter']
  #site: ScanSite | undefined

  constructor(
    rel: Rel,
    table: RelationDescriptor,
    tables: readonly ScannedTable[],
    conditions: readonly Condition[],
    order: Order | undefined,
  ) {
    this.rel = rel
    this.#table = table
    this.#tables = tables
    this.predicate = new ScanPredicate(rel, rel.scope.builder.tableAccess(table.oid).types, conditions)
    this.args = this.predicate.args
    for (const { scope, expr } of conditions) this.#addColumns(asStored(rel, scope, expr))
    this.#sortsAfter = order && this.#orderBy(order)
  }

  /** Read it only at run time, when the plan has all its registers. */
  get site(): ScanSite {
    if (this.#site !== undefined) return this.#site
    const { scope, entry } = this.rel
    const source = scope.source(entry)
    const all = new Set([...this.#columns, ...(source.kind === 'registers' ? source.byColumn.keys() : [])])
    const isWhole = all.has(0) || all.has(xminColumn) || all.has(xmaxColumn)
    const columns = isWhole ? undefined : [...all].filter((column) => column > 0).sort((a, b) => a - b)
    const { enumVersion } = scope.builder.context.names.catalog
    const definitions = [enumVersion ?? this.#table, this.#table, ...this.#tables.map(({ descriptor }) => descriptor)]
    const { terms } = this.predicate
    return (this.#site = {
      plan: scope.builder,
      tables: this.#tables,
      columns,
      id: `${definitions.map(serialOf)} ${columns}`,
      predicate: terms.length === 1 ? terms[0] : { kind: 'and', terms },
      sortsAfter: this.#sortsAfter,
    })
  }

  attach(scan: Operator): Operator {
    const { scope, entry } = this.rel
    const sortKey = this.#sortColumns.map((column) => scope.register(entry, column))
    // An operator above the scan would keep aggregates and joins from reading it in batches.
    const isDirect = scan instanceof BatchedScan && sortKey.length === 0 && !this.args.some((arg) => arg.suspends)
    if (isDirect) scan.onOpen = (x) => recordOpening(x, this, [])
    const operator = isDirect ? scan : new RecordedScan(scan, this, sortKey)
    recordings.set(operator, this)
    return operator
  }

  #addColumns(expr: Expr): void {
    if (expr.kind === 'var' && expr.entry === 0) this.#columns.add(expr.column)
    forEachChild(expr, (child) => this.#addColumns(child))
  }

  #orderBy({ scope, keys }: Order): ScanSite['sortsAfter'] {
    const columns = this.#sortColumns
    for (const [i, { expr }] of keys.entries()) {
      this.#addColumns(asStored(this.rel, scope, expr))
      const column = storedColumn(this.rel, scope, expr)
      if (column !== undefined && columns.length === i) columns.push(column)
    }
    const sortKeys = columns.map((_, i) => ({
      ...keys[i],
      type: orderedType(scope, keys[i].expr),
      register: 0,
      text: '',
    }))
    const compare = rowOrder(sortKeys, [...columns.keys()])
    return (row, last) =>
      compare(
        columns.map((column) => row[column - 1]),
        last,
      ) > 0
  }
}

function recordingsUnder(operator: Operator): PlannedRecording[] {
  const own = recordings.get(operator)
  return own === undefined ? operator.inputs().flatMap(recordingsUnder) : [own]
}

/** The sides of a join, 0 for left and 1 for right, whose unmatched rows do not affect its result. */
const matchedSides: Record<JoinType, readonly number[]> = {
  inner: [0, 1],
  semi: [0, 1],
  left: [1],
  anti: [1],
  right: [0],
  full: [],
}

/**
 * Sideways information passing: restricts the predicate of one side of a hash join to the keys of the other. Only one side
 * may be restricted, or two new rows that match each other would both be missed. Returns the join's inputs.
 */
export function withRecordedKeys(
  type: JoinType,
  inputs: readonly Operator[],
  equalities: readonly EquiKey[],
  keys: readonly JoinKey[],
): readonly Operator[] {
  const rowsOf = (side: number): number => planEstimate(inputs[side], { subplans: [] }).rows
  for (const side of matchedSides[type].toSorted((a, b) => rowsOf(b) - rowsOf(a))) {
    const [own, other] = side === 0 ? (['left', 'right'] as const) : (['right', 'left'] as const)
    const isSelective = recordingsUnder(inputs[1 - side]).some(({ predicate }) => predicate.terms.length > 0)
    if (!isSelective || rowsOf(1 - side) > knobs.maxLiveReadKeys) continue
    for (const [i, { [own]: key, [other]: source }] of keys.entries()) {
      const found = columnUnder(inputs[side], equalities[i].condition.scope, equalities[i][own])
      if (found === undefined || source.register === undefined || key.type.fold !== undefined) continue
      probe('liveJoinKeys')
      const collector = new RecordedKeys(inputs[1 - side], source.register, source.type)
      const arg = found.predicate.args.push({ suspends: false, eval: (x) => x.session.reads!.keysOf(collector) }) - 1
      found.predicate.terms.push({ kind: 'equal', operand: columnOperand(found.column, key.type), arg })
      return inputs.with(1 - side, collector)
    }
  }
  return inputs
}

function columnUnder(
  input: Operator,
  scope: PlanScope,
  expr: Expr,
): { predicate: ScanPredicate; column: number } | undefined {
  for (const { rel, predicate } of recordingsUnder(input)) {
    const column = storedColumn(rel, scope, bare(expr))
    if (column !== undefined) return { predicate, column }
  }
  return undefined
}
