/**
 * The commit record of a key-value store, and its visibility rule. States are immutable: a cursor keeps the one that it
 * began with, which gives it a snapshot without any help from the backend.
 *
 * Each flush and each ingested table is a generation. It is written in many small transactions and becomes visible in one.
 */
import type { Timestamp } from '../../base/index.ts'
import type { Span } from '../engine.ts'
import { inSpan } from '../key-order.ts'

/** A range tombstone. It hides the generations that were committed before it, until they are purged. */
export interface Tombstone extends Span {
  readonly below: number
  readonly except: readonly number[]
}

export interface StoreState {
  /** The last log index of each stream whose effects are committed. */
  readonly positions: ReadonlyMap<number, number>
  /** Greater than every generation in the store. */
  readonly nextGeneration: number
  /** Generations that are in flight or aborted, with the storage ids that they wrote to. */
  readonly uncommitted: ReadonlyMap<number, readonly number[]>
  readonly tombstones: readonly Tombstone[]
  readonly newest: Timestamp
  readonly collected: Timestamp
}

export const emptyState: StoreState = {
  positions: new Map(),
  nextGeneration: 1,
  uncommitted: new Map(),
  tombstones: [],
  newest: 0,
  collected: 0,
}

export function isVisible(state: StoreState, key: Uint8Array, generation: number): boolean {
  if (generation >= state.nextGeneration || state.uncommitted.has(generation)) return false
  for (const tombstone of state.tombstones) if (hides(tombstone, key, generation)) return false
  return true
}

export function hides(tombstone: Tombstone, key: Uint8Array, generation: number): boolean {
  return generation < tombstone.below && inSpan(tombstone, key) && !tombstone.except.includes(generation)
}

export function withTombstones(state: StoreState, spans: readonly Span[]): StoreState {
  const except = [...state.uncommitted.keys()]
  const added = spans.map(({ start, end }) => {
    return { start: Uint8Array.from(start), end: end && Uint8Array.from(end), below: state.nextGeneration, except }
  })
  return { ...state, tombstones: [...state.tombstones, ...added] }
}

export function withoutUncommitted(state: StoreState, generations: readonly number[]): StoreState {
  return { ...state, uncommitted: new Map([...state.uncommitted].filter(([one]) => !generations.includes(one))) }
}

export function encodeState(state: StoreState): Uint8Array {
  const hex = (key: Uint8Array) => Buffer.from(key).toString('hex')
  const tombstones = state.tombstones.map((one) => ({ ...one, start: hex(one.start), end: one.end && hex(one.end) }))
  const { positions, uncommitted } = state
  return Buffer.from(JSON.stringify({ ...state, positions: [...positions], uncommitted: [...uncommitted], tombstones }))
}

export function decodeState(bytes: Uint8Array): StoreState {
  const state = JSON.parse(Buffer.from(bytes).toString(), (name, value) =>
    name === 'start' || name === 'end' ? Buffer.from(value, 'hex') : value,
  )
  return { ...state, positions: new Map(state.positions), uncommitted: new Map(state.uncommitted) }
}
