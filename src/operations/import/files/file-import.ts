/**
 * Loads an inspected file into a table or collection with one COPY. Run both steps in one transaction:
 *
 *   const plan = await planImport(tx, await inspectFile(file, options), 'people', newId)
 *   await runImport(tx, plan)
 */
import { DbError } from '../../../base/index.ts'
import { quoteIdentifier } from '../../../sql/functions/string/quote.ts'
import { badFile, excerpt } from './data-file.ts'
import type { FileColumn, FileContents, FileRow } from './file-contents.ts'
import { isNumber, type JsonObject, type JsonValue } from './json-records.ts'
import { missingValue, notations } from './notations.ts'

export interface ImportSession {
  query(text: string, values?: readonly unknown[]): Promise<{ readonly rows: readonly object[] }>
  copyIn(text: string, source: AsyncIterable<Uint8Array>): Promise<unknown>
}

export interface PlannedColumn {
  readonly name: string
  readonly type: string
  readonly note?: string
  /** Returns the row's value in the type's input syntax. */
  text(row: FileRow): string | null
}

export interface ImportPlan {
  readonly contents: FileContents
  /** Quoted, with its schema if one was given. */
  readonly table: string
  readonly columns: readonly PlannedColumn[]
  /** The statements that create the table. Empty if it exists. */
  readonly create: readonly string[]
}

interface TableColumn {
  readonly name: string
  readonly type: string
  /** pg_type.typcategory. */
  readonly category: string
  readonly generated: boolean
}

const maxNameBytes = 63
const describeTable = `select a.attname as name, pg_catalog.format_type(a.atttypid, a.atttypmod) as type,
    t.typcategory::text as category, a.attgenerated <> '' as generated
  from pg_catalog.pg_attribute a join pg_catalog.pg_type t on t.oid = a.atttypid
  where a.attrelid = pg_catalog.to_regclass($1) and a.attnum > 0 and not a.attisdropped order by a.attnum`

/** Turns a heading or a file name into an identifier that needs no quotes: "Unit Price" becomes unit_price. */
export function plainName(heading: string): string {
  const words = heading
    .normalize()
    .replace(/(?<=\p{Ll})(?=\p{Lu})/gu, ' ')
    .toLowerCase()
    .match(/[\p{L}\p{M}\p{N}_]+/gu)
  const characters = [...(words?.join('_') ?? 'column')].slice(0, maxNameBytes)
  // Leaves space for a number that makes the name unique.
  while (Buffer.byteLength(characters.join('')) > maxNameBytes - 4) characters.pop()
  return characters.join('')
}

/**
 * @param name the table as the catalog spells it, optionally after a schema and a dot
 * @param newId returns an id for a document or feature that has none
 */
export async function planImport(
  session: ImportSession,
  contents: FileContents,
  name: string,
  newId: () => string,
): Promise<ImportPlan> {
  const table = name.split('.').map(quoteIdentifier).join('.')
  const existing = (await session.query(describeTable, [table])).rows as TableColumn[]
  if (existing.length > 0) {
    const columns = collectionColumns(contents, existing, newId) ?? matchedColumns(contents, table, existing)
    return { contents, table, columns, create: [] }
  }
  const taken = new Set(['tableoid', 'ctid', 'xmin', 'xmax', 'cmin', 'cmax'])
  const columns = contents.columns.map((column, i) => {
    let unique = plainName(column.name)
    for (let n = 2; taken.has(unique); n++) unique = `${plainName(column.name)}_${n}`
    taken.add(unique)
    const { type, note } = column.infer()
    const category = type === 'text' ? 'S' : 'U'
    return {
      name: unique,
      type,
      note,
      text: converter(contents, i, { name: unique, type, category, generated: false }),
    }
  })
  const create = [`create table ${table} (${columns.map((c) => `${quoteIdentifier(c.name)} ${c.type}`).join(', ')})`]
  if (contents.format === 'GeoJSON') create.unshift('create extension if not exists postgis')
  return { contents, table, columns, create }
}

/** Recognizes the tables of `db.collection()` and `db.geo()`. */
function collectionColumns(
  contents: FileContents,
  existing: readonly TableColumn[],
  newId: () => string,
): PlannedColumn[] | undefined {
  const shape = existing
    .map(({ name, type, generated }) => `${name} ${type}${generated ? ' generated' : ''}`)
    .join(', ')
  // A TTL index adds the last column.
  if (/^doc jsonb, id jsonb generated(, expires_at [\w ]+ generated)?$/.test(shape)) {
    const fromCsv = contents.format === 'CSV' ? csvDocuments(contents) : undefined
    const text = (row: FileRow): string => {
      const document = row.object ?? fromCsv!(row)
      return JSON.stringify(document._id === undefined ? { ...document, _id: newId() } : document)
    }
    return [{ name: 'doc', type: 'jsonb', text }]
  }
  if (contents.format !== 'GeoJSON' || shape !== 'id text, geometry geography, properties jsonb') return undefined
  return [
    { ...existing[0], text: ({ object }) => textOfJson(object!.id ?? newId()) },
    { ...existing[1], text: converter(contents, 0, existing[1]) },
    { ...existing[2], text: ({ object }) => JSON.stringify(object!.properties ?? {}) },
  ]
}

