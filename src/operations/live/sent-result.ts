/** The result that a live query's client has, and the JSON messages that change it. */
import type { ResultRow, ResultView } from './result-view.ts'

const runOf = (start: number, count: number): string => (count === 0 ? '' : `[${start},${count}]`)

/** Lists a result as runs `[start, count]` of the old one, and rows `{ id, values }`. */
class Edits {
  readonly #edits: string[] = []
  #start = 0
  #count = 0

  keep(index: number): void {
    if (index !== this.#start + this.#count) this.#endRun()
    if (this.#count++ === 0) this.#start = index
  }

  add(serial: number, text: string): void {
    this.#endRun()
    this.#edits.push(`{"id":${serial},"values":${text}}`)
  }

  finish(): string {
    this.#endRun()
    return this.#edits.join(',')
  }

  #endRun(): void {
    if (this.#count > 0) this.#edits.push(runOf(this.#start, this.#count))
    this.#count = 0
  }
}

export class SentResult {
  /** The strategy and the columns, as members of a JSON object. Empty before the first result. */
  header = ''
  #rows: ResultView['rows'] = []
  #serials = 0
  #results = 0

  /** Returns the message that gives the client these rows, or undefined if it has them. */
  update(header: string, rows: ResultView['rows']): string | undefined {
    const sent = header === this.header ? this.#rows : []
    // The header names the strategy, so both lists are of one kind.
    const edits =
      typeof (rows[0] ?? sent[0]) === 'string'
        ? this.#editsOfTexts(sent as string[], rows as string[])
        : this.#editsOfRows(sent as ResultRow[], rows as ResultRow[])
    this.#rows = rows
    if (header === this.header) return edits === runOf(0, sent.length) ? undefined : `{"rows":[${edits}]}`
    this.header = header
    return `{${header},"rows":[${edits}]}`
  }

  /** Returns a message that changes no row, so clients that do not know `stale` ignore it. */
  repetition(isStale: boolean): string {
    return `{"stale":${isStale},"rows":[${runOf(0, this.#rows.length)}]}`
  }

  #editsOfRows(sent: readonly ResultRow[], rows: readonly ResultRow[]): string {
    const result = ++this.#results
    for (const row of rows) row.result = result
    const replaced = new Map<string, ResultRow>()
    for (const row of sent) if (row.result !== result) replaced.set(row.id, row)
    const edits = new Edits()
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i]
      const old = row.index >= 0 && sent[row.index] === row ? row : replaced.get(row.id)
      row.serial = old?.serial ?? ++this.#serials
      if (old?.text === row.text) edits.keep(old.index)
      else edits.add(row.serial, row.text)
      row.index = i
    }
    return edits.finish()
  }

  /** Equal rows are paired in order. */
  #editsOfTexts(sent: readonly string[], rows: readonly string[]): string {
    if (sent === rows) return runOf(0, sent.length)
    const firstCopy = new Map<string, number>()
    const nextCopy = new Array<number>(sent.length)
    for (let i = sent.length - 1; i >= 0; i--) {
      nextCopy[i] = firstCopy.get(sent[i]) ?? -1
      firstCopy.set(sent[i], i)
    }
    const edits = new Edits()
    for (const text of rows) {
      const index = firstCopy.get(text) ?? -1
      if (index < 0) edits.add(++this.#serials, text)
      else {
        edits.keep(index)
        firstCopy.set(text, nextCopy[index])
      }
    }
    return edits.finish()
  }
}
