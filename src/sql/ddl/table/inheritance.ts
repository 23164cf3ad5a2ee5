/**
 * INHERITS: what a new table takes over from those that it inherits from, INHERIT and NO INHERIT of those that are there,
 * and how a change of a table reaches those that inherit from it.
 *
 * A column or CHECK constraint belongs to a table for two reasons: it was declared there, or some of its parents have it.
 * It goes when neither is left.
 *
 * Not here: partitions (partitions.ts), reading and changing rows (plan/paths/members.ts).
 */

import { DbError, type Step } from '../../../base/index.ts'
import { accessShare, shareUpdateExclusive } from '../../../transaction/index.ts'
import { exprKey } from '../../bind/scope.ts'
import { formatType } from '../../bind/type-name.ts'
import { collationName, defaultCollation, sameOrder } from '../../catalog/collations.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import type { Column, Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { declaredType } from '../../catalog/index-traits.ts'
import {
  columnParents,
  constraintParents,
  inheritableCheck,
  liveColumn,
  renumbered,
  withHeirs,
} from '../../catalog/inheritance.ts'
import { passesOnNotNull, rejectsNull } from '../../catalog/not-null.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import { requireTypeUsage } from '../access/privileges.ts'
import { contextOf, type DdlContext, lockRelation, openRelation } from '../context.ts'
import { refuseRowTransitions } from '../routine/triggers.ts'
import { refuseDerived } from './alter-constraint.ts'
import { saved } from './constraints.ts'
import { requireSameGeneration } from './generated-columns.ts'
import { lockLevelOf } from './lock-levels.ts'
import { copiedNotNull } from './not-null.ts'
import { withLocality } from './not-null-locality.ts'
import { checkRows } from './validate-constraint.ts'

type Running<T = void> = Generator<Step, T, void>

const mismatch = (message: string, detail?: string) => new DbError('datatype_mismatch', message, { detail })
const invalid = (message: string, hint?: string) => new DbError('invalid_column_definition', message, { hint })

function typeText(session: DdlContext, c: Column): string {
  return formatType(contextOf(session), c.type, c.typmod)
}

function sameType(a: Column, b: Column): boolean {
  return a.type === b.type && a.typmod === b.typmod
}

function requireMergeableCollation({ catalog }: DdlContext, a: Column, b: Column, subject: string): void {
  if (sameOrder(a.collation, b.collation)) return
  throw new DbError('collation_mismatch', `${subject} "${a.name}" has a collation conflict`, {
    detail: `"${collationName(catalog, a.collation || defaultCollation)}" versus "${collationName(catalog, b.collation || defaultCollation)}"`,
  })
}

export function requireParentCollation(child: RelationDescriptor, own: Column, parents: Column): void {
  if (sameOrder(own.collation, parents.collation)) return
  throw new DbError(
    'collation_mismatch',
    `child table "${child.name}" has different collation for column "${own.name}"`,
  )
}

export function requireParentNotNull(child: RelationDescriptor, own: Column, parents: Column): void {
  if (!passesOnNotNull(parents)) return
  if (!rejectsNull(own)) throw mismatch(`column "${own.name}" in child table must be marked NOT NULL`)
  const conflict = !passesOnNotNull(own) ? 'non-inherited' : parents.notNull && !own.notNull ? 'NOT VALID' : undefined
  if (conflict !== undefined)
    throw new DbError(
      'invalid_object_definition',
      `constraint "${own.notNullConstraint!.name}" conflicts with ${conflict} constraint on child table "${child.name}"`,
    )
}

// ---- CREATE TABLE

/** The tables that INHERITS names. Raises what PostgreSQL does of those that cannot be inherited from. */
export function* openParents(
  session: DdlContext,
  names: readonly any[],
  temporary: boolean,
): Running<RelationDescriptor[]> {
  const parents: RelationDescriptor[] = []
  for (const { RangeVar } of names) {
    const parent = yield* openRelation(session, RangeVar, shareUpdateExclusive)
    requireInheritable(parent, temporary)
    if (parents.some((p) => p.oid === parent.oid)) throw twice(parent)
    parents.push(parent)
  }
  return parents
}

