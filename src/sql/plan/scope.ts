/**
 * Planning state of one query instance: which register each column lives in, and what expressions are already computed.
 *
 * A view planned twice has two of these; the bound query they share is never changed.
 */

import { knobs } from '../../base/index.ts'
import { functionRow } from '../bind/calls.ts'
import type { BindContext, PlanWay } from '../bind/context.ts'
import { spend } from '../bind/effort.ts'
import { exprKey, rowKey, rowPresence, someChild } from '../bind/scope.ts'
import type { Rights } from '../catalog/privileges.ts'
import type { Eval, Execution, Operator } from '../execute/execution.ts'
import type { PlannedCalls } from '../execute/operators/movable.ts'
import type { TableAccess, Tables } from '../execute/tables.ts'
import type { Entry, Expansion, Expr, Query, Var } from '../query.ts'
import { isReadable } from '../types/container/record.ts'
import { boolOid, byteaOid, oidOid, xidOid } from '../types/oids.ts'
import type { Type } from '../types/type.ts'
import { isCorrelated } from './correlation.ts'
import { ObservedRows, type RowEstimator } from './cost/observed-rows.ts'
import { RowWidths } from './cost/row-widths.ts'
import type { FragmentInputs } from './distributed/fragment-inputs.ts'
import type { Node } from './expressions/compile.ts'
import type { Assumption } from './parameter-values.ts'
import type { PartitionReach } from './partition-reach.ts'

/**
 * As long as the objects that the statement names are the same; while nothing at all has changed in the catalog, since it
 * holds names of objects or calls functions that look at them; not at all.
 */
export type Reuse = 'always' | 'same-catalog' | 'never'

/** PostgreSQL's disable_cost. */
const disabledCost = 1e10

/** Types of the columns that no table declares, by attribute number. */
const pseudoTypes: Readonly<Record<number, number>> = {
  [-2]: xidOid,
  [-4]: xidOid,
  [-6]: oidOid,
  [rowPresence]: boolOid,
  [rowKey]: byteaOid,
}

const noBodies: ReadonlyMap<string, Query> = new Map()

/** The indirection through which a shared plan reaches the session that runs it. */
export interface PlanBorrower {
  session: object
  readonly source: { readonly tables: Tables }
}

/** One plan under construction: registers are numbered across all its queries. */
export class PlanBuilder {
  readonly context: BindContext
  borrower: PlanBorrower | undefined
  registers = 0
  /** Sub-plans to forget the state of when an execution starts. */
  readonly resets: ((x: Execution) => void)[] = []
  /** Sub-plans for EXPLAIN. `isSet` marks a subquery of many rows that runs once. */
  readonly subplans: { readonly name: string; readonly plan: Operator; readonly isSet?: boolean }[] = []
  /** How long the plan may be used again. */
  reuse: Reuse = 'always'
  /** A distributed plan follows the placement of replicas, so it is made again after this monotonic time. */
  expiresMicros = Number.POSITIVE_INFINITY
  /** What the plan assumes about its parameters, with the outcome for the values that it was made with. */
  readonly assumptions = new Map<string, Assumption & { readonly outcome: unknown }>()
  /** The planner asked for the parameters' values, and they were not known. */
  lacksValues = false
  /** The plan serves all values of its parameters, and assumes only settings. */
  isGeneric = false
  /** The plan's expressions run only as part of it, and it is made again as `reuse` says. Others keep single expressions. */
  runsWhole = false
  /** A row that has changed while its lock was waited for makes the plan start over. */
  reruns = false
  /** The plan locks rows, so one whose primary key has changed makes it start over. */
  locksRows = false
  /** Its writers copy a table's rows to a new storage, which is no change to publish. */
  copiesRows = false
  /** It has FOR UPDATE or a weaker such clause. */
  hasLockingClause = false
  /** Describes a row-security policy or a view's filter that reads other rows, such as memberships. They must be the present ones. */
  policyReadsRows: string | undefined
  /** Something that the plan writes to has triggers that ask for transition tables. */
  keepsTransitions = false
  /** Counts what was planned that may differ while the registers are the same: volatile calls, locks, common tables that start anew. */
  unsteady = 0
  /** Counts the compiled expressions whose values may change with the session's epoch. */
  sessionReads = 0
  /** The plan calls a volatile function, whose effects may outlast a rollback. */
  callsVolatile = false
  /** In a cluster: it calls a volatile function that does more than generate a value. */
  hasEffects = false
  callsNextval = false
  callsCurrval = false
  callsVolatileRoutine = false
  /** Counts the calls that a dry run may make ahead of their row. */
  drawSites = 0
  /** Names a built-in function that it calls, and that a failover must not repeat. */
  unrepeatableCall: string | undefined
  readonly calls: PlannedCalls = { routines: 0, inlined: 0, effects: 0 }
  /** In a live query, by condition: called for each row that fails it. */
  rejections: Map<object, (x: Execution) => void> | undefined
  /** One for each scan of a partitioned table, and for each write that routes rows. */
  readonly partitionReaches: PartitionReach[] = []
  /** For EXPLAIN. */
  widths: RowWidths | undefined
  /** Tables of at least so many rows are read in batches where their conditions allow it. */
  readonly batchRows: number
  /** What a sort or a hash table holds before it goes to disk. Bytes. */
  readonly workMemory: number

