/** The operations of a run, as the workload records them and the checkers read them. */
import type { Consistency } from '../../../src/replication/quorum/index.ts'
import type { Status } from '../history.ts'

export interface Call {
  /** Unique, and also the value that a write stores. */
  readonly id: number
  readonly level: Consistency
  readonly text: string
  readonly node: number
  readonly startMicros: number
  /** When the response or the error arrived, or the gateway died. */
  endMicros: number
  status: Status
}

export interface Key {
  readonly p: number
  readonly c: number
}

/** INSERT sets `a` and `b` to its id, and UPDATE only `b`. */
export interface Row extends Key {
  readonly a: number
  readonly b: number
}

/** Covers the rows of partition `p` from `low` to `high`. */
export interface Write {
  readonly call: Call
  readonly kind: 'insert' | 'update' | 'delete'
  readonly p: number
  readonly low: number
  readonly high: number
}

export interface Query {
  /** The keys that it covers, in the order of the result if there is a limit. */
  readonly keys: readonly Key[]
  readonly filter?: (row: Row) => boolean
  readonly limit?: number
}

export interface Read extends Query {
  readonly call: Call
  readonly rows: readonly Row[]
}

/** An increment by `n`, or a read that returned `n`. */
export interface CounterCall {
  readonly call: Call
  readonly counter: number
  readonly n: number | undefined
}

export class History {
  readonly writes: Write[] = []
  readonly reads: Read[] = []
  readonly increments: CounterCall[] = []
  readonly counterReads: CounterCall[] = []
  /** Each inserts its id into a consensus table and a quorum table, and increments a counter. */
  readonly mixed: Call[] = []
  /** When a node was lost for good, with the writes that only it had. */
  lossMicros = Number.NEGATIVE_INFINITY
  /** From this time on the replicas have converged, so a read at any level must see every write. */
  convergedMicros = Number.POSITIVE_INFINITY
}
