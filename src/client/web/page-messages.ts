/** The messages between a page's client and the stream that serves it, which may be in another tab. */
import { encode, type Refusal } from './protocol.ts'

export interface LiveState<Row> {
  /** An unchanged row is the same object as before. Empty after an error. */
  readonly rows: readonly Row[]
  /** 'loading' until the first result arrives, and 'offline' while the rows may be out of date. */
  readonly status: 'loading' | 'live' | 'offline' | 'error'
  readonly error?: Pick<Refusal, 'status' | 'message'>
}

export interface Want {
  /** A new id asks for the query afresh. */
  readonly id: number
  /** Its `queryKey`. */
  readonly query: string
  /** The page's rows, which the handler then need not send. */
  readonly state: LiveState<unknown>
  readonly digest: string | undefined
}

export interface Demand {
  readonly wants: readonly Want[]
  /** Counts the page's calls of `visible`. */
  readonly ticket: number
}

/** Without a state, the query is offline and keeps the page's rows. */
export interface Update {
  readonly id: number
  readonly state?: LiveState<unknown>
  readonly digest?: string | undefined
}

export interface Report {
  /** To be shown together. */
  readonly updates: readonly Update[]
  /** The results cover every commit that preceded this demand. 0 confirms none. */
  readonly ticket: number
}

export type Page = (report: Report) => void

/** A new stream or another tab sends copies. Replaces each by an equal known object, and the whole list if nothing has changed. */
export function withKnownRows(rows: readonly unknown[], known: readonly unknown[]): readonly unknown[] {
  const added = new Set(rows)
  const byText = new Map(known.filter((row) => !added.delete(row)).map((row) => [encode(row), row]))
  const kept = rows.map((row) => {
    const text = added.has(row) ? encode(row) : ''
    const twin = byText.get(text)
    return byText.delete(text) ? twin : row
  })
  return kept.length === known.length && kept.every((row, i) => row === known[i]) ? known : kept
}
