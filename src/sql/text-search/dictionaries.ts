/**
 * Configurations and dictionaries: which dictionary has a token of which kind, and the lexeme that it makes of a word.
 *
 *   english   asciiword "Foxes" → english_stem → fox       "the" → a stop word       uint "12" → simple → 12
 *
 * English, Finnish and French stems are ours; those of other languages come from two packages, each loaded on first use.
 * The newer one follows Snowball 3, which differs from PostgreSQL in many of the older one's languages.
 *
 * Not here: cutting texts into tokens (tokens.ts).
 */
import { createRequire } from 'node:module'
import { DbError, knobs } from '../../base/index.ts'
import { loadWasmPackage } from '../../io/node/wasm-package.ts'
import pgTsConfig from '../catalog/data/pg_ts_config.json' with { type: 'json' }
import pgTsConfigMap from '../catalog/data/pg_ts_config_map.json' with { type: 'json' }
import pgTsDict from '../catalog/data/pg_ts_dict.json' with { type: 'json' }
import tsStopWords from '../catalog/data/ts_stop_words.json' with { type: 'json' }
import { parseBool } from '../types/bool.ts'
import { catalogCells } from '../types/catalog-table.ts'
import { firstUserOid } from '../types/oids.ts'
import { utf8Length } from '../types/string/code-points.ts'
import { lowerCase } from '../types/string/letter-case.ts'
import type { SearchConfiguration, SearchDictionary, TypeContext } from '../types/type.ts'
import { stemEnglish } from './english.ts'
import { stemFinnish } from './finnish.ts'
import { stemFrench } from './french.ts'
import { unaccent } from './unaccent.ts'

/** Returns a word's lexeme, undefined for a stop word, or null for a word that it does not recognize. */
export type Dictionary = (word: string) => string | undefined | null

/** By kind of token; kinds that are not there are left out. */
export type Configuration = readonly (Dictionary | undefined)[]

export const templates = { simple: 3727, snowball: 13_150, unaccent: 15_805 }

/** The only filtering dictionary: the next one receives its result. */
const withoutAccents: Dictionary = (word) => {
  const plain = unaccent(word)
  return plain === word ? null : plain
}

/** Longer words have no stem. Bytes. */
const longest = 1000

type Stemmer = (word: string) => string

interface Stemmers {
  newStemmer(language: string): { stem(word: string): string }
  algorithms(): string[]
}

interface NewerStemmers {
  readonly Languages: Readonly<Record<string, number>>
  readonly Stemmer: new (language: number) => { stem(word: string): string }
}

let stemmers: Stemmers | undefined
let newerStemmers: NewerStemmers | undefined
const newerLanguages = ['greek', 'hindi', 'indonesian', 'nepali', 'serbian', 'yiddish']

function newerStemmer(language: string): Stemmer {
  newerStemmers ??= loadWasmPackage('multilingual-stemmer', 'dist/browser/index') as NewerStemmers
  const stemmer = new newerStemmers.Stemmer(newerStemmers.Languages[language[0].toUpperCase() + language.slice(1)])
  return (word) => stemmer.stem(word)
}

const oldLithuanianEnding = /er(ia|iai|ie|imi|ims|s|yje|ys|yse|į|ų)$/

/** PostgreSQL still removes the endings of "sesuo". One that Snowball 3 removes stands in for them. */
function lithuanian(stem: Stemmer): Stemmer {
  return (word) => {
    const base = word.replace(oldLithuanianEnding, '')
    const shorter = base === word ? undefined : stem(base + (word.length - base.length > 3 ? 'ėmis' : 'ėms'))
    return shorter !== undefined && shorter.length <= base.length ? shorter : stem(word)
  }
}

function stemmerOf(language: string): Stemmer {
  if (language === 'english') return stemEnglish
  if (language === 'finnish') return stemFinnish
  if (language === 'french') return stemFrench
  if (language === 'lithuanian') return lithuanian(newerStemmer(language))
  if (newerLanguages.includes(language)) return newerStemmer(language)
  stemmers ??= createRequire(import.meta.url)('snowball-stemmers') as Stemmers
  if (!stemmers.algorithms().includes(language))
    throw new DbError('feature_not_supported', `text search dictionary "${language}_stem" is not supported`)
  const stemmer = stemmers.newStemmer(language)
  // The package's Russian takes ё for another letter than е.
  if (language === 'russian') return (word) => stemmer.stem(word.replaceAll('ё', 'е'))
  return (word) => stemmer.stem(word)
}

function missingFile(name: string): DbError {
  return new DbError('feature_not_supported', `text search file "${name}" is not available`, {
    hint: 'Only the stop words and unaccent rules that come with PostgreSQL are built in.',
  })
}

function stopWords(language: string | undefined): ReadonlySet<string> {
  if (language === undefined) return new Set()
  for (const row of tsStopWords.rows) {
    const [name, words] = catalogCells(row)
    if (name === language) return new Set(words!.split(' '))
  }
  throw missingFile(`${language}.stop`)
}

