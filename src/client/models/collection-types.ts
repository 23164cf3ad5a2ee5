/** The types of the document API. They follow MongoDB's driver. */
import type { AnyRow, DbError } from '../client.ts'
import type { ObjectId } from './bson.ts'
import type { Results } from './model-table.ts'

export type Document = AnyRow
export type WithId<T, Id = string> = T & { _id: '_id' extends keyof T ? Exclude<T['_id'], undefined> : Id }

/** A value as it comes back from JSON: a Date is its ISO string, and a bigint is a number if it fits one. */
export type Json<V> = unknown extends V
  ? V
  : V extends { toJSON(): infer Converted }
    ? Converted
    : V extends bigint
      ? number | bigint
      : V extends object
        ? { [K in keyof V]: Json<V[K]> }
        : V

/** A value as it was written, or as it was read. */
type Either<V> = unknown extends V
  ? V
  : V extends { toJSON(): unknown } | bigint
    ? V | Json<V>
    : V extends object
      ? { [K in keyof V]: Either<V[K]> }
      : V

/** A document as a collection returns it. */
export type Stored<T, Bson extends boolean> = Bson extends true ? WithId<T, ObjectId> : WithId<Json<T>>
/** A document as a collection accepts it. */
export type Written<T, Bson extends boolean> = Bson extends true ? T : Either<T>
export type NewDocument<T, Bson extends boolean> = (Omit<T, '_id'> | Omit<Written<T, Bson>, '_id'>) & {
  _id?: WithId<T, never>['_id'] | Stored<T, Bson>['_id']
}

type Element<V> = V extends readonly (infer Item)[] ? Item : V
type Match<V> = V | Element<V> | null | RegExp
type DottedPaths = { readonly [path: `${string}.${string}`]: unknown }
type Fields<T, V> = { readonly [K in keyof T]?: V } & { readonly [path: `${string}.${string}`]: V }
type Amount = number | bigint | { readonly _bsontype: 'Decimal128' | 'Long' }
type TypeName =
  'null' | 'number' | 'string' | 'object' | 'array' | 'bool' | 'date' | 'objectId' | 'binData' | 'long' | 'decimal'

export interface Operators<V> {
  readonly $eq?: Match<V>
  readonly $ne?: Match<V>
  readonly $gt?: Element<V>
  readonly $gte?: Element<V>
  readonly $lt?: Element<V>
  readonly $lte?: Element<V>
  readonly $in?: readonly (V | Element<V> | null)[]
  readonly $nin?: readonly (V | Element<V> | null)[]
  readonly $all?: readonly unknown[]
  readonly $exists?: boolean
  readonly $size?: number
  readonly $type?: TypeName | readonly TypeName[]
  readonly $mod?: readonly [divisor: number, remainder: number]
  readonly $regex?: string | RegExp
  readonly $options?: string
  readonly $not?: Operators<V> | RegExp
  readonly $elemMatch?: Document
}

export type Filter<T> = { readonly [K in keyof T]?: Match<T[K]> | Operators<T[K]> } & DottedPaths & {
    readonly _id?: unknown
    readonly $and?: readonly Filter<T>[]
    readonly $or?: readonly Filter<T>[]
    readonly $nor?: readonly Filter<T>[]
    readonly $expr?: unknown
    /** Needs a text index, and must be at the top of the filter. */
    readonly $text?: { readonly $search: string }
  }

export interface Update<T> {
  readonly $set?: Partial<T> & DottedPaths
  readonly $setOnInsert?: Partial<T> & DottedPaths
  readonly $unset?: Fields<T, unknown>
  readonly $currentDate?: Fields<T, true | { readonly $type: 'date' }>
  readonly $inc?: Fields<T, Amount>
  readonly $mul?: Fields<T, Amount>
  readonly $min?: Partial<T> & DottedPaths
  readonly $max?: Partial<T> & DottedPaths
  readonly $rename?: Fields<T, string>
  readonly $push?: Fields<T, unknown>
  readonly $addToSet?: Fields<T, unknown>
  readonly $pop?: Fields<T, 1 | -1>
  readonly $pull?: Fields<T, unknown>
  readonly $pullAll?: Fields<T, readonly unknown[]>
}

