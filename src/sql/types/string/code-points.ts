/**
 * Text as PostgreSQL counts it: in code points, ordered by code point (collation "C" over UTF-8). JavaScript counts
 * UTF-16 units, which differ only where there are surrogates, so that each operation first asks whether there are any.
 *
 * Not here: case mapping and functions of text (functions/text*.ts).
 */
const surrogate = /[\ud800-\udfff]/

/** Whether units and code points are the same in this text. */
export function isPlain(text: string): boolean {
  const { length } = text
  // A loop over a few characters is faster than a regular expression.
  if (length > 8) return !surrogate.test(text)
  for (let i = 0; i < length; i++) if ((text.charCodeAt(i) & 0xf800) === 0xd800) return false
  return true
}

export function codePointLength(text: string): number {
  const units = text.length
  if (units === 0 || isPlain(text)) return units
  let count = units
  for (let i = 0; i < units; i++) if ((text.charCodeAt(i) & 0xfc00) === 0xdc00) count--
  return count
}

/** The unit index of code point number `index` (clamped to the text's length). */
export function unitIndex(text: string, index: number): number {
  let at = 0
  for (let i = 0; i < index && at < text.length; i++) at += (text.charCodeAt(at) & 0xfc00) === 0xd800 ? 2 : 1
  return at
}

/** Code points from `start` (inclusive) to `end` (exclusive), both clamped. */
export function slicePoints(text: string, start: number, end: number): string {
  if (isPlain(text)) return text.slice(Math.max(start, 0), Math.max(end, 0))
  const from = unitIndex(text, Math.max(start, 0))
  return text.slice(from, unitIndex(text, Math.max(end, 0)))
}

/** As `split` with a delimiter that is not empty. The built-in method calls the runtime, which is slow for few pieces. */
export function splitAt(text: string, delimiter: string): string[] {
  const pieces: string[] = []
  let start = 0
  for (let at = text.indexOf(delimiter); at >= 0; at = text.indexOf(delimiter, start)) {
    pieces.push(text.slice(start, at))
    start = at + delimiter.length
  }
  pieces.push(text.slice(start))
  return pieces
}

/** Order by code point: UTF-16 order, but surrogates above the rest of the basic plane. */
export function compareText(a: string, b: string): number {
  if (a === b) return 0
  const length = a.length < b.length ? a.length : b.length
  const near = length < piece ? length : piece
  let order = compareUnits(a, b, 0, near)
  if (order === 0 && near < length) order = compareUnits(a, b, equalPieces(a, b, length), length)
  return order === 0 ? a.length - b.length : order
}

const piece = 1024

/** How far long texts are equal, in pieces: the engine compares these much faster than letters can be got out of it. */
function equalPieces(a: string, b: string, length: number): number {
  let at = piece
  while (at + piece <= length && a.slice(at, at + piece) === b.slice(at, at + piece)) at += piece
  return at
}

function compareUnits(a: string, b: string, from: number, to: number): number {
  for (let i = from; i < to; i++) {
    const x = a.charCodeAt(i)
    const y = b.charCodeAt(i)
    if (x !== y) return x >= 0xd800 && y >= 0xd800 ? fix(x) - fix(y) : x - y
  }
  return 0
}

function fix(unit: number): number {
  return unit >= 0xe000 ? unit - 0x800 : unit + 0x2000
}

/** Bytes of the text in UTF-8. */
export function utf8Length(text: string): number {
  if (text.length > maxInlineLength) return Buffer.byteLength(text)
  let bits = 0
  for (let i = 0; i < text.length; i++) bits |= text.charCodeAt(i)
  return bits < 0x80 ? text.length : Buffer.byteLength(text)
}

export function isAscii(text: string): boolean {
  return utf8Length(text) === text.length
}

/** Estimate: up to this length, a loop over the characters is faster than a native call. */
const maxInlineLength = 20

const { utf8Slice, latin1Slice } = Buffer.prototype as Record<
  string,
  (this: Uint8Array, start: number, end: number) => string
>

/** Estimate: up to this length, `String.fromCharCode` with an argument for each byte is faster than a native call. */
const maxUnrolledLength = 24

type Unrolled = (bytes: Uint8Array, at: number, highest: number) => string | undefined

/** By length, made on first use. V8 inlines the call only if the number of its arguments is fixed. */
const unrolled = new Array<Unrolled | undefined>(maxUnrolledLength + 1).fill(undefined)

function unroll(length: number): Unrolled {
  const names = Array.from({ length }, (_, i) => `c${i}`)
  const body = `const ${names.map((name, i) => `${name} = bytes[at + ${i}]`)}
return (${names.join(' | ')}) > highest ? undefined : String.fromCharCode(${names})`
  return new Function('bytes', 'at', 'highest', body) as Unrolled
}

/** Returns undefined for a long text, or one with a byte above `highest`. */
function decodeShort(bytes: Uint8Array, start: number, end: number, highest: number): string | undefined {
  const length = end - start
  if (length <= 0) return ''
  return length > maxUnrolledLength ? undefined : (unrolled[length] ??= unroll(length))(bytes, start, highest)
}

export function decodeUtf8(bytes: Uint8Array, start: number, end: number): string {
  return decodeShort(bytes, start, end, 0x7f) ?? utf8Slice.call(bytes, start, end)
}

/** Returns one character for each byte. */
export function decodeLatin1(bytes: Uint8Array, start = 0, end = bytes.length): string {
  return decodeShort(bytes, start, end, 0xff) ?? latin1Slice.call(bytes, start, end)
}
