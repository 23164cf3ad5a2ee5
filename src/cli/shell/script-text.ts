/**
 * Decodes an SQL script. The encoding is that of a byte order mark, else the one asked for, else the one that a
 * pg_dump header declares, else UTF-8. Invalid bytes are an error, never replaced.
 */

import { createReadStream } from 'node:fs'
import { DbError } from '../../base/index.ts'
import { systemError } from '../../io/node/system-error.ts'
import { markedEncoding, StrictDecoder, type TextKind } from '../../operations/import/files/text-decoder.ts'

const script: TextKind = {
  noun: 'an SQL script',
  binaryHint: 'Decompress a compressed file. Load a custom or tar archive of pg_dump with pg_restore.',
}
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
  let decoder: StrictDecoder | undefined
  let head = Buffer.alloc(0)
  let rest = ''
  for await (const chunk of bytes) {
    let text: string
    if (decoder === undefined) {
      head = Buffer.concat([head, chunk])
      if (head.length < 3) continue
      decoder = new StrictDecoder(name, encodingOf(head, encoding), script)
      // The session receives UTF-8, whatever the file held.
      text = decoder.decode(head).replace(declaration, "SET client_encoding = 'UTF8';")
    } else text = decoder.decode(chunk)
    // A final CR may be the first half of CRLF.
    const end = Math.max(text.lastIndexOf('\n'), text.slice(0, -1).lastIndexOf('\r')) + 1
    if (end > 0) yield rest + text.slice(0, end)
    rest = end > 0 ? text.slice(end) : rest + text
  }
  if (decoder === undefined) {
    decoder = new StrictDecoder(name, encodingOf(head, encoding), script)
    rest = decoder.decode(head)
  }
  rest += decoder.decode(undefined)
  if (rest !== '') yield rest
}

function encodingOf(head: Buffer, asked: string | undefined): string {
  const name = markedEncoding(head) ?? asked ?? declaration.exec(head.toString('latin1', 0, 4096))?.[1] ?? 'utf-8'
  return labels[name.toUpperCase()] ?? name.replace(/^win(?=\d)/i, 'windows-')
}
