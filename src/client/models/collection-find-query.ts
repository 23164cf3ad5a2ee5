/**
 * Translates a filter and find options to SQL. `lattice_document_matches` decides which documents match. The other
 * conditions follow from the filter, and are there so that the planner can use an index.
 */
import { DbError } from '../../base/index.ts'
import { isPlainObject, jsonOf, type Replacer, readJson, requireDefined } from '../../encoding/json.ts'
import { compileFilter } from '../../models/documents/filter.ts'
import { invalid, parsePath } from '../../models/documents/paths.ts'
import { compileProjection } from '../../models/documents/projection.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import { checkOptions } from '../options.ts'
import { type IndexedPaths, readTextIndex } from './collection-indexes.ts'
import type { Document, FindOptions } from './collection-types.ts'
import { type ModelTable, Parameters, quoteLiteral, type Statement } from './model-table.ts'

const operandJson: Replacer = function (key, value) {
  const spelled = (regexp: RegExp): Document => ({
    $regex: regexp.source,
    $options: regexp.flags.replace(/[gud]/g, ''),
  })
  if (value instanceof RegExp) return spelled(value)
  if (isPlainObject(value) && value.$regex instanceof RegExp)
    return { ...spelled(value.$regex), ...value, $regex: value.$regex.source }
  return requireDefined.call(this, key, value)
}

export const operandsOf = (value: unknown): string => jsonOf(value, operandJson)

const isScalar = (value: unknown): boolean => ['string', 'number', 'bigint', 'boolean'].includes(typeof value)
const rangeOperators = Object.entries({ $gt: '>', $gte: '>=', $lt: '<', $lte: '<=' })
const maxIndexedPaths = 8
const maxAlternatives = 32

const keyOf = (path: string): string => (path === '_id' ? 'id' : `lattice_document_key(doc, ${quoteLiteral(path)})`)

/** Returns conditions of which each matching document meets one: first that for scalars, then that for arrays. */
function pathAlternatives(path: string, operand: unknown, parameters: Parameters): string[] {
  const given = isPlainObject(operand) ? operand : { $eq: operand }
  const json = (value: unknown): string => parameters.add(jsonOf(value), 'jsonb')
  const key = keyOf(path)
  const orArray = (test: string): string[] => (path === '_id' ? [test] : [test, `${key} = '[]'::jsonb`])
  const equal = given.$eq ?? (given.$all as unknown[] | undefined)?.[0]
  if (isScalar(equal)) {
    const test = `${key} = ${json(equal)}`
    return path === '_id' ? [test] : [test, `lattice_document_elements(doc, ${quoteLiteral(path)}) @> ${json([equal])}`]
  }
  if (Array.isArray(given.$in) && given.$in.every(isScalar)) {
    const values = given.$in.map((value) => jsonOf(value))
    return orArray(`${key} = any (${parameters.add(values, 'jsonb[]')})`)
  }
  const bounds = rangeOperators.flatMap(([name, sign]) =>
    isScalar(given[name]) ? `${key} ${sign} ${json(given[name])}` : [],
  )
  return bounds.length === 0 ? [] : orArray(bounds.join(' and '))
}

function conjunctsOf(filter: Document): [string, unknown][] {
  return Object.entries(filter)
    .flatMap(([key, operand]): [string, unknown][] => {
      if (key === '$and') return operand.flatMap(conjunctsOf)
      return key.startsWith('$') && key !== '$or' ? [] : [[key, operand]]
    })
    .slice(0, maxIndexedPaths)
}

/** Returns no alternatives if a document could match without meeting any. */
function alternativesOf(path: string, operand: unknown, parameters: Parameters): string[] {
  if (path !== '$or') return pathAlternatives(path, operand, parameters)
  const before = parameters.values.length
  const all: string[] = []
  for (const branch of operand as Document[]) {
    // The planner serves each term of a flat OR by one index, so two conjuncts are multiplied out.
    let terms: string[] = []
    for (const [key, value] of conjunctsOf(branch)) {
      const next = terms.length > 2 ? [] : alternativesOf(key, value, parameters)
      if (next.length > 0) terms = terms.length === 0 ? next : terms.flatMap((a) => next.map((b) => `${a} and ${b}`))
    }
    if (terms.length === 0 || all.push(...terms) > maxAlternatives) {
      parameters.values.length = before
      return []
    }
  }
  return all
}

