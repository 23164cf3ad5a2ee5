/**
 * ts_headline: an excerpt of a text with the query's terms highlighted (PostgreSQL manual, 12.3.4).
 *
 *   'fat & cat'  over  "… the fat old cat sat …"   →   the <b>fat</b> old <b>cat</b> sat
 *
 * This file reads the options, tokenizes and renders. excerpts.ts selects the tokens.
 */
import { charge, DbError, reserve } from '../../base/index.ts'
import { utf8Length } from '../types/string/code-points.ts'
import type { TsQuery, WordNode } from '../types/string/tsquery.ts'
import type { Configuration } from './dictionaries.ts'
import { Excerpts, isRepeat, type Token } from './excerpts.ts'
import { termsOf } from './hits.ts'
import { readShortTokens, tokenKinds } from './tokens.ts'

interface Options {
  maxWords: number
  minWords: number
  shortWord: number
  maxFragments: number
  highlightAll: boolean
  startSel: string
  stopSel: string
  fragmentDelimiter: string
}

const option = /\s*([A-Za-z_]\w*)\s*=\s*(?:"((?:[^"]|"")*)"|'((?:[^']|'')*)'|([^\s,="']+))\s*(?:,|$)/y

function invalid(message: string): DbError {
  return new DbError('invalid_parameter_value', message)
}

/** @param text `MaxWords=10, StartSel=<i>` */
export function headlineOptions(text: string): Options {
  const out: Options = {
    maxWords: 35,
    minWords: 15,
    shortWord: 3,
    maxFragments: 0,
    highlightAll: false,
    startSel: '<b>',
    stopSel: '</b>',
    fragmentDelimiter: ' ... ',
  }
  option.lastIndex = 0
  for (let at = 0; text.slice(at).trim() !== ''; at = option.lastIndex) {
    option.lastIndex = at
    const match = option.exec(text)
    if (match === null) throw new DbError('syntax_error', `invalid parameter list format: "${text}"`)
    const value = match[2]?.replaceAll('""', '"') ?? match[3]?.replaceAll("''", "'") ?? match[4]
    const name = match[1].toLowerCase()
    const number = () => {
      if (!/^\s*[-+]?\d+\s*$/.test(value))
        throw new DbError('invalid_text_representation', `invalid input syntax for type integer: "${value}"`)
      return Number(value)
    }
    if (name === 'maxwords') out.maxWords = number()
    else if (name === 'minwords') out.minWords = number()
    else if (name === 'shortword') out.shortWord = number()
    else if (name === 'maxfragments') out.maxFragments = number()
    else if (name === 'startsel') out.startSel = value
    else if (name === 'stopsel') out.stopSel = value
    else if (name === 'fragmentdelimiter') out.fragmentDelimiter = value
    else if (name === 'highlightall')
      out.highlightAll = ['1', 'on', 'true', 't', 'y', 'yes'].includes(value.toLowerCase())
    else throw invalid(`unrecognized headline parameter: "${match[1]}"`)
  }
  if (!out.highlightAll) {
    if (out.minWords >= out.maxWords) throw invalid('MinWords should be less than MaxWords')
    if (out.minWords <= 0) throw invalid('MinWords should be positive')
    if (out.shortWord < 0) throw invalid('ShortWord should be >= 0')
    if (out.maxFragments < 0) throw invalid('MaxFragments should be >= 0')
  } else if (out.maxFragments > 0 && out.maxWords <= 0) throw invalid('MaxWords should be positive')
  return out
}

function kindsNamed(...names: string[]): ReadonlySet<number> {
  return new Set(tokenKinds.filter(([, name]) => names.includes(name)).map(([kind]) => kind))
}

/** The parser emits these and then their parts, which are shown in their place. */
const compounds = kindsNamed('url', 'numhword', 'asciihword', 'hword')
const tags = kindsNamed('tag')
const blanks = kindsNamed('blank')
const symbols = kindsNamed('sfloat', 'version', 'protocol', 'float', 'int', 'uint', 'entity')

interface RenderedToken extends Token {
  readonly output: string
}

function tokenize(
  configuration: Configuration,
  text: string,
  terms: readonly WordNode[],
  options: Options,
): RenderedToken[] {
  const tokens: RenderedToken[] = []
  let position = 0
  readShortTokens(text, undefined, (kind, written) => {
    const dictionary = configuration[kind]
    const lexeme = dictionary === undefined ? null : dictionary(written)
    if (lexeme !== null) position++
    const matching =
      typeof lexeme !== 'string' ? [] : terms.filter((t) => (t.prefix ? lexeme.startsWith(t.text) : lexeme === t.text))
    charge(terms.length >> 1)
    reserve(100 * matching.length)
    const highlighted = matching.length > 0
    const isWord = !compounds.has(kind) && !tags.has(kind) && !blanks.has(kind)
    const isEdge = isWord && !symbols.has(kind) && utf8Length(written) > options.shortWord
    let output = highlighted ? options.startSel + written + options.stopSel : written
    if (compounds.has(kind)) output = ''
    else if (tags.has(kind) && !options.highlightAll) output = ' '
    tokens.push({ position, term: matching[0], highlighted, isWord, isEdge: isEdge || highlighted, output })
    // A word counts once for each term that matches it, and is shown once.
    for (let i = 1; i < matching.length; i++)
      tokens.push({ position, term: matching[i], highlighted: false, isWord, isEdge, output: '' })
  })
  return tokens
}

export function headline(configuration: Configuration, text: string, { root }: TsQuery, options: Options): string {
  const tokens = tokenize(configuration, text, termsOf(root), options)
  const whole = (options.highlightAll && options.maxFragments === 0) || tokens.length === 0
  const ranges = whole ? [{ from: 0, to: tokens.length - 1 }] : new Excerpts(tokens, options).select(root)
  let out = ''
  for (const [n, { from, to }] of ranges.entries()) {
    if (n > 0 && !tokens.slice(ranges[n - 1].to + 1, from).every(isRepeat)) out += options.fragmentDelimiter
    for (let i = from; i <= to; i++) out += tokens[i].output
  }
  return out
}
