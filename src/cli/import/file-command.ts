/** `lattice import FILE`. */
import { randomUUID } from 'node:crypto'
import { createReadStream, statSync } from 'node:fs'
import { parse } from 'node:path'
import { DbError } from '../../base/index.ts'
import type { Client } from '../../client/index.ts'
import { systemError } from '../../io/node/system-error.ts'
import {
  type DataFile,
  type FileOptions,
  type ImportPlan,
  inspectFile,
  plainName,
  planImport,
  runImport,
} from '../../operations/import/files/index.ts'
import { openTarget } from '../open-target.ts'

export interface FileImportOptions extends FileOptions {
  readonly table?: string
  readonly collection?: string
  readonly dryRun?: boolean
}

type Print = (line: string) => void

export async function runFileImport(
  path: string,
  options: FileImportOptions & { url: string },
  print: Print,
): Promise<void> {
  const file = fileAt(path)
  await using db = await openTarget(options.url, 'lattice import')
  await importFile(db, file, options, print)
}

function fileAt(path: string): DataFile {
  try {
    if (statSync(path).isFile()) return { name: path, bytes: () => createReadStream(path) }
  } catch (error) {
    throw systemError(error, `read ${path}`)
  }
  throw new DbError('wrong_object_type', `${path} is not a regular file`, {
    hint: 'The import reads its input twice. Save it to a file first.',
  })
}

/** Imports all rows or none. */
export async function importFile(db: Client, file: DataFile, options: FileImportOptions, print: Print): Promise<void> {
  const contents = await inspectFile(file, options)
  const name = options.table ?? options.collection ?? plainName(parse(file.name).name)
  await using tx = await db.begin()
  const isCollection =
    options.collection !== undefined || (options.table === undefined && contents.format === 'mongoexport')
  if (isCollection)
    await (contents.format === 'GeoJSON' ? tx.geo(name) : tx.collection(name, { bson: options.bson })).ready()
  const plan = await planImport(tx, contents, name, randomUUID)
  describe(plan, isCollection ? 'collection' : plan.create.length > 0 ? 'new table' : 'table', print)
  if (options.dryRun) return
  await runImport(tx, plan)
  await tx.commit()
  print(`imported ${contents.rowCount} rows`)
}

function describe({ contents, table, columns }: ImportPlan, kind: string, print: Print): void {
  print(`${contents.file.name}: ${contents.rowCount} rows of ${contents.format} for the ${kind} ${table}`)
  for (const note of contents.notes) print(`  ${note}`)
  const width = Math.max(...columns.map(({ name }) => name.length))
  for (const { name, type, note } of columns) print(`  ${name.padEnd(width)}  ${type}${note ? `  (${note})` : ''}`)
}
