/** Detects a CSV file's delimiter, title rows and header from its first lines. */
import { DbError } from '../../../base/index.ts'
import { type CsvRecord, CsvSplitter, type Dialect } from './csv-records.ts'
import { badFile, type DataFile, excerpt, type FileOptions } from './data-file.ts'
import { looksLikeValue } from './notations.ts'

export interface CsvLayout extends Dialect {
  /** The line of the header, or of the first row if there is none. */
  readonly firstLine: number
  /** Undefined without a header. */
  readonly header: readonly string[] | undefined
  readonly width: number
  readonly notes: readonly string[]
}

const delimiters = ['\t', ';', '|', ',']
const maxTitleRows = 30

const filled = ({ cells }: CsvRecord): number => cells.filter((cell) => cell?.trim()).length
export const isBlank = ({ cells }: CsvRecord): boolean => !cells.some((cell) => cell?.trim())

/** Parses line by line, so that a malformed row still leaves the rows before it. */
function sampleOf(file: DataFile, head: string, whole: boolean, dialect: Dialect): CsvRecord[] {
  const splitter = new CsvSplitter(file, dialect)
  const records: CsvRecord[] = []
  try {
    for (const line of head.split(/(?<=\n|\r(?!\n))/, 1000)) records.push(...splitter.feed(line, false))
    if (whole) records.push(...splitter.feed('', true))
  } catch (error) {
    if (!(error instanceof DbError)) throw error
  }
  return records
}

/** Returns the most common number of cells, and how many records have it. */
function usualWidth(records: readonly CsvRecord[]): { width: number; count: number } {
  const groups = Map.groupBy(
    records.filter((record) => !isBlank(record)),
    ({ cells }) => cells.length,
  )
  const widths = Array.from(groups, ([width, { length }]) => ({ width, count: length }))
  return widths.sort((a, b) => b.count - a.count || b.width - a.width)[0] ?? { width: 0, count: 0 }
}

function delimiterOf(given: string): string {
  const delimiter = /^(tab|\\t)$/.test(given) ? '\t' : given
  if (/^[^"\r\n]$/.test(delimiter)) return delimiter
  throw new DbError('invalid_parameter_value', `invalid delimiter ${excerpt(given)}`, {
    hint: 'Give one character, or the word tab.',
  })
}

/** A title fills at most half of the columns, and the row after the titles fills more. */
function titleCount(records: readonly CsvRecord[], width: number): number {
  const used = Math.max(0, ...records.map(({ cells }) => cells.slice(0, width).findLastIndex((cell) => cell) + 1))
  const isTitle = (record: CsvRecord, i: number): boolean =>
    isBlank(record) ||
    (used > 1 && record.cells[0]?.startsWith('#') === true && record.cells.length !== width) ||
    (filled(record) <= used / 2 && !record.cells[used - 1]) ||
    (record.cells.length !== width && records[i + 1] !== undefined && isBlank(records[i + 1]))
  const count = records.slice(0, maxTitleRows).findIndex((record, i) => !isTitle(record, i))
  return Math.max(0, count)
}

/** @param head the start of the file, or all of it if `whole` */
export function csvLayout(file: DataFile, head: string, whole: boolean, options: FileOptions): CsvLayout {
  const declared = /^"?sep=(.)"?[\r\n]/i.exec(head)?.[1]
  const skip = options.skip ?? Number(declared !== undefined)
  const given = options.delimiter === undefined ? declared : delimiterOf(options.delimiter)
  const candidates = (given === undefined ? delimiters : [given]).map((delimiter) => {
    const records = sampleOf(file, head, whole, { delimiter, padded: delimiter !== ' ', skip })
    return { delimiter, records, ...usualWidth(records) }
  })
  const best = candidates.filter(({ width }) => width > 1).sort((a, b) => b.count - a.count || b.width - a.width)[0]
  const { delimiter, records, width } = best ?? candidates.at(-1)!
  const titles = records.slice(0, options.skip === undefined ? titleCount(records, width) : 0)
  const first = records.slice(titles.length).find((record) => !isBlank(record))
  if (first === undefined) {
    new CsvSplitter(file, { delimiter, padded: false, skip }).feed(head, whole)
    throw badFile(file, undefined, 'there are no rows', 'Check that the export completed, and the value of --skip.')
  }
  const value = first.cells.find((cell) => cell !== null && looksLikeValue(cell.trim()))
  if (options.header === undefined && value !== undefined)
    throw badFile(
      file,
      first.line,
      `${excerpt(value!)} looks like a value, not like the name of a column`,
      'Give --no-header if the file has no header, --header if this line is one, or --skip with the number of lines above it. For one column with decimal commas, give --delimiter ";".',
    )
  const raw = sampleOf(file, head, whole, { delimiter, padded: false, skip: first.line - 1 })[0]
  const padded = first.cells.length > 1 && (raw === undefined || raw.cells.slice(1).every((cell) => cell?.[0] === ' '))
  const skipped = titles.filter((title) => !isBlank(title))
  return {
    delimiter,
    padded,
    skip: first.line - 1,
    firstLine: first.line,
    header: options.header === false ? undefined : first.cells.map((cell) => cell?.trim() ?? ''),
    width: first.cells.length,
    notes: skipped.map(({ line, cells }) => `skipped line ${line} as a title: ${excerpt(cells.join(' ').trim())}`),
  }
}
