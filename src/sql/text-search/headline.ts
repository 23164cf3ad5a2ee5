/**
 * The passage of a text that shows best why it was found, with the words asked for marked: ts_headline.
 *
 *   'fat & cat'  over  "… the fat old cat sat …"   →   the <b>fat</b> old <b>cat</b> sat
 *
 * A cover is a passage as short as possible that answers the query. The one with the most hits is made longer or shorter
 * until it has between MinWords and MaxWords, and does not end in a short word. With MaxFragments there are several.
 *
 * Not here: what answers a query (match.ts).
 */
import { DbError, Effort } from '../../base/index.ts'
import { utf8Length } from '../types/string/code-points.ts'
import { nodesOf, type QueryNode, type TsQuery, type WordNode } from '../types/string/tsquery.ts'
import { type Configuration, configurationOf } from './dictionaries.ts'
import { type Document, matchesNode } from './match.ts'
import { readTokens } from './tokens.ts'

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
  }
  return out
}

/** Kinds of tokens: those whose parts follow, those that are no words, and those that a headline should not end with. */
const whole = new Set([5, 15, 16, 17])
const uncounted = new Set([12, 13, ...whole])
const dangling = new Set([7, 8, 14, 20, 21, 22, 23, ...uncounted])

interface Piece {
  readonly text: string
  readonly kind: number
  readonly position: number
  /** The word of the query that this is. */
  readonly asked: WordNode | undefined
  /** One that is asked for again stands there again: it counts as a word, but is not shown. */
  readonly again: boolean
  readonly long: boolean
}

function piecesOf(configuration: Configuration, text: string, asked: readonly WordNode[], shortWord: number): Piece[] {
  const out: Piece[] = []
  let position = 0
  readTokens(text, (kind, token) => {
    const dictionary = configuration[kind]
    if (dictionary !== undefined) position++
    const lexeme = dictionary?.(token)
    const found =
      lexeme === undefined ? [] : asked.filter((w) => (w.prefix ? lexeme.startsWith(w.text) : lexeme === w.text))
    const long = utf8Length(token) > shortWord
    out.push({ text: token, kind, position, asked: found[0], again: false, long })
    for (const word of found.slice(1)) out.push({ text: '', kind, position, asked: word, again: true, long })
  })
  return out
}

class Passage implements Document {
  readonly #positions = new Map<WordNode, number[]>()

  add({ asked, position }: Piece): void {
    if (asked === undefined) return
    const known = this.#positions.get(asked)
    if (known === undefined) this.#positions.set(asked, [position])
    else known.push(position)
  }

  has(word: WordNode): boolean {
    return this.#positions.has(word)
  }

  positions(word: WordNode): readonly number[] {
    return this.#positions.get(word) ?? []
  }
}

interface Range {
  readonly from: number
  readonly to: number
}

/** A part of a cover, and what its rank among the others is made of. */
interface Fragment extends Range {
  readonly hits: number
  readonly words: number
}

class Headline {
  readonly #pieces: readonly Piece[]
  readonly #options: Options
  readonly #root: QueryNode | undefined
  /** The ranges to show. */
  readonly shown: Range[] = []
  readonly #effort = new Effort()

  constructor(pieces: readonly Piece[], root: QueryNode | undefined, options: Options) {
    this.#pieces = pieces
    this.#root = root
    this.#options = options
  }

  #counts(i: number): number {
    return uncounted.has(this.#pieces[i].kind) ? 0 : 1
  }

