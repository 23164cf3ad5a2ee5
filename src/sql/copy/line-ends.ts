/**
 * Line endings of COPY input. The first one decides: lines end in LF or CRLF, or they all end in a bare CR.
 * Unlike PostgreSQL, LF and CRLF may be mixed, which is unambiguous.
 */
import { DbError } from '../../base/index.ts'

export const lineFeed = 10
export const carriageReturn = 13

export class LineEnds {
  /** The input's first line ending; '' until it has been seen. */
  first: '' | '\n' | '\r\n' | '\r' = ''

  /**
   * Returns the length of the line ending at a CR or LF: 0 if that depends on a byte that has not arrived, -1 if the input
   * ends its lines differently.
   */
  lengthAt(bytes: Uint8Array, at: number, complete: boolean): number {
    const isLineFeed = bytes[at] === lineFeed
    if (this.first === '\r') return isLineFeed ? -1 : 1
    if (!isLineFeed && at + 1 === bytes.length && !complete) return 0
    const ending = isLineFeed ? '\n' : bytes[at + 1] === lineFeed ? '\r\n' : '\r'
    if (ending === '\r' && this.first !== '') return -1
    this.first ||= ending
    return ending.length
  }
}

/** A CR or LF that neither ends a line nor is escaped or quoted. Its context does not show the record. */
export class StrayLineEnd extends DbError {
  constructor(byte: number, csv: boolean) {
    const [name, escaped] = byte === lineFeed ? ['newline', '\\n'] : ['carriage return', '\\r']
    super('bad_copy_file_format', `${csv ? 'unquoted' : 'literal'} ${name} found in data`, {
      hint: `Use ${csv ? 'quoted CSV field' : `"${escaped}"`} to represent ${name}.`,
    })
  }
}

/** Finds a byte in a buffer. It remembers the last result, so that a rare byte costs one search per buffer. */
export class ByteFinder {
  readonly #byte: number
  #from = 0
  #found = -1

  constructor(byte: number) {
    this.#byte = byte
  }

  /** Call when the buffer has changed. */
  reset(): void {
    this.#found = -1
  }

  /** Returns the first position at or after `from`, or the buffer's length. */
  next(buffer: Buffer, from: number): number {
    if (from < this.#from || from > this.#found) {
      const at = buffer.indexOf(this.#byte, from)
      this.#from = from
      this.#found = at < 0 ? buffer.length : at
    }
    return this.#found
  }
}
