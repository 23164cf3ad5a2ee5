/**
 * Runs SQL/JSON paths over jsonb.
 *
 * The search is depth-first and can stop at the first item. In lax mode accessors
 * open arrays where an object or scalar is wanted, wrap scalars where an array is, and swallow structural errors.
 * Predicates know three values; null is "unknown".
 * Not here: syntax (types/json/jsonpath-parser.ts), SQL's functions (jsonpath-functions.ts).
 */
import { DbError, Effort, type ErrorCode } from '../../../base/index.ts'
import { compileRegexp, xqueryFlags } from '../../regexp/regexp-match.ts'
import { type Jsonb, JsonNull, JsonObject, jsonNull, kindOf, objectOf } from '../../types/json/jsonb.ts'
import type { ComparisonOperator, JsonPath, Path, PathHead, PathMethod, PathStep } from '../../types/json/jsonpath.ts'
import { parseFloatText } from '../../types/number/floats.ts'
import {
  add,
  ceiling,
  compareNumeric,
  divide,
  floor,
  fromFloat,
  fromInteger,
  isFiniteNumeric,
  multiply,
  Numeric,
  negate,
  remainder,
  subtract,
  toFloat,
  truncate,
} from '../../types/number/numeric.ts'
import { compareText } from '../../types/string/code-points.ts'
import type { TypeContext } from '../../types/type.ts'
import { convertItem } from './jsonpath-conversions.ts'
import { compareDateTimes, DateTimeItem, readDateTime } from './jsonpath-datetime.ts'

/** What flows through a path: documents, and dates made by .datetime(). */
export type Item = Jsonb | DateTimeItem
export interface PathVariables {
  get(name: string): Item | undefined
}

type Truth = boolean | null

export function pathError(code: ErrorCode, message: string): DbError {
  return new DbError(code, message)
}

/** The effort of a step, in comparisons. It also bounds the number of items. */
const stepCost = 10

/** Collects the items of a path. Undefined stops the search at the first item, which methods then report by returning true. */
type Found = Item[] | undefined

export class PathRun {
  readonly #strict: boolean
  /** An item that a step does not fit is an error. */
  #exacting: boolean
  readonly #root: Jsonb
  /** Undefined for the operators @? and @@, which have none to give: any is null there. */
  readonly #variables: PathVariables | undefined
  readonly #context: TypeContext
  readonly #zoned: boolean
  /** What `last` means: the length of the array being subscripted. */
  #length = -1
  /** For .keyvalue(). */
  #objectIds: Map<Jsonb, number> | undefined
  readonly #isSqlJson: boolean
  readonly #effort = Effort.current()

  /** @param isSqlJson whether the caller is a function of PostgreSQL 17, whose .datetime() differs from that of the older functions */
  constructor(
    path: JsonPath,
    root: Jsonb,
    variables: PathVariables | undefined,
    context: TypeContext,
    zoned: boolean,
    isSqlJson = false,
  ) {
    this.#isSqlJson = isSqlJson
    this.#strict = path.strict
    this.#exacting = path.strict
    this.#root = root
    this.#variables = variables
    this.#context = context
    this.#zoned = zoned
  }

  /** Appends the items of a path to `found`, which keeps them after an error. */
  collect(path: Path, current: Item, found: Item[]): Item[] {
    this.#from(path, current, found)
    return found
  }

  /** A strict path runs to its end, to report any error. */
  exists(path: Path, current: Item): boolean {
    return this.#strict ? this.collect(path, current, []).length > 0 : this.#from(path, current, undefined)
  }

  #from({ head, steps }: Path, current: Item, found: Found): boolean {
    if (head.kind !== 'sign') return this.#steps(steps, 0, this.#head(head, current), found)
    for (const item of this.#opened(head.argument, current)) {
      if (!(item instanceof Numeric)) {
        // PostgreSQL skips other items when it only tests for existence.
        if (found === undefined && steps.length === 0) continue
        const message = `operand of unary jsonpath operator ${head.operator} is not a numeric value`
        throw pathError('sql_json_number_not_found', message)
      }
      if (this.#steps(steps, 0, head.operator === '-' ? negate(item) : item, found)) return true
    }
    return false
  }

