/**
 * Functions and extensions are dropped with what uses them, or not at all: columns, defaults, checks, indexes, views,
 * domains, policies, triggers, aggregates and functions whose bodies are SQL. These in turn hold on to tables and types.
 *
 * Not here: bodies that are texts: what they call may come and go. Users' types (drop.ts).
 */

import type { Step } from '../../../base/index.ts'
import { accessExclusive } from '../../../transaction/index.ts'
import { type Uses, usesOf } from '../../bind/dependencies.ts'
import {
  type Column,
  type ExtensionDescriptor,
  type FunctionDescriptor,
  type IndexInfo,
  isConstructor,
  type RelationDescriptor,
  type SearchDescriptor,
  type TypeDescriptor,
} from '../../catalog/descriptors.ts'
import { extensionOf } from '../../catalog/extensions.ts'
import { pgCatalog } from '../../catalog/names.ts'
import { type SearchObject, searchKindNames, searchPartsOf } from '../../catalog/search-objects.ts'
import { operatorClassByOid } from '../../functions/registry.ts'
import { isTrueArray } from '../../types/container/array.ts'
import { policyWords, removePolicy } from '../access/policies.ts'
import { type DdlContext, lockRelation } from '../context.ts'
import {
  type Dependent,
  describeRelation,
  dropIndex,
  dropRelation,
  dropTypeWithUsers,
  removeDefault,
  requireCascade,
  viewsOver,
  viewsReading,
} from '../drop.ts'
import { dropColumn } from '../table/alter-table.ts'
import { saved } from '../table/constraints.ts'
import { lockAndRenew } from '../table/lock-levels.ts'
import { removeRule, ruleWords } from './rules.ts'
import { removeTrigger } from './triggers.ts'

type Dropping = Generator<Step, void, void>

export interface User extends Dependent {
  drop(): Dropping
}

/** A dependent with its place in the dependency graph (dependency-walk.ts). */
export interface DirectUser extends Omit<User, 'needs'> {
  readonly oid: number
  /** Present if it can have dependents itself: a view, a function, a type, or the table of `column`. */
  readonly object?: RelationDescriptor | FunctionDescriptor | TypeDescriptor
  readonly column?: Column
}

type Found = User & DirectUser

/** What goes, as errors call it; undefined: none of it is used. */
interface Going {
  /** Every dependent mentions one of these (`Catalog.mentioning`). */
  readonly oids: readonly number[]
  /** Objects that go anyway. */
  readonly along?: ReadonlySet<number>
  /** Skips the dependents of dependents. */
  readonly isDirect?: boolean
  /** Whether columns of a type go, and with them what is made of them. */
  column(type: number): boolean
  func(oid: number): string | undefined
  operatorClass?(oid: number): string | undefined
  in(tree: unknown): string | undefined
}

export function functionWords(session: DdlContext, { oid }: FunctionDescriptor): string {
  return `function ${session.types.names.display('regprocedure', oid)}`
}

/** @param what is dropped, as errors call it */
export function* dropFunctions(
  session: DdlContext,
  what: string,
  functions: readonly FunctionDescriptor[],
  cascade: boolean,
): Dropping {
  const users = functions.flatMap((f) => [...usersOfFunction(session, f)])
  yield* dropUsers(session, what, users, cascade)
  for (const f of functions) session.change('function', f.oid, undefined)
}

function goingFunction(session: DdlContext, f: FunctionDescriptor): Going {
  const words = functionWords(session, f)
  return {
    oids: [f.oid],
    column: () => false,
    func: (oid) => (oid === f.oid ? words : undefined),
    in: (tree) => (usesOf(tree, undefined).functions.has(f.oid) ? words : undefined),
  }
}

/** @param seen functions that are known to go */
export function usersOfFunction(session: DdlContext, f: FunctionDescriptor, seen = new Set([f.oid])): Iterable<Found> {
  return usersOf(session, goingFunction(session, f), seen)
}

