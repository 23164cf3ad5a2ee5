/**
 * Translates a filter and find options to SQL. `lattice_document_matches` decides which documents match. The other
 * conditions follow from the filter, and are there so that the planner can use an index.
 */
import { DbError } from '../../base/index.ts'
import { isPlainObject } from '../../encoding/json.ts'
import { compileFilter } from '../../models/documents/filter.ts'
import { invalid, parsePath } from '../../models/documents/paths.ts'
import { compileProjection } from '../../models/documents/projection.ts'
import { isPlainDate, tagOf, valueKind } from '../../models/documents/typed-values.ts'
import { foldWords } from '../../models/documents/words.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import type { Jsonb } from '../../sql/types/json/jsonb.ts'
import { checkOptions } from '../options.ts'
import { chooseCompound, compoundPrefix, pathInIndex } from './collection-compound.ts'
import {
  between,
  boundsOf,
  type Conjunct,
  conjunctsOf,
  farDateRange,
  IndexConditions,
  implies,
  keyOf,
  tagRange,
} from './collection-conditions.ts'
import { type KnownIndexes, partialCondition, readTextIndex, type TextIndex } from './collection-indexes.ts'
import type { FindOptions } from './collection-types.ts'
import type { DocumentCodec } from './document-codec.ts'
import { type ModelTable, type Parameters, quoteLiteral } from './model-table.ts'

const maxIndexedPaths = 8

export interface DocumentTable {
  readonly table: ModelTable
  readonly indexes: KnownIndexes
  readonly codec: DocumentCodec
}

/** Any word matches, unless there are "phrases", which must all match. A -word excludes. */
function textQuery(search: string, index: TextIndex, parameters: Parameters): { match: string; rank: string } {
  const terms = (search.match(/-?"[^"]*"|[^\s"]+/g) ?? []).flatMap((term) => {
    if (!index.folds) return term
    const [sign, words] = [term.startsWith('-') ? '-' : '', foldWords(term).trim()]
    if (words === '') return []
    return term.endsWith('"') ? `${sign}"${words}"` : words.split(' ').map((word) => sign + word)
  })
  const query = (text: string): string =>
    `websearch_to_tsquery(${quoteLiteral(index.language)}, ${parameters.add(text, 'text')})`
  const wanted = terms.filter((term) => !term.startsWith('-'))
  const phrases = wanted.filter((term) => term.startsWith('"'))
  const excluded = terms.filter((term) => term.startsWith('-'))
  const rank = query(wanted.map((term) => (/^or$/i.test(term) ? `"${term}"` : term)).join(' or '))
  const required = wanted.length === 0 ? [] : [...phrases, ...excluded]
  return { match: `(${rank} && ${query(required.join(' '))})`, rank }
}

export interface Selection {
  readonly where: string
  /** The filter as JSON, without `$text`. */
  readonly filter: string
  /** The text score, if the filter has `$text`. */
  readonly score: string | undefined
  /** Set if an index has the sort path. */
  readonly sorted?: SortedRanges
}

interface SortedRanges {
  readonly path: string
  /** The conditions for the ranges that are read in order, and for the others. */
  readonly ordered: string
  readonly unordered: string
  /** Limits the ranges to one kind. */
  readonly bound: Jsonb | undefined
  /** The condition for the documents outside a compound index's prefix. */
  readonly outside: string | undefined
}