  /** Applies the steps from `at` on. @param open whether an array stands for its elements where no array is wanted */
  #steps(steps: readonly PathStep[], at: number, item: Item, found: Found, open = !this.#strict): boolean {
    this.#effort.spend(stepCost)
    if (at === steps.length) {
      found?.push(item)
      return found === undefined
    }
    const step = steps[at]
    if (open && Array.isArray(item) && opensArrays(step)) {
      for (const element of item) if (this.#steps(steps, at, element, found, false)) return true
      return false
    }
    if (step.kind === 'elements') return this.#elements(steps, at, item, found)
    const list = this.#several(step, item)
    if (list === undefined) {
      const next = this.#single(step, item)
      return next !== undefined && this.#steps(steps, at + 1, next, found)
    }
    const exacting = this.#exacting
    // After .** items have all shapes. Those that a step does not fit are left out, also in strict mode.
    if (step.kind === 'descendants') this.#exacting = false
    try {
      for (const next of list) if (this.#steps(steps, at + 1, next, found)) return true
      return false
    } finally {
      this.#exacting = exacting
    }
  }

  #head(head: PathHead, current: Item): Item {
    switch (head.kind) {
      case 'root':
        return this.#root
      case 'current':
        return current
      case 'null':
        return jsonNull
      case 'true':
      case 'false':
        return head.kind === 'true'
      case 'string':
        return head.text
      case 'number':
        return head.value
      case 'last':
        return fromInteger(this.#length - 1)
      case 'variable':
        return this.#variable(head.name)
      case 'arithmetic':
        return this.#arithmetic(head.operator, head.left, head.right, current)
      default:
        return this.#truth(head, current) ?? jsonNull
    }
  }

  #variable(name: string): Item {
    if (this.#variables === undefined) return jsonNull
    const value = this.#variables.get(name)
    if (value === undefined) throw new DbError('undefined_object', `could not find jsonpath variable "${name}"`)
    return value
  }

  /** Items of an operand; in lax mode arrays are opened. */
  #opened(path: Path, current: Item): Item[] {
    const items = this.collect(path, current, [])
    if (this.#strict || !items.some(Array.isArray)) return items
    const opened: Item[] = []
    for (const item of items) {
      if (!Array.isArray(item)) opened.push(item)
      else {
        this.#effort.spend(item.length)
        this.#effort.requireFit(16 * (opened.length + item.length))
        for (const element of item) opened.push(element)
      }
    }
    return opened
  }

  #arithmetic(operator: string, left: Path, right: Path, current: Item): Numeric {
    const a = this.#operand(left, current, 'left', operator)
    const b = this.#operand(right, current, 'right', operator)
    switch (operator) {
      case '+':
        return add(a, b)
      case '-':
        return subtract(a, b)
      case '*':
        return multiply(a, b)
      case '/':
        return divide(a, b)
      default:
        return remainder(a, b)
    }
  }

