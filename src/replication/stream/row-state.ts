/**
 * The replicated state of a row: a multi-value register with a dotted version vector (Preguiça et al., 2010).
 * Merging is commutative, associative and idempotent, so peers converge in any order of delivery.
 */
import type { Timestamp } from '../../base/index.ts'
import { dominates, emptyVector, entryOf, join, type Vector, withEntry } from './version-vector.ts'

/** Values in text form, by column name. Rows with the same columns usually share the array. */
export interface Row {
  readonly columns: readonly string[]
  readonly texts: readonly (string | null)[]
}

/** One write of a row, identified by its origin and commit timestamp. */
export interface Version {
  readonly origin: number
  readonly timestamp: Timestamp
  /** A lower bound on the version's rank, so that it outranks the siblings that it was written beside. */
  readonly minRank: Timestamp
  readonly deleted: boolean
  /** It came from a dump or deletes an expired row, and yields to any concurrent write. */
  readonly restored: boolean
  /** A tombstone has the key columns. Storage omits the columns that the table itself holds. */
  readonly row: Row | undefined
}

export interface RowState {
  /** Covers the siblings and every version that they supersede. */
  readonly vector: Vector
  /** The versions that no other supersedes, lowest rank first. Several of them are concurrent. */
  readonly siblings: readonly Version[]
}

export const absentRow: RowState = { vector: emptyVector, siblings: [] }

export function sameVersion(a: Version, b: Version | undefined): boolean {
  return a.origin === b?.origin && a.timestamp === b.timestamp
}

export function sameState(a: RowState, b: RowState): boolean {
  return (
    a.siblings.length === b.siblings.length &&
    a.siblings.every((version, i) => sameVersion(version, b.siblings[i])) &&
    dominates(a.vector, b.vector) &&
    dominates(b.vector, a.vector)
  )
}

export function rankOf(version: Version): Timestamp {
  return Math.max(version.timestamp, version.minRank)
}

/**
 * Keeps each version unless the other side has seen it and dropped it. A side's floor covers versions that it has seen
 * in all rows, including the tombstones that it has purged.
 */
export function mergeStates(local: RowState, localFloor: Vector, remote: RowState, remoteFloor: Vector): RowState {
  const vector = join(local.vector, remote.vector)
  const siblings: Version[] = []
  for (const version of local.siblings)
    if (has(remote, version) || !hasSeen(remote, remoteFloor, version)) siblings.push(version)
  for (const version of remote.siblings)
    if (!has(local, version) && !hasSeen(local, localFloor, version)) siblings.push(version)
  if (siblings.length < 2) return { vector, siblings }
  siblings.sort((a, b) => rankOf(a) - rankOf(b) || a.origin - b.origin)
  const written = siblings.filter((version) => !version.restored)
  return { vector, siblings: written.length > 0 ? written : siblings.slice(-1) }
}

function has(state: RowState, version: Version): boolean {
  for (const sibling of state.siblings) if (sameVersion(version, sibling)) return true
  return false
}

function hasSeen(state: RowState, floor: Vector, { origin, timestamp }: Version): boolean {
  return timestamp <= entryOf(state.vector, origin) || timestamp <= entryOf(floor, origin)
}

/** Returns the version that the table shows, or undefined if the row counts as deleted. */
export function visibleVersion({ siblings }: RowState, deletesCanWin: boolean): Version | undefined {
  for (let i = siblings.length - 1; i >= 0; i--) {
    if (!siblings[i].deleted) return siblings[i]
    if (deletesCanWin) break
  }
  return undefined
}

export function isConflict({ siblings }: RowState): boolean {
  return siblings.length > 1 && siblings.some((version) => !version.deleted)
}

/** Returns the state after a write that supersedes all siblings except `kept`, and ranks above `outranked` whatever the clocks say. */
export function afterWrite(
  state: RowState,
  write: Omit<Version, 'minRank'>,
  kept: readonly Version[],
  outranked: readonly Version[] = kept,
): RowState {
  const { origin, timestamp, deleted, restored, row } = write
  const minRank = outranked.length === 0 ? 0 : Math.max(...outranked.map(rankOf)) + 1
  return {
    vector: state.vector.length === 0 ? [origin, timestamp] : withEntry(state.vector, origin, timestamp),
    siblings: [...kept, { origin, timestamp, minRank, deleted, restored, row }],
  }
}