/** @param sortPath the first path of a sort with a limit */
export async function select(
  { table, indexes, codec }: DocumentTable,
  given: unknown,
  parameters: Parameters,
  sortPath?: string,
): Promise<Selection> {
  if (!isPlainObject(given)) throw invalid('a filter must be a plain object', 'Use {} to match every document.')
  const { $text, ...rest } = given
  const filter = codec.operands(rest)
  const parsed = parseJson(filter)
  // The server would not see a mistake in the filter if it read no row.
  compileFilter(parsed)
  const conjuncts = conjunctsOf(parsed)
  const usable = (await indexes.list(sortPath === undefined)).filter(
    ({ partial }) => !partial || implies(conjuncts, partial),
  )
  const isIndexed = (path: string | undefined): boolean => usable.some((index) => index.path === path)
  const compound = chooseCompound(usable, conjuncts, sortPath)
  const sortsCompound = compound !== undefined && compound.next === sortPath
  const isSorted = sortsCompound || isIndexed(sortPath)
  const conditions = filter === '{}' ? ['true'] : [`lattice_document_matches(doc, ${parameters.add(filter, 'jsonb')})`]
  for (const { partial } of usable) if (partial !== undefined) conditions.push(partialCondition(partial))
  const orderedConditions = [...conditions]
  const derived = new IndexConditions(parameters, codec.bson, indexes.areCollated)
  for (const conjunct of conjuncts.slice(0, maxIndexedPaths)) {
    const [path] = conjunct
    const hasOwnIndex = !sortsCompound && usable.some((index) => index.path === path && index.following.length === 0)
    if (!hasOwnIndex && (compound?.equalities.includes(conjunct) || path === compound?.next)) continue
    // A condition that no index serves would only lower the estimate, and make a sort look cheap.
    const alternatives = isSorted && path !== '$or' && !isIndexed(path) ? [] : derived.alternatives(conjunct)
    if (alternatives.length === 0) continue
    conditions.push(`(${alternatives.join(' or ')})`)
    const isOneRange = path === sortPath && !(path === '_id' && codec.bson)
    orderedConditions.push(isOneRange ? alternatives[0] : conditions.at(-1)!)
  }
  const common = conditions.join(' and ')
  let [where, ordered, unordered] = [common, orderedConditions.join(' and '), common]
  let outside: string | undefined
  if (compound !== undefined) {
    const { prefix, exceptions } = compoundPrefix(derived, compound)
    const tests = conjuncts
      .filter(([path]) => path === compound.next)
      .map(([path, operand]) => derived.ofPath(pathInIndex(path), operand, false))
      .filter((one) => one.length > 0)
    const scalars = [prefix, ...tests.map(([first]) => first)].join(' and ')
    const others = tests.flatMap((one) => one.slice(1)).map((test) => `${prefix} and ${test}`)
    const any = `(${[scalars, ...new Set(others), ...exceptions].join(' or ')})`
    where = `${common} and ${any}`
    ordered += ` and ${sortsCompound ? scalars : any}`
    unordered = sortsCompound ? `${common} and ${prefix}` : where
    if (sortsCompound) outside = `${common} and (${exceptions.join(' or ')})`
    // The last test is implied. It names the parameters even if a bound leaves no ordered range.
    if (sortsCompound) outside += ` and (${scalars}) is not true`
  }
  if (!Object.hasOwn(given, '$text')) {
    const bound = conjuncts.flatMap(([path, operand]: Conjunct) => (path === sortPath ? boundsOf(operand) : []))[0]?.[1]
    const sorted = isSorted
      ? { path: sortsCompound ? pathInIndex(sortPath!) : sortPath!, ordered, unordered, bound, outside }
      : undefined
    return { where, filter, score: undefined, sorted }
  }
  if (!isPlainObject($text) || typeof $text.$search !== 'string') throw invalid('$text needs { $search: string }')
  checkOptions($text, ['$search'], '$text')
  const index = await readTextIndex(table)
  if (index === undefined)
    throw new DbError('undefined_object', `$text needs a text index on ${table.name}`, {
      hint: "Create one: createIndex({ title: 'text' }).",
    })
  const { match, rank } = textQuery($text.$search, index, parameters)
  return { where: `${where} and ${index.vector} @@ ${match}`, filter, score: `ts_rank(${index.vector}, ${rank})` }
}

/** Keys that an index holds together. `kinds` are those of their values, and is absent for arrays. */
interface KeyRange {
  readonly test: string
  /** Whether jsonb's order, which the index has, agrees with MongoDB's there. */
  readonly isOrdered: boolean
  readonly kinds?: readonly string[]
}

function keyRanges(path: string, bson: boolean, isCollated: boolean): KeyRange[] {
  const key = keyOf(path)
  const range = (low: string, high: string, isOrdered: boolean, ...kinds: string[]): KeyRange => ({
    test: between(key, [low, high]),
    isOrdered,
    kinds,
  })
  const ranges = [
    range('null', farDateRange[0], true, 'string'),
    range(...farDateRange, false, 'string'),
    range(farDateRange[1], '-1e400', true, 'string'),
    { test: `${key} >= '-1e400' and ${key} <= 'true'`, isOrdered: true, kinds: ['number', 'boolean'] },
  ]
  if (isCollated) ranges.splice(0, 3, range('null', '-1e400', false, 'string'))
  // In the order of their keys, among the other objects.
  const tags = !bson ? [] : path === '_id' ? ['$date', '$numberDecimal', '$numberLong', '$oid'] : ['$date', '$oid']
  let low = path === '_id' ? '{}' : '[{}]'
  for (const tag of tags) {
    const [first, end] = tagRange(path, tag)
    ranges.push(range(low, first, false), range(first, end, true, tag.startsWith('$number') ? 'number' : tag))
    low = end
  }
  if (path === '_id') return [...ranges, { test: `id >= '${low}'`, isOrdered: false, kinds: [] }]
  return [...ranges, range(low, '[0, 0]', false), { test: `${key} = '[]'`, isOrdered: false }]
}

