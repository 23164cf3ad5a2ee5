/** A collection of JSON documents with MongoDB's API, stored as the table `(doc jsonb, id jsonb PRIMARY KEY)`. */

import { isPlainObject } from '../../encoding/json.ts'
import { invalid, parsePath } from '../../models/documents/paths.ts'
import { compileUpdate } from '../../models/documents/update.ts'
import { parseJson } from '../../sql/types/json/json-parser.ts'
import type { Queryable } from '../client.ts'
import { checkOptions } from '../options.ts'
import { quoteIdentifier } from '../values/values.ts'
import { bulkWrite } from './collection-bulk-write.ts'
import { type DocumentTable, findQuery, projected, select, sortKeys } from './collection-find-query.ts'
import { createIndex, dropIndex, indexFacts, KnownIndexes } from './collection-indexes.ts'
import { pipelineQuery } from './collection-pipeline.ts'
import { applySchema } from './collection-schema.ts'
import { collectionTable, idFunction, requireReplication } from './collection-table.ts'
import type {
  BulkOperation,
  BulkWriteResult,
  CollectionOptions,
  Document,
  Filter,
  FindAndModifyOptions,
  FindCursor,
  FindOptions,
  IndexKeys,
  IndexOptions,
  NewDocument,
  Stored,
  Update,
  UpdateOptions,
  UpdateResult,
  Written,
} from './collection-types.ts'
import { bsonCodec, type DocumentCodec, jsonCodec } from './document-codec.ts'
import { checkName, ModelTable, Parameters, type Results, resultsOf, type Statement } from './model-table.ts'

const returningId = "returning (doc -> '_id')::text as id"
const duplicateKey = 11_000
/** The server's time as a collection stores a Date. */
const nowAsText = `to_char(statement_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')`
const nowAsBson = "jsonb_build_object('$date', floor(extract(epoch from statement_timestamp()) * 1000))"
/** MongoDB's driver takes options here, such as `ordered` or `session`. They are rejected, not ignored. */
type NoOptions = Record<string, never>

type Id<T, Bson extends boolean> = Stored<T, Bson>['_id']

export class Collection<T extends object = Document, Bson extends boolean = false> {
  readonly name: string
  readonly #db: Queryable
  readonly #source: DocumentTable
  readonly #table: ModelTable
  readonly #codec: DocumentCodec
  /** Gives the document that follows an `_id` if it has none. */
  readonly #withId: string
  /** The collections that `$lookup` has read. */
  readonly #foreign = new Map<string, DocumentTable>()

  constructor(db: Queryable, name: string, options: CollectionOptions = {}) {
    checkOptions(options, ['schema', 'bson', 'replication'], 'collection')
    const { schema, bson = false, replication } = options
    if (![undefined, 'consensus', 'stream'].includes(replication))
      throw invalid(`the option "replication" must be 'consensus' or 'stream'`)
    if (typeof bson !== 'boolean') throw invalid('the option "bson" must be true or false')
    const configure = async (parameters: readonly string[], facts: unknown): Promise<void> => {
      requireReplication(name, parameters, replication)
      Object.assign(this.#source.indexes, facts)
      if (bson) await db.query('select pg_catalog.lattice_document_require_bson()')
      if (schema !== undefined) await applySchema(db, this.#table.name, schema)
    }
    this.name = name
    this.#db = db
    this.#table = new ModelTable(db, name, {
      ...collectionTable(name, bson, replication === 'stream'),
      column: 'doc',
      fact: indexFacts,
      annotate(error) {
        if (error.code === 'unique_violation') error.mongoCode = duplicateKey
      },
      configure,
    })
    this.#codec = bson ? bsonCodec : jsonCodec
    this.#source = { table: this.#table, codec: this.#codec, indexes: new KnownIndexes(this.#table) }
    this.#withId = `jsonb_build_object('_id', lattice_document_id(${bson})) ||`
  }

  /** Creates the table and applies the schema. Every other method does so on first use. */
  ready(): Promise<void> {
    return this.#table.ready()
  }