/** Returns the objects that use a function or a type themselves. A type's array is a type of its own here. */
export function directUsers(session: DdlContext, used: FunctionDescriptor | TypeDescriptor): DirectUser[] {
  if (used.kind === 'function') return [...usersOf(session, { ...goingFunction(session, used), isDirect: true })]
  const isUsed = (type: number): boolean => type === used.oid
  const going: Going = {
    oids: [used.oid],
    isDirect: true,
    column: isUsed,
    func: () => undefined,
    in: (tree) => {
      const { types, relations } = usesOf(tree, undefined)
      // A query that reads a column of the type depends on that column.
      const readsColumn = [...relations].some(([oid, numbers]) =>
        session.catalog.relation(oid)?.columns.some((c) => numbers.has(c.number) && isUsed(c.type)),
      )
      return types.has(used.oid) && !readsColumn ? used.name : undefined
    },
  }
  return [...usersOfTypes(session, going, () => used.name), ...usersOf(session, going)]
}

/** Functions that take or return values of the types, and what uses those. */
export function* functionsOf(
  session: DdlContext,
  types: ReadonlySet<number>,
  needs: string,
  seen: Set<number>,
): Iterable<User> {
  for (const f of session.catalog.mentioning('function', types)) {
    if (isConstructor(f) || seen.has(f.oid)) continue
    if (!types.has(f.result) && !f.args.some((a) => types.has(a.type))) continue
    seen.add(f.oid)
    yield {
      name: functionWords(session, f),
      needs,
      drop: function* () {
        session.change('function', f.oid, undefined)
      },
    }
    yield* usersOfFunction(session, f, seen)
  }
}

/** Functions whose bodies use something, and what uses those. */
export function bodiesUsing(
  session: DdlContext,
  oids: readonly number[],
  has: (uses: Uses) => boolean,
  needs: string,
  seen = new Set<number>(),
): Iterable<User> {
  return bodiesWith(session, { oids, in: (tree) => (has(usesOf(tree, undefined)) ? needs : undefined) }, seen)
}

function* bodiesWith(
  session: DdlContext,
  going: Pick<Going, 'oids' | 'in' | 'isDirect'>,
  seen: Set<number>,
): Iterable<Found> {
  for (const f of session.catalog.mentioning('function', going.oids)) {
    const needs = f.sqlBody === undefined || seen.has(f.oid) ? undefined : going.in(f.sqlBody.statements)
    if (needs === undefined) continue
    seen.add(f.oid)
    yield {
      name: functionWords(session, f),
      oid: f.oid,
      object: f,
      needs,
      drop: function* () {
        session.change('function', f.oid, undefined)
      },
    }
    if (!going.isDirect) yield* usersOfFunction(session, f, seen)
  }
}

/** What uses an extension's types, operators and functions goes before the extension does. */
export function* dropExtensionUsers(session: DdlContext, { name }: ExtensionDescriptor, cascade: boolean): Dropping {
  const { names } = session.types
  const isPart = (oid: number) => extensionOf(oid) === name
  const typeWords = (oid: number) => `type ${names.display('regtype', oid)}`
  const going: Going = {
    // A built-in OID selects all objects.
    oids: [pgCatalog],
    column: isPart,
    func: (oid) => (isPart(oid) ? `function ${names.display('regprocedure', oid)}` : undefined),
    operatorClass: (oid) => (isPart(oid) ? `operator class ${operatorClassByOid(oid)!.name}` : undefined),
    in: (tree) => {
      const uses = usesOf(tree, undefined)
      const operator = [...uses.operators].find(isPart)
      if (operator !== undefined) return `operator ${names.display('regoperator', operator)}`
      const func = [...uses.functions].find(isPart)
      if (func !== undefined) return going.func(func)
      for (const [oid, numbers] of uses.relations) {
        const r = session.catalog.relation(oid)
        const column = r?.columns.find((c) => numbers.has(c.number) && isPart(c.type))
        if (column !== undefined) return `column ${column.name} of ${describeRelation(session, r!)}`
      }
      const view = [...uses.relations.keys()].find(isPart)
      if (view !== undefined) return `view ${names.display('regclass', view)}`
      const type = [...uses.types].find(isPart)
      return type === undefined ? undefined : typeWords(type)
    },
  }
  const users = [
    ...usersOfTypes(session, going, typeWords),
    ...usersOf(session, going),
    ...searchObjectsUsing(session, isPart),
  ]
  yield* dropUsers(session, `extension ${name}`, users, cascade)
}

