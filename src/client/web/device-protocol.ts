/**
 * The additions to the live stream's protocol for offline devices (docs/formats/live-stream.md). One request carries the
 * device's queued mutations and its queries. The handler decides the mutations first, so the results include exactly those.
 */
import type { Edit } from '../live/edits.ts'
import type { StreamEvent } from './protocol.ts'

/** Body parsers leave this type alone, and a handler without device support rejects it. */
export const deviceType = 'application/vnd.lattice.device+json'
/** Limit: the body of a device's request. */
export const maxDeviceBodyBytes = 1024 * 1024
/** Limit: the mutations of one request. */
export const maxBatchMutations = 100

export interface SentMutation {
  /** Random. It tells a repeated mutation from another one with the same number. */
  readonly id: string
  readonly name: string
  /** The encoded array of its zero or one arguments. */
  readonly args: string
}

export interface DeviceReport {
  readonly id: string
  /** The user for whom the mutations were queued. */
  readonly user: string
  /** The device has stored the outcomes of the mutations up to this number. */
  readonly acknowledged: number
  /** Numbered from `acknowledged + 1`. */
  readonly mutations: readonly SentMutation[]
  /** The length of its whole queue, and the age of the oldest entry. */
  readonly queued: number
  readonly waitedMs: number
  /** Of the hashes in its sketches. */
  readonly seed: number
}

export interface RefusalReason {
  readonly code:
    | 'rejected'
    | 'permission_denied'
    | 'constraint_violation'
    | 'no_row_changed'
    | 'invalid_arguments'
    | 'unknown_mutation'
    | 'failed'
    | 'outcome_unknown'
  readonly message: string
  readonly sqlstate?: string
  readonly constraint?: string
}

export interface Acknowledgement {
  /** Every mutation up to this number is applied or refused. */
  readonly decided: number
  readonly refusals: readonly (RefusalReason & { readonly number: number })[]
}

export type DeviceEvent =
  | StreamEvent
  /** The first event of a response. */
  | { readonly device: Acknowledgement }
  /** A query's first result. A run is `[edge, count]`, and begins with the first row of that edge (row-sketch.ts). */
  | {
      readonly query: number
      readonly digest: string
      readonly resumed: readonly Edit<object>[]
      readonly stale?: true
    }
  /** The sketch was too small. Ends the query. */
  | { readonly query: number; readonly cells: number }

/** The argument types of a handler's mutations, by name. */
export type MutationTypes = Record<string, unknown>

/** For a device whose numbers contradict its record, as after its storage was restored from a copy. */
export const diverged = { status: 409, message: "the device's storage is older than the server's record of it" }