  #operand(path: Path, current: Item, side: string, operator: string): Numeric {
    const found = this.#opened(path, current)
    if (found.length !== 1 || !(found[0] instanceof Numeric)) {
      const message = `${side} operand of jsonpath operator ${operator} is not a single numeric value`
      throw pathError('singleton_sql_json_item_required', message)
    }
    return found[0]
  }

  /** Raises the error of an item that a step does not fit, or lets the step skip it. */
  #misfit(code: ErrorCode, message: string): undefined {
    if (this.#exacting) throw pathError(code, message)
    return undefined
  }

  /** Returns the items of a step that may give several. Undefined leaves the item to `#single`. */
  #several(step: PathStep, item: Item): Iterable<Item> | undefined {
    if (step.kind === 'anyKey') return item instanceof JsonObject ? item.values : undefined
    if (step.kind === 'anyElement') return Array.isArray(item) ? item : undefined
    if (step.kind === 'descendants') return this.#descendants(step.from, step.to, item)
    return step.kind === 'method' && step.name === 'keyvalue' ? this.#keyValue(item) : undefined
  }

  #single(step: PathStep, item: Item): Item | undefined {
    switch (step.kind) {
      case 'key':
        if (!(item instanceof JsonObject))
          return this.#misfit('sql_json_member_not_found', 'jsonpath member accessor can only be applied to an object')
        return (
          item.get(step.name) ??
          this.#misfit('sql_json_member_not_found', `JSON object does not contain key "${step.name}"`)
        )
      case 'anyKey':
        return this.#misfit(
          'sql_json_object_not_found',
          'jsonpath wildcard member accessor can only be applied to an object',
        )
      case 'anyElement':
        if (!this.#strict) return item
        return this.#misfit(
          'sql_json_array_not_found',
          'jsonpath wildcard array accessor can only be applied to an array',
        )
      case 'filter':
        return this.#test(step.condition, item) === true ? item : undefined
      case 'conversion':
        return convertItem(item, step.name, step.modifiers, this.#zoned, this.#context)
      case 'datetime':
        return this.#datetime(step.template, item)
      default:
        return step.kind === 'method' ? this.#method(step.name, item) : undefined
    }
  }

  #elements(steps: readonly PathStep[], at: number, item: Item, found: Found): boolean {
    if (!Array.isArray(item) && this.#strict)
      return (
        this.#misfit('sql_json_array_not_found', 'jsonpath array accessor can only be applied to an array') ?? false
      )
    const list = Array.isArray(item) ? item : [item as Jsonb]
    const outer = this.#length
    for (const { from, to } of (steps[at] as PathStep & { kind: 'elements' }).ranges) {
      this.#length = list.length
      const first = this.#index(from, item)
      const last = to === undefined ? first : this.#index(to, item)
      this.#length = outer
      if (first < 0 || first > last || last >= list.length)
        this.#misfit('invalid_sql_json_subscript', 'jsonpath array subscript is out of bounds')
      for (let i = Math.max(first, 0); i <= last && i < list.length; i++)
        if (this.#steps(steps, at + 1, list[i], found)) return true
    }
    return false
  }

  #index(path: Path, current: Item): number {
    const found = this.collect(path, current, [])
    if (found.length !== 1 || !(found[0] instanceof Numeric)) {
      throw pathError('invalid_sql_json_subscript', 'jsonpath array subscript is not a single numeric value')
    }
    const index = toFloat(truncate(found[0], 0))
    if (Math.abs(index) > 0x7fffffff) {
      throw pathError('invalid_sql_json_subscript', 'jsonpath array subscript is out of integer range')
    }
    return index
  }

  /** All below an item, parents first, between two levels; Infinity as `from` means the leaves. */
  *#descendants(from: number, to: number, item: Item): Generator<Item> {
    const deepest = from === Number.POSITIVE_INFINITY
    const open: { readonly item: Item; readonly level: number }[] = [{ item, level: 0 }]
    for (let at = open.pop(); at !== undefined; at = open.pop()) {
      const { item: here, level } = at
      const children = here instanceof JsonObject ? here.values : Array.isArray(here) ? here : []
      if (deepest ? level > 0 && !(here instanceof JsonObject || Array.isArray(here)) : level >= from && level <= to)
        yield here
      if (level >= to && !deepest) continue
      for (let i = children.length - 1; i >= 0; i--) open.push({ item: children[i], level: level + 1 })
    }
  }

  #method(name: PathMethod, item: Item): Item | undefined {
    switch (name) {
      case 'type':
        return item instanceof DateTimeItem ? item.typeName : kindOf(item)
      case 'size':
        if (Array.isArray(item) || !this.#strict) return fromInteger(Array.isArray(item) ? item.length : 1)
        return this.#misfit('sql_json_array_not_found', 'jsonpath item method .size() can only be applied to an array')
      case 'double':
        return toDouble(item)
      default:
        return numberMethod(name, item)
    }
  }

  *#keyValue(item: Item): Generator<Item> {
    if (!(item instanceof JsonObject)) {
      throw pathError('sql_json_object_not_found', 'jsonpath item method .keyvalue() can only be applied to an object')
    }
    const ids = (this.#objectIds ??= new Map([[this.#root, 0]]))
    if (!ids.has(item)) ids.set(item, ids.size)
    for (let i = 0; i < item.keys.length; i++) {
      yield objectOf(['id', 'key', 'value'], [fromInteger(ids.get(item)!), item.keys[i], item.values[i]])
    }
  }

  #datetime(template: string | undefined, item: Item): DateTimeItem {
    if (typeof item !== 'string') {
      const message = 'jsonpath item method .datetime() can only be applied to a string'
      throw pathError('invalid_argument_for_sql_json_datetime_function', message)
    }
    return readDateTime(item, template, this.#isSqlJson, this.#context)
  }

  #test(condition: Path, current: Item): Truth {
    return this.#truth(condition.head, current)
  }

  #truth(head: PathHead, current: Item): Truth {
    switch (head.kind) {
      case 'and': {
        const left = this.#test(head.left, current)
        if (left === false) return false
        const right = this.#test(head.right, current)
        return right === true ? left : right
      }
      case 'or': {
        const left = this.#test(head.left, current)
        if (left === true) return true
        const right = this.#test(head.right, current)
        return right === false ? left : right
      }
      case 'not': {
        const argument = this.#test(head.argument, current)
        return argument === null ? null : !argument
      }
      case 'unknown':
        return this.#test(head.argument, current) === null
      case 'exists':
        return this.#exists(head.argument, current)
      case 'compare':
        return this.#some(head.left, head.right, current, (a, b) => this.#compare(head.operator, a, b))
      case 'starts':
        return this.#some(head.left, head.right, current, (a, b) =>
          typeof a === 'string' && typeof b === 'string' ? a.startsWith(b) : null,
        )
      case 'regex': {
        const regexp = compileRegexp(head.pattern, xqueryFlags(head.flags))
        return this.#some(head.argument, undefined, current, (a) => (typeof a === 'string' ? regexp.test(a) : null))
      }
      default:
        return null
    }
  }

  #exists(path: Path, current: Item): Truth {
    try {
      return this.exists(path, current)
    } catch (error) {
      if (isSuppressed(error)) return null
      throw error
    }
  }

  /** True when the test holds for some pair; in strict mode an error or an unknown pair makes all unknown. */
  #some(left: Path, right: Path | undefined, current: Item, test: (a: Item, b: Item) => Truth): Truth {
    try {
      const items = this.#opened(left, current)
      const others = right === undefined ? [jsonNull] : this.#opened(right, current)
      let found = false
      let unknown = false
      for (const a of items) {
        this.#effort.spend(others.length)
        for (const b of others) {
          const truth = test(a, b)
          if (truth === null) {
            if (this.#strict) return null
            unknown = true
          } else if (truth) {
            if (!this.#strict) return true
            found = true
          }
        }
      }
      return found ? true : unknown ? null : false
    } catch (error) {
      if (isSuppressed(error)) return null
      throw error
    }
  }

  #compare(operator: ComparisonOperator, a: Item, b: Item): Truth {
    if (a instanceof DateTimeItem && b instanceof DateTimeItem) {
      const order = compareDateTimes(a, b, this.#zoned, this.#context)
      return order === null ? null : holds(operator, order)
    }
    if (a instanceof DateTimeItem || b instanceof DateTimeItem) return null
    const kind = kindOf(a)
    if (kind !== kindOf(b)) {
      if (a instanceof JsonNull || b instanceof JsonNull) return operator === '<>'
      return null
    }
    switch (kind) {
      case 'null':
        return holds(operator, 0)
      case 'boolean':
        return holds(operator, Number(a) - Number(b))
      case 'number':
        return holds(operator, compareNumeric(a as Numeric, b as Numeric))
      case 'string':
        return holds(operator, compareText(a as string, b as string))
      default:
        return null
    }
  }
}

