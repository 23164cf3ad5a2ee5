/** The first pass over a data file: its format, its columns and their types. The second pass yields its rows. */
import { ColumnProfile } from './column-profile.ts'
import { csvLayout, isBlank } from './csv-layout.ts'
import { CsvSplitter } from './csv-records.ts'
import { badFile, type DataFile, excerpt, type FileOptions, textOf } from './data-file.ts'
import { isNumber, isObject, type JsonObject, JsonSplitter, type JsonValue } from './json-records.ts'
import type { Notation } from './notations.ts'

export interface FileRow {
  readonly line: number
  /** By column. A CSV row holds only strings and null. A short row lacks its last columns. */
  readonly values: readonly (JsonValue | undefined)[]
  /** The record of a JSON file. */
  readonly object?: JsonObject
}

export interface FileColumn {
  /** As the file spells it. */
  readonly name: string
  /** Throws if the values have two readings. */
  infer(): { readonly type: string; readonly notation?: Notation; readonly note?: string }
}

export interface FileContents {
  readonly file: DataFile
  readonly options: FileOptions
  readonly format: 'CSV' | 'JSON' | 'mongoexport' | 'GeoJSON'
  /** False for a CSV file without a header, whose columns match a table's by position. */
  readonly named: boolean
  /** In GeoJSON the first is the feature's geometry. */
  readonly columns: readonly FileColumn[]
  readonly rowCount: number
  /** The decisions that a user should check, such as skipped lines. */
  readonly notes: readonly string[]
  rows(): AsyncIterable<readonly FileRow[]>
}

const headLength = 256 * 1024
const maxColumns = 1600
const delimiterNames: Readonly<Record<string, string>> = { '\t': 'tabs', ';': 'semicolons', '|': 'bars' }

async function* split<T>(
  file: DataFile,
  { encoding }: FileOptions,
  splitter: { feed(text: string, last: boolean): T[] },
): AsyncIterable<T[]> {
  for await (const text of textOf(file, encoding)) yield splitter.feed(text, false)
  yield splitter.feed('', true)
}

