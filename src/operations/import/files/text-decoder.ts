/** Strict decoding of users' text files. Invalid bytes are an error that names the line, and are never replaced. */
import { DbError } from '../../../base/index.ts'

type Decoder = InstanceType<typeof TextDecoder>

/** Returns the encoding that a byte order mark, or the zero bytes of UTF-16, show. */
export function markedEncoding(head: Buffer): string | undefined {
  const start = head.toString('latin1', 0, 3)
  if (start === '\xef\xbb\xbf') return 'utf-8'
  if (/^(\xff\xfe|[^\0]\0)/.test(start)) return 'utf-16le'
  return /^(\xfe\xff|\0[^\0])/.test(start) ? 'utf-16be' : undefined
}

export function lineBreaksIn(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0
}

export interface TextKind {
  /** Completes "the file is not …". */
  readonly noun: string
  /** The remedy for a binary file. */
  readonly binaryHint: string
}

export class StrictDecoder {
  readonly #name: string
  readonly #kind: TextKind
  readonly #strict: Decoder
  /** Shows where the strict decoder failed. */
  readonly #lenient: Decoder
  #line = 1
  #afterReturn = false

  constructor(name: string, encoding: string, kind: TextKind) {
    this.#name = name
    this.#kind = kind
    try {
      this.#strict = new TextDecoder(encoding, { fatal: true })
    } catch {
      throw new DbError('invalid_parameter_value', `unknown encoding "${encoding}"`, {
        hint: 'Give --encoding a name such as utf-8, windows-1252 or shift_jis.',
      })
    }
    this.#lenient = new TextDecoder(encoding)
  }

  /** `undefined` ends the input. */
  decode(chunk: Uint8Array | undefined): string {
    const options = { stream: chunk !== undefined }
    const text = this.#lenient.decode(chunk, options)
    if (text.includes('\0')) {
      const message = `${this.#name} is not ${this.#kind.noun}: it contains zero bytes`
      throw new DbError('character_not_in_repertoire', message, { hint: this.#kind.binaryHint })
    }
    try {
      this.#strict.decode(chunk, options)
    } catch {
      this.#countLines(text.slice(0, text.indexOf('\ufffd')))
      const problem = `invalid byte sequence for encoding "${this.#strict.encoding}"`
      throw new DbError('character_not_in_repertoire', `${this.#name}, line ${this.#line}: ${problem}`, {
        hint: 'Save the file as UTF-8, or name its encoding: --encoding windows-1252',
      })
    }
    this.#countLines(text)
    return text
  }

  #countLines(text: string): void {
    this.#line += lineBreaksIn(text) - Number(this.#afterReturn && text.startsWith('\n'))
    if (text !== '') this.#afterReturn = text.endsWith('\r')
  }
}
