/**
 * citext, of the extension of that name: text that keeps the case it is written in and compares without it.
 *
 * Not here: its functions (functions/extensions/citext.ts).
 */
import type { ByteWriter } from '../../../encoding/index.ts'
import { keyText } from '../key-encoding.ts'
import { compareText } from '../string/code-points.ts'
import { lowerCase } from '../string/letter-case.ts'
import { TextType } from '../string/text.ts'

export class CitextType extends TextType {
  override compare(a: string, b: string): number {
    return a === b ? 0 : compareText(lowerCase(a), lowerCase(b))
  }

  override key(value: string): string {
    return lowerCase(value)
  }

  override encodeKey(value: string, out: ByteWriter): void {
    keyText(lowerCase(value), out)
  }
}
