/**
 * A collection's indexes, as expression indexes.
 *
 *   path index    a B-tree on the paths' values, and a GIN index on the elements of documents with an array there
 *   text index    a GIN index on one tsvector of all its paths
 */
import { createHash } from 'node:crypto'
import { DbError } from '../../base/index.ts'
import { isPlainObject } from '../../encoding/json.ts'
import { invalid, parsePath } from '../../models/documents/paths.ts'
import { checkOptions } from '../options.ts'
import { quoteIdentifier } from '../values/values.ts'
import type { IndexKeys, IndexOptions } from './collection-types.ts'
import { checkName, type ModelTable, maxNameBytes, quoteLiteral } from './model-table.ts'

const maxAttempts = 5
const usesPerRead = 100
/** An invalid index without a job for so many polls will stay invalid. */
const maxIdlePolls = 50

export function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12)
}

/** The server would truncate a long name, and two indexes could then share it. */
function fitted(name: string): string {
  return Buffer.byteLength(name) <= maxNameBytes ? name : `${name.replace(/[^ -~]/g, '_').slice(0, 50)}_${digest(name)}`
}

const indexesOf = `select c.relname::text as name, pg_catalog.pg_get_indexdef(c.oid, 1, false) as expression,
  pg_catalog.pg_get_indexdef(c.oid) as definition, i.indisunique as unique, i.indisvalid as valid
  from pg_catalog.pg_index i join pg_catalog.pg_class c on c.oid = i.indexrelid where i.indrelid = pg_catalog.to_regclass($1)`

interface StoredIndex {
  readonly name: string
  /** Its first key. */
  readonly expression: string
  readonly definition: string
  readonly unique: boolean
  readonly valid: boolean
}

/** Returns the functions and string literals of an index's keys, in order. */
function termsOf(sql: string): string[] {
  return Array.from(sql.matchAll(/"[^"]*"|(lattice_document_\w+)\(|(E?)'((?:[^']|'')*)'/g)).flatMap(
    ([, call, escaped, text]) => call ?? (escaped ? text.replaceAll('\\\\', '\\') : text) ?? [],
  )
}

async function readIndexes(table: ModelTable): Promise<StoredIndex[]> {
  return (await table.query<StoredIndex>(indexesOf, [table.name])).rows
}

/** Knows which paths lead a B-tree index. It is a hint for choosing among equivalent statements, so it may be stale. */
export class IndexedPaths {
  readonly #table: ModelTable
  #paths: readonly string[] = ['_id']
  #usesLeft = 0

  constructor(table: ModelTable) {
    this.#table = table
  }

  async list(): Promise<readonly string[]> {
    if (this.#usesLeft-- > 0) return this.#paths
    this.#usesLeft = usesPerRead
    const paths = (await readIndexes(this.#table)).flatMap(({ expression, valid }) => {
      const [call, path] = termsOf(expression)
      return valid && call === 'lattice_document_key' ? path.replaceAll("''", "'") : []
    })
    return (this.#paths = ['_id', ...paths])
  }

  forget(): void {
    this.#usesLeft = 0
  }
}

export async function readTextIndex(table: ModelTable): Promise<{ vector: string; language: string } | undefined> {
  const vector = (await readIndexes(table)).find(isText)?.expression
  return vector === undefined ? undefined : { vector, language: termsOf(vector)[0] }
}

function isText({ expression }: StoredIndex): boolean {
  return /^to_tsvector\('[^']+'::regconfig, .*lattice_document_text\(/s.test(expression)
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
  if (!isPlainObject(keys)) throw invalid('the keys of an index must be an object, such as { name: 1 }')
  const name = options.name ?? fitted([collection, ...Object.entries(keys).flat()].join('_'))
  checkName(name, 'an index name')
  const definitions = definitionsOf(name, keys, options)
  const isOtherText = (index: StoredIndex): boolean => index.name !== name && isText(index)
  if (Object.values(keys).includes('text') && (await readIndexes(table)).some(isOtherText))
    throw new DbError('duplicate_object', `${table.name} already has a text index`, { hint: 'Drop it first.' })
  for (const [i, [index, body]] of definitions.entries())
    await ensureIndex(table, index, body, options.unique === true && i === 0)
  return name
}

/** Builds online, except in a transaction. If another client is building the same index, waits for it. */
async function ensureIndex(table: ModelTable, name: string, body: string, unique: boolean): Promise<void> {
  const kind = `${unique ? 'unique ' : ''}index${table.inTransaction ? '' : ' concurrently'}`
  for (let idlePolls = 0, attempts = 0; ; ) {
    const found = (await readIndexes(table)).find((index) => index.name === name)
    if (found === undefined) {
      try {
        await table.query(`create ${kind} ${quoteIdentifier(name)} on ${table.name} ${body}`)
        return
      } catch (error) {
        const isRace = error instanceof DbError && ['duplicate_table', 'deadlock_detected'].includes(error.code)
        if (!isRace || table.inTransaction || ++attempts === maxAttempts) throw error
        continue
      }
    }
    if (found.unique !== unique || JSON.stringify(termsOf(found.definition)) !== JSON.stringify(termsOf(body)))
      throw new DbError('duplicate_table', `index "${name}" exists with other keys or options`, {
        hint: 'Drop it first, or choose another name.',
      })
    if (found.valid || table.inTransaction) return
    const poll = `select pg_catalog.pg_sleep(0.1), exists (select from pg_catalog.lattice_jobs
      where kind = 'create index' and state in ('running', 'reverting')) as building`
    idlePolls = (await table.query(poll)).rows[0].building ? 0 : idlePolls + 1
    if (idlePolls > maxIdlePolls)
      throw new DbError('object_not_in_prerequisite_state', `index "${name}" is invalid`, { hint: 'Drop it first.' })
  }
}

export async function dropIndex(table: ModelTable, name: string): Promise<void> {
  const own = (await readIndexes(table)).filter((index) => [name, elementsName(name)].includes(index.name))
  if (own.length === 0) throw new DbError('undefined_object', `${table.name} has no index "${name}"`)
  await table.query(`drop index ${own.map((index) => quoteIdentifier(index.name)).join(', ')}`)
}