  /**
   * Inserts a document, with a time-ordered `_id` if it has none.
   *
   *   const { insertedId } = await people.insertOne({ name: 'Ada' })
   */
  async insertOne(document: NewDocument<T, Bson>, options: NoOptions = {}): Promise<{ insertedId: Id<T, Bson> }> {
    checkOptions(options, [], 'insert')
    const text = `insert into ${this.#table.name} (doc) values (${this.#withId} $1::jsonb) ${returningId}`
    const { rows } = await this.#table.query(text, [this.#codec.document(document)])
    return { insertedId: this.#codec.read(rows[0].id) }
  }

  /** Inserts all documents or none. */
  async insertMany(
    documents: readonly NewDocument<T, Bson>[],
    options: NoOptions = {},
  ): Promise<{ insertedCount: number; insertedIds: Id<T, Bson>[] }> {
    checkOptions(options, [], 'insert')
    if (!Array.isArray(documents)) throw invalid('insertMany needs an array of documents')
    const text = `insert into ${this.#table.name} (doc)
      select ${this.#withId} d from jsonb_array_elements($1::jsonb) d ${returningId}`
    const { rows } = await this.#table.query(text, [`[${documents.map((one) => this.#codec.document(one)).join()}]`])
    return { insertedCount: rows.length, insertedIds: rows.map((row) => this.#codec.read(row.id)) }
  }

  /**
   * Returns a cursor over the matching documents.
   *
   *   const adults = await people.find({ age: { $gte: 18 } }).sort({ age: -1 }).limit(10).toArray()
   */
  find<Result = Stored<T, Bson>>(filter: Filter<Written<T, Bson>> = {}, given: FindOptions = {}): FindCursor<Result> {
    let options = given
    const plan = async (): Promise<Statement> => {
      const parameters = new Parameters()
      const { output, from } = await findQuery(this.#source, filter, options, parameters)
      return { text: `select (${output})::text as json ${from}`, values: parameters.values }
    }
    const set = <Next>(name: keyof FindOptions, value: unknown): FindCursor<Next> => {
      options = { ...options, [name]: value }
      return cursor as FindCursor<unknown> as FindCursor<Next>
    }
    const cursor: FindCursor<Result> = {
      ...this.#documents<Result>(plan),
      sort: (sort, direction: unknown = 1) => set('sort', typeof sort === 'string' ? { [sort]: direction } : sort),
      skip: (count) => set('skip', count),
      limit: (count) => set('limit', count),
      project: (projection) => set('projection', projection),
    }
    return cursor
  }

  async findOne<Result = Stored<T, Bson>>(
    filter: Filter<Written<T, Bson>> = {},
    options: Omit<FindOptions, 'limit'> = {},
  ): Promise<Result | null> {
    const [first = null] = await this.find<Result>(filter, { ...options, limit: 1 }).toArray()
    return first
  }

  async countDocuments(filter: Filter<Written<T, Bson>> = {}, options: NoOptions = {}): Promise<number> {
    checkOptions(options, [], 'count')
    const parameters = new Parameters()
    const { where } = await select(this.#source, filter, parameters)
    return (await this.#table.query(`select count(*) from ${this.#table.name} where ${where}`, parameters.values))
      .rows[0].count
  }

  /**
   * Returns a path's different values in sort order. An array counts as its elements.
   *
   *   const cities = await people.distinct('address.city', { age: { $gte: 18 } })
   */
  async distinct<Value = Document[string]>(
    path: string,
    filter: Filter<Written<T, Bson>> = {},
    options: NoOptions = {},
  ): Promise<Value[]> {
    checkOptions(options, [], 'distinct')
    if (typeof path !== 'string') throw invalid('distinct needs a path')
    parsePath(path)
    const parameters = new Parameters()
    const { where } = await select(this.#source, filter, parameters)
    const text = `select min(v::text) as json from (select doc from ${this.#table.name} where ${where}) found,
      jsonb_array_elements(lattice_document_values(doc, ${parameters.add(path, 'text')}, 'distinct')) v
      group by lattice_document_order(v) order by lattice_document_order(v)`
    return this.#documents<Value>(async () => ({ text, values: parameters.values })).toArray()
  }

  /**
   * Runs an aggregation pipeline as one statement.
   *
   *   await orders.aggregate([{ $match: { paid: true } }, { $group: { _id: '$city', total: { $sum: '$price' } } }]).toArray()
   */
  aggregate<Result = Document>(pipeline: readonly Document[], options: NoOptions = {}): Results<Result> {
    return this.#documents(() => {
      checkOptions(options, [], 'aggregate')
      return pipelineQuery(this.#source, pipeline, (name) => this.#lookUp(name))
    })
  }

  /**
   * Updates one matching document atomically.
   *
   *   await people.updateOne({ name: 'Ada' }, { $inc: { visits: 1 } }, { upsert: true })
   */
  async updateOne(
    filter: Filter<Written<T, Bson>>,
    update: Update<Written<T, Bson>>,
    options: UpdateOptions = {},
  ): Promise<UpdateResult<Id<T, Bson>>> {
    return this.#update(filter, this.#updateJson(update), options, ' limit 1')
  }

  /** Updates all matching documents or none. */
  async updateMany(
    filter: Filter<Written<T, Bson>>,
    update: Update<Written<T, Bson>>,
    options: UpdateOptions = {},
  ): Promise<UpdateResult<Id<T, Bson>>> {
    return this.#update(filter, this.#updateJson(update), options, '')
  }

  /** Replaces one matching document, and keeps its `_id`. */
  async replaceOne(
    filter: Filter<Written<T, Bson>>,
    document: NewDocument<T, Bson>,
    options: UpdateOptions = {},
  ): Promise<UpdateResult<Id<T, Bson>>> {
    return this.#update(filter, this.#replacementJson(document), options, ' limit 1')
  }

  /**
   * Updates the first matching document atomically, and returns it as it was before or after. Returns null if there is none.
   *
   *   const job = await jobs.findOneAndUpdate({ state: 'new' }, { $set: { state: 'taken' } }, { sort: { _id: 1 } })
   */
  async findOneAndUpdate<Result = Stored<T, Bson>>(
    filter: Filter<Written<T, Bson>>,
    update: Update<Written<T, Bson>>,
    options: FindAndModifyOptions = {},
  ): Promise<Result | null> {
    return this.#findAndModify(filter, this.#updateJson(update), options)
  }

  /**
   * As `findOneAndUpdate`, with a whole document.
   *
   *   await people.findOneAndReplace({ name: 'Ada' }, { name: 'Ada', age: 37 }, { returnDocument: 'after' })
   */
  async findOneAndReplace<Result = Stored<T, Bson>>(
    filter: Filter<Written<T, Bson>>,
    document: NewDocument<T, Bson>,
    options: FindAndModifyOptions = {},
  ): Promise<Result | null> {
    return this.#findAndModify(filter, this.#replacementJson(document), options)
  }

  /**
   * Deletes the first matching document and returns it, or null.
   *
   *   const oldest = await jobs.findOneAndDelete({}, { sort: { _id: 1 } })
   */
  async findOneAndDelete<Result = Stored<T, Bson>>(
    filter: Filter<Written<T, Bson>>,
    options: Pick<FindAndModifyOptions, 'sort' | 'projection'> = {},
  ): Promise<Result | null> {
    checkOptions(options, ['sort', 'projection'], 'findOneAndDelete')
    const parameters = new Parameters()
    const { first } = await this.#lockFirst(filter, options.sort, parameters)
    const text = `delete from ${this.#table.name} where id = (select id ${first})
      returning (${projected(options.projection, this.#codec, parameters)})::text as json`
    return this.#firstOf(text, parameters.values)
  }

  deleteOne(filter: Filter<Written<T, Bson>>, options: NoOptions = {}): Promise<{ deletedCount: number }> {
    return this.#delete(
      filter,
      options,
      (where) => `id = (select id from ${this.#table.name} where ${where} limit 1 for update)`,
    )
  }

  deleteMany(filter: Filter<Written<T, Bson>>, options: NoOptions = {}): Promise<{ deletedCount: number }> {
    return this.#delete(filter, options, (where) => where)
  }

  /**
   * Runs the writes in order. It stops at the first error, unless `ordered` is false, and throws a `BulkWriteError`.
   * The earlier writes stay. For all or none, call it on `tx.collection(…)`.
   *
   *   await people.bulkWrite([{ insertOne: { document: { name: 'Ada' } } }, { deleteOne: { filter: { name: 'Bob' } } }])
   */
  async bulkWrite(
    operations: readonly BulkOperation<T, Bson>[],
    options: { readonly ordered?: boolean } = {},
  ): Promise<BulkWriteResult<Id<T, Bson>>> {
    checkOptions(options, ['ordered'], 'bulkWrite')
    const how = { ordered: options.ordered !== false, inTransaction: this.#table.inTransaction }
    return bulkWrite(this as unknown as Collection<Document, boolean>, operations, how)
  }

  /**
   * Builds an index unless it exists, and returns its name. Outside a transaction, writers are not blocked.
   *
   *   await people.createIndex({ email: 1 }, { unique: true, sparse: true })
   */
  createIndex(keys: IndexKeys, options: IndexOptions = {}): Promise<string> {
    return createIndex(this.#source, this.name, keys, options).finally(() => this.#source.indexes.forget(keys, options))
  }

  dropIndex(name: string): Promise<void> {
    return dropIndex(this.#table, name).finally(() => this.#source.indexes.forget())
  }

  /**
   * Drops the collection with its indexes. The next use creates it again.
   *
   *   await people.drop()
   */
  async drop(): Promise<boolean> {
    await this.#table.drop(`drop function if exists ${idFunction(this.name)}`)
    this.#source.indexes.forget()
    return true
  }

  #documents<Result>(plan: () => Promise<Statement>): Results<Result> {
    return resultsOf(this.#table, plan, (row) => this.#codec.read(row.json))
  }

  async #firstOf<Result>(text: string, values: readonly unknown[]): Promise<Result | null> {
    const [row] = (await this.#table.query(text, values)).rows
    return row === undefined ? null : this.#codec.read(row.json)
  }

  /** A read must not create the other collection. */
  async #lookUp(name: string): Promise<DocumentTable | undefined> {
    checkName(name, 'the collection of $lookup')
    const source = this.#foreign.get(name) ?? new Collection(this.#db, name).#source
    this.#foreign.set(name, source)
    const { rows } = await this.#table.query('select pg_catalog.to_regclass($1) as found', [quoteIdentifier(name)])
    return rows[0].found === null ? undefined : source
  }

  /** Returns the clauses, from FROM on, that lock the first matching document. */
  async #lockFirst(given: unknown, sort: unknown, parameters: Parameters): Promise<{ first: string; filter: string }> {
    const { where, filter, score } = await select(this.#source, given, parameters)
    const order = sortKeys(sort, parameters, score)
    const orderBy = order.length === 0 ? '' : ` order by ${order.join(', ')}`
    return { first: `from ${this.#table.name} where ${where}${orderBy} limit 1 for update`, filter }
  }

  async #delete(
    given: unknown,
    options: NoOptions,
    narrow: (where: string) => string,
  ): Promise<{ deletedCount: number }> {
    checkOptions(options, [], 'delete')
    const parameters = new Parameters()
    const { where } = await select(this.#source, given, parameters)
    const { rowCount } = await this.#table.query(
      `delete from ${this.#table.name} where ${narrow(where)}`,
      parameters.values,
    )
    return { deletedCount: rowCount }
  }

  /** Adds what the positional operators read. */
  #withPositions(update: string, filter: string, { arrayFilters }: UpdateOptions): string {
    const hasOperators = update.startsWith('{"$')
    if (arrayFilters !== undefined && !hasOperators) throw invalid('a replacement takes no arrayFilters')
    const found = hasOperators && /\.\$[."]/.test(update) ? `,"$_filter":${filter}` : ''
    const filters = arrayFilters === undefined ? '' : `,"$_arrayFilters":${this.#codec.operands(arrayFilters)}`
    return `${update.slice(0, -1)}${found}${filters}}`
  }

  /** Returns the SQL of an update's parameter, with the time if it needs that. */
  #withTime(update: string, parameter: string): string {
    if (!update.startsWith('{"$') || !update.includes('"$currentDate"')) return parameter
    return `${parameter}::jsonb || jsonb_build_object('$_now', ${this.#codec.bson ? nowAsBson : nowAsText})`
  }

  /** Returns the CTEs `found`, `next` (id, old, doc) and `changed`. */
  #updating(source: string, update: string, parameters: Parameters): string {
    compileUpdate(parseJson(update))
    return `with found as materialized (select id, doc ${source}),
      next as materialized (select id, doc as old, lattice_document_update(doc, ${this.#withTime(update, parameters.add(update, 'jsonb'))}) as doc from found),
      changed as (update ${this.#table.name} t set doc = next.doc from next where t.id = next.id and next.doc <> next.old returning 1)`
  }

  /** Takes the filter and the update as $1 and $2. */
  #upserting(update: string, isFirstPass: boolean): string {
    // If a concurrent upsert inserts first, the second pass updates its document. A second conflict is a real duplicate.
    const onConflict = isFirstPass ? ' on conflict do nothing' : ''
    return `insert into ${this.#table.name} (doc) values (${this.#withId} lattice_document_upsert($1, ${this.#withTime(update, '$2')}))${onConflict}`
  }

  async #update(
    given: unknown,
    written: string,
    options: UpdateOptions,
    limit: string,
  ): Promise<UpdateResult<Id<T, Bson>>> {
    checkOptions(options, ['upsert', 'arrayFilters'], 'update')
    const table = this.#table
    const parameters = new Parameters()
    const { where, filter } = await select(this.#source, given, parameters)
    const update = this.#withPositions(written, filter, options)
    const text = `${this.#updating(`from ${table.name} where ${where}${limit} for update`, update, parameters)}
      select (select count(*) from found) as matched, (select count(*) from changed) as modified`
    for (let isFirstPass = true; ; isFirstPass = false) {
      const [{ matched, modified }] = (await table.query(text, parameters.values)).rows
      const result = { matchedCount: matched, modifiedCount: modified, upsertedCount: 0, upsertedId: null }
      if (matched > 0 || !options.upsert) return result
      const [inserted] = (await table.query(`${this.#upserting(update, isFirstPass)} ${returningId}`, [filter, update]))
        .rows
      if (inserted !== undefined) return { ...result, upsertedCount: 1, upsertedId: this.#codec.read(inserted.id) }
    }
  }

  async #findAndModify<Result>(given: unknown, written: string, options: FindAndModifyOptions): Promise<Result | null> {
    checkOptions(options, ['sort', 'projection', 'upsert', 'arrayFilters', 'returnDocument'], 'findOneAndUpdate')
    const { returnDocument = 'before', projection } = options
    if (returnDocument !== 'before' && returnDocument !== 'after')
      throw invalid("returnDocument must be 'before' or 'after'")
    const output = (parameters: Parameters): string =>
      `(${projected(projection, this.#codec, parameters)})::text as json`
    const parameters = new Parameters()
    const { first, filter } = await this.#lockFirst(given, options.sort, parameters)
    const update = this.#withPositions(written, filter, options)
    const text = `${this.#updating(first, update, parameters)}
      select ${output(parameters)} from ${returnDocument === 'before' ? 'found' : 'next'}`
    for (let isFirstPass = true; ; isFirstPass = false) {
      const found = await this.#firstOf<Result>(text, parameters.values)
      if (found !== null || !options.upsert) return found
      const operands = new Parameters()
      operands.values.push(filter, update)
      const inserted = await this.#firstOf<Result>(
        `${this.#upserting(update, isFirstPass)} returning ${output(operands)}`,
        operands.values,
      )
      if (inserted !== null) return returnDocument === 'after' ? inserted : null
    }
  }

  #replacementJson(document: object): string {
    const json = this.#codec.document(document)
    if (Object.keys(document).some((key) => key.startsWith('$')))
      throw invalid('a replacement cannot contain update operators', 'Use updateOne.')
    return json
  }

  #updateJson(update: unknown): string {
    if (!isPlainObject(update) || !Object.keys(update).some((key) => key.startsWith('$')))
      throw invalid('an update needs operators such as $set', 'Use replaceOne to replace a document.')
    // Only $pull takes a pattern. The other operators would store it as a document.
    const { $pull, ...stored } = update
    this.#codec.value(stored)
    return this.#codec.operands(update)
  }
}
