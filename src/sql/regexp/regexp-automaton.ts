/**
 * Runs a regular expression along all its ways at once: in time linear in the text, whatever the expression (Thompson, 1968),
 * where JavaScript's engine tries one way after the other. Finds the leftmost match, and of those that start there the
 * longest or the shortest, as PostgreSQL wants it.
 *
 *   (?:a|b)*c     0 split 1 6    1 split 2 4    2 char a    3 jump 5    4 char b    5 jump 0    6 char c    7 match
 *
 * A state that several ways reach is followed once, for the way that started first.
 *
 * Not here: syntax (regexp-translate.ts), JavaScript's engine (regexp-match.ts). Back references have no such automaton.
 */
import { charge, progress } from '../../base/index.ts'
import { type Part, parseRegexp } from './regexp-parts.ts'

const char = 0
const split = 1
const jump = 2
const assertion = 3
const match = 4

/** Counted repetitions are written out; what gets longer than this has no automaton. */
export const maxStates = 20_000
/** Up to this many active states, a search has no step limit. */
const linearStates = 64

/** Stands for a back reference, whose text the caller of `reach` compares. */
const anyText = parseRegexp('[^]*')

/** Whether characters are among those that a part of an expression stands for. */
class Characters {
  readonly #regexp: RegExp
  /** Of the alphabets before U+0800: 0 not asked yet, 1 no, 2 yes. */
  readonly #known = new Uint8Array(0x800)

  constructor(source: string, flags: string) {
    this.#regexp = new RegExp(`^${source}$`, flags)
  }

