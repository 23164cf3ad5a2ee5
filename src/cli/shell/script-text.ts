/**
 * Decodes an SQL script. The encoding is that of a byte order mark, else the one asked for, else the one that a
 * pg_dump header declares, else UTF-8. Invalid bytes are an error, never replaced.
 */
import { createReadStream } from 'node:fs'
import { TextDecoder } from 'node:util'
import { DbError } from '../../base/index.ts'
import { systemError } from '../../io/node/system-error.ts'

const declaration = /^SET client_encoding = '(\w+)';/m
/** PostgreSQL's names that are not WHATWG labels, apart from WIN1250 and its like. */
const labels: Readonly<Record<string, string>> = {
  SQL_ASCII: 'utf-8',
  LATIN9: 'iso-8859-15',
  KOI8R: 'koi8-r',
  EUC_JP: 'euc-jp',
  EUC_KR: 'euc-kr',
}

/** Streams a file as `decodeScript` does. Throws undefined_file and the like. */
export async function* readScript(path: string, encoding?: string): AsyncIterableIterator<string> {
  try {
    yield* decodeScript(createReadStream(path), path, encoding)
  } catch (error) {
    throw error instanceof DbError ? error : systemError(error, `read ${path}`)
  }
}

/** Yields whole lines with their endings; the last may have none. `name` is for errors. */
export async function* decodeScript(
  bytes: AsyncIterable<Uint8Array>,
  name: string,
  encoding?: string,
): AsyncIterableIterator<string> {
  let decoder: Decoder | undefined
  let head = Buffer.alloc(0)
  let rest = ''
  for await (const chunk of bytes) {
    let text: string
    if (decoder === undefined) {
      head = Buffer.concat([head, chunk])
      if (head.length < 3) continue
      decoder = new Decoder(name, encodingOf(head, encoding))
      // The session receives UTF-8, whatever the file held.
      text = decoder.decode(head).replace(declaration, "SET client_encoding = 'UTF8';")
    } else text = decoder.decode(chunk)
    // A final CR may be the first half of CRLF.
    const end = Math.max(text.lastIndexOf('\n'), text.slice(0, -1).lastIndexOf('\r')) + 1
    if (end > 0) yield rest + text.slice(0, end)
    rest = end > 0 ? text.slice(end) : rest + text
  }
  if (decoder === undefined) {
    decoder = new Decoder(name, encodingOf(head, encoding))
    rest = decoder.decode(head)
  }
  rest += decoder.decode(undefined)
  if (rest !== '') yield rest
}

function encodingOf(head: Buffer, asked: string | undefined): string {
  const start = head.toString('latin1', 0, 4096)
  if (start.startsWith('\xef\xbb\xbf')) return 'utf-8'
  if (/^(\xff\xfe|[^\0]\0)/.test(start)) return 'utf-16le'
  if (/^(\xfe\xff|\0[^\0])/.test(start)) return 'utf-16be'
  const name = asked ?? declaration.exec(start)?.[1] ?? 'utf-8'
  return labels[name.toUpperCase()] ?? name.replace(/^win(?=\d)/i, 'windows-')
}

class Decoder {
  readonly #name: string
  readonly #strict: TextDecoder
  /** Shows where the strict decoder failed. */
  readonly #lenient: TextDecoder
  #line = 1
  #afterReturn = false

  constructor(name: string, encoding: string) {
    this.#name = name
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
      throw new DbError('character_not_in_repertoire', `${this.#name} is not an SQL script: it contains zero bytes`, {
        hint: 'Decompress a compressed file. Load a custom or tar archive of pg_dump with pg_restore.',
      })
    }
    try {
      this.#strict.decode(chunk, options)
    } catch {
      this.#countLines(text.slice(0, text.indexOf('\ufffd')))
      const problem = `invalid byte sequence for encoding "${this.#strict.encoding}"`
      throw new DbError('character_not_in_repertoire', `${this.#name}, line ${this.#line}: ${problem}`, {
        hint: 'Save the file as UTF-8, or name its encoding: lattice sql --encoding windows-1252',
      })
    }
    this.#countLines(text)
    return text
  }

  #countLines(text: string): void {
    this.#line += (text.match(/\r\n?|\n/g)?.length ?? 0) - Number(this.#afterReturn && text.startsWith('\n'))
    if (text !== '') this.#afterReturn = text.endsWith('\r')
  }
}