export interface TextScore {
  readonly $meta: 'textScore'
}

export interface FindOptions {
  /** Default: unspecified, or best match first for `$text`. */
  readonly sort?: Readonly<Record<string, 1 | -1 | TextScore>>
  readonly projection?: Readonly<Record<string, 0 | 1 | boolean | TextScore>>
  readonly skip?: number
  /** 0 means no limit. */
  readonly limit?: number
}

/** Each method sets an option and returns the same cursor. The query runs when the cursor is read. */
export interface FindCursor<T> extends Results<T> {
  sort(sort: NonNullable<FindOptions['sort']> | string, direction?: 1 | -1): FindCursor<T>
  skip(count: number): FindCursor<T>
  limit(count: number): FindCursor<T>
  project<Result = Document>(projection: NonNullable<FindOptions['projection']>): FindCursor<Result>
}

export interface FindAndModifyOptions extends Pick<FindOptions, 'sort' | 'projection'>, UpdateOptions {
  /** Default: 'before'. */
  readonly returnDocument?: 'before' | 'after'
}

type Filtered<T, Bson extends boolean> = { readonly filter: Filter<Written<T, Bson>> }
type Updating<T, Bson extends boolean> = Filtered<T, Bson> &
  UpdateOptions & { readonly update: Update<Written<T, Bson>> }

export type BulkOperation<T, Bson extends boolean = false> =
  | { readonly insertOne: { readonly document: NewDocument<T, Bson> } }
  | { readonly updateOne: Updating<T, Bson> }
  | { readonly updateMany: Updating<T, Bson> }
  | { readonly replaceOne: Filtered<T, Bson> & UpdateOptions & { readonly replacement: NewDocument<T, Bson> } }
  | { readonly deleteOne: Filtered<T, Bson> }
  | { readonly deleteMany: Filtered<T, Bson> }

export interface BulkWriteResult<Id> extends Omit<UpdateResult<Id>, 'upsertedId'> {
  readonly insertedCount: number
  readonly deletedCount: number
  /** By the index of the operation. */
  readonly insertedIds: Readonly<Record<number, Id>>
  readonly upsertedIds: Readonly<Record<number, Id>>
}

/** The error of a failed operation, with what the others achieved. */
export interface BulkWriteError extends DbError {
  readonly result: BulkWriteResult<unknown>
  readonly writeErrors: readonly {
    readonly index: number
    readonly sqlstate: string
    readonly mongoCode?: number
    readonly message: string
  }[]
}

export interface UpdateOptions {
  /** Inserts a document if none matches. */
  readonly upsert?: boolean
  /** For each `$[name]` in the update's paths, a filter on `name` that selects the array's elements. */
  readonly arrayFilters?: readonly Document[]
}

export interface UpdateResult<Id> {
  readonly matchedCount: number
  readonly modifiedCount: number
  readonly upsertedCount: number
  readonly upsertedId: Id | null
}

export type IndexKeys = Readonly<Record<string, 1 | -1 | 'text'>>

export interface IndexOptions {
  readonly name?: string
  readonly unique?: boolean
  /** Leaves out the documents that have none of the paths. */
  readonly sparse?: boolean
  /** Leaves out the documents that do not match. */
  readonly partialFilterExpression?: Document
  /** A document expires this long after the earliest date on the path. */
  readonly expireAfterSeconds?: number
  /** The text search configuration of a text index. Default: 'english'. */
  readonly default_language?: string
}

export interface CollectionOptions {
  /** Keeps Dates, ObjectIds, bigints, Decimal128s and bytes as such, and makes the default `_id` an ObjectId. */
  readonly bson?: boolean
  /** The replication mode of a new collection's table. An existing one must have it. */
  readonly replication?: 'consensus' | 'stream'
  /** A JSON Schema for all writes. It replaces a different one after validating the documents; null removes it. */
  readonly schema?: Readonly<Record<string, unknown>> | null
}
