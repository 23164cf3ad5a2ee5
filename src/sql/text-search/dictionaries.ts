/**
 * Configurations and dictionaries: which dictionary has a token of which kind, and the lexeme that it makes of a word.
 *
 *   english   asciiword "Foxes" → english_stem → fox       "the" → a stop word       uint "12" → simple → 12
 *
 * English stems are ours; those of other languages come with a package that is loaded when the first word asks for one.
 *
 * Not here: cutting texts into tokens (tokens.ts).
 */
import { createRequire } from 'node:module'
import { DbError, knobs } from '../../base/index.ts'
import pgTsConfig from '../catalog/data/pg_ts_config.json' with { type: 'json' }
import pgTsConfigMap from '../catalog/data/pg_ts_config_map.json' with { type: 'json' }
import pgTsDict from '../catalog/data/pg_ts_dict.json' with { type: 'json' }
import tsStopWords from '../catalog/data/ts_stop_words.json' with { type: 'json' }
import { catalogCells } from '../types/catalog-table.ts'
import { lowerCase } from '../types/string/letter-case.ts'
import { stemEnglish } from './english.ts'

/** The lexeme of a word; undefined for a stop word. */
export type Dictionary = (word: string) => string | undefined

/** By kind of token; kinds that are not there are left out. */
export type Configuration = readonly (Dictionary | undefined)[]

/** The object id of the dictionary that a configuration has for a kind of token. */
export function dictionaryFor(configuration: number, kind: number): number | undefined {
  const start = `${configuration}\t${kind}\t`
  const row = pgTsConfigMap.rows.find((r) => r.startsWith(start))
  return row === undefined ? undefined : Number(row.slice(row.lastIndexOf('\t') + 1))
}

const simple: Dictionary = lowerCase

/** Longer words have no stem. */
const longest = 1000

type Stemmer = (word: string) => string

interface Stemmers {
  newStemmer(language: string): { stem(word: string): string }
  algorithms(): string[]
}

let stemmers: Stemmers | undefined

function stemmerOf(language: string): Stemmer {
  if (language === 'english') return stemEnglish
  stemmers ??= createRequire(import.meta.url)('snowball-stemmers') as Stemmers
  if (!stemmers.algorithms().includes(language))
    throw new DbError('feature_not_supported', `text search dictionary "${language}_stem" is not supported`)
  const stemmer = stemmers.newStemmer(language)
  // The package's Russian takes ё for another letter than е.
  if (language === 'russian') return (word) => stemmer.stem(word.replaceAll('ё', 'е'))
  return (word) => stemmer.stem(word)
}

function stopWords(language: string): ReadonlySet<string> {
  for (const row of tsStopWords.rows) {
    const [name, words] = catalogCells(row)
    if (name === language) return new Set(words!.split(' '))
  }
  return new Set()
}

function snowball(language: string): Dictionary {
  let stem: Stemmer | undefined
  let stops: ReadonlySet<string>
  const known = new Map<string, string | undefined>()
  return (word) => {
    const found = known.get(word)
    if (found !== undefined || known.has(word)) return found
    if (stem === undefined) {
      stem = stemmerOf(language)
      stops = stopWords(language)
    }
    const lower = lowerCase(word)
    const lexeme = stops.has(lower) ? undefined : lower.length > longest ? lower : stem(lower) || lower
    if (known.size === knobs.maxCachedLexemes) known.clear()
    known.set(word, lexeme)
    return lexeme
  }
}

const dictionaries = new Map<number, Dictionary>()

/** Raises undefined_object for an unknown oid. */
export function dictionaryOf(oid: number): Dictionary {
  let dictionary = dictionaries.get(oid)
  if (dictionary !== undefined) return dictionary
  const row = pgTsDict.rows.map(catalogCells).find((cells) => Number(cells[0]) === oid)
  if (row === undefined) throw new DbError('undefined_object', `cache lookup failed for text search dictionary ${oid}`)
  const language = /language = '(\w+)'/.exec(row[4] ?? '')?.[1]
  dictionary = language === undefined ? simple : snowball(language)
  dictionaries.set(oid, dictionary)
  return dictionary
}

const configurations = new Map<number, Configuration>()

/** Raises undefined_object for an unknown oid. */
export function configurationOf(oid: number): Configuration {
  let configuration = configurations.get(oid)
  if (configuration !== undefined) return configuration
  const made: (Dictionary | undefined)[] = []
  for (const row of pgTsConfigMap.rows) {
    const [owner, kind, , dictionary] = row.split('\t').map(Number)
    if (owner === oid) made[kind] = dictionaryOf(dictionary)
  }
  if (made.length === 0)
    throw new DbError('undefined_object', `cache lookup failed for text search configuration ${oid}`)
  configuration = made
  configurations.set(oid, configuration)
  return configuration
}

function named(rows: readonly string[]): ReadonlyMap<string, number> {
  return new Map(rows.map(catalogCells).map((cells) => [cells[1]!, Number(cells[0])]))
}

export const configurationNames = named(pgTsConfig.rows)
export const dictionaryNames = named(pgTsDict.rows)
