/**
 * A SQL type: how its values are written, read, compared and stored.
 *
 * Values in memory, by type; SQL's NULL is `null` everywhere and never reaches the methods below:
 *
 *   bool                          boolean
 *   int2 int4 oid reg* xid cid    number (integer)
 *   int8                          number when it is a safe integer, else bigint (canonical: never a bigint that fits)
 *   float4 float8                 number
 *   numeric                       Numeric (numeric.ts), exact, with its scale
 *   text varchar bpchar name "char" unknown json cstring   string
 *   bytea                         Uint8Array
 *   date                          number: days since 2000-01-01, ±Infinity
 *   time                          number: microseconds since midnight
 *   timestamp timestamptz         number, or bigint outside ±2^53: microseconds since 2000-01-01 (UTC), ±Infinity
 *   timetz                        TimeTz { micros, zone (seconds west of UTC, as PostgreSQL) }
 *   interval                      Interval { months, days, micros }
 *   uuid                          string, 36 characters, lower case
 *   jsonb                         Jsonb (jsonb.ts)
 *   enums                         string: the label
 *   tsvector tsquery              TsVector (tsvector.ts), TsQuery (tsquery.ts)
 *   vector halfvec (pgvector)     Float32Array
 *   money                         cents, as int8
 *   point box                     Box (spatial/geometry.ts)
 *   geometry geography            Geometry (spatial/geometry.ts)
 *   hstore                        Hstore { keys, values }
 *   arrays                        SqlArray { elementOid, dimensions, lowerBounds, items (flat) }
 *   composite, record             SqlRecord { types, values }
 *   void                          ''
 */
import type { CallLimits, ErrorCode } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import { type DateStyle, isoStyle } from './datetime/date-styles.ts'

export type Value = any

/** Session settings that input and output of types depend on. */
export interface TypeContext {
  /** The locale settings whose formats are unknown (format-locale.ts). */
  otherLocales?: Readonly<Record<string, string | undefined>> | undefined
  /** The text of a row may lack the fields that its type has gained since. */
  readonly padsRows?: boolean
  /** As SET TimeZone: an IANA name or an offset such as '+02:00'. */
  timeZone: string
  /** How dates are written. */
  dates: DateStyle
  /** The order of fields that could be either when they are read. */
  dateOrder: 'MDY' | 'DMY' | 'YMD'
  intervalStyle: 'postgres' | 'postgres_verbose' | 'sql_standard' | 'iso_8601'
  extraFloatDigits: number
  byteaOutput: 'hex' | 'escape'
  quotesAllIdentifiers?: boolean
  /** default_text_search_config; undefined: pg_catalog.english. */
  textSearchConfig?: string
  /** pg_trgm.similarity_threshold, word_similarity_threshold, strict_word_similarity_threshold; undefined: the usual ones. */
  trigramThresholds?: { readonly similarity: number; readonly word: number; readonly strict: number }
  /** Tells the client something that is no error. */
  notice?(message: string, fields?: { readonly code?: ErrorCode; readonly detail?: string }): void
  /** Raises check_violation or not_null_violation for a value that a domain does not take; absent: it was asked before. */
  checkDomain?(domain: number, value: Value): void
  /** Transaction start, microseconds since 2000-01-01 UTC: now(), 'today', …; 0 between transactions. */
  transactionMicros: number
  /** Statement start, likewise. */
  statementMicros: number
  /** `statementMicros`, or in a replay that of the original statement. */
  statementTimestamp?(): number
  /** The clock at the call, likewise: clock_timestamp(). */
  clockMicros(): number
  /** Call it when a value depends on the present time without a call of a clock function, as the input 'now' does. */
  noteClockRead?(): void
  /** Uniform in [0, 1): random(). */
  random(): number
  /** Cryptographically fit bytes in the real node: gen_random_uuid(). */
  randomBytes(length: number): Uint8Array
  /** Absent outside a session. */
  readonly limits?: CallLimits
  /** Names of catalog objects for regclass and the like; see names.ts. */
  names: CatalogNames
  /** Type lookup for arrays, records, enums and casts at run time. */
  types: TypeLookup
}

/** What the reg* types ask of the catalog. `lookup` raises undefined_table and the like; `display` quotes and qualifies. */
export interface CatalogNames {
  /** @param mayMiss allows it to return 0 instead of building the error for an unknown name */
  lookup(kind: RegKind, text: string, mayMiss?: boolean): number
  /** @param context given for a value's output, which follows its settings */
  display(kind: RegKind, oid: number, context?: TypeContext): string
  searchObjects?(): SearchObjects
  /** Whether the database's locale makes the small letter of I a dotless one, one letter at a time. */
  isTurkic?(): boolean
  /** Returns the names as every session sees them, whatever its search path and privileges. */
  portable?(): CatalogNames
}

export interface SearchConfiguration {
  /** By ascending token type: the dictionaries in the order in which they are consulted. */
  readonly mappings: readonly { readonly token: number; readonly dictionaries: readonly number[] }[]
}

export interface SearchDictionary {
  readonly template: number
  readonly parameters: readonly (readonly [name: string, value: string])[]
}