/** Any word matches, unless there are "phrases", which must all match. A -word excludes. */
function textQuery(search: string, language: string, parameters: Parameters): { match: string; rank: string } {
  const terms = search.match(/-?"[^"]*"|[^\s"]+/g) ?? []
  const query = (text: string): string =>
    `websearch_to_tsquery(${quoteLiteral(language)}, ${parameters.add(text, 'text')})`
  const wanted = terms.filter((term) => !term.startsWith('-'))
  const phrases = wanted.filter((term) => term.startsWith('"'))
  const excluded = terms.filter((term) => term.startsWith('-'))
  const rank = query(wanted.join(' or '))
  const required = wanted.length === 0 ? [] : [...phrases, ...excluded]
  return { match: `(${rank} && ${query(required.join(' '))})`, rank }
}

/** The indexed path that a find sorts by, and all indexed paths. */
interface SortedBy {
  readonly path: string
  readonly indexed: readonly string[]
}

export interface Selection {
  readonly where: string
  /** The same for documents that have no array on the sort path. One index range can serve it. */
  readonly scalarWhere: string
  /** The filter as JSON, without `$text`. */
  readonly filter: string
  /** The text score, if the filter has `$text`. */
  readonly score: string | undefined
}

export async function select(
  table: ModelTable,
  given: unknown,
  parameters: Parameters,
  sorted?: SortedBy,
): Promise<Selection> {
  if (!isPlainObject(given)) throw invalid('a filter must be a plain object', 'Use {} to match every document.')
  const { $text, ...rest } = given
  const filter = operandsOf(rest)
  // The server would not see a mistake in the filter if it read no row.
  compileFilter(parseJson(filter))
  const conditions = filter === '{}' ? ['true'] : [`lattice_document_matches(doc, ${parameters.add(filter, 'jsonb')})`]
  const scalarConditions = [...conditions]
  for (const [path, operand] of conjunctsOf(readJson(filter))) {
    // A condition that no index serves would only lower the estimate, and make a sort look cheap.
    if (sorted !== undefined && path !== '$or' && !sorted.indexed.includes(path)) continue
    const alternatives = alternativesOf(path, operand, parameters)
    if (alternatives.length === 0) continue
    conditions.push(`(${alternatives.join(' or ')})`)
    scalarConditions.push(path === sorted?.path ? alternatives[0] : conditions.at(-1)!)
  }
  const [where, scalarWhere] = [conditions.join(' and '), scalarConditions.join(' and ')]
  if (!Object.hasOwn(given, '$text')) return { where, scalarWhere, filter, score: undefined }
  if (!isPlainObject($text) || typeof $text.$search !== 'string') throw invalid('$text needs { $search: string }')
  checkOptions($text, ['$search'], '$text')
  const index = await readTextIndex(table)
  if (index === undefined)
    throw new DbError('undefined_object', `$text needs a text index on ${table.name}`, {
      hint: "Create one: createIndex({ title: 'text' }).",
    })
  const { match, rank } = textQuery($text.$search, index.language, parameters)
  const test = ` and ${index.vector} @@ ${match}`
  return { where: where + test, scalarWhere: scalarWhere + test, filter, score: `ts_rank(${index.vector}, ${rank})` }
}

/**
 * Returns the rows among which are the first `rows` in the order. An index holds keys in jsonb's order, which agrees
 * with MongoDB's among nulls and strings, and among numbers and booleans. Arrays and objects are read and sorted.
 */
