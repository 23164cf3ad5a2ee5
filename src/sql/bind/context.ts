/**
 * What binding a statement needs to know, and what it finds out: parameter types and the objects it depends on.
 */

import type { DbError } from '../../base/index.ts'
import type { LocaleVersions } from '../../io/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { FunctionDescriptor, RelationDescriptor } from '../catalog/descriptors.ts'
import { isOutdated } from '../catalog/locale-stamps.ts'
import type { NameScope } from '../catalog/names.ts'
import { checkSyntax } from '../parse/check-syntax.ts'
import { characterPosition, type Node } from '../parse/parser.ts'
import type { FragmentHosts, SqlCluster } from '../ports/cluster.ts'
import type { Expr } from '../query.ts'
import { unknownOid } from '../types/oids.ts'
import type { Type, TypeContext, Value } from '../types/type.ts'

export interface ParameterField {
  readonly name: string
  readonly type: number
  readonly typmod: number
  readonly collation?: number | undefined
}

/** The values of plpgsql.variable_conflict. */
export const variableConflicts = ['error', 'use_variable', 'use_column'] as const
export type VariableConflict = (typeof variableConflicts)[number]

/** Parameter types: given ones stay, others are settled by their first use. */
export class ParameterTypes {
  readonly oids: number[] = []
  /** Parameters may be added by use ($3 makes three), unless the statement has none at all. */
  readonly allowed: boolean
  /** Names of a function's arguments and variables, resolved like columns after all else; later ones hide earlier ones. */
  readonly names: readonly string[]
  /** The fields of a parameter that is a record, by its number. */
  readonly fields: ((number: number) => readonly ParameterField[]) | undefined
  readonly conflict: VariableConflict
  /** The PL/pgSQL routine, whose name qualifies its arguments. */
  routine: FunctionDescriptor | undefined
  /** Returns the collation of a function's parameter or variable, if it is not that of its type. */
  collationOf: ((number: number) => number | undefined) | undefined
  /** Set while a plan is made for an execution (plan/parameter-values.ts). */
  values: readonly Value[] | undefined

  constructor(
    given: readonly number[],
    allowed = true,
    names: readonly string[] = [],
    fields?: (number: number) => readonly ParameterField[],
    conflict: VariableConflict = 'use_column',
  ) {
    this.oids.push(...given.map((oid) => (oid === 0 ? unknownOid : oid)))
    this.allowed = allowed
    this.names = names
    this.fields = fields
    this.conflict = conflict
  }

  /** Whether they are a routine's arguments and variables, not a client's parameters. */
  get areVariables(): boolean {
    return this.collationOf !== undefined
  }

  withCollations(collationOf: (number: number) => number | undefined): this {
    this.collationOf = collationOf
    return this
  }

  use(number: number): number {
    while (this.oids.length < number) this.oids.push(unknownOid)
    return this.oids[number - 1]
  }

  settle(number: number, type: number): void {
    this.oids[number - 1] = type
  }
}

/** A transition table by the name that a trigger's REFERENCING gives it: the rows have the relation's columns. */
export interface TransitionName {
  readonly name: string
  readonly relation: number
}

/** A name that the binder resolved to a relation or a user's type. */
export interface NameDependency {
  readonly schema: string | undefined
  readonly name: string
  readonly oid: number
  readonly isType?: boolean
}

