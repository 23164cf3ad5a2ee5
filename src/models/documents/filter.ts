/** Compiles MongoDB's query filters to predicates over jsonb. */

import { charge } from '../../base/index.ts'
import { compileRegexp } from '../../sql/regexp/regexp-match.ts'
import { compareJsonb, type Jsonb, JsonObject, jsonNull, objectOf } from '../../sql/types/json/jsonb.ts'
import { toInteger, truncate } from '../../sql/types/number/numeric.ts'
import { compileExpression, isTruthy } from './expression.ts'
import {
  compareValues,
  entriesOf,
  equalValues,
  type Field,
  type FieldTest,
  integerOf,
  invalid,
  listOf,
  parsePath,
  someField,
  unsupported,
  valueKey,
} from './paths.ts'
import {
  isDocument,
  isNested,
  isoDate,
  isPlainDate,
  numberOf,
  tagOf,
  valueKind,
  withPlainDate,
} from './typed-values.ts'

export type Predicate = (value: Jsonb) => boolean

/** Lifts tests of one value to the subject of a condition: a path of a document, or one array element. */
interface Subject {
  field(test: FieldTest): Predicate
  /** Also passes if an element of an array field does. */
  fieldOrElement(test: FieldTest): Predicate
}

const element: Subject = { field: (test) => test, fieldOrElement: (test) => test }

function pathSubject(text: string): Subject {
  const path = parsePath(text)
  const field = (test: FieldTest): Predicate => {
    return (document) => someField(document, path, test)
  }
  return {
    field,
    fieldOrElement: (test) =>
      field((value, indexed) => test(value) || (!indexed && Array.isArray(value) && value.some((item) => test(item)))),
  }
}

function not(test: Predicate): Predicate {
  return (value) => !test(value)
}

function every(tests: readonly Predicate[]): Predicate {
  if (tests.length === 1) return tests[0]
  return (value) => {
    charge(tests.length)
    return tests.every((test) => test(value))
  }
}

function some(tests: readonly Predicate[]): Predicate {
  return (value) => {
    charge(tests.length)
    return tests.some((test) => test(value))
  }
}

export function isOperatorObject(value: Jsonb): value is JsonObject {
  return isDocument(value) && value.keys.some((key) => key.startsWith('$'))
}

type Operator = (operand: Jsonb, subject: Subject, siblings: JsonObject) => Predicate

/** A missing field counts as null. Beside a date's text, a date of mongoexport also counts as such a text. */
function fieldTest(operands: readonly Jsonb[], test: Predicate): FieldTest {
  if (!operands.some(isPlainDate)) return (value = jsonNull) => test(value)
  return (value = jsonNull) => test(value) || (value instanceof JsonObject && test(withPlainDate(value)))
}

/** Values of different types do not compare. */
function comparison(accepts: (order: number) => boolean): Operator {
  return (operand, subject) => {
    const kind = valueKind(operand)
    // Only beside another date does the text of a far date leave its place among the strings.
    const compare = typeof operand === 'string' && !isoDate.test(operand) ? compareJsonb : compareValues
    const test = (value: Jsonb): boolean => valueKind(value) === kind && accepts(compare(value, operand))
    return subject.fieldOrElement(fieldTest([operand], test))
  }
}

function oneOf(operands: readonly Jsonb[], subject: Subject): Predicate {
  if (operands.length > 16) {
    const keys = new Set(operands.map(valueKey))
    return subject.fieldOrElement(fieldTest(operands, (value) => keys.has(valueKey(value))))
  }
  return subject.fieldOrElement(fieldTest(operands, (value) => operands.some((operand) => equalValues(value, operand))))
}

function valuesOf(operand: Jsonb, operator: string): Jsonb[] {
  const values = listOf(operand, operator)
  if (values.some(isOperatorObject))
    throw invalid(`${operator} takes values, not operators or regular expressions`, 'Combine conditions with $or.')
  return values
}

const typeNames = [
  'null',
  'number',
  'string',
  'object',
  'array',
  'bool',
  'date',
  'objectId',
  'binData',
  'long',
  'decimal',
]

function regex(pattern: Jsonb, subject: Subject, siblings: JsonObject): Predicate {
  const options = siblings.get('$options') ?? ''
  if (typeof pattern !== 'string' || typeof options !== 'string') throw invalid('$regex and $options need strings')
  const unknown = /[^imsx]/.exec(options)
  if (unknown !== null) throw unsupported('$regex option', unknown[0], [...'imsx'])
  const [multiline, dotAll] = [options.includes('m'), options.includes('s')]
  const newlines = multiline ? (dotAll ? 'w' : 'n') : dotAll ? 's' : 'p'
  // PostgreSQL spells the word boundaries \y and \Y.
  const source = pattern.replace(/\\./gs, (pair) => (pair === '\\b' ? '\\y' : pair === '\\B' ? '\\Y' : pair))
  const regexp = compileRegexp(source, options.replace(/[ms]/g, '') + newlines)
  return subject.fieldOrElement((value) => typeof value === 'string' && regexp.test(value))
}

