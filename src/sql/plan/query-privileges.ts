/**
 * Whether a query may be run: what it needs of each relation, and whether the one who counts there has it.
 *
 *   update v set a = 1 where b = 2      a user     UPDATE (a), SELECT (b) on v
 *   view v: select x as a, y as b …     v's owner  UPDATE (x), SELECT (x, y) on what v reads
 *
 * As in PostgreSQL a view reads with its owner's rights, unless it is a `security_invoker`; rights on single columns do where
 * there are none on the table; reading a table without naming a column takes the right on any of them. This is asked when
 * a query is planned. What foreign keys look up and change is not asked for.
 *
 * Not here: functions (compile.ts asks for EXECUTE), sequences (system/functions/session-functions.ts), DDL (ddl/access/privileges.ts).
 */

import { DbError } from '../../base/index.ts'
import { spend } from '../bind/effort.ts'
import { forEachChild, forEachQueryExpr, isTargetVersion, rowCtid, rowKey } from '../bind/scope.ts'
import { refuseCycle } from '../bind/view-cycles.ts'
import { isInvoker, openView, type ViewEvent } from '../bind/view-target.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { FunctionDescriptor, RelationDescriptor } from '../catalog/descriptors.ts'
import { builtinSubject, isSecured, Rights } from '../catalog/privileges.ts'
import { systemRelation } from '../catalog/system-schema.ts'
import type { FunctionRow } from '../functions/function.ts'
import type { Entry, Expr, Modify, Query } from '../query.ts'
import { tablePlanners } from './table-planner.ts'

/** What is asked of one relation: letters as in access control lists, and the columns that they are about. */
interface Need {
  readonly relation: RelationDescriptor
  readonly rights: Rights
  readonly letters: string
  readonly inserted: readonly number[]
  readonly updated: readonly number[]
  /** Columns whose values are looked at; 0 is the whole row. */
  readonly read: Set<number>
  /** Whether reading is asked for; undefined: when columns are read. */
  readonly reads: boolean | undefined
}
type Written = Pick<Need, 'letters' | 'inserted' | 'updated'>
/** What is written by way of a view to what is below it, and whether the statement looks at rows there. */
type Through = Written & { readonly reads: boolean }
type WrittenView = NonNullable<(Entry & { readonly kind: 'join' })['view']>

/** Object ids of users' relations start here. */
const firstUser = 16384

const words: Record<string, string> = { r: 'table', v: 'view', m: 'materialized view', S: 'sequence', i: 'index' }

/** The relation as errors call it: table account. */
export function relationWords({ relkind, name }: RelationDescriptor): string {
  return `${words[relkind] ?? 'type'} ${name}`
}

export function denied(relation: RelationDescriptor): DbError {
  return new DbError('insufficient_privilege', `permission denied for ${relationWords(relation)}`)
}

const routineWords = { f: 'function', p: 'procedure', a: 'aggregate' }

/** Raises insufficient_privilege for who may not call the function. */
export function requireExecute(rights: Rights, f: FunctionDescriptor): void {
  if (!rights.may({ kind: 'function', owner: f.owner, acl: f.acl }, 'X'))
    throw new DbError('insufficient_privilege', `permission denied for ${routineWords[f.prokind]} ${f.name}`)
}

/** Throws insufficient_privilege if EXECUTE on a built-in function was revoked from the role. */
export function requireBuiltinExecute(rights: Rights, { oid, name, kind }: FunctionRow): void {
  if (rights.catalog.builtinAcls() !== undefined && !rights.may(builtinSubject(rights.catalog, oid), 'X'))
    throw new DbError(
      'insufficient_privilege',
      `permission denied for ${kind === 'a' ? 'aggregate' : 'function'} ${name}`,
    )
}

/** Raises insufficient_privilege. What rules ask for, their relations' owners must be allowed to do. */
export function checkRights(rights: Rights, query: Query): void {
  new Check(rights).run(query)
  for (const { rule } of query.rewritten ?? [])
    if (rule !== undefined) new Check(ownerRights(rights.catalog, rule.relation)).run(rule.query)
}