  observed = new ObservedRows(undefined)
  /** The plan has effects, so each FROM without any may start again by itself (cost/restartable-from.ts). */
  restartsJoins = false
  /** Whether SELECTs may be distributed, and whether one is. */
  distributes = false
  isDistributed = false
  /** It plans a whole query for a gateway in another region. */
  isRemoteQuery = false
  expansions: readonly Expansion[] | undefined
  /** This node has replicas of all tables, so reads are priced as on a standalone node. */
  readsLocally = false
  /** Set in the plan of a fragment. */
  fragmentInputs: FragmentInputs | undefined
  /** Queries whose aggregates return their states, for a gateway to merge. */
  readonly partialQueries = new Set<Query>()
  /** The bodies of the table functions that may be inlined, by signature. The plan's locks cover their tables. */
  functionBodies: ReadonlyMap<string, Query> = noBodies
  /** While one of two plans is made: the fraction of rows that each late range keeps (cost/late-ranges.ts). */
  assumedRanges: ReadonlyMap<string, number> | undefined
  /** Counts the subqueries that were costed with join conditions or an order. */
  subqueryVariants = 0

  readonly tables: Tables
  readonly rows: RowEstimator
  /** The execution that runs the plan now, for code that is not handed it (aggregates' functions). */
  running: Execution | undefined
  readonly #registerTypes = new Map<number, Type>()
  readonly #recorders: Set<number>[] = []

  constructor(context: BindContext, tables: Tables, rows: RowEstimator, explained = false) {
    this.context = context
    this.tables = tables
    this.rows = rows
    this.widths = explained ? new RowWidths() : undefined
    this.batchRows = context.planning?.batchRows ?? Number.POSITIVE_INFINITY
    this.workMemory = context.planning?.workMemory ?? Number.POSITIVE_INFINITY
  }

  /** Returns a builder for a part of the same statement, whose scopes may have parents in this one. */
  forSameStatement(): PlanBuilder {
    const { context, tables, rows, runsWhole, isGeneric, functionBodies, hasLockingClause } = this
    const builder = new PlanBuilder(context, tables, rows)
    builder.#problems = this.#problems
    return Object.assign(builder, { runsWhole, isGeneric, functionBodies, hasLockingClause })
  }

  /** The plan, or one within it, is made: its nodes are told which registers are read. */
  complete(operator: Operator, outputs: readonly number[]): void {
    this.widths?.watch(operator)
    operator.require(new Set(outputs))
  }

  /** Each row of the plan may take long: the clock is looked at after so many, a power of two. */
  slowDown(rows: number): void {
    if (rows >= this.pace) return
    if (this.pace === knobs.rowsPerClockCheck)
      this.resets.push((x) => {
        x.slowDown(this.pace)
      })
    this.pace = rows
  }
  pace = knobs.rowsPerClockCheck

  /** Whether the finished plan has calls or locks whose order a user can see. Operators then read no rows ahead. */
  readonly isOrderVisible = (): boolean =>
    this.calls.effects > 0 || this.callsVolatileRoutine || this.callsNextval || this.hasLockingClause

