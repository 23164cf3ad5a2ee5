/** Splits CSV text (RFC 4180, with any delimiter and line ending) into records. */

import { lineBreaksIn } from '../../../io/text-decoder.ts'
import { badFile, type DataFile, type FileOptions, maxRecordLength } from './data-file.ts'

export interface CsvRecord {
  readonly line: number
  /** An empty cell without quotes is null. */
  readonly cells: (string | null)[]
}

export interface Dialect extends Pick<FileOptions, 'skipLines'> {
  readonly quote: string | undefined
  readonly delimiter: string
  /** Whether spaces after a delimiter are padding, as in "a, b, c". */
  readonly padded: boolean
  /** The number of lines before the first record. */
  readonly skip: number
}

const quoteHint =
  'Put the whole value in double quotes, and write a quote inside it twice. Or give --delimiter or --quote none.'

export class CsvSplitter {
  readonly #file: DataFile
  readonly #dialect: Dialect
  readonly #plain: RegExp
  readonly #lineEnd = /[^\r\n]*(?:\r\n?|\n|$)/y
  /** The start of an incomplete record. */
  #rest = ''
  /** The length at which `#rest` is scanned again. Doubling it keeps a long record linear. */
  #retryLength = 0
  #line = 1

  constructor(file: DataFile, dialect: Dialect) {
    this.#file = file
    this.#dialect = dialect
    this.#plain = new RegExp(`[^\\u{${dialect.delimiter.charCodeAt(0).toString(16)}}\\r\\n]*`, 'uy')
  }

  /** Returns the records that are complete. */
  feed(chunk: string, last: boolean): CsvRecord[] {
    const text = this.#rest + chunk
    const records: CsvRecord[] = []
    const { skip, skipLines } = this.#dialect
    let at = 0
    while (at < text.length && (last || text.length >= this.#retryLength)) {
      const cells: (string | null)[] = []
      const isSkipped = this.#line <= skip || skipLines?.some(([from, to]) => from <= this.#line && this.#line <= to)
      const end = this.#endOfLine(text, isSkipped ? at : this.#cells(text, at, cells, last))
      // A final CR may be the first half of CRLF.
      if (end === text.length && !last && text[end - 1] !== '\n') break
      if (end < 0) break
      if (!isSkipped) records.push({ line: this.#line, cells })
      this.#line += lineBreaksIn(text.slice(at, end))
      at = end
    }
    this.#rest = text.slice(at)
    if (at > 0 || text.length >= this.#retryLength) this.#retryLength = 2 * this.#rest.length
    if (this.#rest.length > maxRecordLength)
      throw badFile(this.#file, this.#line, `a row is longer than ${maxRecordLength} characters`, quoteHint)
    return records
  }

  #endOfLine(text: string, at: number): number {
    if (at < 0) return at
    this.#lineEnd.lastIndex = at
    this.#lineEnd.test(text)
    return this.#lineEnd.lastIndex
  }

  /** Returns the position after the last cell, or -1 if the text ends inside quotes. */
  #cells(text: string, start: number, cells: (string | null)[], last: boolean): number {
    const { delimiter, padded, quote } = this.#dialect
    for (let at = start; ; at++) {
      if (padded) while (text[at] === ' ') at++
      if (quote !== undefined && text[at] === quote) {
        let close = text.indexOf(quote, at + 1)
        while (close >= 0 && text[close + 1] === quote) close = text.indexOf(quote, close + 2)
        if (close < 0 && last) throw badFile(this.#file, this.#line, 'a quoted value does not end', quoteHint)
        if (close < 0) return -1
        cells.push(text.slice(at + 1, close).replaceAll(quote + quote, quote))
        for (at = close + 1; text[at] === ' ' && delimiter !== ' ';) at++
        if (at < text.length && !`${delimiter}\r\n`.includes(text[at]))
          throw badFile(this.#file, this.#line, 'text follows the closing quote of a value', quoteHint)
      } else {
        this.#plain.lastIndex = at
        this.#plain.test(text)
        cells.push(text.slice(at, this.#plain.lastIndex) || null)
        at = this.#plain.lastIndex
      }
      if (text[at] !== delimiter) return at
    }
  }
}