/**
 * What is made of a type, or of its arrays, goes before the type does: a table cannot be read without its columns' types.
 *
 * @param along objects that the same command drops
 */
export function* dropTypeUsers(
  session: DdlContext,
  type: TypeDescriptor,
  what: string,
  cascade: boolean,
  along: ReadonlySet<number>,
): Dropping {
  const isPart = (oid: number) => oid === type.oid || oid === type.array
  const words = (oid: number) => `type ${session.types.names.display('regtype', oid)}`
  const going: Going = {
    oids: [type.oid, type.array],
    along,
    column: isPart,
    func: () => undefined,
    in: (tree) => ([...usesOf(tree, undefined).types].some(isPart) ? words(type.oid) : undefined),
  }
  // Tables are dropped too often to search all expressions for their rows.
  const expressions = type.relation === undefined ? usersOf(session, going, new Set(along)) : []
  yield* dropUsers(session, what, [...usersOfTypes(session, going, words), ...expressions], cascade)
}

export function searchWords({ types }: DdlContext, { kind, oid }: Pick<SearchObject, 'kind' | 'oid'>): string {
  return `${searchKindNames[kind]} ${types.names.display(kind === 'searchDictionary' ? 'regdictionary' : 'regconfig', oid)}`
}

function removeSearchObject(session: DdlContext, { kind, oid }: SearchDescriptor): void {
  if (session.catalog.comment(oid) !== undefined) session.change('comment', oid, undefined)
  session.change(kind, oid, undefined)
}

/** Yields the configurations and dictionaries that use a dropped dictionary or template, and their dependents. */
function* searchObjectsUsing(session: DdlContext, isDropped: (oid: number) => boolean): Iterable<User> {
  for (const object of session.catalog.searchObjects()) {
    const oid = searchPartsOf(object).find(isDropped)
    if (oid === undefined) continue
    const needs =
      object.kind === 'searchDictionary'
        ? `text search template ${extensionOf(oid)}`
        : searchWords(session, { kind: 'searchDictionary', oid })
    const drop = function* (): Dropping {
      removeSearchObject(session, object)
    }
    yield { name: searchWords(session, object), needs, drop }
    yield* usersOfSearchObject(session, object)
  }
}

function usersOfSearchObject(session: DdlContext, object: SearchDescriptor): User[] {
  const going: Going = {
    oids: [object.oid],
    column: () => false,
    func: () => undefined,
    in: (tree) => (usesOf(tree, undefined).searchObjects.has(object.oid) ? searchWords(session, object) : undefined),
  }
  return [...searchObjectsUsing(session, (oid) => oid === object.oid), ...usersOf(session, going)]
}

export function* dropSearchObject(session: DdlContext, object: SearchDescriptor, cascade: boolean): Dropping {
  yield* dropUsers(session, searchWords(session, object), usersOfSearchObject(session, object), cascade)
  removeSearchObject(session, object)
}

function* dropUsers(session: DdlContext, what: string, found: readonly User[], cascade: boolean): Dropping {
  const users = found.filter((u, i) => found.findIndex((other) => other.name === u.name) === i)
  requireCascade(session, what, users, cascade)
  // What uses others stands behind them.
  for (const u of users.reverse()) yield* u.drop()
}

