/**
 * Functions and operators of full-text search. Those without a configuration go by default_text_search_config.
 *
 * Not here: how texts become vectors and queries, are matched and ranked (text-search).
 */

import { DbError } from '../../../base/index.ts'
import { cachedParser } from '../../regexp/parse-cache.ts'
import { configurationNames, configurationOf, dictionaryOf, mappingsOf } from '../../text-search/dictionaries.ts'
import { headline, headlineOptions } from '../../text-search/headline.ts'
import { termsOf } from '../../text-search/hits.ts'
import { matches } from '../../text-search/match.ts'
import { plainQuery, webQuery, writtenQuery } from '../../text-search/query.ts'
import { coverRank, rank, weightsOf } from '../../text-search/rank.ts'
import { readTokens, tokenKinds } from '../../text-search/tokens.ts'
import { unaccent } from '../../text-search/unaccent.ts'
import { documentVector, type JsonPart, partsAsked, textsOf, textVector } from '../../text-search/vector.ts'
import { arrayOf, memberTest, type SqlArray } from '../../types/container/array.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { type Jsonb, JsonObject, quoteJson } from '../../types/json/jsonb.ts'
import { int2Oid, textArrayOid, textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { compareText } from '../../types/string/code-points.ts'
import {
  badDistance,
  type JoinNode,
  join,
  maxDistance,
  nodesOf,
  type QueryNode,
  TsQuery,
} from '../../types/string/tsquery.ts'
import {
  checkedVector,
  mergedPlaces,
  type Places,
  placeOf,
  positionOf,
  TsVector,
  vectorOf,
  weightOf,
} from '../../types/string/tsvector.ts'
import type { TypeContext } from '../../types/type.ts'
import type { FunctionCode, FunctionMaker } from '../function.ts'
import { type JsonNode, readJsonText, sourceOf } from '../json/json-text.ts'

const letters = 'DCBA'

const builtinConfiguration = cachedParser((name) =>
  name.startsWith('pg_catalog.') ? configurationNames.get(name.slice('pg_catalog.'.length)) : undefined,
)

function usual(context: TypeContext): number {
  const name = context.textSearchConfig ?? 'pg_catalog.english'
  return builtinConfiguration(name) ?? context.names.lookup('regconfig', name)
}

/** What takes a configuration, and the same without one. */
function configured(
  name: string,
  code: (configuration: number, ...args: any[]) => unknown,
): Record<string, FunctionCode> {
  return {
    [`${name}_byid`]: code,
    [name]: (...args) => code(usual(args[args.length - 1]), ...args),
  }
}

// Documents.

const strings: ReadonlySet<JsonPart> = new Set(['string'])

/** The texts of a document as it was written. */
function writtenTexts(text: string, node: JsonNode, asked: ReadonlySet<JsonPart>, texts: string[] = []): string[] {
  const { kind } = node
  if (kind === 'object' || kind === 'array') {
    for (let i = 0; i < node.items.length; i++) {
      if (kind === 'object' && asked.has('key')) texts.push(node.keys[i])
      writtenTexts(text, node.items[i], asked, texts)
    }
  } else if (kind === 'string') {
    if (asked.has('string')) texts.push(JSON.parse(sourceOf(text, node)))
  } else if (kind !== 'null' && asked.has(kind === 'number' ? 'numeric' : 'boolean')) texts.push(sourceOf(text, node))
  return texts
}

function jsonTexts(text: string, asked: ReadonlySet<JsonPart>): Iterable<string> {
  return writtenTexts(text, readJsonText(text), asked)
}

function withTexts(value: Jsonb, change: (text: string) => string): Jsonb {
  if (typeof value === 'string') return change(value)
  if (Array.isArray(value)) return value.map((item) => withTexts(item, change))
  if (value instanceof JsonObject)
    return new JsonObject(
      value.keys,
      value.values.map((v) => withTexts(v, change)),
    )
  return value
}

function withWrittenTexts(text: string, node: JsonNode, change: (text: string) => string): string {
  const items = () => node.items.map((item) => withWrittenTexts(text, item, change))
  switch (node.kind) {
    case 'array':
      return `[${items().join(',')}]`
    case 'object':
      return `{${items()
        .map((item, i) => `${quoteJson(node.keys[i])}:${item}`)
        .join(',')}}`
    case 'string':
      return quoteJson(change(JSON.parse(sourceOf(text, node)) as string))
    default:
      return sourceOf(text, node)
  }
}

// Vectors.

function weightNamed(letter: string): number {
  return letters.indexOf(String.fromCharCode(letter.charCodeAt(0) & ~0x20))
}

function setWeight(vector: TsVector, letter: string, only?: SqlArray): TsVector {
  const weight = letter === '' ? -1 : weightNamed(letter)
  if (weight < 0) throw new DbError('invalid_parameter_value', `unrecognized weight: ${letter.charCodeAt(0) || 0}`)
  const isChosen = only && memberTest(only)
  return new TsVector(
    vector.words,
    vector.places.map((own, i) =>
      isChosen === undefined || isChosen(vector.words[i]) ? own?.map((p) => placeOf(positionOf(p), weight)) : own,
    ),
  )
}

/** The second document after the first. */
function concatenate(a: TsVector, b: TsVector): TsVector {
  let last = 0
  for (const own of a.places) if (own !== undefined) last = Math.max(last, positionOf(own[own.length - 1]))
  const words: string[] = []
  const places: (Places | undefined)[] = []
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const order = j === b.length ? -1 : i === a.length ? 1 : compareText(a.words[i], b.words[j])
    words.push(order <= 0 ? a.words[i] : b.words[j])
    const own = order <= 0 ? a.places[i++] : undefined
    const added = order >= 0 ? b.places[j++]?.map((p) => placeOf(positionOf(p) + last, weightOf(p))) : undefined
    places.push(added === undefined ? own : mergedPlaces(own?.concat(added) ?? added))
  }
  return checkedVector(words, places)
}

