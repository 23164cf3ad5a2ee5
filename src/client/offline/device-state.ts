/**
 * The stored state of a device, which all its tabs change in transactions. Each query's rows are a value of their own.
 *
 *   mutation numbers   … through │ … decided │ … next
 *                      in a query's rows │ applied, and still replayed over them │ queued
 */
import { webIo } from '../../io/browser/web-io.ts'
import type { Acknowledgement, RefusalReason, SentMutation } from '../web/device-protocol.ts'
import type { Refusal } from '../web/protocol.ts'

/** Format: of `DeviceState`. */
export const stateFormat = 1
/** Limit: the applied mutations that are kept for a query whose rows cannot be refreshed. Then its rows are removed. */
const maxReplayed = 1000

const { clock, random } = webIo()
export const nowMs = (): number => Math.round(clock.wallMicros() / 1000)
export const randomId = (): string =>
  Array.from(random.bytes(12), (byte) => byte.toString(16).padStart(2, '0')).join('')

export interface QueuedMutation extends SentMutation {
  readonly number: number
  readonly queuedAt: number
  /** Its size in a request. */
  readonly bytes: number
  /** An encoded `RowPatch`, for a mutation that a collection has made. */
  readonly patch?: string
}

export interface StoredRefusal extends SentMutation {
  readonly reason: RefusalReason
}

export interface StoredQuery {
  /** Its `queryKey`. */
  readonly query: string
  /** A query that is removed and added again gets a new one, and so a new stream. */
  readonly id: string
  usedAt: number
  /** Its rows include the mutations up to this number, and no later one. */
  through: number
  /** Changes with its rows. Undefined while it has none. */
  stamp?: string
  digest?: string
  syncedAt?: number
  /** The term whose stream keeps it current. */
  liveIn?: string
  error?: Pick<Refusal, 'status' | 'message'>
}

export type Connection = 'connecting' | 'online' | 'offline' | 'unauthenticated'

export interface DeviceState {
  readonly format: number
  /** Identifies the data from its creation to the sign-out. Empty after that. */
  readonly login: string
  /** The server's record counts the mutations of this id. */
  device: string
  decided: number
  next: number
  queue: QueuedMutation[]
  refusals: StoredRefusal[]
  /** By the key of their rows. */
  queries: Record<string, StoredQuery>
  /** The tab that talks to the server. Empty if there is none. */
  leader: string
  /** Changes with each leader, and fences the writes of earlier ones. */
  term: string
  link: { readonly connection: Connection; readonly term: string; readonly error?: string }
  wasEvicted: boolean
}

/** The rows that a transaction writes, by key. Undefined deletes them. */
export type RowWrites = Map<string, readonly unknown[] | undefined>

export const emptyState = (login: string, wasEvicted = false): DeviceState => ({
  format: stateFormat,
  login,
  device: login,
  decided: 0,
  next: 1,
  queue: [],
  refusals: [],
  queries: {},
  leader: '',
  term: '',
  link: { connection: 'connecting', term: '' },
  wasEvicted,
})

export const undecided = ({ queue, decided }: DeviceState): QueuedMutation[] =>
  queue.filter(({ number }) => number > decided)

export function removeRows(state: DeviceState, key: string, writes: RowWrites): void {
  const stored = state.queries[key]
  stored.stamp = stored.digest = stored.syncedAt = stored.liveIn = undefined
  writes.set(key, undefined)
}

/** Moves the refused mutations out of the queue, which undoes their edits. */
export function acknowledge(state: DeviceState, { decided, refusals }: Acknowledgement): void {
  for (const { number, ...reason } of refusals) {
    const index = state.queue.findIndex((queued) => queued.number === number)
    if (index < 0) continue
    const [{ id, name, args }] = state.queue.splice(index, 1)
    state.refusals.push({ id, name, args, reason })
  }
  state.decided = Math.max(state.decided, decided)
}

/** Drops the mutations that all stored rows include. */
export function prune(state: DeviceState, writes: RowWrites): void {
  let included = state.decided
  for (const [key, stored] of Object.entries(state.queries)) {
    if (stored.error && stored.stamp && state.decided - stored.through > maxReplayed) removeRows(state, key, writes)
    if (stored.error && !stored.stamp) stored.through = state.decided
    included = Math.min(included, stored.through)
  }
  state.queue = state.queue.filter(({ number }) => number > included)
}

/** Starts again as a new device. The server may have applied any queued mutation, so none is sent again. */
export function renumber(state: DeviceState): void {
  const message = "the device's storage was restored from a copy, so this change may or may not have been saved"
  for (const { id, name, args } of undecided(state))
    state.refusals.push({ id, name, args, reason: { code: 'outcome_unknown', message } })
  Object.assign(state, { device: randomId(), decided: 0, next: 1, queue: [] })
  for (const stored of Object.values(state.queries)) stored.through = 0
}