function csvDocuments(contents: FileContents): (row: FileRow) => JsonObject {
  const { rawJSON } = JSON as unknown as { rawJSON(text: string): JsonValue }
  const fields = contents.columns.map(({ name, infer }, i) => {
    if (contents.columns.findIndex((other) => other.name === name) < i)
      throw badFile(contents.file, undefined, `two columns are named "${name}"`, 'Rename one.')
    const { type } = infer()
    const text = converter(contents, i, { name, type, category: type === 'text' ? 'S' : 'U', generated: false })
    return { name, text, isBare: /^(bigint|numeric|boolean)$/.test(type) }
  })
  return (row) =>
    Object.fromEntries(
      fields.flatMap(({ name, text, isBare }) => {
        const value = text(row)
        return value === null ? [] : [[name, isBare ? rawJSON(value.toLowerCase()) : value]]
      }),
    )
}

function matchedColumns(contents: FileContents, table: string, existing: readonly TableColumn[]): PlannedColumn[] {
  const writable = existing.filter(({ generated }) => !generated)
  const spatial = writable.find(({ type }) => /\bgeo(metry|graphy)\b/.test(type))
  const targetOf = ({ name }: FileColumn, i: number): TableColumn | undefined => {
    if (!contents.named) return writable[i]
    if (contents.format === 'GeoJSON' && i === 0) return spatial
    return existing.find((c) => c.name === name) ?? existing.find((c) => plainName(c.name) === plainName(name))
  }
  return contents.columns.flatMap((column, i) => {
    const target = targetOf(column, i)
    if (target === undefined)
      throw new DbError('undefined_column', `${contents.file.name}: table ${table} has no column "${column.name}"`, {
        hint: `Its columns are ${writable.map(({ name }) => name).join(', ')}. Add the column, or import into a new table.`,
      })
    return target.generated ? [] : { name: target.name, type: target.type, text: converter(contents, i, target) }
  })
}

function textOfJson(value: JsonValue): string {
  return typeof value === 'string' ? value : isNumber(value) ? value.rawJSON : JSON.stringify(value)
}

function arrayLiteral(items: readonly JsonValue[]): string {
  const element = (item: JsonValue): string =>
    item === null
      ? 'NULL'
      : Array.isArray(item)
        ? arrayLiteral(item)
        : `"${textOfJson(item).replace(/["\\]/g, '\\$&')}"`
  return `{${items.map(element).join(',')}}`
}

function converter(contents: FileContents, index: number, target: TableColumn): PlannedColumn['text'] {
  const { type, category } = target
  const isJson = /^jsonb?$/.test(type) && contents.format !== 'CSV'
  const keepsText = category === 'S' || category === 'E'
  const notation = keepsText || isJson ? undefined : contents.columns[index].infer().notation
  const { decimal, dates } = contents.options
  const chosen = notations.filter(({ style }) => style !== undefined && style === (category === 'N' ? decimal : dates))
  return ({ line, values }) => {
    const value = values[index]
    if (value === null || value === undefined) return null
    if (isJson) return JSON.stringify(value)
    if (Array.isArray(value) && category === 'A') return arrayLiteral(value)
    if (typeof value !== 'string' || keepsText) return textOfJson(value)
    const text = value.trim()
    if (missingValue.test(text) && !(category === 'N' && /^nan$/i.test(text) && !/int/.test(type))) return null
    const read = notation?.read(text) ?? chosen.map((one) => one.read(text)).find((one) => one !== undefined)
    if (read !== undefined) return read
    // The server would read such a date by its DateStyle.
    if (category === 'D' && /^\d\d?[-/.]\d\d?[-/.]\d/.test(text))
      throw badFile(
        contents.file,
        line,
        `${excerpt(text)} in column "${target.name}" is not a date in the notation of the other rows, or lacks its century`,
        'Write dates as 2026-03-01, or with four digits in the year and --dates.',
      )
    return text
  }
}

const escapes: Readonly<Record<string, string>> = { '\\': '\\\\', '\t': '\\t', '\n': '\\n', '\r': '\\r' }
const copyField = (text: string | null): string => text?.replace(/[\\\t\n\r]/g, (c) => escapes[c]) ?? '\\N'

/** Throws the server's error with the line of the file. `progress` receives the number of rows sent. */
export async function runImport(
  session: ImportSession,
  plan: ImportPlan,
  progress?: (rows: number) => void,
): Promise<void> {
  const { contents, table, columns, create } = plan
  for (const statement of create) await session.query(statement)
  async function* data(): AsyncIterable<Uint8Array> {
    let count = 0
    for await (const rows of contents.rows()) {
      yield Buffer.from(rows.map((row) => `${columns.map(({ text }) => copyField(text(row))).join('\t')}\n`).join(''))
      count += rows.length
      progress?.(count)
    }
  }
  try {
    await session.copyIn(
      `copy ${table} (${columns.map(({ name }) => quoteIdentifier(name)).join(', ')}) from stdin`,
      data(),
    )
  } catch (error) {
    const [, row, column] =
      (error instanceof DbError && /^COPY .*?, line (\d+)(, column [^:]+)?/m.exec(error.where ?? '')) || []
    if (row === undefined) throw error
    const { code, message, detail, hint } = error as DbError
    const place = `${contents.file.name}, line ${await lineOfRow(contents, Number(row))}${column ?? ''}`
    throw new DbError(code, `${place}: ${message}`, { detail, hint: hint ?? 'Nothing was imported.', cause: error })
  }
}

async function lineOfRow(contents: FileContents, number: number): Promise<number | undefined> {
  let before = 0
  for await (const rows of contents.rows()) {
    if (number <= before + rows.length) return rows[number - before - 1].line
    before += rows.length
  }
  return undefined
}