function without(vector: TsVector, isGone: (word: string) => boolean): TsVector {
  const words: string[] = []
  const places: (Places | undefined)[] = []
  vector.words.forEach((word, i) => {
    if (isGone(word)) return
    words.push(word)
    places.push(vector.places[i])
  })
  return new TsVector(words, places)
}

function filter(vector: TsVector, array: SqlArray): TsVector {
  let wanted = 0
  for (const letter of array.items as (string | null)[]) {
    if (letter === null) throw new DbError('null_value_not_allowed', 'weight array may not contain nulls')
    const weight = letter === '' ? -1 : weightNamed(letter)
    if (weight < 0) throw new DbError('invalid_parameter_value', `unrecognized weight: "${letter}"`)
    wanted |= 1 << weight
  }
  const words: string[] = []
  const places: (readonly number[])[] = []
  vector.words.forEach((word, i) => {
    const own = vector.places[i]?.filter((p) => (wanted & (1 << weightOf(p))) !== 0) ?? []
    if (own.length === 0) return
    words.push(word)
    places.push(own)
  })
  return new TsVector(words, places)
}

function ofArray(array: SqlArray): TsVector {
  const found = new Map<string, number[]>()
  for (const item of array.items as (string | null)[]) {
    if (item === null) throw new DbError('null_value_not_allowed', 'lexeme array may not contain nulls')
    if (item === '') throw new DbError('zero_length_character_string', 'lexeme array may not contain empty strings')
    found.set(item, [])
  }
  return vectorOf(found)
}

// Queries.

function joined(kind: JoinNode['kind'], a: TsQuery, b: TsQuery, distance = 0): TsQuery {
  if (distance < 0 || distance > maxDistance) throw badDistance()
  if (a.root === undefined) return b
  return b.root === undefined ? a : new TsQuery(join(kind, a.root, b.root, distance))
}

/** What an index can be asked for: a query without what must not be there; undefined when that is everything. */
function askable(node: QueryNode): QueryNode | undefined {
  if (node.kind === 'word') return node
  if (node.kind === 'not') return undefined
  const left = askable(node.left)
  const right = askable(node.right)
  if (left !== undefined && right !== undefined) return { ...node, left, right }
  return node.kind === 'or' ? undefined : (left ?? right)
}

function texts(query: TsQuery): Set<string> {
  return new Set(termsOf(query.root).map(({ text }) => text))
}

function contains(a: TsQuery, b: TsQuery): boolean {
  const there = texts(a)
  return [...texts(b)].every((text) => there.has(text))
}

const queryType = builtinType(3615)