/** A continuous view is computed from all events, so no policy may apply to its owner. */
export function requireAllRows(owner: Rights, { name, view }: RelationDescriptor): void {
  for (const entry of view!.entries) {
    const table = entry.kind === 'relation' ? owner.catalog.relation(entry.relation) : undefined
    if (table !== undefined && isSecured(owner, table))
      throw new DbError(
        'insufficient_privilege',
        `continuous view "${name}" would bypass the row-level security of "${table.name}"`,
        {
          hint: 'Give it an owner that sees all rows, or use a plain view.',
        },
      )
  }
}

export function ownerRights(catalog: Catalog, relation: number): Rights {
  return new Rights(catalog, catalog.role(catalog.relationOf(relation).owner)!)
}

/** What is known of a query around others: what its relations need, by entry, and which of its common tables are read. */
type Levels = readonly { readonly needs: readonly (Need | undefined)[]; readonly read: Set<string> }[]

const nothing = { letters: '', inserted: [], updated: [], reads: undefined }

class Check {
  readonly #rights: Rights
  readonly #needs: Need[] = []
  /** What views read comes after what names them. */
  readonly #views: (() => void)[] = []

  constructor(rights: Rights) {
    this.#rights = rights
  }

  run(query: Query): void {
    this.#query(query, [], this.#rights, false)
    for (const open of this.#views) open()
    for (const need of this.#needs) if (!isGranted(need)) throw denied(need.relation)
  }

  /**
   * @param outer the relations of the queries around it, the outermost first
   * @param locked whether a query around it locks the rows
   * @param through what is written by way of the view that the query is of
   */
  #query(query: Query, outer: Levels, rights: Rights, locked: boolean, through?: Through): void {
    const { modify, command, entries, ctes, marks } = query
    spend(100)
    const isLocked = (i: number) => locked || marks.some((m) => m.entries.includes(i))
    const isThroughView = entries.some((e) => e.kind === 'join' && e.view !== undefined)
    const own = entries.map((e, i): Need | undefined => {
      if (e.kind === 'join' && e.view !== undefined) this.#askView(query, e.view, rights)
      // Reading EXCLUDED, OLD or NEW needs the privilege on the table.
      if (isTargetVersion(e) && !isThroughView)
        return this.#ask(
          { ...nothing, relation: rights.catalog.relationOf(modify!.relation), rights, read: new Set() },
          false,
        )
      if (e.kind !== 'relation') return undefined
      const relation = systemRelation(e.relation)?.descriptor ?? rights.catalog.relationOf(e.relation)
      const read = new Set<number>()
      if (through !== undefined) return this.#ask({ relation, rights, read, ...through }, true)
      if (modify === undefined || modify.target !== i) {
        const letters = isLocked(i) ? 'w' : ''
        return this.#ask({ relation, rights, letters, inserted: [], updated: [], read, reads: true }, false)
      }
      // The table below a view is asked about by the view.
      if (isThroughView) return undefined
      for (const index of modify.conflict?.indexes ?? [])
        for (const c of rights.catalog.relationOf(index).index!.columns) if (c.column > 0) read.add(c.column)
      const written = writtenBy(modify, command)
      // A MERGE that only does nothing still reads its target.
      const need = this.#ask({ relation, rights, read, reads: written.letters === '' || undefined, ...written }, false)
      // Unlike INSERT, a MERGE that only inserts scans the view.
      if (modify.mergesByTriggers && written.letters === 'a') this.#open(need, false)
      return need
    })
    const levels = [...outer, { needs: own, read: new Set<string>() }]
    const level = (up: number) => levels[levels.length - 1 - up]
    for (const e of entries) if (e.kind === 'cte') level(e.up).read.add(e.name)
    const expr = (e: Expr): void => {
      // Which row it is says nothing of what is in it.
      if (e.kind === 'var' && e.column !== rowKey) level(e.up)?.needs[e.entry]?.read.add(e.column)
      if (e.kind === 'func' && e.func === rowCtid) {
        const [key] = e.args as [Expr & { kind: 'var' }]
        level(key.up)?.needs[key.entry]?.read.add(-1)
      } else if (e.kind === 'sublink') this.#query(e.query, levels, rights, false)
      forEachChild(e, expr)
    }
    forEachQueryExpr(query, expr)
    entries.forEach((e, i) => {
      if (e.kind === 'subquery') this.#query(e.query, levels, rights, isLocked(i))
    })
    // A common table that nobody reads is not run, unless it changes something. Later ones may read those before them.
    for (const { name, query: common } of [...ctes].reverse())
      if (common.modify !== undefined || level(0).read.has(name)) this.#query(common, levels, rights, false)
  }

