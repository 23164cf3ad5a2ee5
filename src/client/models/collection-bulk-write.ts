/** `bulkWrite`: a list of writes, each of which commits on its own unless the collection is a transaction's. */
import { DbError } from '../../base/index.ts'
import { isPlainObject } from '../../encoding/json.ts'
import { invalid, unsupported } from '../../models/documents/paths.ts'
import { checkOptions } from '../options.ts'
import type { Collection } from './collection.ts'
import type { BulkWriteError, BulkWriteResult, Document, UpdateResult } from './collection-types.ts'

const maxInsertBatch = 1000
/** The fields of each operation. All but `upsert` and `arrayFilters` are required. */
const operationFields: Readonly<Record<string, readonly string[]>> = {
  insertOne: ['document'],
  updateOne: ['filter', 'update', 'upsert', 'arrayFilters'],
  updateMany: ['filter', 'update', 'upsert', 'arrayFilters'],
  replaceOne: ['filter', 'replacement', 'upsert'],
  deleteOne: ['filter'],
  deleteMany: ['filter'],
}

type Operation = readonly [name: string, fields: Document]

function operationOf(operation: unknown): Operation {
  const entries = isPlainObject(operation) ? Object.entries(operation) : []
  if (entries.length !== 1)
    throw invalid('an operation must be an object with one field, such as { insertOne: { document } }')
  const [name, fields] = entries[0] as Operation
  if (!Object.hasOwn(operationFields, name)) throw unsupported('bulk operation', name, Object.keys(operationFields))
  checkOptions(fields, operationFields[name], name)
  const missing = operationFields[name].find(
    (field) => field !== 'upsert' && field !== 'arrayFilters' && fields[field] === undefined,
  )
  if (missing !== undefined) throw invalid(`${name} needs "${missing}"`)
  return [name, fields]
}

/** Whether the statement was rejected for its own data, and had no effect. */
const isWriteError = (error: unknown): boolean =>
  error instanceof DbError && /^(22|23|42804|0A|54)/.test(error.sqlstate)

export async function bulkWrite<Id>(
  collection: Collection<Document, boolean>,
  given: readonly unknown[],
  { ordered, inTransaction }: { readonly ordered: boolean; readonly inTransaction: boolean },
): Promise<BulkWriteResult<Id>> {
  if (!Array.isArray(given) || given.length === 0) throw invalid('bulkWrite needs an array of at least one operation')
  const operations = given.map(operationOf)
  const counts = { insertedCount: 0, matchedCount: 0, modifiedCount: 0, deletedCount: 0, upsertedCount: 0 }
  const result = { ...counts, insertedIds: {} as Document, upsertedIds: {} as Document }
  const noteUpdate = (
    index: number,
    { matchedCount, modifiedCount, upsertedCount, upsertedId }: UpdateResult<unknown>,
  ): void => {
    result.matchedCount += matchedCount
    result.modifiedCount += modifiedCount
    result.upsertedCount += upsertedCount
    if (upsertedCount > 0) result.upsertedIds[index] = upsertedId
  }
  const run = async (index: number, count: number): Promise<void> => {
    const [name, { filter, update, replacement, ...options }] = operations[index]
    if (name === 'insertOne') {
      const documents = operations.slice(index, index + count).map(([, { document }]) => document)
      for (const [i, id] of (await collection.insertMany(documents)).insertedIds.entries())
        result.insertedIds[index + i] = id
      result.insertedCount += count
    } else if (name === 'deleteOne' || name === 'deleteMany')
      result.deletedCount += (await collection[name](filter)).deletedCount
    else noteUpdate(index, await collection[name as 'updateOne'](filter, update ?? replacement, options))
  }
  const writeErrors: BulkWriteError['writeErrors'][number][] = []
  let firstError: DbError | undefined
  // Consecutive inserts share a statement. If it fails, they run singly up to this index.
  for (let index = 0, singleUpTo = 0; index < operations.length;) {
    let count = 1
    const isInsert = (at: number): boolean => operations[at]?.[0] === 'insertOne'
    while (
      !inTransaction &&
      index >= singleUpTo &&
      isInsert(index) &&
      isInsert(index + count) &&
      count < maxInsertBatch
    )
      count++
    try {
      await run(index, count)
    } catch (error) {
      if (count > 1 && isWriteError(error)) {
        singleUpTo = index + count
        continue
      }
      if (!(error instanceof DbError)) throw error
      writeErrors.push({
        index,
        sqlstate: error.sqlstate,
        message: error.message,
        ...(error.mongoCode && { mongoCode: error.mongoCode }),
      })
      if (ordered || inTransaction || !isWriteError(error)) throw Object.assign(error, { result, writeErrors })
      firstError ??= error
    }
    index += count
  }
  if (firstError !== undefined) throw Object.assign(firstError, { result, writeErrors })
  return result
}
