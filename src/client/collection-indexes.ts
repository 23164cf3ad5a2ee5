/**
 * A collection's indexes, as expression indexes.
 *
 *   path index    a B-tree on the paths' values, and a GIN index on the elements of documents with an array there
 *   text index    a GIN index on one tsvector of all its paths
 */
import { createHash } from 'node:crypto'
import { DbError } from '../base/index.ts'
import { invalid, parsePath } from '../sql/documents/paths.ts'
import type { IndexKeys, IndexOptions } from './collection-types.ts'
import { checkName, checkOptions, type ModelTable, maxNameBytes, quoteLiteral } from './model-table.ts'
import { quoteIdentifier } from './values.ts'

export function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12)
}

/** The server would truncate a long name, and two indexes could then share it. */
function fitted(name: string): string {
  return Buffer.byteLength(name) <= maxNameBytes ? name : `${name.replace(/[^ -~]/g, '_').slice(0, 50)}_${digest(name)}`
}

const indexesOf = `select c.relname::text as name, pg_catalog.pg_get_indexdef(c.oid, 1, false) as expression,
  pg_catalog.obj_description(c.oid, 'pg_class') as definition
  from pg_catalog.pg_index i join pg_catalog.pg_class c on c.oid = i.indexrelid where i.indrelid = pg_catalog.to_regclass($1)`

interface StoredIndex {
  readonly name: string
  readonly expression: string
  /** The arguments of `createIndex`, kept as the index's comment. */
  readonly definition: string | null
}

async function readIndexes(table: ModelTable): Promise<StoredIndex[]> {
  return (await table.query<StoredIndex>(indexesOf, [table.name])).rows
}

export async function readTextIndex(table: ModelTable): Promise<{ vector: string; language: string } | undefined> {
  for (const { expression } of await readIndexes(table)) {
    const language = /^to_tsvector\('([^']+)'::regconfig, .*lattice_document_text\(/s.exec(expression)?.[1]
    if (language !== undefined) return { vector: expression, language }
  }
  return undefined
}

const elementsName = (name: string): string => fitted(`${name}_elements`)

/** Returns each index's name and what follows its table in CREATE INDEX. */
function definitionsOf(name: string, keys: IndexKeys, options: IndexOptions): [string, string][] {
  const paths = Object.keys(keys)
  const kinds = Object.values(keys)
  for (const path of paths) parsePath(path)
  const calls = (of: string): string[] => paths.map((path) => `lattice_document_${of}(doc, ${quoteLiteral(path)})`)
  if (paths.length === 0) throw invalid('an index needs at least one path')
  if (kinds.every((kind) => kind === 'text')) {
    checkOptions(options, ['name', 'default_language'], 'text index')
    const language = quoteLiteral(options.default_language ?? 'english')
    return [[name, `using gin (to_tsvector(${language}, ${calls('text').join(" || ' ' || ")}))`]]
  }
  checkOptions(options, ['name', 'unique'], 'index')
  const other = kinds.find((kind) => kind !== 1 && kind !== -1)
  if (other !== undefined)
    throw new DbError('feature_not_supported', `unsupported index key type "${other}"`, {
      hint: "Use 1 or -1 for every path, or 'text' for every path.",
    })
  return [
    [name, `(${[...calls('key'), ...(options.unique ? calls('single') : [])].join(', ')})`],
    [elementsName(name), `using gin (${calls('elements')[0]} jsonb_path_ops)`],
  ]
}

export async function createIndex(
  table: ModelTable,
  collection: string,
  keys: IndexKeys,
  options: IndexOptions,
): Promise<string> {
  const name = options.name ?? fitted([collection, ...Object.entries(keys).flat()].join('_'))
  checkName(name, 'an index name')
  const definitions = definitionsOf(name, keys, options)
  const definition = JSON.stringify([keys, options.unique === true, options.default_language])
  const existing = (await readIndexes(table)).find((index) => index.name === name)
  if (existing?.definition === definition) return name
  if (Object.values(keys).includes('text') && (await readTextIndex(table)) !== undefined)
    throw new DbError('duplicate_object', `${table.name} already has a text index`, { hint: 'Drop it first.' })
  const statements = definitions.map(
    ([index, body], i) =>
      `create ${options.unique && i === 0 ? 'unique ' : ''}index ${quoteIdentifier(index)} on ${table.name} ${body}`,
  )
  statements.push(`comment on index ${quoteIdentifier(name)} is ${quoteLiteral(definition)}`)
  try {
    await table.script(statements.join('; '))
  } catch (error) {
    // Another client may have created the same index meanwhile.
    const isTaken = error instanceof DbError && error.code === 'duplicate_table'
    const now = isTaken ? await readIndexes(table).catch(() => []) : []
    if (!now.some((index) => index.name === name && index.definition === definition)) throw error
  }
  return name
}

export async function dropIndex(table: ModelTable, name: string): Promise<void> {
  const own = (await readIndexes(table)).filter((index) => [name, elementsName(name)].includes(index.name))
  if (own.length === 0) throw new DbError('undefined_object', `${table.name} has no index "${name}"`)
  await table.query(`drop index ${own.map((index) => quoteIdentifier(index.name)).join(', ')}`)
}
