/**
 * A plan fragment: the part of a query that one node runs, as JSON. It holds a bound query, which the node plans for itself,
 * and says which rows of its tables are that node's share. docs/formats/fragments.md describes the messages.
 */
import type { Span } from '../../../storage/index.ts'

export interface Fragment {
  /** A program (plan/program.ts) whose body is the query. */
  readonly program: string
  /** The snapshot. The gateway has made sure that no version is uncertain. With 0, a whole query takes its own. */
  readonly at: number
  /** It is the query's only fragment, and ends with its last pull. */
  readonly isWhole?: boolean
  /** Of the gateway's transaction and statement, for conditions on expiry. */
  readonly micros: readonly [transaction: number, statement: number]
  readonly settings: Readonly<Record<string, string>>
  /** The gateway's row counts. */
  readonly rows: readonly (readonly [table: number, count: number])[]
  /** Aggregates return their states as text. */
  readonly partial: boolean
  /** The node has replicas of all that the fragment reads. */
  readonly readsLocally: boolean
  readonly inputs: readonly FragmentInput[]
  /** Above 0, the last column is a key whose hash picks one of so many output streams. */
  readonly buckets: number
  readonly analyze: 'no' | 'rows' | 'timing'
}

/** Replaces the rows of a table entry, which is given by its position in `tableEntries`. */
export type FragmentInput = { readonly entry: number; readonly fraction: number } & (SliceInput | ShuffleInput)

export interface SliceInput {
  readonly kind: 'slice'
  /** Sorted and disjoint. Keys are in base64. */
  readonly spans: readonly (readonly [start: string, end: string])[]
  /** False if the join excludes all other rows anyway, so that an index may be used without regard to the spans. */
  readonly required: boolean
}

export interface ShuffleInput {
  readonly kind: 'shuffle'
  /** Attribute numbers, in the order in which they arrive. */
  readonly columns: readonly number[]
  readonly sources: readonly StreamAddress[]
  /** Read to its end before the plan starts. Consumers thus read their two inputs in one order, and cannot deadlock. */
  readonly first: boolean
}

export interface StreamAddress {
  readonly node: number
  readonly fragment: string
  readonly bucket: number
}

/** What a finished fragment reports for EXPLAIN ANALYZE. */
export interface FragmentSummary {
  readonly rows: number
  readonly bytes: number
  readonly micros: number
  readonly plan: readonly string[]
}

export function spanText({ start, end }: Span): [string, string] {
  return [Buffer.from(start).toString('base64'), Buffer.from(end!).toString('base64')]
}

export function spanOfText([start, end]: readonly [string, string]): Span {
  return { start: Buffer.from(start, 'base64'), end: Buffer.from(end, 'base64') }
}
