/**
 * Translates a filter and find options to SQL. `lattice_document_matches` decides which documents match. The other
 * conditions follow from the filter, and are there so that the planner can use an index.
 */
import { DbError } from '../base/index.ts'
import { compileFilter } from '../sql/documents/filter.ts'
import { invalid, parsePath } from '../sql/documents/paths.ts'
import { compileProjection } from '../sql/documents/projection.ts'
import { parseJson } from '../sql/types/json/json-parser.ts'
import { readTextIndex } from './collection-indexes.ts'
import type { Document, FindOptions } from './collection-types.ts'
import {
  checkOptions,
  isPlainObject,
  jsonOf,
  type ModelTable,
  Parameters,
  quoteLiteral,
  requireJson,
  type Statement,
} from './model-table.ts'

/** A dropped undefined would widen a filter, so it is an error. */
function operandJson(this: Document, key: string, value: unknown): unknown {
  if (value === undefined)
    throw invalid(`${key === '' ? 'the filter' : `"${key}"`} is undefined`, 'Omit it, or use null.')
  const spelled = (regexp: RegExp): Document => ({
    $regex: regexp.source,
    $options: regexp.flags.replace(/[gud]/g, ''),
  })
  if (value instanceof RegExp) return spelled(value)
  if (isPlainObject(value) && value.$regex instanceof RegExp)
    return { ...spelled(value.$regex), ...value, $regex: value.$regex.source }
  return requireJson.call(this, key, value)
}

export const operandsOf = (value: unknown): string => jsonOf(value, operandJson)

const isScalar = (value: unknown): boolean => ['string', 'number', 'boolean'].includes(typeof value)
const rangeOperators = Object.entries({ $gt: '>', $gte: '>=', $lt: '<', $lte: '<=' })
const maxIndexedPaths = 8

function pathConditions(path: string, operand: unknown, parameters: Parameters): string[] {
  const given = isPlainObject(operand) ? operand : { $eq: operand }
  const json = (value: unknown): string => parameters.add(JSON.stringify(value), 'jsonb')
  const key = path === '_id' ? 'id' : `lattice_document_key(doc, ${quoteLiteral(path)})`
  const orArray = (test: string): string[] => [path === '_id' ? test : `(${test} or ${key} = '[]'::jsonb)`]
  const equal = given.$eq ?? (given.$all as unknown[] | undefined)?.[0]
  if (isScalar(equal)) {
    const test = `${key} = ${json(equal)}`
    return [
      path === '_id' ? test : `(${test} or lattice_document_elements(doc, ${quoteLiteral(path)}) @> ${json([equal])})`,
    ]
  }
  if (Array.isArray(given.$in) && given.$in.every(isScalar)) {
    const values = given.$in.map((value) => JSON.stringify(value))
    return orArray(`${key} = any (${parameters.add(values, 'jsonb[]')})`)
  }
  const bounds = rangeOperators.flatMap(([name, sign]) =>
    isScalar(given[name]) ? `${key} ${sign} ${json(given[name])}` : [],
  )
  return bounds.length === 0 ? [] : orArray(bounds.join(' and '))
}

function conjunctsOf(filter: Document): [string, unknown][] {
  return Object.entries(filter).flatMap(([key, operand]): [string, unknown][] => {
    if (key === '$and') return operand.flatMap(conjunctsOf)
    return key.startsWith('$') ? [] : [[key, operand]]
  })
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

export interface Selection {
  readonly where: string
  /** The filter as JSON, without `$text`. */
  readonly filter: string
  /** The text score, if the filter has `$text`. */
  readonly score: string | undefined
}

export async function select(table: ModelTable, given: unknown, parameters: Parameters): Promise<Selection> {
  if (!isPlainObject(given)) throw invalid('a filter must be a plain object', 'Use {} to match every document.')
  const { $text, ...rest } = given
  const filter = operandsOf(rest)
  // The server would not see a mistake in the filter if it read no row.
  compileFilter(parseJson(filter))
  const conditions = filter === '{}' ? ['true'] : [`lattice_document_matches(doc, ${parameters.add(filter, 'jsonb')})`]
  for (const [path, operand] of conjunctsOf(JSON.parse(filter)).slice(0, maxIndexedPaths))
    conditions.push(...pathConditions(path, operand, parameters))
  if (!Object.hasOwn(given, '$text')) return { where: conditions.join(' and '), filter, score: undefined }
  if (!isPlainObject($text) || typeof $text.$search !== 'string') throw invalid('$text needs { $search: string }')
  checkOptions($text, ['$search'], '$text')
  const index = await readTextIndex(table)
  if (index === undefined)
    throw new DbError('undefined_object', `$text needs a text index on ${table.name}`, {
      hint: "Create one: createIndex({ title: 'text' }).",
    })
  const { match, rank } = textQuery($text.$search, index.language, parameters)
  conditions.push(`${index.vector} @@ ${match}`)
  return { where: conditions.join(' and '), filter, score: `ts_rank(${index.vector}, ${rank})` }
}

export async function findQuery(table: ModelTable, filter: unknown, options: FindOptions): Promise<Statement> {
  checkOptions(options, ['sort', 'projection', 'skip', 'limit'], 'find')
  const parameters = new Parameters()
  const { where, score } = await select(table, filter, parameters)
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
  const text =
    `select ${output} as document from ${table.name} where ${where}` +
    (order.length === 0 ? '' : ` order by ${order.join(', ')}`) +
    parameters.count('limit', options.limit === 0 ? undefined : options.limit) +
    parameters.count('offset', options.skip)
  return { text, values: parameters.values }
}
