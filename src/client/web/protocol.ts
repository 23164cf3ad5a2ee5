/**
 * The protocol between a live handler and its browsers: a POST lists the queries, and server-sent events answer it. To
 * change the list a browser posts again, so any server process can take any request (docs/formats/live-stream.md).
 */
import { dateOfMillis } from '../../io/node/date.ts'
import type { Edit } from '../live/edits.ts'

/** Format: a handler refuses requests of earlier versions. */
export const version = 2
export const heartbeatMs = 10_000
export const invalidArguments = 'invalid arguments'

export interface QueryRequest {
  readonly name: string
  readonly args?: unknown
  /** Identifies the rows that the browser already has. */
  readonly digest?: string
  /** Of an offline device's rows. */
  readonly sketch?: Uint8Array
}

export interface StreamRequest {
  readonly version: number
  /** A stream replaces the user's earlier one with this id. */
  readonly client: string
  readonly queries: readonly QueryRequest[]
}

export interface Refusal {
  /** As in HTTP. */
  readonly status: number
  readonly message: string
  /** The index of the query at fault, if it is only one. */
  readonly query?: number
}

/** Without `rows`, the browser's rows are unchanged. With `more`, the event is shown together with the next one. */
export type StreamEvent = { readonly more?: true } & (
  | { readonly query: number; readonly digest: string; readonly rows?: readonly Edit<object>[]; readonly stale?: true }
  | { readonly error: Refusal }
)

/** A query's rows for server rendering. It holds only strings, so it survives any framework's serialization. */
export interface LiveSnapshot<Row = unknown> {
  readonly user: string
  /** The encoded name and arguments. */
  readonly query: string
  readonly data: string
  readonly digest: string
  /** Carries the type only. */
  readonly row?: Row
}

/** The argument and row types of a handler's queries, by name. */
export type QueryTypes = Record<string, { readonly args: unknown; readonly row: unknown }>

/** Arguments may be omitted where the query takes none. */
export type WithArgs<Args, Rest extends unknown[] = []> = undefined extends Args
  ? [args?: Args, ...Rest]
  : [args: Args, ...Rest]

/** JSON in which a string that begins with $ and a letter stands for a value that JSON lacks. */
export function encode(root: unknown): string {
  return JSON.stringify(root, function (this: Record<string, unknown>, key, value: unknown) {
    const original = this[key]
    if (original instanceof Date) return `$d${original.getTime()}`
    if (original instanceof Uint8Array) return `$x${btoa(Array.from(original, (b) => String.fromCharCode(b)).join(''))}`
    if (typeof original === 'bigint') return `$b${original}`
    if (typeof value === 'number' && !Number.isFinite(value)) return `$n${value}`
    return typeof value === 'string' && value[0] === '$' ? `$s${value}` : value
  })
}

const decoders: Record<string, (text: string) => unknown> = {
  d: (text) => dateOfMillis(Number(text)),
  x: (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0)),
  b: BigInt,
  n: Number,
  s: String,
}

export function decode<T>(text: string): T {
  return JSON.parse(text, (_, value: unknown) =>
    typeof value === 'string' && value[0] === '$' ? decoders[value[1]](value.slice(2)) : value,
  )
}

/** Equal for equal arguments, whatever the order of their keys. */
export function queryKey(name: string, args: unknown): string {
  const sorted = (_: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value
  return JSON.stringify(JSON.parse(encode({ name, args }), sorted))
}
