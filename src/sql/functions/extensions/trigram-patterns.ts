/**
 * What a text must have in trigrams to match a pattern, or to equal another text.
 *
 *   LIKE '%two c_t%'        □two c□t□           two wo␠ ␠␠c
 *   ~ '^(foo|bar)[0-9]+'    ␤foo□ or ␤bar□      ␠␠f ␠fo foo, or ␠␠b ␠ba bar
 *
 * A pattern becomes the texts that it stands for, with gaps (□) for what may be anything. Words that end at a gap may go on there.
 *
 * Not here: matching. Whatever is found by trigrams is tested again.
 */

import { knobs } from '../../../base/index.ts'
import { compileRegexp } from '../../regexp/regexp-match.ts'
import { lowerCase } from '../../types/string/letter-case.ts'
import { cutTrigrams, wordsOf } from './trigrams.ts'

/** Alternatives, one of which a text has all trigrams of; undefined: texts without any of them may match. */
export type Wanted = readonly (readonly number[])[] | undefined

/** Stands for any text; no text has it. */
const gap = '\0'

function wantedBy(forms: readonly string[]): Wanted {
  const wanted = forms.map(trigramsWithin)
  return wanted.some((trigrams) => trigrams.length === 0) ? undefined : wanted
}

function trigramsWithin(form: string): number[] {
  const out = new Set<number>()
  // Under some collation, each of these matches a letter with other trigrams.
  const letters = lowerCase(form).replace(/[σςı]|\u0307/g, gap)
  for (const { 0: word, index } of letters.matchAll(wordsOf)) {
    const before = letters[index - 1] === gap ? '' : '  '
    const after = letters[index + word.length] === gap ? '' : ' '
    cutTrigrams(before + word + after, (t) => out.add(t))
  }
  return [...out]
}

/** A LIKE pattern with backslash as its escape. */
export function wantedByLike(pattern: string): Wanted {
  let form = ''
  for (let i = 0; i < pattern.length; i++) {
    const c = pattern[i]
    if (c === '\\' && ++i === pattern.length) return undefined
    form += c === '%' || c === '_' ? gap : pattern[i]
  }
  return wantedBy([form])
}

export function wantedByEqual(text: string): Wanted {
  return wantedBy([text])
}

/** Raises invalid_regular_expression, as a test of a row would. */
export function wantedByRegexp(pattern: string): Wanted {
  compileRegexp(pattern, '')
  const forms = /^(\*\*\*|\(\?[a-z])/.test(pattern) ? undefined : new Forms(pattern).read()
  return forms && wantedBy(forms.map((form) => gap + form + gap))
}

/** Letters by how often English has them, blanks first. */
const frequent = ' etaoinsrhldcumfpgwybvkxjqz'

function rarity(trigram: number): number {
  let sum = 0
  for (let shift = 0; shift < 24; shift += 8) {
    const place = frequent.indexOf(String.fromCharCode(((trigram >> shift) & 0xff) ^ 0x80))
    sum += place < 0 ? frequent.length : place
  }
  return sum
}

/** Those that fewest texts may have. */
export function rarestOf(trigrams: Iterable<number>, count: number): number[] {
  return [...trigrams].sort((a, b) => rarity(b) - rarity(a)).slice(0, count)
}

/** What does not stand for texts that are known. */
class Unknown extends Error {}

const quantifier = /([*+?]|\{(\d+)(,?)(\d*)\})\??/y
const bracket = /\[\^?\]?(?:\[([:.=]).*?\1\]|\\.|[^\]\\])*\]/sy
const lookAround = /\(\?<?[=!]/y

/** The texts that a regular expression, known to be valid, stands for. */
class Forms {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  /** Undefined for what is not understood. */
  read(): readonly string[] | undefined {
    try {
      const forms = this.#alternatives()
      return this.#at === this.#text.length ? forms : undefined
    } catch (error) {
      if (error instanceof Unknown) return undefined
      throw error
    }
  }

  /** Up to a closing parenthesis or the end. */
  #alternatives(): readonly string[] {
    const out = [...this.#branch()]
    while (this.#text[this.#at] === '|') {
      this.#at++
      out.push(...this.#branch())
    }
    return out.length > knobs.maxTrigramForms ? [gap] : out
  }

  #branch(): readonly string[] {
    let forms: readonly string[] = ['']
    while (this.#at < this.#text.length && !'|)'.includes(this.#text[this.#at])) {
      const next = this.#repeated(this.#atom())
      const all = forms.length * next.length > knobs.maxTrigramForms ? [gap] : next
      forms = forms.flatMap((form) => all.map((more) => form + more))
    }
    return forms
  }

  #take(expression: RegExp): RegExpExecArray | null {
    expression.lastIndex = this.#at
    const match = expression.exec(this.#text)
    if (match !== null) this.#at = expression.lastIndex
    return match
  }

  #repeated(forms: readonly string[]): readonly string[] {
    const match = this.#take(quantifier)
    if (match === null) return forms
    const least = match[2] ?? (match[1] === '+' ? '1' : '0')
    if (Number(least) === 0) return [gap]
    const once = least === '1' && match[2] !== undefined && (match[3] === '' || match[4] === '1')
    return once ? forms : forms.map((form) => form + gap)
  }

  #atom(): readonly string[] {
    const c = String.fromCodePoint(this.#text.codePointAt(this.#at)!)
    if (c === '(') return this.#group()
    if (c === '[') return this.#bracket()
    this.#at += c.length
    if (c === '.') return [gap]
    // Where a text begins or ends, words do.
    if (c === '^' || c === '$') return ['\n']
    return c === '\\' ? this.#escaped() : [c]
  }

  #group(): readonly string[] {
    const zeroWidth = this.#take(lookAround) !== null
    if (!zeroWidth) this.#at += this.#text.startsWith('(?:', this.#at) ? 3 : 1
    const forms = this.#alternatives()
    this.#at++
    return zeroWidth ? [gap] : forms
  }

  /** Few letters are alternatives. */
  #bracket(): readonly string[] {
    const match = this.#take(bracket)
    if (match === null) throw new Unknown()
    const inside = match[0].slice(1, -1)
    return /^\^|[[\\-]/.test(inside) ? [gap] : [...new Set(lowerCase(inside))]
  }

  #escaped(): readonly string[] {
    const c = String.fromCodePoint(this.#text.codePointAt(this.#at)!)
    this.#at += c.length
    if (!/[A-Za-z0-9]/.test(c)) return [c]
    if (/[dswDSWmMyY]/.test(c)) return [gap]
    if (/[AZ]/.test(c)) return ['\n']
    throw new Unknown()
  }
}
