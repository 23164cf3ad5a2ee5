/**
 * Runs regular expressions the way PostgreSQL does: the leftmost match, and of those that start there the longest, or
 * the shortest when the expression's first quantifier is non-greedy.
 *
 * JavaScript's engine is quick, and its choice already is that one unless the expression has alternatives, quantified groups
 * or both kinds of quantifier. Then automata find the match's end and its groups. They also do the whole work where the engine
 * might backtrack without end.
 * Not here: SQL functions (regexp.ts), syntax (regexp-translate.ts), the automaton (regexp-automaton.ts).
 */

import { charge, DbError, knobs, progress, reserve } from '../../base/index.ts'
import { cachedParser } from './parse-cache.ts'
import { Automaton, maxStates } from './regexp-automaton.ts'
import { type Capturer, capturerOf, type GroupSpans } from './regexp-captures.ts'
import type { Alphabet } from './regexp-letters.ts'
import { type Part, parseRegexp } from './regexp-parts.ts'
import { applyFlags, type RegexpOptions, type Translated, translateRegexp } from './regexp-translate.ts'
import { limited } from './time-limit.ts'

/** What an expression has matched, and its groups have. */
export interface Match {
  readonly index: number
  readonly text: string
  readonly groups: readonly (string | undefined)[]
}

const maxPatternLength = 1 << 20
/** Limit: a longer result must reserve its memory piece by piece. */
const maxUncountedLength = 1 << 16

const noGroups: Match['groups'] = []

function tooComplex(): DbError {
  return new DbError('invalid_regular_expression', 'invalid regular expression: regular expression is too complex', {
    hint: 'Split it into shorter expressions.',
  })
}

export class Regexp {
  readonly groups: number
  /** What it comes to when counted repetitions are written out. */
  readonly states: number
  readonly #translated: Translated
  readonly #search: RegExp
  readonly #test: RegExp
  /** The longest text that JavaScript's engine gets to search. */
  readonly #longest: number
  /** Whether it looks around by JavaScript's engine, which may try without end, too. */
  readonly #looks: boolean
  #automaton: Automaton | undefined
  #hasAutomaton = true
  readonly #part: Part
  #capturer: Capturer | undefined

  constructor(translated: Translated) {
    const { source, flags, groups } = translated
    this.#translated = translated
    this.groups = groups
    try {
      this.#search = new RegExp(source, `${flags}g`)
      this.#test = new RegExp(source, flags)
    } catch (error) {
      if (error instanceof SyntaxError) {
        throw new DbError('invalid_regular_expression', `invalid regular expression: ${error.message}`)
      }
      throw error
    }
    if (source.length > 1000) this.#compile()
    this.#part = parseRegexp(source)
    const { states, nested, stars, looks } = this.#part
    this.states = states
    this.#looks = looks
    this.#longest = nested ? knobs.maxNestedRegexpLength : knobs.maxRegexpBacktracking ** (1 / (stars + 1))
  }

  /** V8 compiles at the first search, separately for one-byte and two-byte texts, and only then finds an expression too large. */
  #compile(): void {
    try {
      limited(() => ['', 'ā'].map((text) => this.#test.test(text)))
    } catch (error) {
      throw error instanceof SyntaxError ? tooComplex() : error
    }
  }

  test(text: string): boolean {
    if (text.length <= this.#longest) return this.#test.test(text)
    const automaton = this.#all
    if (automaton !== undefined && !this.#looks) return automaton.test(text)
    return this.#limited(() => automaton?.test(text) ?? this.#test.test(text))
  }

  /** The first match. */
  first(text: string): Match | undefined {
    if (text.length <= this.#longest) return this.#exec(text, 0) ?? undefined
    for (const match of this.matches(text, 0, 1)) return match
    return undefined
  }

  /** Up to `most` matches from unit offset `start` on; after an empty one the search moves a character on. */
  matches(text: string, start: number, most = Number.POSITIVE_INFINITY): Iterable<Match> {
    const found = this.#matches(text, start, most)
    const endless = text.length > this.#longest && (this.#looks || this.#all === undefined)
    return endless ? this.#limited(() => Array.from(found, kept)) : found
  }

  /** Replaces all matches with a literal text in one call of JavaScript's engine. Undefined if that could differ or take long. */
  replaceAll(text: string, replacement: string): string | undefined {
    const { branches, mixed } = this.#part
    if (branches || mixed || text.length > this.#longest || /[$\\]/.test(replacement)) return undefined
    const longestResult = (text.length + 1) * (replacement.length + 1)
    if (longestResult > maxUncountedLength) return undefined
    progress(longestResult)
    return text.replace(this.#search, replacement)
  }

  *#matches(text: string, start: number, most: number): Iterable<Match> {
    let at = start
    for (let n = 0; n < most && at <= text.length; n++) {
      const match = this.#exec(text, at)
      if (match === null) return
      progress(8 + match.groups.length)
      yield match
      at = match.index + match.text.length
      if (match.text === '') at += text.codePointAt(at)! > 0xffff ? 2 : 1
    }
  }

  #limited<T>(run: () => T): T {
    try {
      return limited(run)
    } catch (error) {
      // It may have been stopped halfway.
      this.#automaton = this.#capturer = undefined
      throw error
    }
  }

  /** The match at or after unit offset `start`. */
  #exec(text: string, start: number): Match | null {
    const { branches, mixed, prefers = 'long' } = this.#part
    const ambiguous = branches || mixed
    const slow = text.length - start > this.#longest
    const automaton = slow || ambiguous ? this.#all : undefined
    if (slow && automaton !== undefined) {
      if (!automaton.find(text, start, prefers, false)) return null
      return this.#between(text, automaton.start, automaton.end)
    }
    this.#search.lastIndex = start
    const found = this.#search.exec(text)
    if (found === null) return null
    const { index } = found
    if (automaton?.find(text, index, prefers, true)) return this.#between(text, index, automaton.end)
    if (ambiguous) return this.#between(text, index, index + this.#preferred(text, found)[0].length)
    return { index, text: found[0], groups: found.length === 1 ? noGroups : found.slice(1) }
  }

  /** Without an automaton: asks the engine for a longer match at the same start, or a shorter one, until there is none. */
  #preferred(text: string, found: RegExpExecArray): RegExpExecArray {
    for (let best = found; ;) {
      const length = [...best[0]].length
      const isShort = this.#part.prefers === 'short'
      const better = this.#bounded(text, best.index, isShort ? 0 : length + 1, isShort ? length : text.length + 1)
      if (better === null) return best
      best = better
    }
  }

  /** Returns a match at `start` of at least `least` characters, and fewer than `below`. */
  #bounded(text: string, start: number, least: number, below: number): RegExpExecArray | null {
    const { source, flags } = this.#translated
    // Only a lookbehind of the user's needs more than one character before the match.
    const from = /\(\?<[=!](?!\[[^\]]*\]\))/.test(source) ? 0 : Math.max(0, start - 2)
    const before = [...text.slice(from, start)].length
    charge(100 + before + least)
    const upper = below > text.length ? '' : `(?<![^]{${before + below}})`
    const regexp = new RegExp(`(?:${source})(?<=[^]{${before + least}})${upper}`, `${flags}yd`)
    regexp.lastIndex = start - from
    const found = regexp.exec(text.slice(from))
    if (found === null) return null
    for (const span of found.indices!) span?.splice(0, 2, span[0] + from, span[1] + from)
    found.index = start
    return found
  }

