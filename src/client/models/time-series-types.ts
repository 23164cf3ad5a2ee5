/** The options and results of a time series. Point and bucket types follow from its columns. */

interface ColumnValues {
  float8: number
  float4: number
  /** A bigint beyond the safe integers. */
  int8: number | bigint
  int4: number
  int2: number
  bool: boolean
  text: string
  uuid: string
}

export type ColumnType = keyof ColumnValues
export const columnTypes: readonly ColumnType[] = ['float8', 'float4', 'int8', 'int4', 'int2', 'bool', 'text', 'uuid']

/** The columns other than the time. */
export type Columns = Readonly<Record<string, ColumnType>>

type ValueOf<C extends Columns, K extends keyof C> = ColumnValues[C[K]] | null
type NumericColumn<C extends Columns> = {
  [K in keyof C & string]: ColumnValues[C[K]] extends number | bigint ? K : never
}[keyof C & string]

export interface TimeSeriesOptions<C extends Columns, T extends string = 'time'> {
  readonly columns: C
  /** Default: 'time'. */
  readonly timeColumn?: T
  /** With the time, these columns are the primary key. Default: no key, so points may repeat. */
  readonly key?: readonly (keyof C & string)[]
  /** An interval such as '30 days'. Default: points are kept. */
  readonly retention?: string
  /** Default: '1 day'. */
  readonly chunkInterval?: string
}

export type Point<C extends Columns, T extends string = 'time'> = Record<T, Date> & {
  -readonly [K in keyof C]: ValueOf<C, K>
}

/** A missing column is NULL. A time given as text keeps its microseconds. */
export type NewPoint<C extends Columns, T extends string = 'time'> = Readonly<Record<T, Date | string>> & {
  readonly [K in keyof C]?: ValueOf<C, K>
}

export interface PointFilter<C extends Columns> {
  /** Inclusive. */
  readonly from?: Date | string
  /** Exclusive. */
  readonly to?: Date | string
  /** Each column equals the value, or one of those in the array. */
  readonly where?: { readonly [K in keyof C]?: ValueOf<C, K> | readonly ColumnValues[C[K]][] }
}

export interface RangeQuery<C extends Columns> extends PointFilter<C> {
  readonly reverse?: boolean
  readonly limit?: number
}

export type Aggregate<C extends Columns> =
  | 'count'
  | readonly ['sum' | 'avg' | 'stddev', NumericColumn<C>]
  | readonly ['count' | 'min' | 'max' | 'first' | 'last', keyof C & string]

/** By the name of the result column. */
export type Aggregates<C extends Columns> = Readonly<Record<string, Aggregate<C>>>

export interface Bucketing<C extends Columns, B extends keyof C, A extends Aggregates<C>> {
  /** The width of a bucket, such as '5 minutes'. */
  readonly every: string
  /** The zone in which days and months begin: a name, or an offset such as '+05:30' for India. Default: UTC. */
  readonly timeZone?: string
  readonly by?: readonly B[]
  readonly select: A
}

export interface BucketQuery<C extends Columns, B extends keyof C, A extends Aggregates<C>>
  extends Bucketing<C, B, A>,
    PointFilter<C> {
  /** Adds the buckets without points: with NULL, the last value carried forward, or linear interpolation. */
  readonly fill?: 'null' | 'locf' | 'interpolate'
}

export interface DownsampleOptions<C extends Columns, B extends keyof C> extends Bucketing<C, B, Aggregates<C>> {
  readonly retention?: string
  /** Default: '5 seconds'. */
  readonly refreshInterval?: string
}

export type Bucket<C extends Columns, T extends string, B extends keyof C, A extends Aggregates<C>> = Record<
  T,
  Date
> & {
  [K in B]: ValueOf<C, K>
} & {
  -readonly [K in keyof A]: A[K] extends readonly ['min' | 'max' | 'first' | 'last', infer Of extends keyof C]
    ? ValueOf<C, Of>
    : A[K] extends readonly ['sum', infer Of extends keyof C]
      ? ValueOf<C, Of>
      : number | null
}

export interface Chunk {
  readonly start: Date
  readonly end: Date
  /** An estimate of its stored size. */
  readonly bytes: number
}