function twice({ name }: RelationDescriptor): DbError {
  return new DbError('duplicate_table', `relation "${name}" would be inherited from more than once`)
}

function requireInheritable(parent: RelationDescriptor, temporary: boolean): void {
  const refused = (message: string) => new DbError('wrong_object_type', message)
  if (parent.relkind !== 'r') throw refused(`inherited relation "${parent.name}" is not a table or foreign table`)
  if (parent.partitioning !== undefined) throw refused(`cannot inherit from partitioned table "${parent.name}"`)
  if (parent.partitionOf !== undefined) throw refused(`cannot inherit from partition "${parent.name}"`)
  if (parent.persistence === 't' && !temporary) throw refused(`cannot inherit from temporary relation "${parent.name}"`)
  requireCapability(parent, 'inheritance', 'INHERITS')
}

/** Raises duplicate_column before anything is said of what is inherited. */
export function refuseTwice(elements: readonly any[] | undefined): void {
  const names = new Set<string>()
  for (const { ColumnDef } of elements ?? []) {
    if (ColumnDef === undefined) continue
    if (names.has(ColumnDef.colname)) throw specifiedTwice(ColumnDef.colname)
    names.add(ColumnDef.colname)
  }
}

function specifiedTwice(name: string): DbError {
  return new DbError('duplicate_column', `column "${name}" specified more than once`)
}

/** The columns of a new table: inherited ones, and those that are declared, which are merged with the former by name. */
export class NewColumns {
  readonly list: Column[] = []
  /** CHECK constraints that are inherited. */
  readonly checks: Constraint[] = []
  readonly #session: DdlContext
  readonly #declared: string[] = []
  /** Columns whose parents do not agree, and on what. */
  readonly #conflicts = new Map<string, 'default values' | 'generation expressions'>()
  #next: number

  constructor(session: DdlContext, parents: readonly RelationDescriptor[]) {
    this.#session = session
    for (const parent of parents) this.#inherit(parent)
    this.#next = this.list.length
  }