  has(code: number): boolean {
    if (code >= this.#known.length) return this.#regexp.test(String.fromCodePoint(code))
    if (this.#known[code] === 0) this.#known[code] = this.#regexp.test(String.fromCharCode(code)) ? 2 : 1
    return this.#known[code] === 2
  }
}

/** The states that ways have reached at one place of the text, those that started first in front. */
class Places {
  readonly states: Int32Array
  readonly starts: Int32Array
  count = 0

  constructor(size: number) {
    this.states = new Int32Array(size)
    this.starts = new Int32Array(size)
  }
}

export class Automaton {
  readonly #codes: number[] = []
  readonly #first: number[] = []
  readonly #second: number[] = []
  readonly #characters: Characters[] = []
  readonly #assertions: RegExp[] = []
  readonly #flags: string
  readonly #isBackward: boolean
  readonly #known = new Map<string, number>()
  #now: Places
  #next: Places
  /** The last step at which a state was reached. */
  readonly #reached: Float64Array
  #step = 0
  readonly #stack: number[] = []
  /** Where the match begins and ends that was found last. */
  start = 0
  end = 0

  /** undefined for an expression with back references, or too many counted repetitions. */
  static of(part: Part, flags: string): Automaton | undefined {
    return part.backReference || part.states > maxStates ? undefined : new Automaton(part, flags)
  }

  /** @param isBackward it reads from right to left, and serves only `reach` */
  constructor(part: Part, flags: string, isBackward = false) {
    this.#isBackward = isBackward
    this.#flags = flags
    this.#write(part)
    this.#add(match)
    this.#now = new Places(this.#codes.length)
    this.#next = new Places(this.#codes.length)
    this.#reached = new Float64Array(this.#codes.length).fill(-1)
  }

  /** Whether there is a match anywhere. */
  test(text: string): boolean {
    return this.#run(text, 0, false, 'any')
  }

  /** Finds the match; `only` looks at `from` alone. Offsets are of UTF-16 units. */
  find(text: string, from: number, prefers: 'long' | 'short', only: boolean): boolean {
    return this.#run(text, from, only, prefers)
  }

  /** Returns the offsets up to `limit` at which a match from one of the origins ends. Both lists are in reading order. */
  reach(text: string, origins: readonly number[], limit: number, suffices?: (end: number) => boolean): number[] {
    const ends: number[] = []
    this.#now.count = 0
    this.#step++
    for (let used = 0, at = origins[0]; used < origins.length || this.#now.count > 0;) {
      if (at === origins[used]) this.#enter(this.#now, 0, origins[used++], text, at)
      if (this.#reached[this.#codes.length - 1] === this.#step) ends.push(at)
      if (at === limit || (ends.at(-1) === at && suffices?.(at))) break
      const now = this.#now
      charge(1 + (now.count >> 2))
      const before = this.#isBackward ? (text.codePointAt(at - 2)! > 0xffff ? 2 : 1) : 0
      const code = text.codePointAt(at - before)!
      at += -before || (code > 0xffff ? 2 : 1)
      this.#step++
      this.#next.count = 0
      for (let i = 0; i < now.count; i++) {
        const state = now.states[i]
        if (this.#codes[state] === char && this.#characters[this.#first[state]].has(code))
          this.#enter(this.#next, state + 1, 0, text, at)
      }
      this.#now = this.#next
      this.#next = now
    }
    return ends
  }

  #run(text: string, from: number, only: boolean, prefers: 'long' | 'short' | 'any'): boolean {
    let found = false
    this.#now.count = 0
    this.#step++
    for (let at = from; ;) {
      if (!found && (at === from || !only)) this.#enter(this.#now, 0, at, text, at)
      const { states, starts, count } = this.#now
      const last = this.#codes.length - 1
      // A search with few states is linear, unless each of its matches looks far ahead.
      if (count > linearStates || (found && at > this.end + linearStates)) charge(count)
      else if ((at & 1023) === 0) progress(1024 * count)
      for (let i = 0; i < count; i++) {
        if (states[i] !== last || (found && starts[i] > this.start)) continue
        if (found && starts[i] === this.start && prefers === 'short') continue
        found = true
        this.start = starts[i]
        this.end = at
      }
      if (found && prefers === 'any') return true
      if (at >= text.length || (count === 0 && (found || only))) return found
      const code = text.codePointAt(at)!
      const width = code > 0xffff ? 2 : 1
      this.#step++
      this.#next.count = 0
      for (let i = 0; i < count; i++) {
        const state = states[i]
        // Who started later than a match, or after a shortest one, cannot win any more.
        if (found && (starts[i] > this.start || (prefers === 'short' && starts[i] === this.start))) break
        if (this.#codes[state] === char && this.#characters[this.#first[state]].has(code))
          this.#enter(this.#next, state + 1, starts[i], text, at + width)
      }
      const spare = this.#now
      this.#now = this.#next
      this.#next = spare
      at += width
    }
  }

  /** Follows a way to the states in which it waits for a character, or has matched. */
  #enter(places: Places, from: number, start: number, text: string, at: number): void {
    const stack = this.#stack
    stack.push(from)
    while (stack.length > 0) {
      const state = stack.pop()!
      if (this.#reached[state] === this.#step) continue
      this.#reached[state] = this.#step
      const code = this.#codes[state]
      if (code === split) stack.push(this.#second[state], this.#first[state])
      else if (code === jump) stack.push(this.#first[state])
      else if (code === assertion) {
        const regexp = this.#assertions[this.#first[state]]
        regexp.lastIndex = at
        if (regexp.test(text)) stack.push(state + 1)
      } else {
        places.states[places.count] = state
        places.starts[places.count++] = start
      }
    }
  }

  #add(code: number, first = 0, second = 0): number {
    this.#codes.push(code)
    this.#first.push(first)
    this.#second.push(second)
    return this.#codes.length - 1
  }

  #write(part: Part): void {
    if (part.backReference && part.kind === 'char') return this.#write(anyText)
    if (part.backReference && part.kind === 'assertion') return
    switch (part.kind) {
      case 'char': {
        let index = this.#known.get(part.source)
        if (index === undefined) {
          index = this.#characters.push(new Characters(part.source, this.#flags.replace('m', ''))) - 1
          this.#known.set(part.source, index)
        }
        this.#add(char, index)
        return
      }
      case 'assertion':
        this.#add(assertion, this.#assertions.push(new RegExp(part.source, `${this.#flags}y`)) - 1)
        return
      case 'sequence':
        for (const p of this.#isBackward ? part.parts.toReversed() : part.parts) this.#write(p)
        return
      case 'choice': {
        const ends: number[] = []
        part.parts.forEach((p, i) => {
          const fork = i < part.parts.length - 1 ? this.#add(split) : undefined
          if (fork !== undefined) this.#first[fork] = fork + 1
          this.#write(p)
          if (fork === undefined) return
          ends.push(this.#add(jump))
          this.#second[fork] = this.#codes.length
        })
        for (const end of ends) this.#first[end] = this.#codes.length
        return
      }
      case 'group':
        this.#write(part.part)
        return
      case 'repeat':
        this.#repeat(part)
    }
  }

  #repeat({ part, least, most }: Part & { kind: 'repeat' }): void {
    for (let i = 0; i < least; i++) this.#write(part)
    const isEndless = most === Number.POSITIVE_INFINITY
    const forks: number[] = []
    for (let i = isEndless ? 1 : most - least; i > 0; i--) {
      forks.push(this.#add(split, this.#codes.length + 1))
      this.#write(part)
    }
    if (isEndless) this.#add(jump, forks[0])
    for (const fork of forks) this.#second[fork] = this.#codes.length
  }
}
