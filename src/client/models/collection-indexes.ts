/**
 * A collection's indexes, as expression indexes.
 *
 *   path index    a B-tree on the paths' values, and a GIN index on the elements of documents with an array there
 *   text index    a GIN index on one tsvector of all its paths
 */
import { createHash } from 'node:crypto'
import { DbError } from '../../base/index.ts'
import { isPlainObject } from '../../encoding/json.ts'
import { compileFilter, flagOf, isOperatorObject } from '../../models/documents/filter.ts'
import { entriesOf, invalid, parsePath, unsupported } from '../../models/documents/paths.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import { formatJsonb, type Jsonb } from '../../sql/types/json/jsonb.ts'
import { checkOptions } from '../options.ts'
import { quoteIdentifier } from '../values/values.ts'
import { addExpiry, checkExpiry, dropExpiry, expiryOf } from './collection-expiry.ts'
import type { IndexKeys, IndexOptions } from './collection-types.ts'
import type { DocumentCodec } from './document-codec.ts'
import { checkName, type ModelTable, maxNameBytes, quoteLiteral } from './model-table.ts'

const maxAttempts = 5
const usesPerRead = 100
/** An invalid index without a job for so many polls will stay invalid. */
const maxIdlePolls = 50
const folding = 'lattice_document_words'
const partialOperators = ['$eq', '$gt', '$gte', '$lt', '$lte', '$in', '$type', '$exists']

export function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12)
}

/** The server would truncate a long name, and two indexes could then share it. */
function fitted(name: string): string {
  return Buffer.byteLength(name) <= maxNameBytes ? name : `${name.replace(/[^ -~]/g, '_').slice(0, 50)}_${digest(name)}`
}

const indexesOf = `select c.relname::text as name, pg_catalog.pg_get_indexdef(c.oid, 1, false) as expression,
  pg_catalog.pg_get_indexdef(c.oid) as definition, pg_catalog.pg_get_expr(i.indpred, i.indrelid) as predicate,
  i.indisunique as unique, i.indisvalid as valid
  from pg_catalog.pg_index i join pg_catalog.pg_class c on c.oid = i.indexrelid where i.indrelid = pg_catalog.to_regclass($1)`

interface StoredIndex {
  readonly name: string
  /** Its first key. */
  readonly expression: string
  readonly definition: string
  readonly predicate: string | null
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

export interface PathIndex {
  readonly path: string
  /** The further paths of a compound index. */
  readonly following: readonly string[]
  /** The filter of a sparse or partial index. */
  readonly partial?: Jsonb
}

/** The initial values of the public fields of `KnownIndexes`. */
export const indexFacts = `jsonb_build_object('areCollated', '"a"'::jsonb < '"B"', 'affectFilters',
  exists (select from pg_catalog.pg_index where indrelid = c.oid
  and (indpred is not null or indnatts > 1 + indisunique::int)))`

/** The planner uses a partial index only for a statement that repeats its condition. */
export const partialCondition = (filter: Jsonb): string =>
  `lattice_document_matches(doc, ${quoteLiteral(formatJsonb(filter))}::jsonb)`

const unquoted = (literal: string): string => literal.replaceAll("''", "'")

/** Knows which paths lead a B-tree index. It is a hint for choosing among equivalent statements, so it may be stale. */
export class KnownIndexes {
  /** Whether there may be a partial or compound index, which a filter's conditions must be written for. */
  affectFilters = false
  /** Whether the database's locale orders the keys of strings. Filters and sorts compare them by code points. */
  areCollated = false
  readonly #table: ModelTable
  #indexes: readonly PathIndex[] = []
  #usesLeft = 0

  constructor(table: ModelTable) {
    this.#table = table
  }

