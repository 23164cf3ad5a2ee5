/** The result that a live query's client has, and the JSON messages that change it. */
import type { ResultRow } from './result-view.ts'

const runOf = (start: number, count: number): string => (count === 0 ? '' : `[${start},${count}]`)

export class SentResult {
  /** The strategy and the columns, as members of a JSON object. Empty before the first result. */
  header = ''
  #rows: readonly ResultRow[] = []
  #serials = 0
  #results = 0

  /** Returns the message that gives the client these rows, or undefined if it has them. */
  update(header: string, rows: readonly ResultRow[]): string | undefined {
    const sent = header === this.header ? this.#rows : []
    const edits = this.#editsFrom(sent, rows)
    this.#rows = rows
    if (header === this.header) return edits === runOf(0, sent.length) ? undefined : `{"rows":[${edits}]}`
    this.header = header
    return `{${header},"rows":[${edits}]}`
  }

  /** Returns a message that changes no row, so clients that do not know `stale` ignore it. */
  repetition(isStale: boolean): string {
    return `{"stale":${isStale},"rows":[${runOf(0, this.#rows.length)}]}`
  }

  /** Lists the new result as runs `[start, count]` of the old one, and rows `{ id, values }`. */
  #editsFrom(sent: readonly ResultRow[], rows: readonly ResultRow[]): string {
    const result = ++this.#results
    for (const row of rows) row.result = result
    const replaced = new Map<string, ResultRow>()
    for (const row of sent) if (row.result !== result) replaced.set(row.id, row)
    const edits: string[] = []
    let start = 0
    let count = 0
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i]
      const old = row.index >= 0 && sent[row.index] === row ? row : replaced.get(row.id)
      const from = old !== undefined && old.text === row.text ? old.index : -1
      row.serial = old?.serial ?? ++this.#serials
      row.index = i
      if (from !== start + count) {
        if (count > 0) edits.push(runOf(start, count))
        start = Math.max(from, 0)
        count = 0
      }
      if (from >= 0) count++
      else edits.push(`{"id":${row.serial},"values":${row.text}}`)
    }
    if (count > 0) edits.push(runOf(start, count))
    return edits.join(',')
  }
}