/** Reads the whole file. Throws bad_copy_file_format or character_not_in_repertoire, with the line. */
export async function inspectFile(file: DataFile, options: FileOptions = {}): Promise<FileContents> {
  let head = ''
  for await (const text of textOf(file, options.encoding)) {
    head += text
    if (head.length >= headLength) break
  }
  const isJson = /\.(geo|nd)?json(l|s|seq)?$/i.test(file.name) || /^[\s\x1e]*(\[\s*)?\{/.test(head)
  if (options.format === undefined ? isJson : options.format === 'json') return inspectJson(file, options)
  return inspectCsv(file, options, head)
}

function inferText(
  file: DataFile,
  profile: ColumnProfile,
  all: readonly ColumnProfile[],
  usual?: 'point',
): ReturnType<FileColumn['infer']> {
  const notation = profile.notation(file, new Set(all.map((other) => other.provenStyle)), usual)
  const { misfit, marker } = profile
  if (notation !== undefined) return { type: notation.type, notation, note: marker && `${excerpt(marker)} is NULL` }
  return { type: 'text', note: misfit && `not ${misfit.type}: line ${misfit.line} has ${excerpt(misfit.text)}` }
}

async function inspectCsv(file: DataFile, options: FileOptions, head: string): Promise<FileContents> {
  const layout = csvLayout(file, head, head.length < headLength, options)
  const { header, width, delimiter, firstLine } = layout
  const named = header === undefined ? width : header.findLastIndex((name) => name !== '') + 1
  let repeatedHeaders = 0
  async function* rows(): AsyncIterable<FileRow[]> {
    for await (const records of split(file, options, new CsvSplitter(file, layout)))
      yield records.flatMap((record) => {
        const { line, cells } = record
        if (isBlank(record) || (header !== undefined && line === firstLine)) return []
        if (named > 1 && header?.every((name, i) => name === (cells[i]?.trim() ?? ''))) {
          repeatedHeaders++
          return []
        }
        if (cells.length < named || cells.slice(width).some((cell) => cell?.trim()))
          throw badFile(
            file,
            line,
            `the row has ${cells.length} values, and line ${firstLine} has ${width}`,
            `Quote values that contain ${excerpt(delimiter)}, and remove totals and footnotes. If line ${firstLine} is a title, give --skip.`,
          )
        return { line, values: options.null === undefined ? cells : cells.map((c) => (c === options.null ? null : c)) }
      })
  }
  const profiles = Array.from({ length: width }, (_, i) => new ColumnProfile(header?.[i] || `column${i + 1}`, options))
  let rowCount = 0
  let total: number | undefined
  for await (const batch of rows())
    for (const { line, values } of batch) {
      total = /^(grand )?totals?:?$/i.test(String(values[0])) ? line : undefined
      rowCount++
      for (let i = 0; i < width; i++) if (typeof values[i] === 'string') profiles[i].add(values[i] as string, line)
    }
  // Spreadsheets append columns without a name or a value.
  const used = profiles.slice(0, Math.max(named, profiles.findLastIndex(({ values }) => values > 0) + 1))
  const notes = [...layout.notes]
  if (delimiter in delimiterNames) notes.unshift(`values are separated by ${delimiterNames[delimiter]}`)
  if (total !== undefined) notes.push(`line ${total} looks like a total, and counts as a row`)
  if (repeatedHeaders > 0) notes.push(`skipped ${repeatedHeaders} repetitions of the header`)
  const usual = delimiter === ',' ? 'point' : undefined
  const columns = used.map((profile) => ({ name: profile.name, infer: () => inferText(file, profile, used, usual) }))
  return { file, options, format: 'CSV', named: header !== undefined, columns, rowCount, notes, rows }
}

/** The JSON types of one member's values. */
class MemberProfile {
  readonly types = new Set<string>()
  readonly strings: ColumnProfile

  constructor(name: string, options: FileOptions) {
    this.strings = new ColumnProfile(name, options)
  }

  add(value: JsonValue | undefined, line: number): void {
    if (value === null || value === undefined) return
    if (typeof value === 'string') this.strings.add(value, line)
    if (isNumber(value)) this.types.add(/^-?\d{1,18}$/.test(value.rawJSON) ? 'bigint' : 'numeric')
    else this.types.add(typeof value === 'string' ? 'text' : typeof value === 'boolean' ? 'boolean' : 'jsonb')
  }

  infer(file: DataFile): ReturnType<FileColumn['infer']> {
    const types = [...this.types].filter((type) => type !== 'bigint' || !this.types.has('numeric'))
    if (types.length > 1) return { type: 'jsonb', note: `has values of ${types.join(' and ')}` }
    if (types[0] !== 'text') return { type: types[0] ?? 'text' }
    // JSON has its own numbers and booleans, so only the types that it lacks are read from strings.
    const isTyped = this.strings.fits(/^(date|time|uuid)/) && this.strings.marker === undefined
    return isTyped ? inferText(file, this.strings, []) : { type: 'text' }
  }
}

const isFeature = (value: JsonObject): boolean => value.type === 'Feature' && 'geometry' in value

function sridOf(crs: JsonValue | undefined): string {
  return /EPSG:(?:[\d.]*:)?(\d+)"/.exec(JSON.stringify(crs ?? null))?.[1] ?? '4326'
}

/** An object whose only member is an array of objects, such as {"data": […]}, stands for that array. */
function unwrapped(object: JsonObject): JsonObject[] {
  const [items, ...others] = Object.values(object)
  return others.length === 0 && Array.isArray(items) && items.length > 0 && items.every(isObject) ? items : [object]
}

async function inspectJson(file: DataFile, options: FileOptions): Promise<FileContents> {
  const members = new Map<string, MemberProfile>()
  const ids = new MemberProfile('id', options)
  const shapes = new Set<string>()
  const notes: string[] = []
  let format: FileContents['format'] | undefined
  let rowCount = 0
  const membersOf = (object: JsonObject): JsonObject =>
    format !== 'GeoJSON' ? object : isObject(object.properties) ? object.properties : {}
  const add = (object: JsonObject, line: number): void => {
    format ??= isFeature(object) ? 'GeoJSON' : '_id' in object ? 'mongoexport' : 'JSON'
    rowCount++
    if (format === 'GeoJSON') {
      if (!isFeature(object))
        throw badFile(file, line, 'the object is not a GeoJSON Feature', 'Give it a "type" and a "geometry".')
      ids.add(object.id, line)
      if (isObject(object.geometry)) shapes.add(shapeOf(object.geometry))
    }
    for (const [name, value] of Object.entries(membersOf(object))) {
      if (!members.has(name) && members.size <= maxColumns) members.set(name, new MemberProfile(name, options))
      members.get(name)?.add(value, line)
    }
  }
  const splitter = new JsonSplitter(file, options.bson)
  let first: { line: number; value: JsonObject } | undefined
  let recordCount = 0
  for await (const records of split(file, options, splitter))
    for (const record of records) {
      if (++recordCount === 2) add(first!.value, first!.line)
      if (recordCount === 1) first = record
      else add(record.value, record.line)
    }
  if (first === undefined) throw badFile(file, undefined, 'there are no rows', 'Check that the export completed.')
  if (recordCount === 1) for (const object of unwrapped(first.value)) add(object, first.line)
  if (recordCount === 1 && unwrapped(first.value)[0] !== first.value)
    notes.push(`the rows are the elements of "${Object.keys(first.value)[0]}"`)
  const { crs } = splitter
  const names = [...members.keys()]
  const columns: FileColumn[] = Array.from(members, ([name, member]) => ({ name, infer: () => member.infer(file) }))
  const [shape] =
    shapes.size === 1
      ? shapes
      : [[...shapes].every((one) => one.endsWith('Z')) && shapes.size > 0 ? 'GeometryZ' : 'Geometry']
  const isMixed = shape === 'Geometry' && [...shapes].some((one) => one.endsWith('Z'))
  const geometry = {
    name: 'geometry',
    infer: () => ({ type: isMixed ? 'geometry' : `geometry(${shape},${sridOf(crs)})` }),
  }
  const hasIds = ids.types.size > 0
  if (format === 'GeoJSON')
    columns.unshift(
      geometry,
      ...(hasIds ? [{ name: members.has('id') ? 'feature_id' : 'id', infer: () => ids.infer(file) }] : []),
    )
  const rowOf = (object: JsonObject, line: number): FileRow => {
    const own = membersOf(object)
    const values = names.map((name) => (Object.hasOwn(own, name) ? own[name] : undefined))
    if (format !== 'GeoJSON') return { line, values, object }
    const located = isObject(object.geometry) && crs ? { ...object.geometry, crs } : object.geometry
    return { line, values: [located, ...(hasIds ? [object.id] : []), ...values], object }
  }
  async function* rows(): AsyncIterable<FileRow[]> {
    for await (const records of split(file, options, new JsonSplitter(file, options.bson)))
      yield records.flatMap(({ line, value }) =>
        (recordCount === 1 ? unwrapped(value) : [value]).map((object) => rowOf(object, line)),
      )
  }
  return { file, options, format: format!, named: true, columns, rowCount, notes, rows }
}

/** The geometry's type as a type modifier spells it. */
function shapeOf({ type, coordinates, geometries }: JsonObject): string {
  if (Array.isArray(geometries))
    return `GeometryCollection${geometries.some((part) => isObject(part) && shapeOf(part).endsWith('Z')) ? 'Z' : ''}`
  let position = coordinates
  while (Array.isArray(position) && Array.isArray(position[0])) position = position[0]
  const name = /^(Multi)?(Point|LineString|Polygon)$/.test(String(type)) ? type : 'Geometry'
  return `${name}${Array.isArray(position) && position.length > 2 ? 'Z' : ''}`
}
