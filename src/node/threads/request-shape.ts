/**
 * Recognizes the requests that a worker thread may run: one statement, with everything up to its ReadyForQuery. A worker can
 * take such a request back as a whole.
 *
 *   Query        or        [Parse of the unnamed statement] Bind [Describe] Execute [Flush] Sync, on the unnamed portal
 */
import { frontend } from '../../wire/index.ts'

export interface RequestShape {
  length: number
  /** The prepared statement that it binds, unless it brings its own text. */
  statement: string | undefined
}

/** Longer texts are parsed by other threads. */
export const maxRequestBytes = 64 * 1024
const headerBytes = 5
const describesPortal = 0x50

/** Fills `shape` for the request at the start of the input. A request whose last message has not begun is 'other'. */
export function readShape(input: Buffer, maxBytes: number, shape: RequestShape): 'simple' | 'partial' | 'other' {
  let previous = 0
  shape.statement = undefined
  for (let at = 0; at < input.length;) {
    if (at + headerBytes > input.length) return 'partial'
    const [type, body] = [input[at], at + headerBytes]
    const end = at + 1 + input.readInt32BE(at + 1)
    if (end < body || end > maxBytes) return 'other'
    if (end > input.length) return 'partial'
    if (!follows(previous, type, input, body, end)) return 'other'
    if (type === frontend.bind && previous === 0) shape.statement = nameAt(input, body + 1, end)
    shape.length = at = end
    if (type === frontend.query || type === frontend.sync) return 'simple'
    previous = type
  }
  return 'other'
}

function follows(previous: number, type: number, input: Buffer, body: number, end: number): boolean {
  const isUnnamed = body < end && input[body] === 0
  switch (type) {
    case frontend.query:
      return previous === 0
    case frontend.parse:
      return previous === 0 && isUnnamed
    case frontend.bind:
      return isUnnamed && (previous === 0 || (previous === frontend.parse && input[body + 1] === 0))
    case frontend.describe:
      return previous === frontend.bind && input[body] === describesPortal && input[body + 1] === 0
    case frontend.execute: {
      const wantsAllRows = end === body + 5 && input.readInt32BE(body + 1) === 0
      return (previous === frontend.bind || previous === frontend.describe) && isUnnamed && wantsAllRows
    }
    case frontend.flush:
      return previous === frontend.execute
    default:
      return type === frontend.sync && (previous === frontend.execute || previous === frontend.flush)
  }
}

function nameAt(input: Buffer, start: number, end: number): string {
  let at = start
  while (at < end && input[at] !== 0) at++
  return input.toString('utf8', start, at)
}
