/** The pipeline stages that work on one document at a time: `$project`, `$set` and `$unwind`, and the parts of `$lookup`. */
import { charge, DbError } from '../../base/index.ts'
import { type Jsonb, JsonObject, jsonNull, objectOf } from '../../sql/types/json/jsonb.ts'
import { fromInteger } from '../../sql/types/number/numeric.ts'
import { compileExpression, type Expression } from './expression.ts'
import { flagOf } from './filter.ts'
import {
  entriesOf,
  type Field,
  fieldsAt,
  invalid,
  type Path,
  parsePath,
  requireDisjoint,
  unsupported,
} from './paths.ts'
import { compileProjection } from './projection.ts'
import { isDocument, numberOf, tagged } from './typed-values.ts'

/** A trie of the output's fields. A leaf is an expression, or true for an included field. */
interface Shape {
  readonly fields: Map<string, Shape | Expression | true>
  computes: boolean
}

const maxBytes = 16 * 1024 * 1024

/** Stages share values, so a few of them could build a document far larger than memory. */
export function requireSize<F extends Field>(field: F): F {
  let bytes = 0
  const visit = (value: Field): void => {
    charge(1)
    bytes += typeof value === 'string' ? 4 + value.length : 4
    if (bytes > maxBytes)
      throw new DbError('program_limit_exceeded', `a stage's document exceeds ${maxBytes >> 20} MiB`, {
        hint: 'Project fewer fields, or use $unwind.',
      })
    if (Array.isArray(value)) value.forEach(visit)
    else if (value instanceof JsonObject) for (const part of [value.keys, value.values]) part.forEach(visit)
  }
  visit(field)
  return field
}

/** Returns a copy with the field set, or removed if it is undefined. */
function withField(document: Field, key: string, field: Field): Jsonb {
  const entries = (isDocument(document) ? entriesOf(document, 'a document') : []).filter(([name]) => name !== key)
  charge(4 * entries.length)
  if (field !== undefined) entries.push([key, field])
  return objectOf(
    entries.map(([name]) => name),
    entries.map(([, value]) => value),
  )
}

/** Sets a field, and replaces whatever on its path is not a document. */
export function putField(document: Field, path: Path, field: Field, at = 0): Jsonb {
  const inner = isDocument(document) ? document.get(path[at]) : undefined
  return withField(document, path[at], at + 1 === path.length ? field : putField(inner, path, field, at + 1))
}

/** Spells nested fields as dotted paths. */
function leavesOf(spec: Jsonb, stage: string, prefix = ''): [path: string, value: Jsonb][] {
  return entriesOf(spec, `the operand of ${stage}`).flatMap(([key, value]): [string, Jsonb][] => {
    const names = isDocument(value) ? value.keys : undefined
    if (names === undefined || names.some((name) => name.startsWith('$'))) return [[prefix + key, value]]
    if (names.length > 0) return leavesOf(value, stage, `${prefix}${key}.`)
    if (stage === '$set') return [[prefix + key, value]]
    throw invalid(`the projection of "${prefix}${key}" is an empty object`, 'Use { $literal: {} }.')
  })
}

function shapeOf(leaves: readonly (readonly [string, Expression | true])[]): Shape {
  requireDisjoint(leaves.map(([path]) => path))
  const root: Shape = { fields: new Map(), computes: true }
  for (const [text, leaf] of leaves) {
    const path = parsePath(text)
    let shape = root
    for (const part of path.slice(0, -1)) {
      if (!shape.fields.has(part)) shape.fields.set(part, { fields: new Map(), computes: false })
      shape = shape.fields.get(part) as Shape
      shape.computes ||= leaf !== true
    }
    shape.fields.set(path.at(-1)!, leaf)
  }
  return root
}

/** A shape applies to each element of an array. A computed field turns a scalar into a document. */
function reshape(value: Field, shape: Shape, root: Jsonb, keepsOthers: boolean): Field {
  charge(4)
  if (Array.isArray(value))
    return value.map((item) => reshape(item, shape, root, keepsOthers)).filter((item) => item !== undefined)
  const source = isDocument(value) ? value : undefined
  if (source === undefined && !shape.computes) return undefined
  const fields = new Map(keepsOthers && source ? entriesOf(source, 'a document') : [])
  charge(4 * (fields.size + shape.fields.size))
  for (const [key, part] of shape.fields) {
    const old = source?.get(key)
    const field = part === true ? old : typeof part === 'function' ? part(root) : reshape(old, part, root, keepsOthers)
    if (field === undefined) fields.delete(key)
    else fields.set(key, field)
  }
  return objectOf([...fields.keys()], [...fields.values()])
}

const isFlag = (value: Jsonb): boolean => typeof value === 'boolean' || numberOf(value) !== undefined