/** An immutable snapshot of the users' text search objects. */
export interface SearchObjects {
  searchConfiguration(oid: number): SearchConfiguration | undefined
  searchDictionary(oid: number): SearchDictionary | undefined
}
export type RegKind =
  | 'regclass'
  | 'regtype'
  | 'regproc'
  | 'regprocedure'
  | 'regnamespace'
  | 'regrole'
  | 'regoper'
  | 'regoperator'
  | 'regcollation'
  | 'regconfig'
  | 'regdictionary'

export interface TypeLookup {
  /** Raises undefined_object for an unknown oid. A nondeterministic collation gives the type its equality. */
  type(oid: number, collation?: number): Type
}

/**
 * How a row tuple stores a column: a fixed slot, or bytes in the variable part (written by `encode`).
 *
 *   bool i16 i32 f32 f64   the value as it is
 *   i64                    a safe number or a bigint
 *   u32                    an unsigned number (oid, xid): the bits of an i32, read with >>> 0
 *   date                   4 bytes of days; ±Infinity are 7fffffff and 80000000 hexadecimal
 *   timestamp              8 bytes of microseconds, number or bigint; ±Infinity are the ends of the 64-bit range
 */
export type StorageKind = 'bool' | 'i16' | 'i32' | 'i64' | 'u32' | 'f32' | 'f64' | 'date' | 'timestamp' | 'bytes'

/** The columns of pg_type that a Type carries. */
export interface TypeFacts {
  readonly oid: number
  /** pg_type.typname. */
  readonly name: string
  /** pg_type.typlen, typtype, typcategory, typispreferred, typdelim, typelem, typarray, typrelid, typbasetype. */
  readonly length: number
  readonly kind: 'b' | 'c' | 'd' | 'e' | 'p' | 'r' | 'm'
  readonly category: string
  readonly preferred: boolean
  readonly delimiter: string
  readonly element: number
  readonly array: number
  readonly relation: number
  readonly base: number
}

export interface Type extends TypeFacts {
  readonly storage: StorageKind

  /** The input function: text form to value. Raises invalid_text_representation and the like. `typmod` -1 when none. */
  parse(text: string, typmod: number, context: TypeContext): Value
  /** The output function. */
  format(value: Value, context: TypeContext): string
  /** Appends the text form; the same bytes as `format` in UTF-8, without a string where that is quicker. */
  writeText(value: Value, out: ByteWriter, context: TypeContext): void
  /**
   * The binary send format, which row format 1 also stores for kind 'bytes'. No length prefix.
   * @param forClient whether a client reads the bytes. It gets an enum's present label in place of the stored text.
   */
  encode(value: Value, out: ByteWriter, forClient?: boolean): void
  /** The form in row format 2 and in temporary files. `decode` reads both. */
  store(value: Value, out: ByteWriter): void
  /**
   * The binary receive format. Raises invalid_binary_representation.
   * @param client given when the bytes are a client's, not what `encode` wrote: they are checked as `parse` checks text.
   */
  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): Value
  /** Applies a type modifier to a value that has none: varchar(n), numeric(p,s), timestamp(p); `explicit` casts truncate. */
  coerce(value: Value, typmod: number, explicit: boolean): Value

  /** Whether the type has a default btree order (json has not). */
  readonly ordered: boolean
  /** Whether values can be compared for equality (hash or btree). */
  readonly hashable: boolean
  /** The default btree order. Total: NaN is greatest, -0 equals 0. Text compares by code point (collation "C"). */
  compare(a: Value, b: Value): number
  /**
   * A string or number (or boolean, bigint) that two values share exactly when they are equal. It is never NaN, so `===` compares it.
   * A value that is an integer of 32 bits in JavaScript is its own key: who reads many need not ask.
   */
  key(value: Value): string | number | boolean | bigint
  /** Appends an order-preserving encoding that is self-delimiting: byte order is `compare` order. */
  encodeKey(value: Value, out: ByteWriter): void
  /** The end position after the key encoding that starts at `start`. */
  skipKey(bytes: Uint8Array, start: number): number
  /** Under a nondeterministic collation only: returns the spelling that equal values share, of which keys are made. */
  readonly fold?: (value: Value) => Value
}

/** The settings in which values are written as text and read again. */
export function plainContext(types: TypeContext): TypeContext {
  return {
    ...types,
    checkDomain: undefined,
    otherLocales: undefined,
    timeZone: 'UTC',
    dates: isoStyle,
    dateOrder: 'YMD',
    intervalStyle: 'postgres',
    extraFloatDigits: 3,
    byteaOutput: 'hex',
    quotesAllIdentifiers: false,
  }
}

/** Like `plainContext`, for text that other sessions and databases read. */
export function portableContext(types: TypeContext): TypeContext {
  const portable = (): CatalogNames => types.names.portable?.() ?? types.names
  const lookup = (kind: RegKind, text: string): number => {
    try {
      return portable().lookup(kind, text)
    } catch {
      // Releases up to 0.2.0 wrote names by the writer's search path.
      return types.names.lookup(kind, text)
    }
  }
  return { ...plainContext(types), names: { lookup, display: (kind, oid) => portable().display(kind, oid) } }
}
