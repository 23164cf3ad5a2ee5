/** Compiles the expressions of a graph query to SQL. */
import { DbError } from '../../../base/index.ts'
import { type Graph, type Label, labelsNamed } from '../definition.ts'
import type { Expression } from '../pattern/syntax.ts'
import { unsupported } from '../pattern/tokens.ts'
import {
  aggregates,
  compileAggregate,
  compileFunction,
  numericSql,
  requireArguments,
  stringSql,
  subscript,
  unify,
  unwrapped,
} from './functions.ts'
import { compileIteration, itemsOf } from './lists.ts'
import { compileMatch, hasLabel, type MatchContext } from './match.ts'
import { limited, Select, type SqlBuilder } from './sql-builder.ts'
import {
  type Element,
  identifiers,
  isElement,
  jsonObject,
  jsonSql,
  labelsWithin,
  mismatch,
  property,
  requireDistinguishable,
  requireElement,
  type Scalar,
  type ScalarType,
  sameElement,
  scalar,
  toScalar,
  typedSql,
  type Value,
  type Variables,
} from './values.ts'

type Of<K extends Expression['kind']> = Extract<Expression, { kind: K }>

const boolean = (sql: string): Scalar => scalar(`(${sql})`, 'boolean')

function truth(value: Scalar): string {
  if (['boolean', 'json', 'null', 'other'].includes(value.type)) return `${value.sql}::bool`
  throw mismatch(`a condition must be boolean, not ${value.type},`)
}

/** SQL would read the literal '1' as the other operand's type. */
function requireComparable(...types: (ScalarType | undefined)[]): void {
  const other = types.find((type) => type === 'integer' || type === 'float' || type === 'boolean')
  if (other !== undefined && types.includes('string')) throw mismatch(`cannot compare string and ${other}`)
}

function compare(operator: string, a: Scalar, b: Scalar): Scalar {
  if (a.type === 'null' || b.type === 'null') return boolean('null::bool')
  requireComparable(a.type, b.type)
  if (a.type !== 'json' && b.type !== 'json' && (a.type !== 'list' || b.type !== 'list'))
    return boolean(`${a.sql} ${operator} ${b.sql}`)
  // A vertex equals itself even if a property is null.
  if (a.labels !== undefined && b.labels !== undefined && (operator === '=' || operator === '<>')) {
    requireDistinguishable([a, b])
    return boolean(`${jsonSql(a)} ${operator} ${jsonSql(b)}`)
  }
  return boolean(`pg_catalog.lattice_graph_compare(${jsonSql(a)}, '${operator}', ${jsonSql(b)})`)
}

function arithmetic(operator: string, a: Scalar, b: Scalar): Scalar {
  if (a.type === 'null' || b.type === 'null') return scalar('null', 'null')
  const types = [a.type, b.type]
  if (operator === '+' || operator === '||') {
    if (types.includes('list') && types.includes('json')) return scalar(`(${jsonSql(a)} || ${jsonSql(b)})`, 'json')
    if (types.includes('list')) return scalar(`(${typedSql(a)} || ${typedSql(b)})`, 'list', a.item ?? b.item)
    if (types.includes('string') || operator === '||') return scalar(`(${unwrapped(a)} || ${unwrapped(b)})`, 'string')
  }
  const [x, y] = [numericSql(a), numericSql(b)]
  if (operator === '^') return scalar(`(${x}::float8 ^ ${y})`, 'float')
  if (types.every((type) => type === 'integer')) return scalar(`(${x}::int8 ${operator} ${y})`, 'integer')
  if (operator === '%' && types.includes('float')) return scalar(`(${x}::numeric % ${y}::numeric)::float8`, 'float')
  return scalar(`(${x} ${operator} ${y})`, types.includes('other') ? 'other' : 'float')
}

export class ExpressionCompiler implements MatchContext {
  readonly builder: SqlBuilder
  readonly graph: Graph
  /** The number of aggregate calls compiled so far. */
  aggregateCalls = 0
  /** The operands of the expression that is being compiled. */
  #operands: Value[] | undefined
  readonly #parameters: ReadonlyMap<string, Scalar>

  constructor(builder: SqlBuilder, graph: Graph, parameters: ReadonlyMap<string, Scalar>) {
    this.builder = builder
    this.graph = graph
    this.#parameters = parameters
  }

