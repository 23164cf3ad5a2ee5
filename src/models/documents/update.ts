/** Compiles MongoDB's update operators to functions from document to document. */
import { charge, DbError } from '../../base/index.ts'
import { type Jsonb, JsonObject, jsonNull, objectOf } from '../../sql/types/json/jsonb.ts'
import { add, multiply, type Numeric, numericZero } from '../../sql/types/number/numeric.ts'
import { typedResult } from './arithmetic.ts'
import { compilePull, equalitiesOf, isOperatorObject, type Predicate } from './filter.ts'
import {
  arrayIndex,
  compareValues,
  entriesOf,
  equalValues,
  type Field,
  fieldOrArray,
  integerOf,
  invalid,
  listOf,
  type Path,
  parsePath,
  requireDisjoint,
  unsupported,
  valueKey,
} from './paths.ts'
import { isPositional, Positions } from './positional.ts'
import { isDocument, numberOf, valueKind } from './typed-values.ts'

/** Returns a field's new value, or undefined to remove the field. */
type Change = (old: Field) => Field
export type Update = (document: Jsonb, inserting: boolean) => Jsonb

const maxPadding = 100_000
const empty = new JsonObject([], [])

function mismatch(message: string): DbError {
  return new DbError('datatype_mismatch', message)
}

/** Copies the containers along the path. Returns `value` itself if nothing changes. */
function changeAt(value: Field, path: Path, change: Change, at = 0): Field {
  if (at === path.length) return change(value)
  const part = path[at]
  const index = Array.isArray(value) ? arrayIndex(part) : -1
  const old: Field = value instanceof JsonObject ? value.get(part) : Array.isArray(value) ? value[index] : undefined
  const next = changeAt(old, path, change, at + 1)
  if (next === old) return value
  if (value === undefined) return new JsonObject([part], [next!])
  if (isDocument(value)) {
    charge(4 * value.keys.length)
    if (next !== undefined) return objectOf([...value.keys, part], [...value.values, next])
    const position = value.indexOf(part)
    return new JsonObject(value.keys.toSpliced(position, 1), value.values.toSpliced(position, 1))
  }
  if (!Array.isArray(value) || index < 0)
    throw mismatch(`cannot create "${path.join('.')}": "${path.slice(0, at).join('.')}" has type ${valueKind(value)}`)
  if (index > value.length + maxPadding)
    throw new DbError('program_limit_exceeded', `"${path.join('.')}" would pad an array by over ${maxPadding} elements`)
  // Padding stays in the result, so it is charged by its bytes.
  charge((value.length >> 3) + 16 * Math.max(0, index - value.length))
  const items = [...value]
  while (items.length < index) items.push(jsonNull)
  items[index] = next ?? jsonNull
  return items
}

/** Throws if the path runs into a scalar, or into an array without an index. */
function requireViable(document: Jsonb, path: Path): Jsonb {
  changeAt(document, path, (old = jsonNull) => old)
  return document
}

type Operator = (operand: Jsonb, path: string, name: string, now: Field) => Change

function arithmetic(compute: (a: Numeric, b: Numeric) => Numeric): Operator {
  return (operand, path, name) => {
    const by = numberOf(operand)
    if (by === undefined) throw invalid(`${name} of "${path}" needs a number, not ${valueKind(operand)}`)
    return (old = numericZero) => {
      const number = numberOf(old)
      if (number !== undefined) return typedResult(compute(number, by), [old, operand])
      throw mismatch(`cannot apply ${name} to "${path}", which has type ${valueKind(old)}`)
    }
  }
}

function arrayAt(old: Jsonb, path: string, name: string): Jsonb[] {
  if (Array.isArray(old)) return old
  throw mismatch(`cannot apply ${name} to "${path}", which has type ${valueKind(old)}`)
}

function removing(test: Predicate, path: string, name: string): Change {
  return (old) => (old === undefined ? old : arrayAt(old, path, name).filter((item) => !test(item)))
}

/** Reads `{ $each: […], …modifiers }`, or a single value. */
function additions(operand: Jsonb, name: string, modifiers: readonly string[]): [Jsonb[], ...(number | undefined)[]] {
  if (!isOperatorObject(operand)) return [[operand]]
  const unknown = operand.keys.find((key) => key !== '$each' && !modifiers.includes(key))
  if (unknown !== undefined) throw unsupported(`${name} modifier`, unknown, ['$each', ...modifiers])
  const numbers = modifiers.map((key) => (operand.indexOf(key) < 0 ? undefined : integerOf(operand.get(key)!, key)))
  return [listOf(operand.get('$each') ?? jsonNull, '$each'), ...numbers]
}