/** Columns with the views that show them, functions that take or return values, domains. */
function* usersOfTypes(session: DdlContext, going: Going, typeWords: (type: number) => string): Iterable<Found> {
  const { catalog } = session
  const isPart = going.column
  const columns = catalog
    .mentioning('relation', going.oids)
    .filter((r) => r.relkind !== 'i' && r.view === undefined && !going.along?.has(r.oid))
    .flatMap((r) => r.columns.filter((c) => !c.dropped && isPart(c.type)).map((c) => ({ r, c })))
  const isArray = (type: number) => Number(isTrueArray(session.types.types.type(type)))
  for (const { r, c } of columns.sort((a, b) => isArray(b.c.type) - isArray(a.c.type))) {
    const name = `column ${c.name} of ${r.relkind === 'c' ? 'composite ' : ''}${describeRelation(session, r)}`
    const drop = function* (): Dropping {
      yield* lockRelation(session, r.oid)
      const now = session.catalog.relation(r.oid)
      if (now !== undefined) yield* dropColumn(session, now, c.name, true)
    }
    yield { name, oid: r.oid, object: r, column: c, needs: typeWords(c.type), drop }
    for (const v of viewsReading(session, r.oid, c.number))
      if (going.in(v.view) === name) yield* withReaders(session, v, name, going)
  }
  for (const f of catalog.mentioning('function', going.oids)) {
    if (isConstructor(f) || going.along?.has(f.oid)) continue
    const type = [...f.args.map((a) => a.type), f.result].find(isPart)
    const drop = function* (): Dropping {
      const now = session.catalog.function(f.oid)
      if (now !== undefined) yield* dropFunctions(session, functionWords(session, now), [now], true)
    }
    if (type !== undefined)
      yield { name: functionWords(session, f), oid: f.oid, object: f, needs: typeWords(type), drop }
  }
  for (const t of catalog.mentioning('type', going.oids)) {
    const inner = t.base ?? t.subtype
    if (inner !== undefined && isPart(inner) && !going.along?.has(t.oid))
      yield {
        name: typeWords(t.oid),
        oid: t.oid,
        object: t,
        needs: typeWords(inner),
        drop: () => dropTypeWithUsers(session, t, true),
      }
  }
}

