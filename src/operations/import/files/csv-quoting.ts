/** Files with tabs or bars are written both with RFC 4180's quotes and without any. This reads a file both ways. */
import { DbError } from '../../../base/index.ts'
import { type CsvLayout, isBlank } from './csv-layout.ts'
import { CsvSplitter } from './csv-records.ts'
import { badFile, type DataFile, excerpt, type FileOptions, split } from './data-file.ts'

interface Reading {
  /** Undefined if the file is not a table in this reading. */
  rows: number | undefined
  /** The first value that begins with a quote. */
  quoted?: { readonly line: number; readonly text: string }
  /** Whether some value has quotes that a program has doubled, and whether some has others inside. */
  hasDoubled?: boolean
  hasBare?: boolean
}

async function read(file: DataFile, options: FileOptions, layout: CsvLayout): Promise<Reading> {
  const reading: Reading = { rows: 0 }
  try {
    for await (const records of split(file, options, new CsvSplitter(file, layout)))
      for (const record of records) {
        const { line, cells } = record
        for (const text of cells) {
          if (!text?.includes('"')) continue
          if (text[0] !== '"') reading.hasBare = true
          else {
            reading.quoted ??= { line, text }
            reading.hasDoubled ||= /[^"]/.test(text) && text.slice(1, -1).includes('""')
          }
        }
        if (isBlank(record)) continue
        if (cells.length < layout.namedWidth || cells.slice(layout.width).some((cell) => cell?.trim()))
          return { ...reading, rows: undefined }
        reading.rows!++
      }
  } catch (error) {
    if (!(error instanceof DbError) || error.code !== 'bad_copy_file_format') throw error
    reading.rows = undefined
  }
  return reading
}

/** Throws if both readings give a table, and nothing tells them apart. */
export async function usesQuotes(file: DataFile, options: FileOptions, layout: CsvLayout): Promise<boolean> {
  const { rows, quoted, hasDoubled, hasBare } = await read(file, options, { ...layout, quote: undefined })
  if (rows === undefined || quoted === undefined) return true
  if (layout.header !== undefined && quoted.line === layout.firstLine && quoted.text.endsWith('"')) return true
  const other = await read(file, options, layout)
  if (other.rows === undefined) return false
  if (other.rows === rows && hasDoubled && !hasBare) return true
  throw badFile(
    file,
    quoted.line,
    `the quote in ${excerpt(quoted.text)} may enclose a value or be part of it`,
    'Give --quote double or --quote none.',
  )
}
