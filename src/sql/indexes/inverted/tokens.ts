/**
 * Inverted indexes (GIN): what a document, an array, a tsvector or a text is looked up by, as short texts. Each is a loose entry,
 * unless a build has put it into a posting list (list-format.ts).
 *
 *   storage id │ token │ tail of the row's key  →  tail of the row's key
 *
 *   {"tags": ["a"], "n": 5}     jsonb_ops        k:tags  k:a  k:n  v:5
 *                               jsonb_path_ops   tags=a  n=5
 *   'cat':2 'fat':1             tsvector_ops     cat  fat
 *   a=>1, b=>NULL               gin_hstore_ops   k:a  v:1  k:b
 *   Cat                         gin_trgm_ops     ␠␠c  ␠ca  cat  at␠
 *
 * Every row also has the empty token, for searches that ask for nothing. Rows that are found are rechecked where a token
 * may stand for more than one value.
 *
 * Not here: which conditions are searches (inverted-path.ts).
 */
import { knobs } from '../../../base/index.ts'
import type { IndexColumn } from '../../catalog/descriptors.ts'
import { trigramsOf } from '../../functions/extensions/trigrams.ts'
import type { Hstore } from '../../types/extensions/hstore.ts'
import { formatJsonb, type Jsonb, JsonObject } from '../../types/json/jsonb.ts'
import { formatNumeric, Numeric, trimScale } from '../../types/number/numeric.ts'
import { hstoreOid, tsvectorOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'

export const jsonbPathOps = 10091
const gistTrigramOps = 15731
const gistHstoreOps = 15925
/** Of GiST and GIN. */
const trigramOps = new Set([gistTrigramOps, 15752])

/** GiST indexes over tsvector, hstore, trigrams and ltree are stored as GIN indexes, which find the same rows. */
export function isInvertedInGist({ type, opclass, byLabels }: IndexColumn): boolean {
  return byLabels || type === tsvectorOid || opclass === gistTrigramOps || opclass === gistHstoreOps
}

/** Whether the type needs btree_gin, which indexes each value as one token. */
export function isScalarInGin({ ordered, category, kind, name }: Type): boolean {
  return ordered && category !== 'A' && kind !== 'c' && !['jsonb', 'tsvector', 'hstore'].includes(name)
}

export function hasTrigrams({ opclass }: IndexColumn): boolean {
  return trigramOps.has(opclass)
}

export interface Tokens {
  (value: Value): Iterable<string>
  /** Set if a value's tokens are distinct, and none is empty or long enough to be cut. */
  isDistinct?: boolean
}

const distinct = (tokens: Tokens): Tokens => Object.assign(tokens, { isDistinct: true })

/** Longer ones are cut. */
const longest = 64

function scalar(value: Jsonb): string {
  if (typeof value === 'string') return `"${value}`
  return value instanceof Numeric ? formatNumeric(trimScale(value)) : formatJsonb(value)
}

/** Keys, and strings in arrays, are alike to the operator ?. */
function jsonParts(value: Jsonb, inArray: boolean, tokens: string[] = []): string[] {
  if (Array.isArray(value)) for (const item of value) jsonParts(item, true, tokens)
  else if (value instanceof JsonObject) {
    const { keys, values } = value
    for (let i = 0; i < keys.length; i++) {
      tokens.push(keyToken(keys[i]))
      jsonParts(values[i], false, tokens)
    }
  } else tokens.push(inArray && typeof value === 'string' ? keyToken(value) : `v:${scalar(value)}`)
  return tokens
}

function* hstoreTokens({ keys, values }: Hstore): Iterable<string> {
  for (const key of keys) yield keyToken(key)
  for (const value of values) if (value !== null) yield `v:${value}`
}

export function keyToken(key: string): string {
  return `k:${key}`
}

/** The tokens of jsonb_ops that a scalar may have: a string in an array counts as a key. */
export function scalarTokens(value: Jsonb): string[] {
  return [...new Set(jsonParts(value, true, jsonParts(value, false)))]
}

/** The token of jsonb_path_ops for a scalar under some keys. */
export function pathToken(value: Jsonb, keys: readonly string[]): string {
  return [scalar(value), ...keys, ''].join('\u0001')
}

function* jsonPaths(value: Jsonb, path: string): Iterable<string> {
  if (Array.isArray(value)) for (const item of value) yield* jsonPaths(item, path)
  else if (value instanceof JsonObject)
    for (let i = 0; i < value.keys.length; i++) yield* jsonPaths(value.values[i], `${path}${value.keys[i]}\u0001`)
  else yield `${scalar(value)}\u0001${path}`
}

export function trigramToken(trigram: number): string {
  return String.fromCharCode(1 + (trigram >> 16), 1 + ((trigram >> 8) & 0xff), 1 + (trigram & 0xff))
}

/** @param opclass its object id: jsonb_path_ops, that of trigrams or the type's own */
export function tokensOf(type: Type, opclass: number, element: Type | undefined): Tokens {
  if (trigramOps.has(opclass)) return distinct((value) => trigramsOf(value).map(trigramToken))
  if (type.name === 'tsvector') return (value) => value.words
  if (type.oid === hstoreOid) return hstoreTokens
  if (isScalarInGin(type)) return (value) => [`=${type.key(value)}`]
  if (type.name !== 'jsonb') {
    return (array) => {
      const tokens: string[] = []
      for (const item of array.items) if (item !== null) tokens.push(String(element!.key(item)))
      return tokens
    }
  }
  return opclass === jsonbPathOps ? (value) => jsonPaths(value, '') : (value) => jsonParts(value, true)
}

/** Distinct, with the empty one first, as they stand in the index. @param column of several in one index */
export function entryTokens(tokens: Tokens, value: Value, column: number): string[] {
  const all = ['']
  for (const token of tokens(value)) all.push(token.length > longest ? token.slice(0, longest).toWellFormed() : token)
  const isDistinct = tokens.isDistinct || (all.length <= knobs.maxPairwiseTokens && !hasRepeats(all))
  const kept = isDistinct ? all : [...new Set(all)]
  return column === 0 ? kept : kept.map((t) => entryToken(t, column))
}

function hasRepeats(tokens: readonly string[]): boolean {
  for (let i = 1; i < tokens.length; i++) for (let j = 0; j < i; j++) if (tokens[i] === tokens[j]) return true
  return false
}

export function entryToken(token: string, column: number): string {
  const cut = token.slice(0, longest)
  return column === 0 ? cut : `${column}\u0002${cut}`
}

/** Whether only this very token has its entries: it is not cut, and not the one that every row has. */
export function isWholeToken(token: string): boolean {
  return token !== '' && token.length < longest - 1 && !token.includes('\0')
}

/** The tokens that fewest rows may have: values rather than keys, long ones rather than short ones. */
export function rarest(tokens: readonly string[]): string[] {
  const weight = (t: string) => (t.startsWith('k:') ? 0 : longest + 1) + t.length
  return [...tokens].sort((a, b) => weight(b) - weight(a)).slice(0, knobs.maxLookupTokens)
}