  condition(expression: Expression, variables: Variables): string {
    return truth(this.scalar(expression, variables))
  }

  hasProperty(element: Element, name: string, value: Expression, variables: Variables): string {
    return compare('=', this.#property(element, name), this.scalar(value, variables)).sql
  }

  scalar(expression: Expression, variables: Variables): Scalar {
    const value = toScalar(this.builder, this.value(expression, variables))
    limited(value.sql)
    return value
  }

  value(expression: Expression, variables: Variables): Value {
    const outer = this.#operands
    const operands: Value[] = (this.#operands = [])
    let value = this.#compile(expression, variables)
    if (value.kind === 'scalar') {
      limited(value.sql)
      if (expression.kind !== 'property' && (value.type === 'json' || value.item === 'json'))
        value = { ...value, labels: labelsWithin([value, ...operands]) }
    }
    this.#operands = outer
    outer?.push(value)
    return value
  }

  #compile(e: Expression, variables: Variables): Value {
    const { builder } = this
    switch (e.kind) {
      case 'string':
        return { ...scalar(builder.literal(e.text), 'string'), untyped: true }
      case 'integer':
        return this.#integer(e.text)
      case 'float':
        return scalar(`${builder.literal(e.text)}::float8`, 'float')
      case 'boolean':
        return boolean(`${e.text === 'true'}::bool`)
      case 'null':
        return scalar('null', 'null')
      case 'variable':
        return variables.get(e.name) ?? undefinedVariable(e.name)
      case 'parameter':
        return this.#parameters.get(e.name) ?? undefinedParameter(e.name)
      case 'property':
        return this.#property(this.value(e.of, variables), e.name)
      case 'labelled': {
        const element = requireElement(this.value(e.of, variables), 'a label test')
        labelsNamed(this.#labelsOf(element), element.kind, e.labels)
        return boolean(`${hasLabel(element, e.labels)}::bool`)
      }
      case 'list':
        return this.#list(e.items.map((item) => this.scalar(item, variables)))
      case 'map':
        return scalar(
          jsonObject(e.entries.map(([k, v]) => `${builder.text(k)}, ${jsonSql(this.scalar(v, variables))}`)),
          'json',
        )
      case 'unary':
        return this.#unary(e, variables)
      case 'binary':
        return this.#binary(e, variables)
      case 'call':
        return this.#call(e, variables)
      case 'count rows':
        this.aggregateCalls++
        return scalar('count(*)', 'integer')
      case 'exists': {
        const select = new Select(builder)
        compileMatch(this, select, new Map(variables), e.match, true)
        return boolean(`exists (${select.render()})`)
      }
      case 'case':
        return this.#case(e, variables)
      default:
        return compileIteration(this, e, variables)
    }
  }

  #integer(text: string): Scalar {
    const value = text.startsWith('-') ? -BigInt(text.slice(1)) : BigInt(text)
    const type = BigInt.asIntN(32, value) === value ? 'int4' : 'int8'
    return scalar(`${this.builder.literal(String(value))}::${type}`, 'integer')
  }

  #labelsOf({ kind }: Element): readonly Label[] {
    return kind === 'vertex' ? this.graph.vertices : this.graph.edges
  }

  #property(of: Value, name: string): Scalar {
    if (isElement(of)) return property(this.builder, of, name, this.#labelsOf(of))
    if (of.kind !== 'scalar' || !['json', 'null', 'other'].includes(of.type))
      throw mismatch(`property "${name}" needs a vertex, an edge or a map`)
    return subscript(scalar(`${of.sql}::jsonb`, 'json'), scalar(this.builder.text(name), 'string'))
  }