export interface BindContext {
  /** The query has moved to a worker thread, where it may call users' routines. */
  readonly isMoved?: boolean | undefined
  /** Set if plans serve a live query. Returns the read set of the run that is using this context's `types`. */
  readonly reads?: ((types: TypeContext) => ReadNotes) | undefined
  /** A rule or a function body will store the statement, and stored-statement.ts completes it. */
  readonly isStored?: boolean
  /** CREATE FUNCTION is checking a stored body. The index of an upsert may be created later. */
  readonly skipsArbiters?: boolean
  /** For comparisons that the system derives, such as those of an index: users' operators must not replace them. */
  readonly ignoresUserOperators?: boolean
  readonly names: NameScope
  readonly types: TypeContext
  readonly text: string
  readonly parameters: ParameterTypes
  /** A cached statement is valid while these names resolve to the same objects. */
  readonly dependencies: NameDependency[]
  notice(message: string, severity?: string): void
  /** In a trigger's function. */
  readonly transitions?: readonly TransitionName[]
  /** Absent: no index counts as outdated. */
  readonly localeVersions?: LocaleVersions
  /** In a cluster: the commit that a table's definition is known as of. */
  readonly fenceOf?: (table: number) => number
  /** Whether an index lacks entries of the transaction's snapshot, so that no plan may read it. */
  readonly isNewerThanSnapshot?: (index: RelationDescriptor) => boolean
  /** The snapshot's catalog, if it has the table's rows in a storage that has been replaced since. */
  readonly beforeRebuild?: (table: number) => Catalog | undefined
  /** Absent: no batches, no way disabled. */
  readonly planning?: PlanSettings
  /** The bytes that the node's sessions may hold together. */
  readonly nodeMemory?: number
  /** The table to which a subscription applies rows. Its privileges, policies, rules and NOT VALID checks are skipped. */
  readonly replicated?: number
  /** DDL reads all rows, without privileges or policies. The plan does not rely on constraints, which may be unproven. */
  readonly validates?: true
  readonly cluster?: SqlCluster
  readonly hosts?: FragmentHosts
}

/** Ways to run a query that enable_… turns off; a way that is off is still taken when there is no other. */
export const planWays = ['seqscan', 'indexscan', 'nestloop', 'hashjoin', 'mergejoin', 'sort', 'hashagg'] as const
export type PlanWay = (typeof planWays)[number]

export const distributionModes = ['auto', 'off', 'on', 'broadcast', 'shuffle'] as const

/** Settings that the planner reads. */
export interface PlanSettings {
  /** lattice.compile_threshold. */
  readonly compileThreshold: number
  /** lattice.batch_rows. */
  readonly batchRows: number
  /** lattice.distributed_execution. */
  readonly distribution: (typeof distributionModes)[number]
  /** max_parallel_workers_per_gather is not 0. */
  readonly parallel: boolean
  /** lattice.adaptive_join_rows. */
  readonly adaptiveJoinRows: number
  /** work_mem, in bytes. */
  readonly workMemory: number
  /** The same for a hash table. */
  readonly hashMemory: number
  readonly disabled: ReadonlySet<PlanWay>
  /** What is written comes from elsewhere: triggers have been called there. */
  readonly replica: boolean
  /** False: what a policy would hide rows of is refused. */
  readonly rowSecurity: boolean
  /** standard_conforming_strings is off. */
  readonly hasEscapes?: boolean
  /** lattice.consistency is `one`: other peers serve the rows that a stream table lacks. */
  readonly peerFallback: boolean
}

/** Raises what the statement's text position is known for; `at` is the parser's byte offset. */
export function errorAt(context: BindContext, at: number | undefined, error: DbError): DbError {
  if (at !== undefined && at >= 0 && error.position === undefined && context.text !== '') {
    error.position = characterPosition(context.text, at)
  }
  return error
}

/** Throws feature_not_supported for any part of a statement that the binder would not read. */
export function requireSupported(context: BindContext, statement: Node): void {
  const { catalog } = context.names
  checkSyntax(statement, catalog.database(catalog.databaseOid)?.name, context.text)
}

/** Where bound expressions begin in the text. Beside them: what an expression means does not depend on it. */
const places = new WeakMap<Expr, number>()

export function notePlace(expr: Expr, at: number): void {
  places.set(expr, at)
}

export function placeOf(expr: Expr | undefined): number | undefined {
  if (expr === undefined) return undefined
  return expr.kind === 'const' ? expr.at : places.get(expr)
}

/** Whether a plan must not rely on an index or a partitioning, because this node might compute other keys. */
export function hasOutdatedKeys({ names, localeVersions }: BindContext, relation: RelationDescriptor): boolean {
  return localeVersions !== undefined && isOutdated(names.catalog, relation, localeVersions)
}

export function typeOf(context: BindContext, oid: number): Type {
  return context.types.types.type(oid)
}

/** The part of a live query's read set that is not rows (execute/reads/read-recorder.ts). */
export interface ReadNotes {
  readsClock: boolean
  readsCatalog: boolean
  refuse(error: DbError): never
}