const operators: Readonly<Record<string, Operator>> = {
  $eq: (operand, subject) => oneOf([operand], subject),
  $ne: (operand, subject) => not(oneOf([operand], subject)),
  $gt: comparison((order) => order > 0),
  $gte: comparison((order) => order >= 0),
  $lt: comparison((order) => order < 0),
  $lte: comparison((order) => order <= 0),
  $in: (operand, subject) => oneOf(valuesOf(operand, '$in'), subject),
  $nin: (operand, subject) => not(oneOf(valuesOf(operand, '$nin'), subject)),
  $all(operand, subject) {
    const tests = listOf(operand, '$all').map((item) => condition(item, subject))
    return tests.length === 0 ? () => false : every(tests)
  },
  $exists(operand, subject) {
    const exists = subject.field((value) => value !== undefined)
    return flagOf(operand, '$exists') ? exists : not(exists)
  },
  $size(operand, subject) {
    const size = integerOf(operand, '$size')
    if (size < 0) throw invalid('$size must not be negative')
    return subject.field((value) => Array.isArray(value) && value.length === size)
  },
  $type(operand, subject) {
    const kinds = (Array.isArray(operand) ? operand : [operand]).map((name) => {
      if (typeof name !== 'string') throw invalid('$type needs a type name', `Use ${typeNames.join(', ')}.`)
      if (!typeNames.includes(name)) throw unsupported('$type', name, typeNames)
      return { bool: 'boolean', long: '$numberLong', decimal: '$numberDecimal' }[name] ?? name
    })
    return subject.fieldOrElement(
      (value) => value !== undefined && kinds.some((kind) => kind === valueKind(value) || kind === tagOf(value)),
    )
  },
  $mod(operand, subject) {
    const [divisor, remainder, extra] = listOf(operand, '$mod').map((item) => integerOf(item, '$mod'))
    if (!divisor || remainder === undefined || extra !== undefined)
      throw invalid('$mod needs [divisor, remainder], with a divisor other than 0')
    return subject.fieldOrElement(
      (value) =>
        numberOf(value) !== undefined &&
        BigInt(toInteger(truncate(numberOf(value)!, 0))) % BigInt(divisor) === BigInt(remainder),
    )
  },
  $regex: regex,
  $options(_, __, siblings) {
    if (siblings.get('$regex') === undefined) throw invalid('$options needs $regex')
    return () => true
  },
  $not(operand, subject) {
    if (!isOperatorObject(operand))
      throw invalid('$not needs operators or a regular expression', 'Use $ne for a value.')
    return not(condition(operand, subject))
  },
  $elemMatch(operand, subject) {
    const test = isCondition(operand) ? condition(operand, element) : elementFilter(operand)
    return subject.field((value) => Array.isArray(value) && value.some((item) => test(item)))
  },
}

const logical: Readonly<Record<string, (tests: readonly Predicate[]) => Predicate>> = {
  $and: every,
  $or: some,
  $nor: (tests) => not(some(tests)),
}

export function flagOf(value: Field, what: string): boolean {
  if (typeof value === 'boolean') return value
  if (numberOf(value) !== undefined) return isTruthy(value)
  throw invalid(`${what} needs true, false, 1 or 0`)
}

/** A nested array counts as an object whose keys are its indexes. */
function elementFilter(filter: Jsonb): Predicate {
  const test = compileFilter(filter)
  return (item) => isNested(item) && test(Array.isArray(item) ? objectOf(Object.keys(item), item) : item)
}

function isCondition(value: Jsonb): boolean {
  return isOperatorObject(value) && !value.keys.some((key) => Object.hasOwn(logical, key))
}

function condition(operand: Jsonb, subject: Subject): Predicate {
  if (!isOperatorObject(operand)) return oneOf([operand], subject)
  return every(
    operand.keys.map((name, i) => {
      if (!Object.hasOwn(operators, name)) throw unsupported('filter operator', name, Object.keys(operators))
      return operators[name](operand.values[i], subject, operand)
    }),
  )
}

function expressionTest(operand: Jsonb): Predicate {
  const expression = compileExpression(operand)
  return (document) => isTruthy(expression(document))
}

/** Throws for an unknown operator or a malformed operand. */
export function compileFilter(filter: Jsonb): Predicate {
  return every(
    entriesOf(filter, 'a filter').map(([key, operand]) => {
      if (!key.startsWith('$')) return condition(operand, pathSubject(key))
      if (key === '$expr') return expressionTest(operand)
      if (!Object.hasOwn(logical, key)) throw unsupported('filter operator', key, [...Object.keys(logical), '$expr'])
      const filters = listOf(operand, key)
      if (filters.length === 0) throw invalid(`${key} needs at least one filter`)
      return logical[key](filters.map(compileFilter))
    }),
  )
}

/** Compiles the operand of `$pull`: a value, a condition on the element, or a filter on its fields. */
export function compilePull(operand: Jsonb): Predicate {
  if (!isDocument(operand)) return (item) => equalValues(item, operand)
  if (!isCondition(operand)) return every([isDocument, compileFilter(operand)])
  const test = condition(operand, pathSubject('item'))
  return (item) => test(new JsonObject(['item'], [item]))
}

/** The fields that a filter pins to one value. An upsert starts from them. */
export function equalitiesOf(filter: Jsonb): [string, Jsonb][] {
  return entriesOf(filter, 'a filter').flatMap(([key, operand]): [string, Jsonb][] => {
    if (key === '$and') return listOf(operand, key).flatMap(equalitiesOf)
    const value = isOperatorObject(operand) ? operand.get('$eq') : operand
    return key.startsWith('$') || value === undefined ? [] : [[key, value]]
  })
}