const vectorCode: Record<string, FunctionCode> = {
  ...configured('to_tsvector', textVector),
  ...configured('jsonb_string_to_tsvector', (c, a: Jsonb, x) => documentVector(c, textsOf(a, strings), x)),
  ...configured('json_string_to_tsvector', (c, a: string, x) => documentVector(c, jsonTexts(a, strings), x)),
  ...configured('jsonb_to_tsvector', (c, a: Jsonb, parts: Jsonb, x) =>
    documentVector(c, textsOf(a, partsAsked(parts)), x),
  ),
  ...configured('json_to_tsvector', (c, a: string, parts: Jsonb, x) =>
    documentVector(c, jsonTexts(a, partsAsked(parts)), x),
  ),
  tsvector_strip: (a: TsVector) =>
    new TsVector(
      a.words,
      a.words.map(() => undefined),
    ),
  tsvector_length: (a: TsVector) => a.length,
  tsvector_setweight: (a: TsVector, letter: string) => setWeight(a, letter),
  tsvector_setweight_by_filter: (a: TsVector, letter: string, only: SqlArray) => setWeight(a, letter, only),
  tsvector_concat: concatenate,
  tsvector_filter: filter,
  tsvector_delete_str: (a: TsVector, word: string) => without(a, (one) => one === word),
  tsvector_delete_arr: (a: TsVector, words: SqlArray) => without(a, memberTest(words)),
  tsvector_to_array: (a: TsVector) => arrayOf(textOid, [...a.words]),
  array_to_tsvector: ofArray,
}

const queryCode: Record<string, FunctionCode> = {
  ...configured('to_tsquery', writtenQuery),
  ...configured('plainto_tsquery', (c, text: string, x) => plainQuery(c, text, 'and', x)),
  ...configured('phraseto_tsquery', (c, text: string, x) => plainQuery(c, text, 'phrase', x)),
  ...configured('websearch_to_tsquery', webQuery),
  tsquery_and: (a: TsQuery, b: TsQuery) => joined('and', a, b),
  tsquery_or: (a: TsQuery, b: TsQuery) => joined('or', a, b),
  tsquery_not: (a: TsQuery) => (a.root === undefined ? a : new TsQuery({ kind: 'not', arg: a.root })),
  tsquery_phrase: (a: TsQuery, b: TsQuery) => joined('phrase', a, b, 1),
  tsquery_phrase_distance: (a: TsQuery, b: TsQuery, distance: number) => joined('phrase', a, b, distance),
  tsquery_numnode: (a: TsQuery) => nodesOf(a.root).length,
  tsquerytree(a: TsQuery, context: TypeContext) {
    if (a.root === undefined) return ''
    const root = askable(a.root)
    return root === undefined ? 'T' : queryType.format(new TsQuery(root), context)
  },
  tsq_mcontains: contains,
  tsq_mcontained: (a: TsQuery, b: TsQuery) => contains(b, a),
}

const matchCode: Record<string, FunctionCode> = {
  ts_match_vq: matches,
  ts_match_qv: (query: TsQuery, vector: TsVector) => matches(vector, query),
  ts_match_tq: (text: string, query: TsQuery, x: TypeContext) => matches(textVector(usual(x), text, x), query),
  ts_match_tt: (text: string, query: string, x: TypeContext) =>
    matches(textVector(usual(x), text, x), plainQuery(usual(x), query, 'and', x)),
  ts_rank_wttf: (w: SqlArray, a: TsVector, q: TsQuery, method: number) => rank(weightsOf(w), a, q, method),
  ts_rank_wtt: (w: SqlArray, a: TsVector, q: TsQuery) => rank(weightsOf(w), a, q, 0),
  ts_rank_ttf: (a: TsVector, q: TsQuery, method: number) => rank(weightsOf(undefined), a, q, method),
  ts_rank_tt: (a: TsVector, q: TsQuery) => rank(weightsOf(undefined), a, q, 0),
  ts_rankcd_wttf: (w: SqlArray, a: TsVector, q: TsQuery, method: number) => coverRank(weightsOf(w), a, q, method),
  ts_rankcd_wtt: (w: SqlArray, a: TsVector, q: TsQuery) => coverRank(weightsOf(w), a, q, 0),
  ts_rankcd_ttf: (a: TsVector, q: TsQuery, method: number) => coverRank(weightsOf(undefined), a, q, method),
  ts_rankcd_tt: (a: TsVector, q: TsQuery) => coverRank(weightsOf(undefined), a, q, 0),
}

type Show = (change: (text: string) => string, document: any) => unknown

const optionsOf = cachedParser(headlineOptions)

/** ts_headline over one type of document, with and without options. */
function headlines(name: string, show: Show): Record<string, FunctionCode> {
  const run = (configuration: number, document: unknown, query: TsQuery, options: string, x: TypeContext) => {
    const read = optionsOf(options)
    return show((text) => headline(configurationOf(configuration, x), text, query, read), document)
  }
  return {
    [`${name}_byid_opt`]: run,
    [`${name}_byid`]: (c: number, document: unknown, query: TsQuery, x: TypeContext) => run(c, document, query, '', x),
    [`${name}_opt`]: (document: unknown, query: TsQuery, options: string, x: TypeContext) =>
      run(usual(x), document, query, options, x),
    [name]: (document: unknown, query: TsQuery, x: TypeContext) => run(usual(x), document, query, '', x),
  }
}

