/** Splits COPY input in CSV format into records and cells. */
import { DbError } from '../../base/index.ts'
import { type CopyOptions, decode, joined, maxCells, type RecordReader } from './format.ts'
import { carriageReturn, LineEnds, lineFeed, StrayLineEnd } from './line-ends.ts'

export class CsvReader implements RecordReader {
  readonly #options: CopyOptions
  readonly #forceNotNull: readonly boolean[]
  readonly #forceNull: readonly boolean[]
  readonly #plainQuoted: Uint8Array
  readonly #plainUnquoted: Uint8Array
  readonly #lineEnds = new LineEnds()
  #buffer: Buffer = Buffer.alloc(0)
  #at = 0
  #ended = false
  #finished = false
  /** The bounds of the last record, without its line ending. */
  #record = 0
  #recordStop = 0
  line = 0
  readonly starts = new Int32Array(maxCells)
  readonly ends = new Int32Array(maxCells)
  cells = 0

  constructor(options: CopyOptions, names: readonly string[]) {
    this.#options = options
    this.#plainQuoted = plainBytesExcept(options.quote, options.escape)
    this.#plainUnquoted = plainBytesExcept(options.quote, options.delimiter)
    this.#forceNotNull = names.map((n) => options.forceNotNull.includes(n))
    this.#forceNull = names.map((n) => options.forceNull.includes(n))
  }
  push(bytes: Uint8Array): void {
    if (this.#finished) return
    this.#buffer = joined(this.#buffer, this.#at, bytes)
    this.#at = 0
    this.#record = this.#recordStop = 0
  }
  end(): void {
    this.#ended = true
  }
  get unread(): number {
    return this.#finished ? 0 : this.#buffer.length - this.#at
  }
  get bytes(): Buffer {
    return this.#buffer
  }

  /** A plain cell may be quoted as a whole, but contains no quote, escape or line end. */
  scan(): boolean {
    const { first } = this.#lineEnds
    if (this.#finished || first === '' || first === '\r') return false
    const b = this.#buffer
    const { length } = b
    const delimiter = this.#options.delimiter.charCodeAt(0)
    const quote = this.#options.quote.charCodeAt(0)
    let i = this.#at
    let count = 0
    for (; count < maxCells - 1; i++) {
      const isQuoted = b[i] === quote
      const start = isQuoted ? ++i : i
      const isPlain = isQuoted ? this.#plainQuoted : this.#plainUnquoted
      while (i < length && isPlain[b[i]] === 1) i++
      const mayBeNull = isQuoted ? this.#forceNull[count] : !this.#forceNotNull[count]
      this.starts[count] = mayBeNull && this.#isNullText(start, i) ? -1 : start
      this.ends[count++] = i
      if (isQuoted && b[i++] !== quote) return false
      if (b[i] !== delimiter) break
    }
    const ending = b[i] === lineFeed ? 1 : b[i] === carriageReturn && b[i + 1] === lineFeed ? 2 : 0
    // A line of two bytes may be the end marker.
    if (ending === 0 || i - this.#at === 2 || count === maxCells - 1) return false
    this.cells = count
    this.#record = this.#at
    this.#recordStop = i
    this.#at = i + ending
    this.line++
    return true
  }

  #isNullText(start: number, end: number): boolean {
    const text = this.#options.null
    return end - start === text.length && (start === end || this.#buffer.toString('latin1', start, end) === text)
  }

  next(): (string | null)[] | undefined {
    if (this.#finished || this.#at >= this.#buffer.length) return undefined
    const b = this.#buffer
    const start = this.#at
    const stop = this.#recordEnd(b)
    if (stop < 0) return undefined
    const { first } = this.#lineEnds
    const ending = stop < b.length ? this.#lineEnds.lengthAt(b, stop, this.#ended) : 1
    if (ending === 0) return undefined
    this.#record = start
    this.#recordStop = stop
    this.#at = stop + Math.abs(ending)
    if (ending > 0 && stop < b.length && stop - start === 2 && b[start] === 92 && b[start + 1] === 46) {
      this.#finished = true
      return undefined
    }
    this.line++
    const text = decode(b, start, stop)
    this.line += quotedLines(text, first)
    if (ending < 0) throw new StrayLineEnd(b[stop], true)
    return this.#cells(text)
  }

  record(): string {
    return this.#buffer.toString('utf8', this.#record, this.#recordStop)
  }

  /** The line end that is not inside quotes, or the end of input. */
  #recordEnd(b: Buffer): number {
    const quote = this.#options.quote.charCodeAt(0)
    const escapeWith = this.#options.escape.charCodeAt(0)
    let inside = false
    for (let i = this.#at; i < b.length; i++) {
      const c = b[i]
      if (inside && c === escapeWith && escapeWith !== quote) i++
      else if (c === quote) inside = !inside
      else if (c <= carriageReturn && !inside && (c === lineFeed || c === carriageReturn)) return i
    }
    if (!this.#ended) return -1
    if (inside) {
      this.#record = this.#at
      this.#at = this.#recordStop = b.length
      this.line += 1 + quotedLines(this.record(), this.#lineEnds.first)
      throw new DbError('bad_copy_file_format', 'unterminated CSV quoted field')
    }
    return b.length
  }
  #cells(text: string): (string | null)[] {
    const delimiter = this.#options.delimiter.charCodeAt(0)
    const quote = this.#options.quote.charCodeAt(0)
    const escapeWith = this.#options.escape.charCodeAt(0)
    const out: (string | null)[] = []
    for (let i = 0; i <= text.length && out.length < maxCells; i++) {
      const from = i
      let marks = 0
      for (let inside = false; i < text.length; i++) {
        const c = text.charCodeAt(i)
        if (c === delimiter && !inside) break
        if (c === quote) inside = !inside
        else if (inside && c === escapeWith) i++
        else continue
        marks++
      }
      let cell = text.slice(from, i)
      if (marks === 2 && text.charCodeAt(from) === quote && text.charCodeAt(i - 1) === quote) cell = cell.slice(1, -1)
      else if (marks > 0) cell = unquoted(cell, quote, escapeWith)
      const n = out.length
      const isNull = cell === this.#options.null && (marks > 0 ? this.#forceNull[n] : !this.#forceNotNull[n])
      out.push(isNull ? null : cell)
    }
    return out
  }
}

/** Returns a table with 1 for each ASCII byte above the line ends, other than the marks. */
function plainBytesExcept(...marks: string[]): Uint8Array {
  const table = new Uint8Array(256).fill(1, carriageReturn + 1, 128)
  for (const mark of marks) table[mark.charCodeAt(0)] = 0
  return table
}

/** Counts the line breaks within a record as PostgreSQL does: its CRs, or its LFs once a line has ended in a bare LF. */
function quotedLines(record: string, firstEnding: string): number {
  const mark = firstEnding === '\n' ? '\n' : '\r'
  let count = 0
  for (let i = record.indexOf(mark); i >= 0; i = record.indexOf(mark, i + 1)) count++
  return count
}

/** Works on bytes, as `unescaped` does. */
function unquoted(raw: string, quote: number, escapeWith: number): string {
  const b = Buffer.from(raw)
  let length = 0
  let inside = false
  for (let i = 0; i < b.length; i++) {
    if (inside && b[i] === escapeWith && (b[i + 1] === quote || b[i + 1] === escapeWith)) b[length++] = b[++i]
    else if (b[i] === quote) inside = !inside
    else b[length++] = b[i]
  }
  return b.toString('utf8', 0, length)
}
