/** Keys as Latin-1 strings, for use in maps. They compare as their bytes do. */
import { maxKeyBytes } from '../../storage/index.ts'

/** V8 keeps short arrays on its heap and would have to move them before Node could read them. Copying is faster. */
const short = Buffer.allocUnsafeSlow(64)
let scratch = new Uint8Array(maxKeyBytes)

export function keyText(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start
  if (length <= short.length) {
    for (let i = 0; i < length; i++) short[i] = bytes[start + i]
    return short.toString('latin1', 0, length)
  }
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')
}

export function textKey(text: string): Uint8Array {
  return Buffer.from(text, 'latin1')
}

/** Returns an array that starts with the key's bytes. The next call overwrites it. */
export function borrowKey(text: string): Uint8Array {
  if (text.length > scratch.length) scratch = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) scratch[i] = text.charCodeAt(i)
  return scratch
}