/** Returns the rows among which are the first `rows` in the order: the first of each range of the index. */
function firstRows(source: DocumentTable, ranges: SortedRanges, order: string[], rows: number): string {
  const { path, ordered, unordered, bound, outside } = ranges
  // The planner needs a constant. Rounding it up keeps the statement texts few.
  const count = ` limit ${2 ** Math.ceil(Math.log2(rows))}`
  const key = keyOf(path)
  const byKey = [order[0].endsWith(' desc') ? `${key} desc` : key, ...order.slice(1)]
  const first = (condition: string, by: string[]): string =>
    `(select doc from ${source.table.name} where ${condition} order by ${by.join(', ')}${count})`
  // A bound matches only its own kind, and the planner might start another range from it.
  const kind =
    bound === undefined ? undefined : valueKind(bound) === 'number' ? 'number' : (tagOf(bound) ?? valueKind(bound))
  // The range of objects has no kinds, and may hold dates of mongoexport.
  const readsObjects = !source.codec.bson && isPlainDate(bound)
  const parts = keyRanges(path, source.codec.bson, source.indexes.areCollated)
    .filter(
      ({ kinds }) =>
        kind === undefined || kinds === undefined || kinds.includes(kind) || (readsObjects && kinds.length === 0),
    )
    .map(({ test, isOrdered }) => first(`${isOrdered ? ordered : unordered} and ${test}`, isOrdered ? byKey : order))
  if (outside !== undefined) parts.push(first(outside, order))
  return `(${parts.join(' union all ')}) candidates`
}

/** @param score the text score, if there is one */
function isScore(value: unknown, score: string | undefined): boolean {
  if (!isPlainObject(value) || value.$meta !== 'textScore') return false
  if (score === undefined) throw invalid('textScore needs $text in the filter')
  return true
}

function entriesOfOption(value: unknown, name: string): [string, unknown][] {
  if (value === undefined || isPlainObject(value)) return Object.entries(value ?? {})
  throw invalid(`${name} must be an object, such as { name: 1 }`)
}

/** Returns the items of ORDER BY, over the column `doc`. */
export function sortKeys(
  sort: unknown,
  parameters: Parameters,
  score?: string,
  documentFor = (_path: string): string => 'doc',
): string[] {
  return entriesOfOption(sort, 'sort').map(([path, direction]) => {
    if (isScore(direction, score)) return `${score} desc`
    if (direction !== 1 && direction !== -1) throw invalid(`the sort direction of "${path}" must be 1 or -1`)
    parsePath(path)
    const key = `lattice_document_sort_key(${documentFor(path)}, ${parameters.add(path, 'text')}, ${direction < 0})`
    return direction < 0 ? `${key} desc` : key
  })
}

/** Returns the expression that projects the column `doc`. */
export function projected(given: unknown, codec: DocumentCodec, parameters: Parameters, score?: string): string {
  const fields = entriesOfOption(given, 'projection')
  const projection = codec.operands(Object.fromEntries(fields.filter(([, flag]) => !isScore(flag, score))))
  let output = 'doc'
  if (projection !== '{}') {
    compileProjection(parseJson(projection))
    output = `lattice_document_project(doc, ${parameters.add(projection, 'jsonb')})`
  }
  for (const [name, flag] of fields)
    if (isScore(flag, score)) output += ` || jsonb_build_object(${parameters.add(name, 'text')}, ${score})`
  return output
}

/** Returns the expression of each found document, and the clauses from FROM on. */
export async function findQuery(
  source: DocumentTable,
  filter: unknown,
  options: FindOptions,
  parameters: Parameters,
): Promise<{ output: string; from: string }> {
  checkOptions(options, ['sort', 'projection', 'skip', 'limit'], 'find')
  const { limit, skip } = options
  const path = limit ? entriesOfOption(options.sort, 'sort')[0]?.[0] : undefined
  const { where, score, sorted } = await select(source, filter, parameters, path)
  const output = projected(options.projection, source.codec, parameters, score)
  const order = sortKeys(options.sort, parameters, score)
  if (order.length === 0 && score !== undefined) order.push(`${score} desc`)
  const range = parameters.count('limit', limit === 0 ? undefined : limit) + parameters.count('offset', skip)
  const rows = sorted ? firstRows(source, sorted, order, limit! + (skip ?? 0)) : `${source.table.name} where ${where}`
  return { output, from: `from ${rows}${order.length === 0 ? '' : ` order by ${order.join(', ')}`}${range}` }
}