  get clustered(): boolean {
    return this.context.fenceOf !== undefined
  }

  disabled(way: PlanWay): boolean {
    return this.context.planning?.disabled.has(way) ?? false
  }

  /** What a way costs besides: so much when it is disabled that any other is taken. */
  penalty(way: PlanWay): number {
    return this.disabled(way) ? disabledCost : 0
  }

  #problems = 0

  nextProblem(): number {
    return this.#problems++
  }

  /** A new register; of known type so that sorts can put its rows on disk. */
  allocate(type?: Type): number {
    const register = this.registers++
    if (type !== undefined) this.noteType(register, type)
    return register
  }

  /** Runs `make` and adds to `uses` every register that expressions compiled meanwhile read. */
  recording<T>(uses: Set<number>, make: () => T): T {
    this.#recorders.push(uses)
    try {
      return make()
    } finally {
      this.#recorders.pop()
    }
  }

  /** The type of the values in a register, when it is known: rows of known types can be spilled to disk. */
  typeOfRegister(register: number): Type | undefined {
    return this.#registerTypes.get(register)
  }

  noteType(register: number, type: Type): void {
    if (isReadable(type)) this.#registerTypes.set(register, type)
  }

  noteUses(uses: ReadonlySet<number>): void {
    spend(this.#recorders.length * uses.size)
    for (const recorder of this.#recorders) for (const u of uses) recorder.add(u)
  }

  tableAccess(oid: number): TableAccess {
    const { catalog } = this.context.names
    return this.tables.access(catalog, catalog.relationOf(oid))
  }

  /** Rows of a table by the store's own estimate, undefined when it cannot say. */
  tableRows(oid: number): number | undefined {
    return this.observed.tableRows(oid, this.rows)
  }
}

/** Where an entry's columns come from. */
export type Source =
  | { readonly kind: 'registers'; readonly byColumn: Map<number, number> }
  | { readonly kind: 'inlined'; readonly scope: PlanScope; readonly exprs: readonly Expr[] }

export interface SublinkCode {
  readonly shape?: Node['shape']
  readonly eval: Eval
  readonly uses: ReadonlySet<number>
}

export class PlanScope {
  readonly builder: PlanBuilder
  /** The query before normalization. Privileges and constant errors follow this form. */
  readonly written: Query
  /** Changes only while it is normalized (normalize/normalize.ts). */
  query: Query
  readonly parent: PlanScope | undefined
  readonly sources: (Source | undefined)[]
  /** Expressions that are in a register already (grouped, aggregated, windowed, sorted by), by exprKey. */
  substitutions: Map<string, number> = new Map()
  /** Sub-queries in its expressions that are planned already. */
  readonly sublinks = new Map<Expr, SublinkCode>()
  /** Those that several columns are assigned from, by their source: the code of each column. */
  readonly assignments = new Map<number, readonly SublinkCode[]>()
  /** How each common table is planned, by its position in the query. */
  readonly commonTables: CommonPlan[] = []
  /** The register that counts the runs of a correlated query with CTEs. */
  runCounter: number | undefined
  /** Registers of EXCLUDED and other special entries are set by their operators. */
  readonly caseRegisters: number[] = []

  /** The join problem its relations take part in; opened sub-queries share their outer one's. */
  readonly problem: number
  /** Whose rights count for what the query reads: in a view its owner's. */
  readonly reader: Rights
  /** What policies ask of the rows that the query reads, beside its own conditions. */
  readonly policies: Expr[] = []
  /** In the body of an inlined function: its arguments, and the functions that are being inlined. */
  inlined: { readonly args: readonly Node[]; readonly functions: readonly number[] } | undefined
  /** In an UPDATE or DELETE: its target, and the columns that go from there to the writer unread. */
  carried: { readonly entry: number; readonly columns: () => readonly number[]; isUnread?: boolean } | undefined
  /** Above a Gather of partial aggregates: the register of each one's state, by exprKey. */
  partialStates: ReadonlyMap<string, number> | undefined
  /** In a merged subquery: returns sets of outputs. Its parent rejects a row that is NULL in all of a set. */
  nonNullOutputs: (() => readonly (readonly Expr[])[]) | undefined

  constructor(
    builder: PlanBuilder,
    query: Query,
    parent: PlanScope | undefined,
    problem?: number,
    reader: Rights = parent?.reader ?? builder.context.names.rights,
  ) {
    spend(50)
    this.reader = reader
    this.problem = problem ?? builder.nextProblem()
    this.builder = builder
    this.written = this.query = query
    this.parent = parent
    this.sources = new Array(query.entries.length).fill(undefined)
  }

  /** Whether the query whose relations are joined refers to others around it: it runs again for each of their rows. */
  get correlated(): boolean {
    if (this.parent?.problem === this.problem) return this.parent.correlated
    this.#correlated ??= isCorrelated(this.parent, this.query)
    return this.#correlated
  }
  #correlated: boolean | undefined

  outer(up: number): PlanScope {
    let scope: PlanScope = this
    for (let i = 0; i < up; i++) scope = scope.parent!
    return scope
  }

  entry(index: number): Entry {
    return this.query.entries[index]
  }

  /** The register of a column of an entry that is not inlined; allocated at first use. */
  register(entry: number, column: number): number {
    const source = this.source(entry)
    if (source.kind === 'inlined') throw new Error('an inlined entry has no registers')
    let register = source.byColumn.get(column)
    if (register === undefined) {
      register = this.builder.allocate()
      source.byColumn.set(column, register)
      const type = column > 0 ? this.entry(entry).columns[column - 1]?.type : pseudoTypes[column]
      if (type !== undefined) this.builder.noteType(register, this.builder.context.types.types.type(type))
      if (this.builder.widths !== undefined) this.#noteWidth(this.builder.widths, entry, column, register)
    }
    return register
  }

  #noteWidth(widths: RowWidths, index: number, column: number, register: number): void {
    const entry = this.entry(index)
    if (column <= 0) widths.set(register, column === rowKey ? 6 : 0)
    else if (entry.kind === 'relation') {
      const { types, names } = this.builder.context
      const average = names.catalog.statistics(entry.relation)?.columns[column]?.averageWidth
      if (average !== undefined && types.types.type(entry.columns[column - 1].type).length < 0)
        widths.set(register, average)
    }
  }

  source(entry: number): Source {
    let source = this.sources[entry]
    if (source === undefined) {
      source = { kind: 'registers', byColumn: new Map() }
      this.sources[entry] = source
    }
    return source
  }

  /** Returns a column of this query that stands for an expression of another scope, which is evaluated there. */
  borrow(scope: PlanScope, expr: Expr): Var {
    const entry = this.sources.push({ kind: 'inlined', scope, exprs: [expr] }) - 1
    return { kind: 'var', up: 0, entry, column: 1, type: expr.type, typmod: expr.typmod }
  }

  /** Whether evaluating it twice may give different values, or has effects. */
  isVolatile(expr: Expr): boolean {
    if (expr.kind === 'nextval') return true
    const func =
      expr.kind === 'sublink'
        ? expr.funcs?.[0]
        : 'operator' in expr || expr.kind === 'func' || expr.kind === 'srf'
          ? expr.func
          : undefined
    if (func !== undefined && functionRow(this.builder.context, func)?.volatility === 'v') return true
    return someChild(expr, (e) => this.isVolatile(e))
  }

  substitute(expr: Expr, register: number): void {
    this.substitutions.set(exprKey(expr), register)
  }
}

/** Whether something within `scope` uses any of the levels out from there: 1 is the scope itself. */
export function refersOut(scope: PlanScope | undefined, uses: (level: number) => boolean): boolean {
  let level = 1
  for (let s = scope; s !== undefined; s = s.parent) if (uses(level++)) return true
  return false
}

export interface CommonPlan {
  readonly name: string
  /** The query itself, when each reference may plan it for itself. */
  readonly inline: Query | undefined
  /** An operator that delivers the common table's rows; `register` gives a column's register or -1, when it is opened. */
  scan(scope: PlanScope, byColumn: ReadonlyMap<number, number>, alias: string): Operator
}
