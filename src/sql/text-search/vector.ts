/**
 * Texts and documents as tsvectors. Every token that a dictionary knows counts as a position, stop words too.
 *
 * Not here: the value itself (types/string/tsvector.ts).
 */
import { DbError } from '../../base/index.ts'
import { type Jsonb, JsonNull, JsonObject } from '../types/json/jsonb.ts'
import { formatNumeric, Numeric } from '../types/number/numeric.ts'
import { placeOf, type TsVector, vectorOf } from '../types/string/tsvector.ts'
import type { TypeContext } from '../types/type.ts'
import { type Configuration, configurationOf } from './dictionaries.ts'
import { readShortTokens } from './tokens.ts'

/** Calls `take` with the lexemes of a text; the answer is the last position, counted from `before`. */
export function lexemesOf(
  configuration: Configuration,
  text: string,
  before: number,
  take: (lexeme: string, position: number) => void,
  context: TypeContext | undefined,
): number {
  let position = before
  readShortTokens(text, context, (kind, token) => {
    const dictionary = configuration[kind]
    if (dictionary === undefined) return
    const lexeme = dictionary(token)
    if (lexeme === null) return
    position++
    if (lexeme !== undefined) take(lexeme, position)
  })
  return position
}

class VectorBuilder {
  readonly #configuration: Configuration
  readonly #context: TypeContext
  readonly #found = new Map<string, number[]>()
  #position = 0

  constructor(configuration: number, context: TypeContext) {
    this.#configuration = configurationOf(configuration, context)
    this.#context = context
  }

  /** Whether there was any lexeme. */
  add(text: string): boolean {
    const found = this.#found
    let any = false
    const take = (lexeme: string, position: number) => {
      any = true
      const places = found.get(lexeme)
      if (places === undefined) found.set(lexeme, [placeOf(position, 0)])
      else places.push(placeOf(position, 0))
    }
    this.#position = lexemesOf(this.#configuration, text, this.#position, take, this.#context)
    return any
  }

  /** Phrases do not go on from what there is into what comes. */
  end(): void {
    this.#position++
  }

  finish(): TsVector {
    return vectorOf(this.#found)
  }
}

export function textVector(configuration: number, text: string, context: TypeContext): TsVector {
  return textsVector(configuration, [text], context)
}

/** Of texts that are one after the other. */
export function textsVector(configuration: number, texts: readonly string[], context: TypeContext): TsVector {
  const builder = new VectorBuilder(configuration, context)
  for (const text of texts) builder.add(text)
  return builder.finish()
}

export type JsonPart = 'string' | 'numeric' | 'boolean' | 'key'

const parts: readonly JsonPart[] = ['string', 'numeric', 'boolean', 'key']

/** What of a document a json array, or one string, asks for. */
export function partsAsked(asked: Jsonb): ReadonlySet<JsonPart> {
  const hint = { hint: 'Possible values are: "string", "numeric", "boolean", "key", and "all".' }
  if (asked instanceof JsonObject)
    throw new DbError('invalid_parameter_value', 'wrong flag type, only arrays and scalars are allowed')
  const out = new Set<JsonPart>()
  for (const one of Array.isArray(asked) ? asked : [asked]) {
    if (typeof one !== 'string')
      throw new DbError('invalid_parameter_value', 'flag array element is not a string', hint)
    const name = one.toLowerCase()
    if (name === 'all') for (const part of parts) out.add(part)
    else if (parts.includes(name as JsonPart)) out.add(name as JsonPart)
    else throw new DbError('invalid_parameter_value', `wrong flag in flag array: "${one}"`, hint)
  }
  return out
}

/** The texts of a document, in order. */
export function textsOf(value: Jsonb, asked: ReadonlySet<JsonPart>, texts: string[] = []): string[] {
  if (Array.isArray(value)) for (const item of value) textsOf(item, asked, texts)
  else if (value instanceof JsonObject) {
    for (let i = 0; i < value.size; i++) {
      if (asked.has('key')) texts.push(value.keys[i])
      textsOf(value.values[i], asked, texts)
    }
  } else if (typeof value === 'string') {
    if (asked.has('string')) texts.push(value)
  } else if (value instanceof Numeric) {
    if (asked.has('numeric')) texts.push(formatNumeric(value))
  } else if (!(value instanceof JsonNull) && asked.has('boolean')) texts.push(String(value))
  return texts
}

/** @param texts of a document, in order */
export function documentVector(configuration: number, texts: Iterable<string>, context: TypeContext): TsVector {
  const builder = new VectorBuilder(configuration, context)
  for (const text of texts) if (builder.add(text)) builder.end()
  return builder.finish()
}