/** Whether a step applies to each element of an array in lax mode. */
function opensArrays(step: PathStep): boolean {
  if (step.kind === 'method') return step.name !== 'type' && step.name !== 'size'
  return step.kind !== 'anyElement' && step.kind !== 'elements' && step.kind !== 'descendants'
}

function holds(operator: ComparisonOperator, order: number): boolean {
  switch (operator) {
    case '==':
      return order === 0
    case '<>':
      return order !== 0
    case '<':
      return order < 0
    case '<=':
      return order <= 0
    case '>':
      return order > 0
    default:
      return order >= 0
  }
}

function toDouble(item: Item): Item {
  if (item instanceof Numeric) {
    if (!Number.isFinite(toFloat(item))) {
      const message = 'numeric argument of jsonpath item method .double() is out of range for type double precision'
      throw pathError('non_numeric_sql_json_item', message)
    }
    return item
  }
  if (typeof item !== 'string') {
    const message = 'jsonpath item method .double() can only be applied to a string or numeric value'
    throw pathError('non_numeric_sql_json_item', message)
  }
  try {
    const value = fromFloat(parseFloatText(item, false), 15)
    if (isFiniteNumeric(value)) return value
  } catch (error) {
    if (!(error instanceof DbError)) throw error
  }
  const message =
    'string argument of jsonpath item method .double() is not a valid representation of a double precision number'
  throw pathError('non_numeric_sql_json_item', message)
}

function numberMethod(name: PathMethod, item: Item): Numeric {
  if (!(item instanceof Numeric)) {
    const message = `jsonpath item method .${name}() can only be applied to a numeric value`
    throw pathError('non_numeric_sql_json_item', message)
  }
  if (name === 'floor') return floor(item)
  if (name === 'ceiling') return ceiling(item)
  return item.coefficient < 0 ? negate(item) : item
}

/** Errors of the data, which silent mode and predicates turn into unknown. */
export function isSuppressed(error: unknown): boolean {
  if (!(error instanceof DbError)) return false
  return error.sqlstate.startsWith('22')
}
