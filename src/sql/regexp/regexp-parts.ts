/**
 * The parts of a regular expression that regexp-translate.ts has written: what automata are made of, and how much
 * JavaScript's engine may try in vain.
 *
 * Not here: everything that expressions of JavaScript can have beyond what is written there.
 */

interface Measures {
  /** States of an automaton, counted repetitions written out. */
  readonly states: number
  /** Quantifiers that leave many lengths open. */
  readonly stars: number
  /** Whether anything in it may match in several ways: quantifiers that leave a choice, alternatives. */
  readonly varies: boolean
  /** Whether a quantifier stands around something that varies: then the ways can grow exponentially with the text. */
  readonly nested: boolean
  /** Whether what it looks at around a match varies. */
  readonly looks: boolean
  readonly backReference: boolean
  readonly captures: boolean
  /** The length of match that it prefers: that of its first part with a preference. */
  readonly prefers: 'long' | 'short' | undefined
  /** Whether its parts differ in their preferences. */
  readonly mixed: boolean
  /** Whether it has alternatives, or a quantifier that leaves a choice on more than one character. */
  readonly branches: boolean
}

interface Repeat {
  readonly kind: 'repeat'
  readonly part: Part
  readonly least: number
  readonly most: number
}

export type Part = Measures &
  (
    | { readonly kind: 'char' | 'assertion'; readonly source: string }
    | { readonly kind: 'sequence' | 'choice'; readonly parts: readonly Part[] }
    | { readonly kind: 'group'; readonly part: Part; readonly number: number }
    | Repeat
  )

const one: Measures = {
  states: 1,
  stars: 0,
  varies: false,
  nested: false,
  looks: false,
  backReference: false,
  captures: false,
  prefers: undefined,
  mixed: false,
  branches: false,
}

function together(parts: readonly Part[], choice: boolean): Measures {
  const prefers = choice ? 'long' : parts.find((p) => p.prefers)?.prefers
  return {
    states: parts.reduce((sum, p) => sum + p.states, choice ? 2 * parts.length : 0),
    stars: parts.reduce((sum, p) => sum + p.stars, 0),
    varies: choice || parts.some((p) => p.varies),
    nested: parts.some((p) => p.nested),
    looks: parts.some((p) => p.looks),
    backReference: parts.some((p) => p.backReference),
    captures: parts.some((p) => p.captures),
    prefers,
    mixed: parts.some((p) => p.mixed || (p.prefers ?? prefers) !== prefers),
    branches: choice || parts.some((p) => p.branches),
  }
}

export function sequenceOf(parts: readonly Part[]): Part {
  return parts.length === 1 ? parts[0] : { kind: 'sequence', parts, ...together(parts, false) }
}

const many = 16

export function parseRegexp(source: string): Part {
  return new Parser(source).choice()
}

const quantifier = /(?:([*+?])|\{(\d+)(,?)(\d*)\})(\??)/y
/** A class in brackets, an escape, or a character as it is. */
const character = /\[(?:\\.|[^\]\\])*\]|\\u\{[0-9a-f]+\}|\\.|[\s\S]/uy

class Parser {
  readonly #source: string
  #at = 0
  #groups = 0

  constructor(source: string) {
    this.#source = source
  }

  choice(): Part {
    const parts = [this.#sequence()]
    while (this.#source[this.#at] === '|') {
      this.#at++
      parts.push(this.#sequence())
    }
    return parts.length === 1 ? parts[0] : { kind: 'choice', parts, ...together(parts, true) }
  }

  #sequence(): Part {
    const parts: Part[] = []
    for (let c = this.#source[this.#at]; c !== undefined && c !== '|' && c !== ')'; c = this.#source[this.#at]) {
      parts.push(this.#quantified(this.#atom()))
    }
    return sequenceOf(parts)
  }

  #quantified(part: Part): Part {
    quantifier.lastIndex = this.#at
    const found = quantifier.exec(this.#source)
    if (found === null) return part
    this.#at = quantifier.lastIndex
    const [, sign, low, comma, high, lazy] = found
    const least = sign === undefined ? Number(low) : sign === '+' ? 1 : 0
    let most = Number.POSITIVE_INFINITY
    if (sign === '?') most = 1
    else if (sign === undefined && comma === '') most = least
    else if (sign === undefined && high !== '') most = Number(high)
    const endless = most === Number.POSITIVE_INFINITY
    const varies = least !== most
    const prefers = most === 0 ? undefined : comma === '' ? part.prefers : lazy === '' ? 'long' : 'short'
    return {
      kind: 'repeat',
      part,
      least,
      most,
      captures: most > 0 && part.captures,
      prefers,
      mixed: most > 0 && (part.mixed || (part.prefers ?? prefers) !== prefers),
      branches: part.branches || (part.kind !== 'char' && (varies || part.varies)),
      states: (part.states + 4) * (endless ? least + 1 : Math.max(1, most)) + 1,
      stars: part.stars + (most - least >= many ? 1 : 0),
      varies: varies || part.varies,
      nested: part.nested || (most > 1 && part.varies),
      looks: part.looks,
      backReference: part.backReference,
    }
  }

  #atom(): Part {
    const source = this.#source
    const from = this.#at
    const c = source[from]
    if (c === '(') {
      const opening = /\((\?(?::|=|!|<=|<!))?/y
      opening.lastIndex = from
      const kind = opening.exec(source)![1]
      this.#at = opening.lastIndex
      const number = this.#groups
      if (kind === undefined) this.#groups++
      const inner = this.choice()
      this.#at++
      if (kind === undefined)
        return { ...inner, kind: 'group', part: inner, number, captures: true, states: inner.states + 2 }
      if (kind === '?:') return inner
      const { backReference, varies } = inner
      return { ...one, kind: 'assertion', source: source.slice(from, this.#at), looks: varies, backReference }
    }
    if (c === '^' || c === '$') {
      this.#at++
      return { ...one, kind: 'assertion', source: c }
    }
    character.lastIndex = from
    const text = character.exec(source)![0]
    this.#at += text.length
    return { ...one, kind: 'char', source: text, backReference: /^\\[1-9]/.test(text) }
  }
}

export function mayBeEmpty(part: Part): boolean {
  if (part.kind === 'group') return mayBeEmpty(part.part)
  if ('source' in part) return part.kind === 'assertion' || part.backReference
  if ('parts' in part) return part.kind === 'choice' ? part.parts.some(mayBeEmpty) : part.parts.every(mayBeEmpty)
  return (part.kind === 'repeat' && part.least === 0) || mayBeEmpty(part.part)
}