  #ask(need: Need, byWay: boolean): Need {
    this.#needs.push(need)
    const { relation, letters, inserted, updated, reads } = need
    // A continuous view keeps reading its table, so its owner must keep the privilege.
    if (tablePlanners.of(relation).readsSources) {
      requireAllRows(ownerRights(this.#rights.catalog, relation.oid), relation)
      this.#open(need, false)
    }
    if (relation.relkind !== 'v' || relation.oid < firstUser) return need
    if (byWay) {
      const outputs = relation
        .view!.targets.filter((t) => !t.junk)
        .map(({ expr: e }) => (e.kind === 'var' ? e.column : 0))
      const below = (numbers: readonly number[]) => numbers.map((n) => outputs[n - 1])
      this.#open(need, false, { letters, inserted: below(inserted), updated: below(updated), reads: reads === true })
    } else if (letters !== 'a') this.#open(need, letters === 'w' && reads === true) // Triggers take new rows of a view.
    return need
  }

  /** Goes on with what a view reads, as its owner. */
  #open({ relation: view, rights }: Need, locked: boolean, through?: Through): void {
    refuseCycle(rights.catalog, view)
    const owner = rights.catalog.role(view.owner)
    const invokes = owner === undefined || isInvoker(view)
    const reader = invokes ? this.#rights : new Rights(rights.catalog, owner)
    this.#views.push(() => this.#query(view.view!, [], reader, locked, through))
  }

  /** What a statement writes by way of a view, by the columns that the view has. */
  #askView({ modify, command }: Query, { relation: oid, read }: WrittenView, rights: Rights): void {
    const relation = rights.catalog.relationOf(oid)
    const event = modify!.merge?.find((clause) => clause.command !== 'nothing')?.command ?? command
    const { columns } = openView(rights.catalog, relation, event as ViewEvent)
    const { letters, inserted, updated } = writtenBy(modify!, command)
    const shown = (numbers: readonly number[]) =>
      numbers.map((n) => columns.findIndex((e) => e.kind === 'var' && e.column === n) + 1)
    const written = { letters, inserted: shown(inserted), updated: shown(updated) }
    this.#ask({ relation, rights, ...written, read: new Set(read), reads: read.length > 0 }, true)
  }
}

function writtenBy(modify: Modify, command: Query['command']): Written {
  const { columns, conflict, merge } = modify
  if (merge !== undefined) {
    const of = (c: string) => merge.filter((m) => m.command === c)
    const letters = `${of('insert').length > 0 ? 'a' : ''}${of('update').length > 0 ? 'w' : ''}${of('delete').length > 0 ? 'd' : ''}`
    return {
      letters,
      inserted: of('insert').flatMap((m) => m.columns),
      updated: of('update').flatMap((m) => m.columns),
    }
  }
  if (command === 'insert') {
    const updates = conflict?.action === 'update'
    return { letters: updates ? 'aw' : 'a', inserted: columns, updated: updates ? conflict.columns : [] }
  }
  return { letters: command === 'update' ? 'w' : 'd', inserted: [], updated: columns }
}

function isGranted({ relation, rights, letters, inserted, updated, read, reads }: Need): boolean {
  const all = relation.columns.filter((c) => !c.dropped).map((c) => c.number)
  const granted = (letter: string, columns: readonly number[]): boolean => {
    if (rights.mayWith(relation, letter)) return true
    const may = (column: number) => rights.mayWithColumn(relation, column, letter)
    if (columns.length === 0) return all.some(may)
    return columns.every((c) => (c === 0 ? all.length > 0 && all.every(may) : c > 0 && may(c)))
  }
  if ((reads ?? read.size > 0) && !granted('r', [...read])) return false
  return [...letters].every((l) =>
    l === 'a' ? granted(l, inserted) : l === 'w' ? granted(l, updated) : rights.mayWith(relation, l),
  )
}