function* usersOf(session: DdlContext, going: Going, seen = new Set<number>()): Iterable<Found> {
  const { catalog } = session
  for (const r of catalog.mentioning('relation', going.oids)) {
    const name = describeRelation(session, r)
    const read = going.in(r.view)
    if (read !== undefined) yield* withReaders(session, r, read, going)
    const indexed = r.index && indexNeeds(session, going, r.index)
    if (indexed !== undefined)
      yield {
        name,
        oid: r.oid,
        needs: indexed,
        drop: function* () {
          const now = session.catalog.relation(r.oid)
          if (now !== undefined) dropIndex(session, now)
        },
      }
    for (const rule of r.rules ?? []) {
      const needs = going.in(rule.query)
      if (needs === undefined) continue
      const dependent = { relation: r, rule }
      const drop = function* () {
        removeRule(session, dependent)
      }
      yield { name: ruleWords(session, dependent), oid: rule.oid, needs, drop }
    }
    if (r.relkind !== 'r') continue
    for (const policy of r.policies ?? []) {
      const needs = going.along?.has(r.oid) ? undefined : going.in([policy.using, policy.check])
      if (needs === undefined) continue
      const drop = function* (): Dropping {
        yield* lockRelation(session, r.oid)
        const now = session.catalog.relation(r.oid)
        if (now?.policies !== undefined) removePolicy(session, now, policy)
      }
      yield { name: policyWords(session, { table: r, policy }), oid: policy.oid, needs, drop }
    }
    const divided = going.in(r.partitioning?.exprs)
    if (divided !== undefined) {
      const drop = function* (): Dropping {
        const now = session.catalog.relation(r.oid)
        if (now !== undefined) yield* dropRelation(session, now, true)
      }
      yield { name, oid: r.oid, needs: divided, drop }
    }
    for (const c of r.columns) {
      const needs = c.dropped || going.column(c.type) ? undefined : going.in(c.generated ?? c.default)
      if (needs === undefined) continue
      const drop =
        c.generated === undefined
          ? function* () {
              removeDefault(session, r.oid, c.number)
            }
          : () => dropColumn(session, session.catalog.relationOf(r.oid), c.name, true)
      const words = `${c.generated ? '' : 'default value for '}column ${c.name} of ${name}`
      yield { name: words, oid: r.oid, object: c.generated && r, column: c, needs, drop }
    }
    for (const c of r.constraints) {
      const needs = going.in(c.check)
      if (needs === undefined) continue
      const drop = function* () {
        const now = session.catalog.relationOf(r.oid)
        saved(session, { ...now, constraints: now.constraints.filter((o) => o.oid !== c.oid) })
      }
      yield { name: `constraint ${c.name} on ${name}`, oid: c.oid, needs, drop }
    }
  }
  for (const t of catalog.mentioning('type', going.oids)) {
    if (t.form !== 'domain' || going.along?.has(t.oid) || going.column(t.base!)) continue
    const byDefault = going.in(t.default)
    if (byDefault !== undefined) {
      const name = `type ${session.types.names.display('regtype', t.oid)}`
      yield { name, oid: t.oid, object: t, needs: byDefault, drop: () => dropTypeWithUsers(session, t, true) }
    }
    for (const c of t.checks ?? []) {
      const needs = going.in(c.check)
      if (needs === undefined) continue
      const drop = function* () {
        const now = session.catalog.type(t.oid)
        if (now !== undefined)
          session.change('type', t.oid, { ...now, checks: now.checks!.filter((o) => o.oid !== c.oid) })
      }
      yield { name: `constraint ${c.name}`, oid: c.oid, needs, drop }
    }
  }
  for (const t of catalog.mentioning('trigger', going.oids)) {
    const needs = going.func(t.func) ?? (going.along?.has(t.table) ? undefined : going.in(t.when))
    if (needs === undefined) continue
    const name = `trigger ${t.name} on ${describeRelation(session, catalog.relationOf(t.table))}`
    yield {
      name,
      oid: t.oid,
      needs,
      drop: function* () {
        if (session.catalog.trigger(t.oid) === undefined) return
        yield* lockAndRenew(session, t.table, accessExclusive)
        removeTrigger(session, t)
      },
    }
  }
  for (const a of catalog.mentioning('function', going.oids)) {
    const needs = a.aggregate && (going.func(a.aggregate.step) ?? going.func(a.aggregate.final))
    if (needs !== undefined)
      yield {
        name: functionWords(session, a),
        oid: a.oid,
        object: a,
        needs,
        drop: function* () {
          session.change('function', a.oid, undefined)
        },
      }
  }
  yield* bodiesWith(session, going, seen)
}

/** What an index needs; undefined also when a column goes that it is made of: it goes with that. */
function indexNeeds({ catalog }: DdlContext, going: Going, index: IndexInfo): string | undefined {
  const expressions = [index.columns.map((c) => c.expr), index.predicate]
  const read = usesOf(expressions, index.table).relations.get(index.table)
  const { columns } = catalog.relationOf(index.table)
  if (columns.some((c) => read?.has(c.number) && going.column(c.type))) return undefined
  for (const { column, opclass } of index.columns) {
    const needs = column > 0 && going.column(columns[column - 1].type) ? undefined : going.operatorClass?.(opclass)
    if (needs !== undefined) return `${needs} for access method ${index.method}`
  }
  return going.in(expressions)
}

/** A view, and those that read it. */
export function* withReaders(
  session: DdlContext,
  view: RelationDescriptor,
  needs: string,
  going?: Going,
): Iterable<Found> {
  const name = describeRelation(session, view)
  const above = viewsOver(session, view.oid)
  const others = new Set(above.map((v) => v.oid))
  const drop = function* (): Dropping {
    const now = session.catalog.relation(view.oid)
    if (now !== undefined) yield* dropRelation(session, now, true, others)
  }
  yield { name, oid: view.oid, object: view, needs, drop }
  for (const v of going?.isDirect ? [] : above) yield* withReaders(session, v, going?.in(v.view) ?? name, going)
}