function compileProject(spec: Jsonb): Expression {
  const leaves = leavesOf(spec, '$project')
  if (leaves.length === 0) throw invalid('$project needs at least one field')
  if (leaves.every(([, value]) => isFlag(value)))
    return compileProjection(
      objectOf(
        leaves.map(([path]) => path),
        leaves.map(([, flag]) => flag),
      ),
    )
  const kept = leaves.flatMap(([path, value]): [string, Expression | true][] => {
    if (!isFlag(value)) return [[path, compileExpression(value)]]
    if (flagOf(value, path)) return [[path, true]]
    if (path === '_id') return []
    throw invalid('$project cannot both compute fields and exclude fields other than "_id"')
  })
  if (!leaves.some(([path]) => /^_id(\.|$)/.test(path))) kept.push(['_id', true])
  const shape = shapeOf(kept)
  return (document) => requireSize(reshape(document, shape, document, false))
}

/** Returns the array of the stage's output documents. */
function compileUnwind(spec: Jsonb): Expression {
  const known = ['path', 'includeArrayIndex', 'preserveNullAndEmptyArrays']
  const options = new Map(typeof spec === 'string' ? [['path', spec]] : entriesOf(spec, 'the operand of $unwind'))
  for (const key of options.keys()) if (!known.includes(key)) throw unsupported('$unwind option', key, known)
  const [text, indexField, preserves = false] = known.map((key) => options.get(key))
  if (typeof text !== 'string' || !text.startsWith('$')) throw invalid('$unwind needs a path that begins with "$"')
  if (typeof preserves !== 'boolean' || (indexField !== undefined && typeof indexField !== 'string'))
    throw invalid('includeArrayIndex must be a field name, and preserveNullAndEmptyArrays a boolean')
  const [path, indexPath] = [parsePath(text.slice(1)), indexField === undefined ? undefined : parsePath(indexField)]
  const indexed = (document: Jsonb, index?: number): Jsonb =>
    indexPath === undefined
      ? document
      : putField(document, indexPath, index === undefined ? jsonNull : fromInteger(index))
  return (document) => {
    const field = path.reduce<Field>((value, part) => (isDocument(value) ? value.get(part) : undefined), document)
    if (!Array.isArray(field)) return preserves || (field ?? jsonNull) !== jsonNull ? [indexed(document)] : []
    if (field.length === 0) return preserves ? [indexed(putField(document, path, undefined))] : []
    return field.map((item, index) => indexed(putField(document, path, item), index))
  }
}

/** Compiles `{ "$project": … }`, `{ "$set": … }` or `{ "$unwind": … }`. */
export function compileStage(stage: Jsonb): Expression {
  const [[name, spec] = ['', stage]] = entriesOf(stage, 'a stage')
  if (name === '$project') return compileProject(spec)
  if (name === '$unwind') return compileUnwind(spec)
  if (name !== '$set') throw unsupported('stage', name, ['$project', '$set', '$unwind'])
  const shape = shapeOf(leavesOf(spec, name).map(([path, value]) => [path, compileExpression(value)] as const))
  return (document) => requireSize(reshape(document, shape, document, true))
}

/** The B-tree key of all documents that have an array on the path. */
const arrayMarker: Jsonb = []

/** A field's key in a path index. Numbers of all types share one range, and all objects lie in another. */
export function indexKeyOf(field: Jsonb): Jsonb {
  return Array.isArray(field) ? arrayMarker : (numberOf(field) ?? (field instanceof JsonObject ? [field] : field))
}

/** The values of `id` that equal a value. A table that was created without `bson` keeps a number's type there. */
export function idsOf(value: Jsonb): Jsonb[] {
  const number = numberOf(value)
  return number === undefined ? [value] : [number, tagged('$numberLong', number), tagged('$numberDecimal', number)]
}

const elementsOf = (fields: readonly Field[]): Jsonb[] => fields.flatMap((field) => (field === undefined ? [] : field))

function localValues(fields: readonly Field[]): Jsonb[] {
  const values = elementsOf(fields)
  return values.length === 0 ? [jsonNull] : values
}

const valueLists: Readonly<Record<string, (fields: readonly Field[]) => Jsonb[]>> = {
  distinct: elementsOf,
  local: localValues,
  /** Everything that an equality on the path matches. */
  foreign: (fields) => fields.flatMap((field = jsonNull) => (Array.isArray(field) ? [field, ...field] : [field])),
  'index keys': (fields) => localValues(fields).map(indexKeyOf),
  ids: (fields) => localValues(fields).flatMap(idsOf),
}

/** Lists the values on a path, for `distinct` or for one side of `$lookup`. */
export function valuesAt(document: Jsonb, path: Path, purpose: string): Jsonb[] {
  if (!Object.hasOwn(valueLists, purpose)) throw unsupported('purpose', purpose, Object.keys(valueLists))
  return valueLists[purpose](fieldsAt(document, path))
}