const operators: Readonly<Record<string, Operator>> = {
  $set: (operand) => () => operand,
  $setOnInsert: (operand) => () => operand,
  $currentDate(operand, path, name, now) {
    if (typeof operand !== 'boolean' && !equalValues(operand, new JsonObject(['$type'], ['date'])))
      throw invalid(`${name} of "${path}" needs true or { $type: 'date' }`)
    return () => {
      if (now === undefined)
        throw invalid(`${name} is available only through a collection`, 'In SQL, use $set with now().')
      return now
    }
  },
  $unset: () => () => undefined,
  $inc: arithmetic(add),
  $mul: arithmetic(multiply),
  $min: (operand) => (old) => (old === undefined || compareValues(operand, old) < 0 ? operand : old),
  $max: (operand) => (old) => (old === undefined || compareValues(operand, old) > 0 ? operand : old),
  $push(operand, path, name) {
    const [items, position, slice] = additions(operand, name, ['$position', '$slice'])
    return (old = []) => {
      const array = arrayAt(old, path, name)
      const at = position ?? array.length
      const all = array.slice(0, at).concat(items, array.slice(at))
      return slice !== undefined && slice < 0 ? all.slice(slice) : all.slice(0, slice)
    }
  },
  $addToSet(operand, path, name) {
    const [items] = additions(operand, name, [])
    return (old = []) => {
      const array = arrayAt(old, path, name)
      const seen = new Set(array.map(valueKey))
      return array.concat(items.filter((item) => seen.size < seen.add(valueKey(item)).size))
    }
  },
  $pop(operand, path, name) {
    const end = integerOf(operand, name)
    if (Math.abs(end) !== 1) throw invalid('$pop needs 1 or -1')
    return (old) => (old === undefined ? old : arrayAt(old, path, name).toSpliced(end === 1 ? -1 : 0, 1))
  },
  $pull: (operand, path, name) => removing(compilePull(operand), path, name),
  $pullAll(operand, path, name) {
    const keys = new Set(listOf(operand, name).map(valueKey))
    return removing((item) => keys.has(valueKey(item)), path, name)
  },
}

function rename(from: Path, to: Path): (document: Jsonb) => Jsonb {
  const inArray = (document: Jsonb, path: Path): boolean => Array.isArray(fieldOrArray(document, path.slice(0, -1)))
  return (document) => {
    let moved: Field
    const rest = changeAt(document, from, (old) => {
      moved = old
      return undefined
    })
    requireViable(document, from)
    if (moved === undefined) return document
    if (inArray(document, from) || inArray(document, to))
      throw mismatch(`cannot rename "${from.join('.')}" to "${to.join('.')}" inside an array`)
    return changeAt(rest, to, () => moved)!
  }
}

/** A collection adds these to an update's operators. */
const contextKeys = ['$_filter', '$_arrayFilters', '$_now']

function compileOperators(update: Jsonb): Update {
  const entries = new Map(entriesOf(update, 'an update'))
  const [filter, arrayFilters, now] = contextKeys.map((key) => entries.get(key))
  for (const key of contextKeys) entries.delete(key)
  const positions = new Positions(filter, arrayFilters)
  const targets: string[] = []
  const steps = [...entries].flatMap(([name, fields]) => {
    if (name !== '$rename' && !Object.hasOwn(operators, name))
      throw unsupported('update operator', name, [...Object.keys(operators), '$rename'])
    return entriesOf(fields, `the operand of ${name}`).map(([text, operand]) => {
      if (name === '$rename') {
        if (typeof operand !== 'string') throw invalid(`$rename of "${text}" needs a path`)
        targets.push(operand)
        return { name, path: parsePath(text), apply: rename(parsePath(text), parsePath(operand)) }
      }
      const change = operators[name](operand, text, name, now)
      const removes = /^\$(pop|pull)/.test(name)
      const apply = (document: Jsonb, path: Path): Jsonb =>
        changeAt(removes ? requireViable(document, path) : document, path, change)!
      return { name, path: positions.parse(text), apply }
    })
  })
  const disjoint = (all: typeof steps): typeof steps => {
    requireDisjoint([...targets, ...all.map(({ path }) => path.join('.'))])
    return all
  }
  positions.requireUsed()
  const hasPositions = disjoint(steps).some(({ path }) => path.some(isPositional))
  const expanded = (document: Jsonb): typeof steps =>
    steps.flatMap((step) =>
      positions
        .expand(document, step.path, (path, array) => changeAt(document, path, () => array)!)
        .map((path) => ({ ...step, path })),
    )
  return (document, inserting) =>
    (hasPositions ? disjoint(expanded(document)) : steps).reduce(
      (result, { name, path, apply }) => (name === '$setOnInsert' && !inserting ? result : apply(result, path)),
      document,
    )
}

const idOf = (document: Jsonb): Field => (document as JsonObject).get('_id')

/** An update without operators replaces the document and keeps its `_id`. */
export function compileUpdate(update: Jsonb): Update {
  const apply: Update =
    update instanceof JsonObject && !isOperatorObject(update)
      ? (document) => changeAt(update, ['_id'], (id = idOf(document)) => id)!
      : compileOperators(update)
  return (document, inserting) => {
    if (!(document instanceof JsonObject)) throw invalid('a document must be an object')
    const result = apply(document, inserting)
    const [before, after] = [idOf(document), idOf(result)]
    if (before !== undefined && (after === undefined || !equalValues(before, after)))
      throw invalid('an update cannot change "_id"', 'Delete the document and insert another.')
    return result
  }
}

/** The document that an upsert inserts. */
export function upserted(filter: Jsonb, update: Jsonb): Jsonb {
  const equalities = equalitiesOf(filter)
  requireDisjoint(equalities.map(([path]) => path))
  const seed = equalities.reduce<Jsonb>(
    (result, [path, value]) => changeAt(result, parsePath(path), () => value)!,
    empty,
  )
  return compileUpdate(update)(seed, true)
}
