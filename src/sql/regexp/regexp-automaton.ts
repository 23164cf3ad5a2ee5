/**
 * Runs a regular expression along all its ways at once: in time linear in the text, whatever the expression (Thompson, 1968),
 * where JavaScript's engine tries one way after the other. Finds the leftmost match, and of those that start there the
 * longest or the shortest, as PostgreSQL wants it.
 *
 *   (?:a|b)*c     0 split 1 6    1 split 2 4    2 char a    3 jump 5    4 char b    5 jump 0    6 char c    7 match
 *
 * A state that several ways reach is followed once, for the way that started first.
 *
 * What groups have of a match is found by trying its ways one after the other, each state at each place once.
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
/** Notes the place for a group, and forgets those of groups. */
const save = 5
const clear = 6
/** Goes on only where something was matched since a place was noted. */
const moved = 7

/** Counted repetitions are written out; what gets longer than this has no automaton. */
const maxStates = 20_000
/** Up to this many active states, a search has no step limit. */
const linearStates = 64

/** States times places that the search for groups keeps in mind. */
const mostTried = 1 << 28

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
  /** Places that are noted: two for each group, then those where repetitions began. */
  #slots: number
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
  static of(source: string, flags: string, groups: number): Automaton | undefined {
    const part = parseRegexp(source)
    if (part.backReference || part.states > maxStates) return undefined
    return new Automaton(part, flags, groups)
  }

  private constructor(part: Part, flags: string, groups: number) {
    this.#slots = 2 * groups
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

  /**
   * Where the groups of a match begin and end, -1 for those without a part in it, as JavaScript would choose. Undefined when
   * the match is too long to tell.
   */
  groups(text: string, start: number, end: number): Int32Array | undefined {
    const length = end - start + 1
    if (this.#codes.length * length > mostTried) return undefined
    progress(this.#codes.length * length)
    const tried = new Uint32Array(Math.ceil((this.#codes.length * length) / 32))
    const places = new Int32Array(this.#slots).fill(-1)
    // What is to be tried next: a state and a place, or, with its number turned round, a slot and what it held.
    const stack = [0, start]
    const set = (slot: number, place: number) => {
      stack.push(-1 - slot, places[slot])
      places[slot] = place
    }
    while (stack.length > 0) {
      let at = stack.pop()!
      let state = stack.pop()!
      if (state < 0) {
        places[-1 - state] = at
        continue
      }
      for (;;) {
        const bit = state * length + at - start
        if ((tried[bit >>> 5] >>> (bit & 31)) & 1) break
        tried[bit >>> 5] |= 1 << (bit & 31)
        const code = this.#codes[state]
        const first = this.#first[state]
        if (code === match) {
          if (at === end) return places
          break
        }
        if (code === char) {
          const c = at < end ? text.codePointAt(at)! : -1
          if (c < 0 || !this.#characters[first].has(c)) break
          at += c > 0xffff ? 2 : 1
        } else if (code === assertion) {
          const regexp = this.#assertions[first]
          regexp.lastIndex = at
          if (!regexp.test(text)) break
        } else if (code === moved) {
          if (places[first] === at) break
        } else if (code === save) set(first, at)
        else if (code === clear) for (let slot = 2 * first; slot < 2 * this.#second[state]; slot++) set(slot, -1)
        else {
          if (code === split) stack.push(this.#second[state], at)
          state = first
          continue
        }
        state++
      }
    }
    return undefined
  }

  #run(text: string, from: number, only: boolean, prefers: 'long' | 'short' | 'any'): boolean {
    let found = false
    this.#now.count = 0
    this.#step++
    for (let at = from; ; ) {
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
      else if (code === save || code === clear || code === moved) stack.push(state + 1)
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
        for (const p of part.parts) this.#write(p)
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
        this.#add(save, 2 * part.number)
        this.#write(part.part)
        this.#add(save, 2 * part.number + 1)
        return
      case 'repeat':
        this.#repeat(part)
    }
  }

  #repeat({ part, least, most, lazy, groups }: Part & { kind: 'repeat' }): void {
    const once = () => {
      if (groups[0] < groups[1]) this.#add(clear, ...groups)
      this.#write(part)
    }
    /** The way around comes second, or first when as little as possible is wanted. */
    const lead = (fork: number) => {
      const ways = [fork + 1, this.#codes.length]
      if (lazy) ways.reverse()
      this.#first[fork] = ways[0]
      this.#second[fork] = ways[1]
    }
    for (let i = 0; i < least; i++) once()
    if (most === Number.POSITIVE_INFINITY) {
      const fork = this.#add(split)
      once()
      this.#add(jump, fork)
      lead(fork)
      return
    }
    const forks: number[] = []
    for (let i = least; i < most; i++) {
      forks.push(this.#add(split))
      // Nothing is not matched once more.
      const slot = this.#slots++
      this.#add(save, slot)
      once()
      this.#add(moved, slot)
    }
    for (const fork of forks) lead(fork)
  }
}
