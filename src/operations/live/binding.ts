/**
 * A bound SELECT with its plans and compiled expressions. The live queries of a session share one if they differ only in
 * parameters and custom settings, which are both read at run time. The session evaluates one query at a time.
 */
import { DbError, knobs, probe } from '../../base/index.ts'
import { type BindContext, ParameterTypes } from '../../sql/bind/context.ts'
import { bounded } from '../../sql/bind/effort.ts'
import { resolvesAlike } from '../../sql/bind/type-name.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import { Rights } from '../../sql/catalog/privileges.ts'
import { parse } from '../../sql/parse/parser.ts'
import { checkRights } from '../../sql/plan/query-privileges.ts'
import type { Query } from '../../sql/query.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import { bindQueryNode } from '../../sql/session/statements/statements.ts'
import { Dependencies } from './dependencies.ts'

/** Literals whose value depends on when they are bound. */
export const timeLiterals = /'\s*(now|today|tomorrow|yesterday)/i

export class Binding {
  readonly key: string
  readonly query: Query
  readonly context: BindContext
  readonly dependencies: Dependencies
  users = 0
  readonly #session: QueryContext
  readonly #shared = new Map<string, unknown>()
  /** The newest catalog in which the binding is known to hold. Undefined once it is outdated. */
  #catalog: Catalog | undefined

  constructor(session: QueryContext, key: string, text: string) {
    const [statement, ...others] = parse(text)
    const { node } = statement ?? {}
    if (node === undefined || others.length > 0 || !('SelectStmt' in node) || node.SelectStmt.intoClause)
      throw new DbError('feature_not_supported', 'a live query must be a single SELECT', {
        hint: 'Run other statements with query().',
      })
    this.key = key
    this.#session = session
    this.#catalog = session.catalog
    const context = (this.context = session.bindContext(text, new ParameterTypes([])))
    const query = (this.query = bindQueryNode(context, node))
    checkRights(session.rights, query)
    this.dependencies = bounded(context, () => new Dependencies(session.planBuilder(context), query))
  }

  /** Whether its names, tables, functions and privileges are unchanged. The session may have any identity. */
  get isCurrent(): boolean {
    const { catalog } = this.#session
    if (this.#catalog !== undefined && this.#catalog !== catalog)
      this.#catalog = this.#holdsIn(catalog, this.#catalog) ? catalog : undefined
    return this.#catalog !== undefined
  }

  outdate(): void {
    this.#catalog = undefined
  }

  /** Memoizes a value, which must not depend on parameters or custom settings. */
  shared<T>(name: string, create: () => T): T {
    const value = (this.#shared.get(name) as T | undefined) ?? create()
    if (this.#shared.size < knobs.maxLiveSharedPlans) this.#shared.set(name, value)
    return value
  }

  #holdsIn(catalog: Catalog, before: Catalog): boolean {
    if (!before.sameRoles(catalog) || !before.sameRoutines(catalog)) return false
    for (const [oid, relation] of this.dependencies.relations) {
      if (catalog.relation(oid) !== relation) return false
      if (relation.indexes.some((index) => catalog.relation(index) !== before.relation(index))) return false
    }
    if (this.dependencies.readsCatalog)
      for (const { kind } of catalog.changesSince(before)) if (kind !== 'statistics') return false
    const { names, dependencies } = this.context
    const present = { ...names, catalog, rights: new Rights(catalog, catalog.role(names.rights.role.oid)!) }
    return dependencies.every((dependency) => resolvesAlike(present, dependency))
  }
}

/** The bindings that a session's live queries use, with reference counts. */
export class Bindings {
  readonly #session: QueryContext
  readonly #all = new Set<Binding>()
  readonly #newest = new Map<string, Binding>()

  constructor(session: QueryContext) {
    this.#session = session
  }

  get size(): number {
    return this.#all.size
  }

  /** The session must have the identity. Throws the errors of binding. */
  acquire(identityKey: string, text: string): Binding {
    const key = identityKey + text
    let binding = this.#newest.get(key)
    if (binding?.isCurrent && binding.users < knobs.maxLiveBindingUsers && !timeLiterals.test(text))
      probe('sharedLiveBinding')
    else {
      binding = new Binding(this.#session, key, text)
      this.#newest.set(key, binding)
      this.#all.add(binding)
    }
    binding.users++
    return binding
  }

  release(binding: Binding): void {
    if (--binding.users > 0) return
    this.#all.delete(binding)
    if (this.#newest.get(binding.key) === binding) this.#newest.delete(binding.key)
  }

  outdate(): void {
    for (const binding of this.#all) binding.outdate()
  }
}