  /** @param forFilter returns nothing, and reads no catalog, unless `affectFilters` */
  async list(forFilter: boolean): Promise<readonly PathIndex[]> {
    await this.#table.ready()
    if (forFilter && !this.affectFilters) return []
    if (this.#usesLeft-- > 0) return this.#indexes
    this.#usesLeft = usesPerRead
    const indexes = (await readIndexes(this.#table)).flatMap(
      ({ expression, definition, predicate, valid }): PathIndex[] => {
        const [call, path] = termsOf(expression)
        const [test, filter, ...others] = termsOf(predicate ?? '')
        const isKnown = predicate === null || (test === 'lattice_document_matches' && others.length === 0)
        if (!valid || call !== 'lattice_document_key' || !isKnown) return []
        const [, ...following] = termsOf(definition)
          .filter((_, i, terms) => i % 2 === 1 && terms[i - 1] === call)
          .map(unquoted)
        return [
          { path: unquoted(path), following, partial: predicate === null ? undefined : parseJson(unquoted(filter)) },
        ]
      },
    )
    this.affectFilters = indexes.some(({ partial, following }) => partial !== undefined || following.length > 0)
    return (this.#indexes = [{ path: '_id', following: [] }, ...indexes])
  }

  /** Call after an index was dropped, or created with these options. */
  forget(keys?: IndexKeys, created?: IndexOptions): void {
    this.#usesLeft = 0
    if (created?.sparse || created?.partialFilterExpression || Object.keys(keys ?? {}).length > 1)
      this.affectFilters = true
  }
}

export interface TextIndex {
  readonly vector: string
  readonly language: string
  /** False for an index of an earlier release. */
  readonly folds: boolean
}

export async function readTextIndex(table: ModelTable): Promise<TextIndex | undefined> {
  const vector = (await readIndexes(table)).find(isText)?.expression
  if (vector === undefined) return undefined
  const [language, call] = termsOf(vector)
  return { vector, language, folds: call === folding }
}

function isText({ expression }: StoredIndex): boolean {
  return /^to_tsvector\('[^']+'::regconfig, .*lattice_document_text\(/s.test(expression)
}

const elementsName = (name: string): string => fitted(`${name}_elements`)

/** As in MongoDB, the filter has no negation, so that `implies` can tell which queries it covers. */
function checkPartialFilter(filter: Jsonb): void {
  for (const [key, operand] of entriesOf(filter, 'partialFilterExpression')) {
    if (key === '$and' || key === '$or') (operand as Jsonb[]).forEach(checkPartialFilter)
    else if (key.startsWith('$')) throw unsupported('partial index operator', key, ['$and', '$or'])
    else if (isOperatorObject(operand))
      for (const [name, value] of entriesOf(operand, 'a condition'))
        if (!partialOperators.includes(name) || (name === '$exists' && !flagOf(value, name)))
          throw unsupported('partial index operator', name === '$exists' ? '$exists: false' : name, partialOperators)
  }
}

function partialFilterOf(paths: readonly string[], options: IndexOptions, codec: DocumentCodec): Jsonb | undefined {
  const { sparse, partialFilterExpression } = options
  if (sparse && partialFilterExpression !== undefined) throw invalid('an index cannot be both sparse and partial')
  const given = sparse ? { $or: paths.map((path) => ({ [path]: { $exists: true } })) } : partialFilterExpression
  if (given === undefined) return undefined
  const filter = parseJson(codec.operands(given))
  compileFilter(filter)
  checkPartialFilter(filter)
  return filter
}

/** Returns each index's name and what follows its table in CREATE INDEX. */
function definitionsOf(
  name: string,
  keys: IndexKeys,
  options: IndexOptions,
  partial: Jsonb | undefined,
): [string, string][] {
  const paths = Object.keys(keys)
  const kinds = Object.values(keys)
  for (const path of paths) parsePath(path)
  const calls = (of: string): string[] => paths.map((path) => `lattice_document_${of}(doc, ${quoteLiteral(path)})`)
  if (paths.length === 0) throw invalid('an index needs at least one path')
  if (kinds.every((kind) => kind === 'text')) {
    checkOptions(options, ['name', 'default_language'], 'text index')
    const { default_language: language = 'english' } = options
    const words = `${folding}(${calls('text').join(" || ' ' || ")})`
    return [[name, `using gin (to_tsvector(${quoteLiteral(language === 'none' ? 'simple' : language)}, ${words}))`]]
  }
  checkOptions(options, ['name', 'unique', 'sparse', 'partialFilterExpression', 'expireAfterSeconds'], 'index')
  const other = kinds.find((kind) => kind !== 1 && kind !== -1)
  if (other !== undefined)
    throw new DbError('feature_not_supported', `unsupported index key type "${other}"`, {
      hint: "Use 1 or -1 for every path, or 'text' for every path.",
    })
  const where = partial === undefined ? '' : ` where ${partialCondition(partial)}`
  return [
    [name, `(${[...calls('key'), ...(options.unique ? calls('single') : [])].join(', ')})${where}`],
    [elementsName(name), `using gin (${calls('elements')[0]} jsonb_path_ops)${where}`],
  ]
}

export async function createIndex(
  { table, codec }: { readonly table: ModelTable; readonly codec: DocumentCodec },
  collection: string,
  keys: IndexKeys,
  options: IndexOptions,
): Promise<string> {
  if (!isPlainObject(keys)) throw invalid('the keys of an index must be an object, such as { name: 1 }')
  const name = options.name ?? fitted([collection, ...Object.entries(keys).flat()].join('_'))
  checkName(name, 'an index name')
  const paths = Object.keys(keys)
  const partial = partialFilterOf(paths, options, codec)
  const definitions = definitionsOf(name, keys, options, partial)
  const expiry = expiryOf(name, paths, options.expireAfterSeconds, partial, codec)
  const hasExpiry = await checkExpiry(table, name, expiry)
  const isOtherText = (index: StoredIndex): boolean => index.name !== name && isText(index)
  if (Object.values(keys).includes('text') && (await readIndexes(table)).some(isOtherText))
    throw new DbError('duplicate_object', `${table.name} already has a text index`, { hint: 'Drop it first.' })
  for (const [i, [index, body]] of definitions.entries())
    await ensureIndex(table, index, body, options.unique === true && i === 0)
  if (expiry !== undefined && !hasExpiry) await addExpiry(table, name, expiry)
  return name
}

/** Builds online, except in a transaction. If another client is building the same index, waits for it. */
async function ensureIndex(table: ModelTable, name: string, body: string, unique: boolean): Promise<void> {
  const kind = `${unique ? 'unique ' : ''}index${table.inTransaction ? '' : ' concurrently'}`
  for (let idlePolls = 0, attempts = 0; ;) {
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
    // The text index of an earlier release stays as it is.
    const [has, wanted] = [found.definition, body].map((sql) =>
      JSON.stringify(termsOf(sql).filter((term) => term !== folding)),
    )
    if (found.unique !== unique || has !== wanted)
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
  await dropExpiry(table, name)
  await table.query(`drop index ${own.map((index) => quoteIdentifier(index.name)).join(', ')}`)
}
