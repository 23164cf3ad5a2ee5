/** The types of the document API. They follow MongoDB's driver. */
import type { AnyRow } from '../client.ts'

export type Document = AnyRow
export type WithId<T> = T & { _id: '_id' extends keyof T ? Exclude<T['_id'], undefined> : string }

type Element<V> = V extends readonly (infer Item)[] ? Item : V
type Match<V> = V | Element<V> | null | RegExp
type DottedPaths = { readonly [path: `${string}.${string}`]: unknown }
type Fields<T, V> = { readonly [K in keyof T]?: V } & { readonly [path: `${string}.${string}`]: V }
type TypeName = 'null' | 'number' | 'string' | 'object' | 'array' | 'bool'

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
    /** Needs a text index, and must be at the top of the filter. */
    readonly $text?: { readonly $search: string }
  }

export interface Update<T> {
  readonly $set?: Partial<T> & DottedPaths
  readonly $setOnInsert?: Partial<T> & DottedPaths
  readonly $unset?: Fields<T, unknown>
  readonly $inc?: Fields<T, number>
  readonly $mul?: Fields<T, number>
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

export interface UpdateOptions {
  /** Inserts a document if none matches. */
  readonly upsert?: boolean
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
  /** The text search configuration of a text index. Default: 'english'. */
  readonly default_language?: string
}

export interface CollectionOptions {
  /** A JSON Schema for all writes. It replaces a different one after validating the documents; null removes it. */
  readonly schema?: Readonly<Record<string, unknown>> | null
}
