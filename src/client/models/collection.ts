/** A collection of JSON documents with MongoDB's API, stored as the table `(doc jsonb, id jsonb PRIMARY KEY)`. */

import { isPlainObject, jsonOf, requireDefined } from '../../encoding/json.ts'
import { invalid } from '../../models/documents/paths.ts'
import { compileUpdate } from '../../models/documents/update.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import type { Queryable } from '../client.ts'
import { checkOptions } from '../options.ts'
import { findQuery, operandsOf, select } from './collection-find-query.ts'
import { createIndex, dropIndex, IndexedPaths } from './collection-indexes.ts'
import { applySchema } from './collection-schema.ts'
import type {
  CollectionOptions,
  Document,
  Filter,
  FindOptions,
  IndexKeys,
  IndexOptions,
  Update,
  UpdateOptions,
  UpdateResult,
  WithId,
} from './collection-types.ts'
import { ModelTable, Parameters, type Results, resultsOf } from './model-table.ts'

const body = `(doc jsonb not null, id jsonb generated always as (doc -> '_id') stored primary key,
  constraint id_is_not_an_array check (jsonb_typeof(doc -> '_id') <> 'array'))`
/** MongoDB's driver takes options here, such as `ordered` or `session`. They are rejected, not ignored. */
type NoOptions = Record<string, never>

const withId = "jsonb_build_object('_id', gen_random_uuid()) ||"

type Id<T> = WithId<T>['_id']
type NewDocument<T> = Omit<T, '_id'> & { _id?: Id<T> }

function documentJson(document: unknown): string {
  const json = jsonOf(document)
  if (!json.startsWith('{')) throw invalid('a document must be an object')
  return json
}

export class Collection<T extends object = Document> {
  readonly name: string
  readonly #table: ModelTable
  readonly #indexed: IndexedPaths

