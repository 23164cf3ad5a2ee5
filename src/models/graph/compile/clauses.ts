/** Compiles a sequence of clauses to nested SELECTs: WITH and RETURN each close one and open the next. */
import { DbError } from '../../../base/index.ts'
import type { Clause, Expression, GraphQuery, Match, Projection } from '../pattern/syntax.ts'
import { ignoresDuplicates } from './duplicates.ts'
import type { ExpressionCompiler } from './expressions.ts'
import { itemOf, itemsOf } from './lists.ts'
import { compileMatch } from './match.ts'
import { Select } from './sql-builder.ts'
import {
  identifiers,
  isElement,
  jsonSql,
  mapValue,
  mismatch,
  requireDistinguishable,
  toScalar,
  typedSql,
  type Value,
  type Variables,
} from './values.ts'

export interface CompiledQuery {
  readonly sql: string
  readonly columns: readonly string[]
}

export function compileQuery(compiler: ExpressionCompiler, { parts, all }: GraphQuery): CompiledQuery {
  const compiled = parts.map((clauses) => new Pipeline(compiler).compile(clauses))
  const [{ columns }] = compiled
  if (compiled.some((part) => JSON.stringify(part.columns) !== JSON.stringify(columns)))
    throw new DbError('syntax_error', 'each operand of UNION must return the same column names')
  if (!all && parts.length > 1)
    for (const i of columns.keys()) requireDistinguishable(compiled.map(({ values }) => values[i]))
  return { sql: compiled.map(({ sql }) => `(${sql})`).join(all ? ' union all ' : ' union '), columns }
}

class Pipeline {
  readonly #compiler: ExpressionCompiler
  #select: Select
  #variables: Variables = new Map()

  constructor(compiler: ExpressionCompiler) {
    this.#compiler = compiler
    this.#select = new Select(compiler.builder)
  }

  compile(clauses: readonly Clause[]): CompiledQuery & { readonly values: readonly Value[] } {
    for (const [i, clause] of clauses.entries()) {
      const distinct = ignoresDuplicates(clauses.slice(i + 1))
      if (clause.kind === 'unwind') this.#unwind(clause.list, clause.name)
      else if (clause.kind !== 'match') this.#project(clause)
      else if (clause.optional) this.#optionalMatch(clause, distinct)
      else compileMatch(this.#compiler, this.#select, this.#variables, clause, distinct)
    }
    const values = [...this.#variables.values()]
    const list = values.map((value) => toScalar(this.#compiler.builder, value).sql)
    return { sql: this.#select.render(list), columns: [...this.#variables.keys()], values }
  }

  #optionalMatch(match: Match, distinct: boolean): void {
    const inner = new Select(this.#compiler.builder)
    const variables = new Map(this.#variables)
    compileMatch(this.#compiler, inner, variables, match, distinct)
    this.#select.join(() => `lateral (${inner.render()}) as ${inner.alias}`, true)
    for (const [name, value] of variables)
      if (!this.#variables.has(name))
        this.#variables.set(
          name,
          mapValue(value, (sql) => inner.output(sql)),
        )
  }

  #unwind(expression: Expression, name: string): void {
    const list = this.#compiler.scalar(expression, this.#variables)
    if (this.#variables.has(name)) throw new DbError('duplicate_alias', `variable "${name}" is already defined`)
    const alias = this.#compiler.builder.alias()
    this.#select.join(() => `${itemsOf(list)} as ${alias}(_item)`)
    this.#variables.set(name, itemOf(list, alias, 'UNWIND'))
  }

  #project({ distinct, star, items, order, skip, limit, where }: Projection): void {
    const compiler = this.#compiler
    const select = this.#select
    const names = star ? [...this.#variables.keys()].sort() : []
    const all = [...names.map((name) => ({ name, value: { kind: 'variable', name } as const })), ...items]
    if (all.length === 0) throw new DbError('syntax_error', '* needs at least one variable in the graph query')
    const projected: Variables = new Map()
    // ORDER BY sees the new names over the old ones.
    const sortable = new Map(this.#variables)
    for (const { name, value: expression } of all) {
      if (projected.has(name)) throw new DbError('duplicate_column', `the graph query returns "${name}" more than once`)
      const before = compiler.aggregateCalls
      const value = compiler.value(expression, this.#variables)
      const aggregate = compiler.aggregateCalls > before
      select.grouped ||= aggregate
      const output = mapValue(value, (sql) => select.output(sql, aggregate))
      // DISTINCT and grouping compare whole elements, whichever of their fields are read later.
      if (isElement(output)) identifiers(compiler.builder, output)
      else if (output.kind !== 'scalar') toScalar(compiler.builder, output)
      else if (output.type === 'null') select.output('null::text')
      projected.set(name, output)
      const retained = (sql: string): string => {
        select.output(sql, aggregate)
        return sql
      }
      sortable.set(name, mapValue(value, retained))
    }
    const keys = order.map(({ value, descending }) => {
      const key = compiler.scalar(value, sortable)
      let sql = key.type === 'null' ? 'null::text' : typedSql(key)
      if (key.type === 'json' || key.item === 'json') {
        // DISTINCT and GROUP BY need the sort key among the outputs, where the value itself already is.
        const aggregate = select.isAggregate(sql)
        sql = `pg_catalog.lattice_graph_sort_key(${jsonSql(key)})`
        if (aggregate !== undefined) select.output(sql, aggregate)
      }
      return descending ? `${sql} desc` : sql
    })
    if (distinct) for (const value of projected.values()) if (!isElement(value)) requireDistinguishable([value])
    select.distinct = distinct
    select.suffix = [
      keys.length > 0 ? `order by ${keys.join()}` : '',
      this.#count('offset', skip),
      this.#count('limit', limit),
    ].join(' ')
    this.#select = new Select(compiler.builder)
    this.#select.join(() => `(${select.render()}) as ${select.alias}`)
    this.#variables = projected
    if (where === undefined) return
    // WHERE also sees the old names, unless rows were merged.
    const passed =
      distinct || select.grouped
        ? []
        : [...sortable].map(([name, value]) => [name, mapValue(value, (sql) => select.output(sql))] as const)
    this.#select.where.push(compiler.condition(where, new Map([...passed, ...projected])))
  }

  #count(keyword: string, expression: Expression | undefined): string {
    if (expression === undefined) return ''
    const count = this.#compiler.scalar(expression, new Map())
    if (count.type !== 'integer' && count.type !== 'other') throw mismatch('SKIP and LIMIT need an integer')
    return `${keyword} (${count.sql})`
  }
}