function snowball(language: string, stops: ReadonlySet<string>): Dictionary {
  let stem: Stemmer | undefined
  /** A stop word has the empty lexeme. */
  const known = new Map<string, string>()
  return (word) => {
    const found = known.get(word)
    if (found !== undefined) return found === '' ? undefined : found
    stem ??= stemmerOf(language)
    const lower = lowerCase(word)
    const lexeme = stops.has(lower) ? undefined : utf8Length(word) > longest ? lower : stem(lower) || lower
    if (known.size === knobs.maxCachedLexemes) known.clear()
    if (lexeme !== '') known.set(word, lexeme ?? '')
    return lexeme
  }
}

/** Throws for a wrong parameter. */
export function makeDictionary({ template, parameters }: SearchDictionary): Dictionary {
  const invalid = (message: string): DbError => new DbError('invalid_parameter_value', message)
  const read = (title: string, ...known: string[]): (string | undefined)[] => {
    const other = parameters.find(([name]) => !known.some((one) => one.toLowerCase() === name))
    if (other !== undefined) throw invalid(`unrecognized ${title} parameter: "${other[0]}"`)
    return known.map((one) => {
      const given = parameters.filter(([name]) => name === one.toLowerCase())
      if (given.length > 1) throw invalid(`multiple ${one} parameters`)
      return given[0]?.[1]
    })
  }
  if (template === templates.unaccent) {
    const [rules] = read('Unaccent', 'Rules')
    if (rules !== 'unaccent')
      throw rules === undefined ? invalid('missing Rules parameter') : missingFile(`${rules}.rules`)
    return withoutAccents
  }
  if (template === templates.snowball) {
    const [language, stops] = read('Snowball', 'Language', 'StopWords')
    if (language === undefined) throw invalid('missing Language parameter')
    return snowball(language.toLowerCase(), stopWords(stops))
  }
  const [file, accept = 'true'] = read('simple dictionary', 'StopWords', 'Accept')
  const [stops, accepts] = [stopWords(file), parseBool(accept)]
  if (accepts === undefined) throw new DbError('syntax_error', 'accept requires a Boolean value')
  return (word) => {
    const lower = lowerCase(word)
    return lower === '' || (stops.size > 0 && stops.has(lower)) ? undefined : accepts ? lower : null
  }
}

const builtinDictionaries = new Map(
  pgTsDict.rows.map(catalogCells).map(([oid, , , template, options]): [number, SearchDictionary] => {
    const parameters = [...(options ?? '').matchAll(/(\w+) = '(\w+)'/g)].map(
      ([, name, value]) => [name, value] as const,
    )
    return [Number(oid), { template: Number(template), parameters }]
  }),
)

const dictionaries = new WeakMap<SearchDictionary, Dictionary>()

/** Throws undefined_object for an unknown OID. */
export function dictionaryOf(oid: number, { names }: TypeContext): Dictionary {
  const definition = builtinDictionaries.get(oid) ?? names.searchObjects?.().searchDictionary(oid)
  if (definition === undefined)
    throw new DbError('undefined_object', `cache lookup failed for text search dictionary ${oid}`)
  if (!dictionaries.has(definition)) dictionaries.set(definition, makeDictionary(definition))
  const dictionary = dictionaries.get(definition)!
  const mapsCase = definition.template !== templates.unaccent
  return mapsCase && names.isTurkic?.() ? (word) => dictionary(word.replaceAll('I', 'ı')) : dictionary
}

/** Throws undefined_object for an unknown OID. */
export function mappingsOf(oid: number, { names }: TypeContext): SearchConfiguration['mappings'] {
  const rows = pgTsConfigMap.rows.filter((row) => row.startsWith(`${oid}\t`)).map((row) => row.split('\t').map(Number))
  if (rows.length > 0) return rows.map(([, token, , dictionary]) => ({ token, dictionaries: [dictionary] }))
  const own = names.searchObjects?.().searchConfiguration(oid)
  if (own === undefined)
    throw new DbError('undefined_object', `cache lookup failed for text search configuration ${oid}`)
  return own.mappings
}

/** The first dictionary that recognizes a word decides. */
function chained(chain: readonly Dictionary[]): Dictionary {
  return (token) => {
    let word = token
    for (const dictionary of chain) {
      const lexeme = dictionary(word)
      if (lexeme === null) continue
      if (dictionary !== withoutAccents) return lexeme
      word = lexeme!
    }
    return null
  }
}

/** By catalog snapshot. The built-in configurations are under `pgTsConfig`. */
const configurations = new WeakMap<object, Map<number, Configuration>>()

export function configurationOf(oid: number, context: TypeContext): Configuration {
  const isOwn = oid >= firstUserOid || context.names.isTurkic?.()
  const owner = (isOwn && context.names.searchObjects?.()) || pgTsConfig
  if (!configurations.has(owner)) configurations.set(owner, new Map())
  const known = configurations.get(owner)!
  if (!known.has(oid)) {
    const made: Dictionary[] = []
    for (const mapping of mappingsOf(oid, context))
      made[mapping.token] = chained(mapping.dictionaries.map((one) => dictionaryOf(one, context)))
    known.set(oid, made)
  }
  return known.get(oid)!
}

function named(rows: readonly string[]): ReadonlyMap<string, number> {
  return new Map(rows.map(catalogCells).map((cells) => [cells[1]!, Number(cells[0])]))
}

export const configurationNames = named(pgTsConfig.rows)
export const dictionaryNames = named(pgTsDict.rows)
