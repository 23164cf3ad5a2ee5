/** The rows that a browser has of one query, as digests, and the changes that it has yet to get. */
import { hash } from 'node:crypto'
import { encode } from './protocol.ts'

/** Format: the characters of a digest. */
const digestLength = 12
export const shortHash = (text: string): string => hash('sha256', text, 'base64url').slice(0, digestLength)

export const digestOf = (rows: readonly object[]): string =>
  shortHash(rows.map((row) => shortHash(encode(row))).join(''))

export class BrowserRows {
  /** End to end. Undefined until the browser has a result. */
  #digests: string | undefined
  /** The newest result, as encoded rows and indexes of the browser's rows. */
  #unsent: (string | number)[] | undefined

  /** Identifies the browser's rows. */
  get digest(): string | undefined {
    return this.#digests === undefined ? undefined : shortHash(this.#digests)
  }

  /** The encoded rows of the first result, until `takeEdits`. */
  get firstResult(): readonly string[] | undefined {
    return this.#digests === undefined ? (this.#unsent as string[] | undefined) : undefined
  }

  /** As `ResultSink.show`. Throws for a value without a JSON form, which an ORM's custom type may be. */
  update(rows: readonly (object | number)[]): void {
    const previous = this.#unsent
    this.#unsent = rows.map((row) => (typeof row === 'number' ? (previous?.[row] ?? row) : encode(row)))
  }

  discardUnsent(): void {
    this.#unsent = undefined
  }

  /** Returns the edits that give the browser the newest result, as JSON, or undefined if it has that result. */
  takeEdits(): string | undefined {
    const [rows, old] = [this.#unsent, this.#digests]
    if (rows === undefined) return undefined
    const digestsAt = (start: number, count: number): string =>
      old!.slice(start * digestLength, (start + count) * digestLength)
    const edits: ([start: number, count: number] | { text: string; digest: string })[] = []
    let removed: Map<string, number[]> | undefined
    for (const row of rows) {
      const digest = typeof row === 'number' ? '' : shortHash(row)
      // A new subscription repeats the rows of the one that it replaces.
      const index = typeof row === 'number' ? row : (removed ??= removedRows(rows, old)).get(digest)?.pop()
      const last = edits.at(-1)
      if (Array.isArray(last) && last[0] + last[1] === index) last[1]++
      else edits.push(index === undefined ? { text: row as string, digest } : [index, 1])
    }
    const digests = edits.map((edit) => (Array.isArray(edit) ? digestsAt(...edit) : edit.digest)).join('')
    this.#unsent = undefined
    if (digests === old) return undefined
    this.#digests = digests
    return `[${edits.map((edit) => (Array.isArray(edit) ? `[${edit}]` : edit.text))}]`
  }
}

/** Returns the indexes that a result no longer refers to, by digest and in descending order. */
function removedRows(rows: readonly (string | number)[], digests = ''): Map<string, number[]> {
  const isKept = new Uint8Array(digests.length / digestLength)
  for (const row of rows) if (typeof row === 'number') isKept[row] = 1
  const removed: number[] = []
  for (let index = isKept.length - 1; index >= 0; index--) if (isKept[index] === 0) removed.push(index)
  return Map.groupBy(removed, (index) => digests.slice(index * digestLength, (index + 1) * digestLength))
}
