/**
 * Builds the SELECT that a graph query stands for. Its text holds only generated names: values and tables are
 * placeholders, which are replaced in the parse tree.
 */
import type { Node } from '@pgsql/types'
import type { BindContext } from '../../../sql/bind/context.ts'
import { formatType } from '../../../sql/bind/type-name.ts'
import type { Column, RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import { schemaName } from '../../../sql/catalog/names.ts'
import { parse } from '../../../sql/parse/parser.ts'
import { tooComplex } from '../pattern/tokens.ts'

const maxSqlCharacters = 500_000

/** Raises statement_too_complex for text that repeated operands or labels have blown up. */
export function limited(sql: string): string {
  if (sql.length > maxSqlCharacters) throw tooComplex('expands to too large a statement')
  return sql
}

/** Returns the SQL for a column of one occurrence of a table. */
export type Columns = (column: Column) => string

export class SqlBuilder {
  readonly context: BindContext
  readonly #values: Node[] = []
  readonly #strings = new Map<string, string>()
  readonly #tables = new Map<string, RelationDescriptor>()
  #aliases = 0

  constructor(context: BindContext) {
    this.context = context
  }

  alias(): string {
    return `_g${++this.#aliases}`
  }

  /** Returns a placeholder for an SQL expression. */
  value(node: Node): string {
    return `$${this.#values.push(node)}`
  }

  /** Returns a placeholder for an untyped literal. */
  literal(text: string): string {
    if (!this.#strings.has(text)) this.#strings.set(text, this.value({ A_Const: { sval: { sval: text } } }))
    return this.#strings.get(text)!
  }

  text(text: string): string {
    return `${this.literal(text)}::text`
  }

  typeOf(column: Column): string {
    return formatType(this.context, column.type, -1)
  }

  /** Adds a table to a FROM list. Its columns are renamed, so that they cannot capture a name in a parameter. */
  scan(select: Pick<Select, 'join'>, table: RelationDescriptor): Columns {
    const alias = this.alias()
    this.#tables.set(alias, table)
    const names = table.columns.filter((column) => !column.dropped).map((column) => `_c${column.number}`)
    select.join(() => `${alias} as ${alias}(${names.join()})`)
    return (column) => `${alias}._c${column.number}`
  }

  parse(sql: string): Node {
    return this.#substitute(parse(limited(sql))[0].node) as Node
  }

  #substitute(node: unknown): unknown {
    if (typeof node !== 'object' || node === null) return node
    const tree = node as Record<string, unknown> & { ParamRef?: { number: number }; RangeVar?: { relname: string } }
    if (tree.ParamRef) return this.#values[tree.ParamRef.number - 1]
    // Offsets into the generated text mean nothing in the user's statement.
    for (const key of Object.keys(tree)) tree[key] = key === 'location' ? -1 : this.#substitute(tree[key])
    const table = this.#tables.get(tree.RangeVar?.relname ?? '')
    if (table !== undefined)
      Object.assign(tree.RangeVar!, { schemaname: schemaName(this.context.names, table.schema), relname: table.name })
    return tree
  }
}

/** A subquery. It is rendered last, because later clauses add the outputs that they read. */
export class Select {
  readonly alias: string
  readonly where: string[] = []
  distinct = false
  grouped = false
  /** ORDER BY, OFFSET and LIMIT. */
  suffix = ''
  readonly #from: { item?: () => string; readonly optional: boolean }[] = []
  readonly #outputs: { readonly sql: string; readonly aggregate: boolean }[] = []

  constructor(builder: SqlBuilder) {
    this.alias = builder.alias()
  }

  join(item: () => string, optional = false): void {
    if (optional && this.#from.length === 0) this.join(() => `(select) as ${this.alias}_unit`)
    this.#from.push({ item, optional })
  }

  /** Keeps the next place in the FROM list for an item that may be joined later. */
  reserve(): Pick<Select, 'join'> {
    const place = this.#from[this.#from.push({ optional: false }) - 1]
    return {
      join(item) {
        place.item = item
      },
    }
  }

  /** Adds an output unless it exists, and returns the reference to it from outside. */
  output(sql: string, aggregate = false): string {
    const found = this.#outputs.findIndex((output) => output.sql === sql)
    return `${this.alias}._o${found >= 0 ? found : this.#outputs.push({ sql, aggregate }) - 1}`
  }

  /** Returns undefined if the SQL is no output. */
  isAggregate(sql: string): boolean | undefined {
    return this.#outputs.find((output) => output.sql === sql)?.aggregate
  }

  /** @param list replaces the select list */
  render(list: readonly string[] = this.#outputs.map(({ sql }, i) => `${sql} as _o${i}`)): string {
    const from = this.#from.map(({ item, optional }, i) => {
      if (item === undefined) return ''
      if (i === 0) return `from ${item()}`
      return optional ? `left join ${item()} on true` : `cross join ${item()}`
    })
    const keys = this.grouped ? this.#outputs.flatMap(({ aggregate }, i) => (aggregate ? [] : [i + 1])) : []
    const clauses = [
      this.distinct ? 'select distinct' : 'select',
      list.join(', '),
      ...from,
      this.where.length > 0 ? `where ${this.where.join(' and ')}` : '',
      keys.length > 0 ? `group by ${keys.join()}` : '',
      this.suffix,
    ]
    return limited(clauses.join(' '))
  }
}