  /** Where a group of a match lies. */
  placeOf(text: string, { index, text: { length } }: Match, group: number): [number, number] | undefined {
    return group === 0 ? [index, index + length] : this.#placesOf(text, index, index + length)[group - 1]
  }

  /** The automaton, made when it is first needed. */
  get #all(): Automaton | undefined {
    if (this.#automaton === undefined && this.#hasAutomaton) {
      this.#automaton = Automaton.of(this.#part, this.#translated.flags)
      this.#hasAutomaton = this.#automaton !== undefined
    }
    return this.#automaton
  }

  #between(text: string, start: number, end: number): Match {
    const places = this.groups === 0 ? [] : this.#placesOf(text, start, end)
    return { index: start, text: text.slice(start, end), groups: places.map((p) => p && text.slice(p[0], p[1])) }
  }

  /** Where the groups lie of a match that is known. */
  #placesOf(text: string, start: number, end: number): GroupSpans {
    if (this.states <= maxStates) {
      const spans: GroupSpans = new Array(this.groups).fill(undefined)
      this.#capturer ??= capturerOf(this.#part, this.#translated.flags)
      if (this.#capturer(text, start, end, spans)) return spans
    }
    const length = [...text.slice(start, end)].length
    return this.#limited(() => this.#bounded(text, start, length, length + 1))!.indices!.slice(1)
  }
}

function kept(match: Match): Match {
  reserve(128 + 32 * match.groups.length)
  return match
}

function defaults(): RegexpOptions {
  return {
    insensitive: false,
    alphabet: 'unicode',
    dotStops: false,
    lineAnchors: false,
    expanded: false,
    literal: false,
    extendedOnly: false,
  }
}

const alphabetMarks = { ascii: '\0\u0001', turkic: '\0\u0002' }

/** Returns a pattern that `compileRegexp` reads with another alphabet. No SQL text has the mark, which may stand anywhere. */
export function withAlphabet(pattern: string, alphabet: 'ascii' | 'turkic'): string {
  return alphabetMarks[alphabet] + pattern
}

/** Returns the compiled expression of a pattern, and flags without g. */
export const compileRegexp = cachedParser(compile, ({ states }) => states)

function compile(pattern: string, flags: string): Regexp {
  if (pattern.length > maxPatternLength) throw tooComplex()
  if (pattern.length > 1000) charge(25 * pattern.length)
  const options = defaults()
  applyFlags(flags, options)
  for (const [alphabet, mark] of Object.entries(alphabetMarks))
    if (pattern.includes(mark)) [pattern, options.alphabet] = [pattern.replace(mark, ''), alphabet as Alphabet]
  return new Regexp(translateRegexp(pattern, options))
}

/** XQuery's flags as ours: there the dot stops at newlines unless s is given. */
export function xqueryFlags(flags: string): string {
  if (flags.includes('x'))
    throw new DbError('feature_not_supported', 'XQuery "x" flag (expanded regular expressions) is not implemented')
  let out = flags.includes('i') ? 'i' : ''
  if (flags.includes('q')) return `${out}q`
  const dotStops = !flags.includes('s')
  const lines = flags.includes('m')
  if (dotStops) out += lines ? 'n' : 'p'
  else if (lines) out += 'w'
  return out
}