  constructor(db: Queryable, name: string, options: CollectionOptions = {}) {
    checkOptions(options, ['schema'], 'collection')
    const configure = async (): Promise<void> => {
      if (options.schema !== undefined) await applySchema(db, this.#table.name, options.schema)
    }
    this.name = name
    this.#table = new ModelTable(db, name, { body, column: 'doc', configure })
    this.#indexed = new IndexedPaths(this.#table)
  }

  /** Creates the table and applies the schema. Every other method does so on first use. */
  ready(): Promise<void> {
    return this.#table.ready()
  }

  /**
   * Inserts a document, with a UUID as `_id` if it has none.
   *
   *   const { insertedId } = await people.insertOne({ name: 'Ada' })
   */
  async insertOne(document: NewDocument<T>, options: NoOptions = {}): Promise<{ insertedId: Id<T> }> {
    checkOptions(options, [], 'insert')
    const text = `insert into ${this.#table.name} (doc) values (${withId} $1::jsonb) returning id`
    return { insertedId: (await this.#table.query(text, [documentJson(document)])).rows[0].id }
  }

  /** Inserts all documents or none. */
  async insertMany(
    documents: readonly NewDocument<T>[],
    options: NoOptions = {},
  ): Promise<{ insertedCount: number; insertedIds: Id<T>[] }> {
    checkOptions(options, [], 'insert')
    if (!Array.isArray(documents)) throw invalid('insertMany needs an array of documents')
    const text = `insert into ${this.#table.name} (doc) select ${withId} d from jsonb_array_elements($1::jsonb) d returning id`
    const { rows } = await this.#table.query(text, [`[${documents.map(documentJson).join()}]`])
    return { insertedCount: rows.length, insertedIds: rows.map((row) => row.id) }
  }

  /**
   * Returns the matching documents.
   *
   *   const adults = await people.find({ age: { $gte: 18 } }, { sort: { age: -1 }, limit: 10 }).toArray()
   */
  find<Result = WithId<T>>(filter: Filter<T> = {}, options: FindOptions = {}): Results<Result> {
    const plan = () => findQuery(this.#table, this.#indexed, filter, options)
    return resultsOf(this.#table, plan, (row) => row.document)
  }

  async findOne<Result = WithId<T>>(
    filter: Filter<T> = {},
    options: Omit<FindOptions, 'limit'> = {},
  ): Promise<Result | null> {
    const [first = null] = await this.find<Result>(filter, { ...options, limit: 1 }).toArray()
    return first
  }

  async countDocuments(filter: Filter<T> = {}, options: NoOptions = {}): Promise<number> {
    checkOptions(options, [], 'count')
    const parameters = new Parameters()
    const { where } = await select(this.#table, filter, parameters)
    return (await this.#table.query(`select count(*) from ${this.#table.name} where ${where}`, parameters.values))
      .rows[0].count
  }

  /**
   * Updates one matching document atomically.
   *
   *   await people.updateOne({ name: 'Ada' }, { $inc: { visits: 1 } }, { upsert: true })
   */
  async updateOne(filter: Filter<T>, update: Update<T>, options: UpdateOptions = {}): Promise<UpdateResult<Id<T>>> {
    return this.#update(filter, updateJson(update), options, ' limit 1')
  }

  /** Updates all matching documents or none. */
  async updateMany(filter: Filter<T>, update: Update<T>, options: UpdateOptions = {}): Promise<UpdateResult<Id<T>>> {
    return this.#update(filter, updateJson(update), options, '')
  }

  /** Replaces one matching document, and keeps its `_id`. */
  async replaceOne(
    filter: Filter<T>,
    document: NewDocument<T>,
    options: UpdateOptions = {},
  ): Promise<UpdateResult<Id<T>>> {
    const json = documentJson(document)
    if (Object.keys(document).some((key) => key.startsWith('$')))
      throw invalid('a replacement cannot contain update operators', 'Use updateOne.')
    return this.#update(filter, json, options, ' limit 1')
  }

  deleteOne(filter: Filter<T>, options: NoOptions = {}): Promise<{ deletedCount: number }> {
    return this.#delete(
      filter,
      options,
      (where) => `id = (select id from ${this.#table.name} where ${where} limit 1 for update)`,
    )
  }

  deleteMany(filter: Filter<T>, options: NoOptions = {}): Promise<{ deletedCount: number }> {
    return this.#delete(filter, options, (where) => where)
  }

  /**
   * Builds an index unless it exists, and returns its name. Outside a transaction, writers are not blocked.
   *
   *   await people.createIndex({ email: 1 }, { unique: true })
   */
  createIndex(keys: IndexKeys, options: IndexOptions = {}): Promise<string> {
    return createIndex(this.#table, this.name, keys, options).finally(() => this.#indexed.forget())
  }

  dropIndex(name: string): Promise<void> {
    return dropIndex(this.#table, name).finally(() => this.#indexed.forget())
  }

  async #delete(
    filter: Filter<T>,
    options: NoOptions,
    narrow: (where: string) => string,
  ): Promise<{ deletedCount: number }> {
    checkOptions(options, [], 'delete')
    const parameters = new Parameters()
    const { where } = await select(this.#table, filter, parameters)
    const { rowCount } = await this.#table.query(
      `delete from ${this.#table.name} where ${narrow(where)}`,
      parameters.values,
    )
    return { deletedCount: rowCount }
  }

  async #update(given: Filter<T>, update: string, options: UpdateOptions, limit: string): Promise<UpdateResult<Id<T>>> {
    checkOptions(options, ['upsert'], 'update')
    compileUpdate(parseJson(update))
    const table = this.#table
    const parameters = new Parameters()
    const { where, filter } = await select(table, given, parameters)
    const text = `with found as materialized (select id, doc from ${table.name} where ${where}${limit} for update),
      next as materialized (select id, doc as old, lattice_document_update(doc, ${parameters.add(update, 'jsonb')}) as doc from found),
      changed as (update ${table.name} t set doc = next.doc from next where t.id = next.id and next.doc <> next.old returning 1)
      select (select count(*) from found) as matched, (select count(*) from changed) as modified`
    const insert = `insert into ${table.name} (doc) values (${withId} lattice_document_upsert($1, $2))`
    // If a concurrent upsert inserts first, the second pass updates its document. A second conflict is a real duplicate.
    for (let onConflict = ' on conflict do nothing'; ; onConflict = '') {
      const [{ matched, modified }] = (await table.query(text, parameters.values)).rows
      const result = { matchedCount: matched, modifiedCount: modified, upsertedCount: 0, upsertedId: null }
      if (matched > 0 || !options.upsert) return result
      const [inserted] = (await table.query(`${insert}${onConflict} returning id`, [filter, update])).rows
      if (inserted !== undefined) return { ...result, upsertedCount: 1, upsertedId: inserted.id }
    }
  }
}

function updateJson(update: unknown): string {
  if (!isPlainObject(update) || !Object.keys(update).some((key) => key.startsWith('$')))
    throw invalid('an update needs operators such as $set', 'Use replaceOne to replace a document.')
  // Only $pull takes a pattern. The other operators would store it as a document.
  const { $pull, ...stored } = update
  jsonOf(stored, requireDefined)
  return operandsOf(update)
}