  #list(items: readonly Scalar[]): Scalar {
    const { sql, type } = unify(items)
    if (type === 'list' || type === 'null')
      return scalar(`array[${items.map(jsonSql).join()}]::jsonb[]`, 'list', 'json')
    return scalar(`array[${sql.join()}]`, 'list', type)
  }

  #unary({ operator, operand }: Of<'unary'>, variables: Variables): Scalar {
    if (operator === 'NOT') return boolean(`not ${this.condition(operand, variables)}`)
    const value = this.value(operand, variables)
    if (operator === '-') return arithmetic('-', scalar('0', 'integer'), toScalar(this.builder, value))
    const sql = isElement(value) ? identifiers(this.builder, value)[0] : toScalar(this.builder, value).sql
    return boolean(`${sql} ${operator}`)
  }

  #binary({ operator: written, left, right }: Of<'binary'>, variables: Variables): Scalar {
    const operator = written === '!=' ? '<>' : written
    const first = this.value(left, variables)
    if (operator === 'IN') return this.#in(toScalar(this.builder, first), right, variables)
    const second = this.value(right, variables)
    if (isElement(first) && isElement(second) && (operator === '=' || operator === '<>'))
      return boolean(`${operator === '=' ? '' : 'not '}${sameElement(this.builder, first, second)}`)
    const [a, b] = [toScalar(this.builder, first), toScalar(this.builder, second)]
    switch (operator) {
      case 'AND':
      case 'OR':
      case 'XOR':
        return boolean(`${truth(a)} ${operator === 'XOR' ? '<>' : operator} ${truth(b)}`)
      case 'STARTS WITH':
        return boolean(`starts_with(${stringSql(a)}, ${stringSql(b)})`)
      case 'ENDS WITH':
        return boolean(`starts_with(reverse(${stringSql(a)}), reverse(${stringSql(b)}))`)
      case 'CONTAINS':
        return boolean(`strpos(${stringSql(a)}, ${stringSql(b)}) > 0`)
      case '=~':
        return boolean(
          `${stringSql(a)} ~ regexp_replace(${stringSql(b)}, '^([(][?][a-z]+[)])?(.*)$', E'\\\\1^(?:\\\\2)$')`,
        )
      case '[]':
        return subscript(a, b)
      default:
        return /^[<=>]/.test(operator) ? compare(operator, a, b) : arithmetic(operator, a, b)
    }
  }

  #in(value: Scalar, right: Expression, variables: Variables): Scalar {
    const list = this.scalar(right, variables)
    if (list.type === 'null') return boolean('null::bool')
    requireComparable(value.type, list.item)
    if (list.type === 'json' || list.item === 'json' || (value.type === 'json' && list.type === 'list')) {
      const item = { ...scalar(`nullif(to_jsonb(_item), 'null')`, 'json'), labels: list.labels }
      const tests = `select ${compare('=', value, item).sql} from ${itemsOf(list)} as _item`
      return boolean(`case when ${list.sql} is not null then true in (${tests}) end`)
    }
    // SQL's IN gives untyped strings the type of the left side.
    if (right.kind === 'list') return boolean(`${value.sql} in (${list.sql.slice('array['.length, -1)})`)
    return boolean(`${value.sql} = any(${list.sql})`)
  }

  #call({ name, distinct, args }: Of<'call'>, variables: Variables): Scalar {
    const lower = name.toLowerCase()
    if (lower === 'exists' && args.length === 1 && args[0].kind === 'exists') return this.scalar(args[0], variables)
    const values = args.map((arg) => this.value(arg, variables))
    if (!aggregates.has(lower)) {
      if (distinct) throw unsupported(`DISTINCT in ${name}()`)
      return compileFunction(this.builder, name, values)
    }
    requireArguments(name, values.length, 1, 1)
    this.aggregateCalls++
    return compileAggregate(this.builder, lower, distinct, values[0])
  }

  #case({ whens, otherwise = { kind: 'null', text: '' } }: Of<'case'>, variables: Variables): Scalar {
    const results = [...whens.map(([, result]) => result), otherwise]
    const { sql, type, item } = unify(results.map((result) => this.scalar(result, variables)))
    const branches = whens.map(([condition], i) => `when ${this.condition(condition, variables)} then ${sql[i]}`)
    return scalar(`(case ${branches.join(' ')} else ${sql.at(-1)} end)`, type, item)
  }
}

function undefinedVariable(name: string): never {
  throw new DbError('undefined_column', `variable "${name}" is not defined in the graph query`)
}

function undefinedParameter(name: string): never {
  throw new DbError('undefined_parameter', `there is no value for the graph query's parameter $${name}`, {
    hint: `Pass it by name: graph_query(…, "${name}" => value).`,
  })
}