  #inherit(parent: RelationDescriptor): void {
    const numbers = new Map<number, number>()
    const live = liveColumns(parent.columns)
    for (const c of live) {
      const known = this.list.find((x) => x.name === c.name)
      numbers.set(c.number, known?.number ?? this.list.length + 1)
      if (known === undefined) {
        const { name, type, typmod, virtual, collation, storage } = c
        const notNull = passesOnNotNull(c) ? copiedNotNull(this.#session, c, parent) : { notNull: false }
        const number = this.list.length + 1
        const base = {
          number,
          name,
          type: requireTypeUsage(this.#session, type),
          typmod,
          ...notNull,
          virtual,
          dropped: false,
          collation,
          storage,
          onlyInherited: true,
        }
        this.list.push(withLocality({ ...base, default: c.default }, false))
        continue
      }
      this.#session.notice(`merging multiple inherited definitions of column "${c.name}"`)
      if (!sameType(known, c))
        throw mismatch(
          `inherited column "${c.name}" has a type conflict`,
          `${typeText(this.#session, known)} versus ${typeText(this.#session, c)}`,
        )
      requireMergeableCollation(this.#session, known, c, 'inherited column')
      if ((known.generated === undefined) !== (c.generated === undefined) || known.virtual !== c.virtual)
        throw mismatch(`inherited column "${c.name}" has a generation conflict`)
      if (known.default !== undefined && c.default !== undefined && exprKey(known.default) !== exprKey(c.default))
        this.#conflicts.set(c.name, 'default values')
      const notNull = !known.notNull && passesOnNotNull(c) ? copiedNotNull(this.#session, c, parent) : undefined
      this.#put(withLocality({ ...known, ...notNull, default: known.default ?? c.default }, false))
    }
    const to = (n: number) => numbers.get(n) ?? n
    for (const c of live) {
      if (c.generated === undefined) continue
      const own = this.list[to(c.number) - 1]
      const generated = renumbered(c.generated, to)
      if (own.generated !== undefined && exprKey(own.generated) !== exprKey(generated))
        this.#conflicts.set(c.name, 'generation expressions')
      this.#put({ ...own, generated })
    }
    for (const c of parent.constraints) if (c.type === 'c' && !c.noInherit) this.#inheritCheck(c, to)
  }

  #inheritCheck(c: Constraint, to: (column: number) => number): void {
    const check = renumbered(c.check!, to)
    const known = this.checks.find((x) => x.name === c.name)
    if (known === undefined) {
      const columns = c.columns.map(to)
      this.checks.push({ ...c, oid: this.#session.newOid(), columns, check, partOf: undefined, onlyInherited: true })
    } else if (exprKey(known.check!) !== exprKey(check))
      throw new DbError(
        'duplicate_object',
        `check constraint name "${c.name}" appears multiple times but with different expressions`,
      )
    else if (known.notEnforced && !c.notEnforced)
      this.checks[this.checks.indexOf(known)] = { ...known, notEnforced: undefined, validated: true }
  }

  #put(column: Column): void {
    this.list[column.number - 1] = column
  }

  /** The number of a column that is declared. Raises duplicate_column. */
  declare(name: string): number {
    if (this.#declared.includes(name)) throw specifiedTwice(name)
    this.#declared.push(name)
    return this.list.find((c) => c.name === name)?.number ?? ++this.#next
  }

  /** @param given what is written of its value, where the column does not show it: DEFAULT NULL, or how it is generated */
  add(column: Column, given?: 'default' | 'generated'): Column {
    const inherited = this.list[column.number - 1]
    const merged = inherited === undefined ? column : this.#merge(inherited, column, given)
    this.#put(merged)
    return merged
  }

  #merge(inherited: Column, column: Column, given: 'default' | 'generated' | undefined): Column {
    const { name } = column
    if (this.#declared.indexOf(name) + 1 === inherited.number)
      this.#session.notice(`merging column "${name}" with inherited definition`)
    else
      this.#session.notice(`moving and merging column "${name}" with inherited definition`, 'NOTICE', {
        detail: 'User-specified column moved to the position of the inherited column.',
      })
    if (!sameType(inherited, column))
      throw mismatch(
        `column "${name}" has a type conflict`,
        `${typeText(this.#session, inherited)} versus ${typeText(this.#session, column)}`,
      )
    requireMergeableCollation(this.#session, inherited, column, 'column')
    const hasDefault = given === 'default' || column.default !== undefined
    if (given === 'generated') requireSameGeneration(inherited, column, 'invalid_column_definition')
    if (inherited.generated !== undefined) {
      if (hasDefault) throw invalid(`column "${name}" inherits from generated column but specifies default`)
      if (column.identity !== undefined)
        throw invalid(`column "${name}" inherits from generated column but specifies identity`)
    }
    if (hasDefault || given === 'generated' || column.identity !== undefined) this.#conflicts.delete(name)
    const merged: Column = {
      ...column,
      notNull: inherited.notNull || column.notNull,
      default:
        hasDefault || given === 'generated' || column.identity !== undefined ? column.default : inherited.default,
      generated: inherited.generated,
      virtual: inherited.virtual,
      notNullName: column.notNull ? column.notNullName : inherited.notNullName,
      notNullConstraint: column.notNull ? column.notNullConstraint : inherited.notNullConstraint,
    }
    return inherited.notNull ? withLocality(merged, column.notNull) : merged
  }

  /** Raises invalid_column_definition where parents do not agree, and nothing says what counts. */
  settle(): void {
    const [conflict] = this.#conflicts
    if (conflict === undefined) return
    const [name, what] = conflict
    const one = what === 'default values' ? 'default' : 'generation expression'
    throw invalid(
      `column "${name}" inherits conflicting ${what}`,
      `To resolve the conflict, specify a ${one} explicitly.`,
    )
  }
}

/** The table, which is there, is among those that inherit from its parents. */
export function joinParents(session: DdlContext, table: RelationDescriptor): void {
  for (const oid of table.parents ?? []) {
    const parent = session.catalog.relationOf(oid)
    saved(session, { ...parent, heirs: [...(parent.heirs ?? []), table.oid].sort((a, b) => a - b) })
  }
}

export function leaveParent(session: DdlContext, parent: RelationDescriptor, heir: number): void {
  const heirs = parent.heirs!.filter((oid) => oid !== heir)
  saved(session, { ...parent, heirs: heirs.length === 0 ? undefined : heirs })
}

// ---- INHERIT and NO INHERIT

export function* addParent(session: DdlContext, table: RelationDescriptor, name: any): Running {
  const refused = (message: string) => new DbError('wrong_object_type', message)
  if (table.partitioning !== undefined) throw refused('cannot change inheritance of partitioned table')
  if (table.partitionOf !== undefined) throw refused('cannot change inheritance of a partition')
  requireCapability(table, 'inheritance', 'INHERIT')
  const parent = yield* openRelation(session, name, shareUpdateExclusive)
  requireInheritable(parent, table.persistence === 't')
  if (withHeirs(session.catalog, table).some((t) => t.oid === parent.oid))
    throw new DbError('duplicate_table', 'circular inheritance not allowed', {
      detail: `"${parent.name}" is already a child of "${table.name}".`,
    })
  const detail = 'ROW triggers with transition tables are not supported in inheritance hierarchies.'
  refuseRowTransitions(session, table, 'an inheritance child', detail)
  if (table.parents?.includes(parent.oid)) throw twice(parent)
  const numbers = new Map<number, number>()
  for (const p of parent.columns) {
    if (p.dropped) continue
    const c = liveColumn(table, p.name)
    if (c === undefined) throw mismatch(`child table is missing column "${p.name}"`)
    if (!sameType(c, p)) throw mismatch(`child table "${table.name}" has different type for column "${p.name}"`)
    requireParentCollation(table, c, p)
    requireParentNotNull(table, c, p)
    if (p.generated !== undefined && c.generated === undefined)
      throw mismatch(`column "${p.name}" in child table must be a generated column`)
    requireSameGeneration(p, c)
    numbers.set(p.number, c.number)
  }
  for (const p of parent.constraints) {
    if (p.type !== 'c' || p.noInherit) continue
    const c = table.constraints.find((own) => own.type === 'c' && own.name === p.name)
    if (c === undefined) throw mismatch(`child table is missing constraint "${p.name}"`)
    if (exprKey(renumbered(p.check!, (n) => numbers.get(n) ?? n)) !== exprKey(c.check!))
      throw mismatch(`child table "${table.name}" has different definition for check constraint "${p.name}"`)
    const conflicts = (kind: string) =>
      new DbError(
        'invalid_object_definition',
        `constraint "${p.name}" conflicts with ${kind} constraint on child table "${table.name}"`,
      )
    if (c.noInherit) throw conflicts('non-inherited')
    if (c.notEnforced && !p.notEnforced) throw conflicts('NOT ENFORCED')
    if (p.validated && !c.validated) throw conflicts('NOT VALID')
  }
  const heirs = [...(parent.heirs ?? []), table.oid].sort((a, b) => a - b)
  saved(session, { ...parent, heirs })
  saved(session, { ...table, parents: [...(table.parents ?? []), parent.oid] })
}

export function* dropParent(session: DdlContext, table: RelationDescriptor, name: any): Running {
  if (table.partitionOf !== undefined)
    throw new DbError('wrong_object_type', 'cannot change inheritance of a partition')
  const parent = yield* openRelation(session, name, accessShare)
  if (!table.parents?.includes(parent.oid))
    throw new DbError('undefined_table', `relation "${parent.name}" is not a parent of relation "${table.name}"`)
  leaveParent(session, parent, table.oid)
  orphan(session, table, parent.oid)
}

/** The table without one of its parents: what no other has is its own from now on. */
function orphan(session: DdlContext, table: RelationDescriptor, parent: number): void {
  const left = table.parents!.filter((oid) => oid !== parent)
  const after = { ...table, parents: left.length === 0 ? undefined : left }
  saved(session, withOwn(session, after))
}

/** What is there for none of the table's parents any more counts as declared. */
function withOwn(session: DdlContext, table: RelationDescriptor): RelationDescriptor {
  const { catalog } = session
  return {
    ...table,
    columns: table.columns.map((c) =>
      c.onlyInherited && columnParents(catalog, table, c.name) === 0 ? { ...c, onlyInherited: undefined } : c,
    ),
    constraints: table.constraints.map((c) =>
      c.onlyInherited && constraintParents(catalog, table, c) === 0 ? { ...c, onlyInherited: undefined } : c,
    ),
  }
}

// ---- ALTER TABLE of those that inherit, and of those that are inherited from

/** Raises what PostgreSQL does of changes that would set a table apart from those above it. */
export function refuseInherited(session: DdlContext, table: RelationDescriptor, cmd: any): void {
  const { catalog } = session
  const refused = (message: string) => new DbError('invalid_table_definition', message)
  const part = table.partitionOf
  const inherits = (name: string) =>
    part === undefined ? columnParents(catalog, table, name) > 0 : liveColumn(table, name) !== undefined
  switch (cmd.subtype) {
    case 'AT_AddColumn':
      if (part !== undefined) throw new DbError('wrong_object_type', 'cannot add column to a partition')
      return
    case 'AT_DropColumn':
      if (inherits(cmd.name)) throw refused(`cannot drop inherited column "${cmd.name}"`)
      return
    case 'AT_AlterColumnType':
      for (const { name } of cmd.together) if (inherits(name)) throw refused(`cannot alter inherited column "${name}"`)
      return
    case 'AT_DropExpression':
      if (inherits(cmd.name)) throw refused('cannot drop generation expression from inherited column')
      return
    case 'AT_DropNotNull':
      if (part !== undefined && liveColumn(catalog.relationOf(part.parent), cmd.name)?.notNull)
        throw refused(`column "${cmd.name}" is marked NOT NULL in parent table`)
      return
    case 'AT_AlterConstraint':
      return refuseDerived(catalog, table, cmd.def.ATAlterConstraint.conname)
    case 'AT_DropConstraint': {
      const c = table.constraints.find((own) => own.name === cmd.name)
      if (c !== undefined && (c.partOf !== undefined || constraintParents(catalog, table, c) > 0))
        throw refused(`cannot drop inherited constraint "${cmd.name}" of relation "${table.name}"`)
    }
  }
}

/** ALTER TABLE's own steps, for the tables that a change goes on to. */
export interface Alterations {
  action(session: DdlContext, oid: number, cmd: any): Running
  addColumn(session: DdlContext, table: RelationDescriptor, cmd: any, column: Column): Running
}

/** What a change of a table, which is made, is to those that inherit from it. @param only ALTER TABLE ONLY */
export function* changeHeirs(
  session: DdlContext,
  before: RelationDescriptor,
  cmd: any,
  only: boolean,
  steps: Alterations,
): Running {
  const table = session.catalog.relationOf(before.oid)
  const must = (what: string) => {
    if (only) throw new DbError('invalid_table_definition', `${what} child tables too`)
  }
  switch (cmd.subtype) {
    case 'AT_AddColumn':
      if (table.columns.length === before.columns.length) return
      must('column must be added to')
      yield* spreadColumn(session, table, cmd, steps)
      return yield* spreadChecks(session, before)
    case 'AT_AddConstraint':
    case 'AT_AddIndexConstraint':
      if (newChecks(before, table).length > 0) must('constraint must be added to')
      yield* spreadChecks(session, before)
      if (only || cmd.def.Constraint.contype !== 'CONSTR_PRIMARY') return
      for (const n of table.constraints.find((c) => declaredType(session.catalog, c) === 'p')!.columns)
        yield* alterAll(session, before, { subtype: 'AT_SetNotNull', name: table.columns[n - 1].name }, steps)
      return
    case 'AT_DropColumn':
      if (liveColumn(before, cmd.name) !== undefined) yield* withdraw(session, before, cmd, only, steps)
      return
    case 'AT_DropConstraint':
      if (inheritableCheck(before, cmd.name) !== undefined) yield* withdraw(session, before, cmd, only, steps)
      return
    case 'AT_AlterColumnType': {
      must(`type of inherited column "${cmd.name}" must be changed in`)
      const all = withHeirs(session.catalog, table)
      for (const t of all.slice(1))
        for (const { name } of cmd.together)
          if (t.parents!.some((oid) => !all.some((a) => a.oid === oid) && hasColumn(session, oid, name)))
            throw new DbError(
              'invalid_table_definition',
              `cannot alter inherited column "${name}" of relation "${t.name}"`,
            )
      return yield* alterAll(session, table, cmd, steps)
    }
    case 'AT_ValidateConstraint':
      if (inheritableCheck(before, cmd.name)?.validated !== false) return
      must('constraint must be validated on')
      return yield* alterAll(session, table, cmd, steps)
    case 'AT_DropExpression':
      if (only)
        throw new DbError('feature_not_supported', 'ALTER TABLE / DROP EXPRESSION must be applied to child tables too')
      return yield* alterAll(session, table, cmd, steps)
    case 'AT_SetExpression':
      if (!only) yield* alterAll(session, table, cmd, steps)
      return
    case 'AT_ColumnDefault':
    case 'AT_SetNotNull':
    case 'AT_DropNotNull':
    case 'AT_SetStatistics':
    case 'AT_SetStorage':
      if (!only) yield* alterAll(session, table, cmd, steps)
  }
}

function hasColumn(session: DdlContext, oid: number, name: string): boolean {
  return liveColumn(session.catalog.relationOf(oid), name) !== undefined
}

function* alterAll(session: DdlContext, table: RelationDescriptor, cmd: any, steps: Alterations): Running {
  for (const { oid } of withHeirs(session.catalog, table).slice(1)) {
    yield* lockRelation(session, oid, lockLevelOf(cmd))
    yield* steps.action(session, oid, cmd)
  }
}

/** The table's newest column is one of its heirs', too. */
function* spreadColumn(session: DdlContext, table: RelationDescriptor, cmd: any, steps: Alterations): Running {
  const column = table.columns[table.columns.length - 1]
  if (column.identity !== undefined)
    throw new DbError(
      'invalid_table_definition',
      'cannot recursively add identity column to table that has child tables',
    )
  for (const oid of table.heirs ?? []) {
    yield* lockRelation(session, oid)
    const heir = session.catalog.relationOf(oid)
    const own = liveColumn(heir, column.name)
    if (own !== undefined) {
      if (!sameType(own, column))
        throw mismatch(`child table "${heir.name}" has different type for column "${column.name}"`)
      requireParentCollation(heir, own, column)
      requireSameGeneration(column, own)
      session.notice(`merging definition of column "${column.name}" for child "${heir.name}"`)
      continue
    }
    const number = heir.columns.length + 1
    const to = (n: number) => (n === column.number ? number : liveColumn(heir, table.columns[n - 1].name)!.number)
    const generated = column.generated === undefined ? undefined : renumbered(column.generated, to)
    const { missing: _missing, acl: _acl, ...plain } = column
    yield* steps.addColumn(session, heir, cmd, { ...plain, number, generated, onlyInherited: true })
    yield* spreadColumn(session, session.catalog.relationOf(oid), cmd, steps)
  }
}

function newChecks(before: RelationDescriptor, table: RelationDescriptor): Constraint[] {
  return table.constraints.filter(
    (c) => c.type === 'c' && !c.noInherit && !before.constraints.some((x) => x.oid === c.oid),
  )
}

/** The CHECK constraints that a table has got are its heirs', too. */
function* spreadChecks(session: DdlContext, before: RelationDescriptor): Running {
  const table = session.catalog.relationOf(before.oid)
  for (const c of newChecks(before, table))
    for (const oid of table.heirs ?? []) {
      yield* lockRelation(session, oid)
      const heir = session.catalog.relationOf(oid)
      const to = (n: number) => liveColumn(heir, table.columns[n - 1].name)!.number
      const check = renumbered(c.check!, to)
      const own = heir.constraints.find((x) => x.name === c.name)
      if (own !== undefined) {
        mergeCheck(session, heir, own, { ...c, check })
        if (own.notEnforced && !c.notEnforced)
          throw new DbError(
            'invalid_object_definition',
            `constraint "${own.name}" conflicts with NOT ENFORCED constraint on relation "${heir.name}"`,
          )
        continue
      }
      const added = { ...c, oid: session.newOid(), columns: c.columns.map(to), check, onlyInherited: true }
      const after = saved(session, { ...heir, constraints: [...heir.constraints, added] })
      if (c.validated) yield* checkRows(session, after, added)
      yield* spreadChecks(session, heir)
    }
}

/** Raises what PostgreSQL does of a constraint that is there and cannot be the one that is added. */
export function mergeCheck(
  session: DdlContext,
  table: RelationDescriptor,
  own: Constraint,
  added: Pick<Constraint, 'check' | 'noInherit' | 'validated' | 'notEnforced'>,
): void {
  if (own.type !== 'c' || exprKey(own.check!) !== exprKey(added.check!))
    throw new DbError('duplicate_object', `constraint "${own.name}" for relation "${table.name}" already exists`)
  const conflicts = (kind: string) =>
    new DbError(
      'invalid_object_definition',
      `constraint "${own.name}" conflicts with ${kind} constraint on relation "${table.name}"`,
    )
  if (own.noInherit) throw conflicts('non-inherited')
  if (added.noInherit && constraintParents(session.catalog, table, own) > 0) throw conflicts('inherited')
  if (added.notEnforced && !own.notEnforced && own.onlyInherited) throw conflicts('NOT ENFORCED')
  if (added.validated && !own.validated && !own.notEnforced) throw conflicts('NOT VALID')
  session.notice(`merging constraint "${own.name}" with inherited definition`)
}

/** A column or constraint that a table no longer has goes from its heirs, where they have it for no other reason. */
function* withdraw(
  session: DdlContext,
  before: RelationDescriptor,
  cmd: any,
  only: boolean,
  steps: Alterations,
): Running {
  const column = cmd.subtype === 'AT_DropColumn'
  for (const oid of before.heirs ?? []) {
    yield* lockRelation(session, oid)
    const heir = session.catalog.relationOf(oid)
    const own = column ? liveColumn(heir, cmd.name) : heir.constraints.find((c) => c.name === cmd.name)
    if (own === undefined) continue
    const parents = column
      ? columnParents(session.catalog, heir, cmd.name)
      : constraintParents(session.catalog, heir, own as Constraint)
    if (only) {
      // Also where another parent still has it.
      const declared = <T>(x: T): T => (x === own ? { ...x, onlyInherited: undefined } : x)
      saved(
        session,
        withOwn(session, { ...heir, columns: heir.columns.map(declared), constraints: heir.constraints.map(declared) }),
      )
    } else if (own.onlyInherited && parents === 0) {
      yield* steps.action(session, oid, cmd)
      yield* withdraw(session, heir, cmd, only, steps)
    } else if (column) saved(session, withOwn(session, heir))
  }
}
