/** Bound templates of statements with long lists (lists.ts), and the values that they run with. */
import { DbError, knobs, probe } from '../../../base/index.ts'
import { contains } from '../../bind/function-call.ts'
import { parse } from '../../parse/parser.ts'
import { arrayOf } from '../../types/container/array.ts'
import { isRelativeTime } from '../../types/datetime/datetime-types.ts'
import type { Type, TypeContext, Value } from '../../types/type.ts'
import { findLists, type Lists, liftLists } from './lists.ts'
import type { PreparedStatement } from './prepared-statement.ts'
import { isQuery, type StatementCache } from './statements.ts'

export class ListTemplates {
  readonly #cache: StatementCache
  /** The template that each statement was prepared with. */
  readonly #used = new WeakMap<Lists, PreparedStatement>()
  /** A text is looked at before it is parsed, and again when it is prepared. */
  #last: { readonly text: string; readonly lists: Lists | undefined } | undefined

  constructor(cache: StatementCache) {
    this.#cache = cache
  }

  #find(key: string): PreparedStatement | undefined {
    return this.#cache.store.get(this.#cache.scopes.current.templates, key)
  }

  /** Whether the text has long lists and a known template. */
  has(text: string): boolean {
    this.#last = { text, lists: this.listsOf(text) }
    const key = this.#last.lists && keyOf(this.#last.lists, [])
    return key !== undefined && this.#find(key) !== undefined
  }

  listsOf(text: string): Lists | undefined {
    if (!knobs.listTemplates) return undefined
    const last = this.#last
    this.#last = undefined
    return last?.text === text ? last.lists : findLists(text)
  }

  /** @param given the types that the client gave its parameters; 0 or absent is unknown */
  templateOf(lists: Lists, given: readonly number[]): PreparedStatement | undefined {
    const types = lists.parameters.map((index) => given[index] ?? 0)
    const key = keyOf(lists, types)
    probe('listTemplates')
    let template = this.#find(key)
    if (template === undefined || !this.#cache.valid(template)) {
      template = this.#bind(lists, types)
      if (template !== undefined) this.#cache.remember(this.#cache.scopes.current.templates, key, template)
    }
    if (template !== undefined) this.#used.set(lists, template)
    return template
  }

  /** Returns the template of a prepared statement, bound again if the catalog or a setting has changed. */
  renewed(lists: Lists, types: readonly Type[]): PreparedStatement | undefined {
    const used = this.#used.get(lists)!
    return this.#cache.valid(used)
      ? used
      : this.templateOf(
          lists,
          types.map((type) => type.oid),
        )
  }

  #bind(lists: Lists, types: readonly number[]): PreparedStatement | undefined {
    const text = lists.template
    try {
      const [raw, ...more] = parse(text)
      if (more.length > 0 || !isQuery(Object.keys(raw.node)[0])) return undefined
      const template = this.#cache.bindStatement(text, raw.node, text, types, types.length > 0)
      if (types.length === 0 && hasListedIndex(template)) return undefined
      const lifted = liftLists(template.query!, lists, this.#cache.types)
      if (lifted === undefined) return undefined
      template.query = lifted.query
      template.listColumns = lifted.columns
      if (types.length === 0) template.listLiterals = lists.lists.flatMap(({ marks }) => marks)
      return template
    } catch (error) {
      if (error instanceof DbError) return undefined
      throw error
    }
  }
}

/** Templates that differ only in the literals of their lists have one key. */
function keyOf({ shape }: Lists, types: readonly number[]): string {
  return types.some((type) => type !== 0) ? `${shape}\0${types}` : shape
}

/** Whether a partial index has a list in its predicate, which only a list of literals can imply. */
function hasListedIndex({ dependencies, catalog }: PreparedStatement): boolean {
  return dependencies.some(({ oid }) =>
    catalog.relation(oid)?.indexes.some((index) => {
      const predicate = catalog.relation(index)?.index?.predicate
      return predicate !== undefined && contains(predicate, 'anyall')
    }),
  )
}

/** Whether the client gave the parameters of each item the same types as those of the first. */
export function givenAlike({ lists }: Lists, given: readonly number[]): boolean {
  const typeOf = (index: unknown): number => given[index as number] ?? 0
  return (
    given.length === 0 ||
    lists.every(({ values, width }) => values.every((v, i) => typeOf(v) === typeOf(values[i % width])))
  )
}

/** Returns the types of the client's parameters. */
export function clientTypes({ lists, parameters }: Lists, template: PreparedStatement): Type[] {
  const types: Type[] = []
  if (parameters.length === 0) return types
  for (const [i, index] of parameters.entries()) types[index] = template.parameterTypes[i]
  for (const { values, width } of lists)
    for (let i = width; i < values.length; i++) types[values[i] as number] = types[values[i % width] as number]
  return types
}

/** Returns the template's parameters for the client's. Returns undefined if a literal must be bound as it stands. */
export function packValues(
  { lists, parameters }: Lists,
  template: PreparedStatement,
  given: readonly Value[],
  context: TypeContext,
): Value[] | undefined {
  const packed = parameters.map((index) => given[index])
  for (const [at, { values, width }] of lists.entries())
    for (const [column, { type, typmod }] of template.listColumns![at].entries()) {
      const items: Value[] = []
      try {
        for (let i = column; i < values.length; i += width) {
          const value = values[i]
          if (typeof value !== 'string') items.push(value === null ? null : given[value])
          else if (isRelativeTime(type, value)) return undefined
          else items.push(type.parse(value, typmod, context))
        }
      } catch (error) {
        if (error instanceof DbError) return undefined
        throw error
      }
      packed.push(arrayOf(type.oid, items))
    }
  return packed
}