function lexize(dictionary: number, word: string, context: TypeContext): SqlArray | null {
  const lexeme = dictionaryOf(dictionary, context)(word)
  return lexeme === null ? null : arrayOf(textOid, lexeme ? [lexeme] : [])
}

export const textSearchCode: Record<string, FunctionCode> = {
  ...vectorCode,
  ...queryCode,
  ...matchCode,
  ...headlines('ts_headline', (change, text: string) => change(text)),
  ...headlines('ts_headline_jsonb', (change, document: Jsonb) => withTexts(document, change)),
  ...headlines('ts_headline_json', (change, text: string) => withWrittenTexts(text, readJsonText(text), change)),
  get_current_ts_config: usual,
  ts_lexize: lexize,
}

export const textSearchMakers: Record<string, FunctionMaker> = {
  unaccent_dict: ({ argTypes }) =>
    argTypes.length === 1
      ? unaccent
      : (dictionary: number, text: string, x: TypeContext) => dictionaryOf(dictionary, x)(text) ?? text,
}

/** Functions that may take milliseconds, and how many rows of them may follow each other. */
export const slowCode: ReadonlyMap<string, number> = new Map(
  Object.keys(textSearchCode)
    .filter((name) => /^(ts_(headline|match|rank)|(jsonb?_(string_)?)?to_tsvector)/.test(name))
    .map((name) => [name, /vector|headline|match_t[qt]$/.test(name) ? 1 : 256]),
)

/** The only parser there is. */
export const defaultParser = 3722

export function requireParser(parser: number | string): void {
  if (typeof parser === 'number') {
    if (parser !== defaultParser)
      throw new DbError('undefined_object', `cache lookup failed for text search parser ${parser}`)
  } else if (!/^(pg_catalog\.)?default$/.test(parser))
    throw new DbError('undefined_object', `text search parser "${parser}" does not exist`)
}

const parse: FunctionMaker = () => {
  const types = [builtinType(23), builtinType(textOid)]
  return (parser: number | string, text: string) => {
    requireParser(parser)
    const out: SqlRecord[] = []
    readTokens(text, (kind, token) => out.push(new SqlRecord(types, [kind, token], ['tokid', 'token'])))
    return out
  }
}

const kinds: FunctionMaker = () => {
  const types = [builtinType(23), builtinType(textOid), builtinType(textOid)]
  return (parser: number | string) => {
    requireParser(parser)
    return tokenKinds.map((kind) => new SqlRecord(types, [...kind], ['tokid', 'alias', 'description']))
  }
}

/** What becomes of each token of a text. */
function* debug(configuration: number, text: string, context: TypeContext): Iterable<SqlRecord> {
  const mappings = mappingsOf(configuration, context)
  const regdictionary = 3769
  const types = [textOid, textOid, textOid, 3770, regdictionary, textArrayOid].map(builtinType)
  const names = ['alias', 'description', 'token', 'dictionaries', 'dictionary', 'lexemes']
  const tokens: [number, string][] = []
  readTokens(text, (kind, token) => tokens.push([kind, token]))
  for (const [kind, token] of tokens) {
    const [, alias, description] = tokenKinds[kind - 1]
    const dictionaries = mappings.find((mapping) => mapping.token === kind)?.dictionaries ?? []
    const dictionary = dictionaries.find((one) => lexize(one, token, context) !== null)
    yield new SqlRecord(
      types,
      [
        alias,
        description,
        token,
        arrayOf(regdictionary, dictionaries),
        dictionary ?? null,
        dictionary === undefined ? null : lexize(dictionary, token, context),
      ],
      names,
    )
  }
}

export const textSearchSetMakers: Record<string, FunctionMaker> = {
  'ts_debug(regconfig,text)': () => debug,
  'ts_debug(text)': () => (text: string, x: TypeContext) => debug(usual(x), text, x),
  ts_parse_byid: parse,
  ts_parse_byname: parse,
  ts_token_type_byid: kinds,
  ts_token_type_byname: kinds,
  tsvector_unnest: () => {
    const types = [textOid, 1005, textArrayOid].map(builtinType)
    const names = ['lexeme', 'positions', 'weights']
    return ({ words, places }: TsVector) =>
      words.map((word, i) => {
        const own = places[i]
        const positions = own ? arrayOf(int2Oid, own.map(positionOf)) : null
        const weights = own
          ? arrayOf(
              textOid,
              own.map((p) => letters[weightOf(p)]),
            )
          : null
        return new SqlRecord(types, [word, positions, weights], names)
      })
  },
}