  #hit(i: number): boolean {
    const { asked, again } = this.#pieces[i]
    return asked !== undefined && !again
  }

  #badEnd(i: number): boolean {
    const { kind, long } = this.#pieces[i]
    return (dangling.has(kind) || !long) && !this.#hit(i)
  }

  #words({ from, to }: Range): number {
    let count = 0
    for (let i = from; i <= to; i++) count += this.#counts(i)
    return count
  }

  #hits({ from, to }: Range): number {
    let count = 0
    for (let i = from; i <= to; i++) if (this.#hit(i)) count++
    return count
  }

  /** The shortest answer from each hit on, as long as it is not too long. */
  *#covers(): Iterable<Range> {
    const root = this.#root
    if (root === undefined) return
    const hits = this.#pieces.flatMap((p, i) => (p.asked !== undefined ? [i] : []))
    const reach = Math.max(this.#options.maxWords * 10, 100) * Math.max(this.#options.maxFragments, 1)
    const phrases = nodesOf(root).some((n) => n.kind === 'phrase')
    for (let first = 0; first < hits.length; first++) {
      const passage = new Passage()
      for (let last = first; last < hits.length && hits[last] - hits[first] < reach; last++) {
        passage.add(this.#pieces[hits[last]])
        this.#effort.spend(phrases ? last - first + 1 : 1)
        if (!matchesNode(root, passage)) continue
        yield { from: hits[first], to: hits[last] }
        break
      }
    }
  }

  choose(): void {
    if (this.#options.highlightAll) this.shown.push({ from: 0, to: this.#pieces.length - 1 })
    else if (this.#options.maxFragments > 0) this.#fragments()
    else this.#best()
    if (this.shown.length === 0) this.shown.push({ from: 0, to: this.#reached(0, this.#options.minWords) })
  }

  /** The end of so many words from here on. */
  #reached(from: number, words: number): number {
    let count = 0
    let i = from
    for (; i < this.#pieces.length; i++) {
      count += this.#counts(i)
      if (count >= words) return i
    }
    return i - 1
  }

  /** A range that has all of its cover before one that has not, then the one with more hits, then the one that ends well. */
  #best(): void {
    let best: Range | undefined
    let score: readonly number[] = []
    for (const cover of this.#covers()) {
      const range = this.#fitted(cover)
      const own = [range.to >= cover.to ? 1 : 0, this.#hits(range), this.#badEnd(range.to) ? 0 : 1]
      const at = own.findIndex((n, i) => n !== score[i])
      if (best !== undefined && (at < 0 || own[at] < score[at])) continue
      best = range
      score = own
    }
    if (best !== undefined) this.shown.push(best)
  }

  #fitted(cover: Range): Range {
    const { minWords, maxWords } = this.#options
    this.#effort.spend(Math.min(maxWords, this.#pieces.length))
    const { length } = this.#pieces
    let { from } = cover
    let to = Math.min(cover.to, this.#reached(from, maxWords))
    let words = this.#words({ from, to })
    if (words >= maxWords) {
      for (; words > minWords && this.#badEnd(to); to--) words -= this.#counts(to)
      return { from, to }
    }
    while ((words < minWords || this.#badEnd(to)) && to + 1 < length && words < maxWords) words += this.#counts(++to)
    if (words >= minWords) return { from, to }
    while (from > 0) {
      words += this.#counts(--from)
      if (words >= maxWords || (words >= minWords && !this.#badEnd(from))) break
    }
    return { from, to }
  }

  /** A cover in pieces of at most so many words, each from a hit to a hit. */
  *#cut({ from, to }: Range): Iterable<Fragment> {
    this.#effort.spend(to - from + 1)
    let start = from
    while (start <= to) {
      while (start <= to && !this.#hit(start)) start++
      if (start > to) return
      let end = Math.min(to, this.#reached(start, this.#options.maxWords))
      while (end > start && !this.#hit(end)) end--
      const range = { from: start, to: end }
      yield { ...range, hits: this.#hits(range), words: this.#words(range) }
      start = end + 1
    }
  }

  #fragments(): void {
    let open = [...this.#covers()].flatMap((cover) => [...this.#cut(cover)])
    for (let n = 0; n < this.#options.maxFragments && open.length > 0; n++) {
      this.#effort.spend(open.length)
      let best = open[0]
      for (const one of open) if (one.hits > best.hits || (one.hits === best.hits && one.words < best.words)) best = one
      const range = this.#stretched(best)
      this.shown.push(range)
      open = open.filter((o) => o !== best && (o.from > range.to || o.to < range.from))
    }
    this.shown.sort((a, b) => a.from - b.from)
  }

  #stretched(range: Range): Range {
    const { maxWords } = this.#options
    const free = (i: number) => i >= 0 && i < this.#pieces.length && !this.shown.some((s) => s.from <= i && i <= s.to)
    let words = this.#words(range)
    if (words >= maxWords) return range
    let { from, to } = range
    for (let more = (maxWords - words) >> 1; more > 0 && free(from - 1); ) {
      from--
      more -= this.#counts(from)
      words += this.#counts(from)
    }
    for (; from < range.from && this.#badEnd(from); from++) words -= this.#counts(from)
    while (words < maxWords && free(to + 1)) words += this.#counts(++to)
    while (to > range.to && this.#badEnd(to)) to--
    return { from, to }
  }

  write(): string {
    const { fragmentDelimiter } = this.#options
    return this.shown
      .map(({ from, to }, i) => {
        // Fragments that touch are one.
        const delimiter = i === 0 || this.shown[i - 1].to + 1 === from ? '' : fragmentDelimiter
        const pieces = this.#pieces.slice(from, to + 1)
        return delimiter + pieces.map((piece) => this.#marked(piece)).join('')
      })
      .join('')
  }

  #marked({ kind, text, asked, again }: Piece): string {
    if (whole.has(kind)) return ''
    if (kind === 13 && !this.#options.highlightAll) return ' '
    return asked !== undefined && !again ? this.#options.startSel + text + this.#options.stopSel : text
  }
}

export function headline(configuration: number, text: string, { root }: TsQuery, options: Options): string {
  const asked = nodesOf(root).filter((n): n is WordNode => n.kind === 'word')
  const pieces = piecesOf(configurationOf(configuration), text, asked, options.shortWord)
  if (pieces.length === 0) return ''
  const made = new Headline(pieces, root, options)
  made.choose()
  return made.write()
}
