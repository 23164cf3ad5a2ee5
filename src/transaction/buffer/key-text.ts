/** Keys as Latin-1 strings, for use in maps. They compare as their bytes do. */
import { maxKeyBytes } from '../../storage/index.ts'

/** By length. For a short key, Node's decoder takes twice as long. */
const charCodes = Array.from({ length: 65 }, (_, length) => Array.from({ length }, () => 0))
let scratch = new Uint8Array(maxKeyBytes)

export function keyText(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start
  if (length < charCodes.length) {
    const codes = charCodes[length]
    for (let i = 0; i < length; i++) codes[i] = bytes[start + i]
    return String.fromCharCode.apply(null, codes)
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