function firstRows(
  table: ModelTable,
  selection: Selection,
  path: string,
  order: readonly string[],
  rows: number,
): string {
  // The planner needs a constant. Rounding it up keeps the statement texts few.
  const count = ` limit ${2 ** Math.ceil(Math.log2(rows))}`
  const key = keyOf(path)
  const byKey = [order[0].endsWith(' desc') ? `${key} desc` : key, ...order.slice(1)].join(', ')
  const part = (where: string, by: string): string =>
    `(select doc from ${table.name} where ${where} order by ${by}${count})`
  // A bound matches only its own type, and the planner might start the other range from it.
  const bounds = conjunctsOf(readJson(selection.filter))
    .flatMap(([own, operand]) =>
      own === path && isPlainObject(operand) ? rangeOperators.map(([name]) => operand[name]) : [],
    )
    .filter(isScalar)
  const ranges = [`${key} >= 'null' and ${key} < '-1e400'`, `${key} >= '-1e400' and ${key} <= 'true'`].filter(
    (_, i) => bounds.length === 0 || (typeof bounds[0] === 'string') === (i === 0),
  )
  const objects = path === '_id' ? `id > 'true'` : `${key} > 'true' and ${key} < '[0, 0]'`
  const parts = [
    ...ranges.map((range) => part(`${selection.scalarWhere} and ${range}`, byKey)),
    ...[`${key} = '[]'`, ...(bounds.length === 0 ? [objects] : [])].map((range) =>
      part(`${selection.where} and ${range}`, order.join(', ')),
    ),
  ]
  return `(${parts.join(' union all ')}) candidates`
}

export async function findQuery(
  table: ModelTable,
  indexedPaths: IndexedPaths,
  filter: unknown,
  options: FindOptions,
): Promise<Statement> {
  checkOptions(options, ['sort', 'projection', 'skip', 'limit'], 'find')
  const parameters = new Parameters()
  const { limit, skip } = options
  for (const name of ['sort', 'projection'] as const)
    if (options[name] !== undefined && !isPlainObject(options[name]))
      throw invalid(`${name} must be an object, such as { name: 1 }`)
  const [path] = Object.keys(options.sort ?? {})
  const indexed = limit && path !== undefined ? await indexedPaths.list() : []
  const sorted = indexed.includes(path) ? { path, indexed } : undefined
  const selection = await select(table, filter, parameters, sorted)
  const { where, score } = selection
  const isScore = (value: unknown): boolean => {
    if (!isPlainObject(value) || value.$meta !== 'textScore') return false
    if (score === undefined) throw invalid('textScore needs $text in the filter')
    return true
  }
  const fields = Object.entries(options.projection ?? {})
  const projection = operandsOf(Object.fromEntries(fields.filter(([, flag]) => !isScore(flag))))
  let output = 'doc'
  if (projection !== '{}') {
    compileProjection(parseJson(projection))
    output = `lattice_document_project(doc, ${parameters.add(projection, 'jsonb')})`
  }
  for (const [name, flag] of fields)
    if (isScore(flag)) output += ` || jsonb_build_object(${parameters.add(name, 'text')}, ${score})`
  const order = Object.entries(options.sort ?? {}).map(([path, direction]) => {
    if (isScore(direction)) return `${score} desc`
    if (direction !== 1 && direction !== -1) throw invalid(`the sort direction of "${path}" must be 1 or -1`)
    parsePath(path)
    const key = `lattice_document_sort_key(doc, ${parameters.add(path, 'text')}, ${direction < 0})`
    return direction < 0 ? `${key} desc` : key
  })
  if (order.length === 0 && score !== undefined) order.push(`${score} desc`)
  const range = parameters.count('limit', limit === 0 ? undefined : limit) + parameters.count('offset', skip)
  const source =
    sorted !== undefined && score === undefined
      ? firstRows(table, selection, path, order, limit! + (skip ?? 0))
      : `${table.name} where ${where}`
  const orderBy = order.length === 0 ? '' : ` order by ${order.join(', ')}`
  return { text: `select ${output} as document from ${source}${orderBy}${range}`, values: parameters.values }
}
