/** Builds a long text from short pieces under the effort budget. A chain of `+=` would keep an object for each piece. */
import { knobs, maxStringLength, reserve, stringTooLong } from '../../../base/index.ts'

/** The memory of a short string in an array. */
export const pieceBytes = 32

/** Estimate: for this many pieces, `+=` is faster than `join`. */
const maxConcatenated = 8

export class TextBuilder {
  #text = ''
  #count = 0
  #pieces: string[] | undefined

  /** Throws out_of_memory and query_canceled. */
  add(piece: string): void {
    reserve(2 * piece.length + 1)
    if (this.#count++ < maxConcatenated) this.#text += piece
    else if ((this.#pieces ??= []).push(piece) === knobs.textPiecesPerChunk)
      this.#text += this.#pieces.splice(0).join('')
  }

  finish(): string {
    return this.#pieces === undefined ? this.#text : this.#text + this.#pieces.join('')
  }
}

export function replaceText(text: string, from: string, to: string): string {
  let at = from === '' ? -1 : text.indexOf(from)
  if (at < 0) return text
  const mayOverflow = text.length * to.length > maxStringLength
  if (mayOverflow && text.length + countOf(text, from) * (to.length - from.length) > maxStringLength)
    throw stringTooLong()
  const out = new TextBuilder()
  let start = 0
  for (; at >= 0; at = text.indexOf(from, start)) {
    out.add(text.slice(start, at) + to)
    start = at + from.length
  }
  return out.finish() + text.slice(start)
}

/** Counts the occurrences of a part that is not empty, without overlaps. */
export function countOf(text: string, part: string): number {
  let count = 0
  for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + part.length)) count++
  return count
}
