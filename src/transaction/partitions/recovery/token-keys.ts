/**
 * The keys of commit tokens in a cluster. Each is addressed by a key of its Raft partition, so it follows splits and merges.
 *
 *   u32 0 │ u8 4 │ escaped address, 0 0 │ u8 kind │ 16 bytes series
 */
import { nodeLocalSpaces } from '../../../base/index.ts'
import { addressedKey } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'

export const recordKind = 0
export const fenceKind = 1
/** Format: a role and its series. */
export const seriesKeyBytes = 16
const prefixBytes = 5
const prefix = String.fromCharCode(0, 0, 0, 0, nodeLocalSpaces.tokens)

/** The record that a commit writes beside its rows. */
export interface TokenRecord {
  readonly series: Uint8Array
  /** Begins with the wall time of the write, as i64 milliseconds. So does a fence's value. */
  readonly value: Uint8Array
  readonly home: TokenHome
}

/** The record's address is in this range, and in the Raft partition of `key`. */
export interface TokenHome extends Pick<Span, 'start'> {
  readonly key: Uint8Array
}

export function tokenKey(address: Uint8Array, kind: number, series: Uint8Array = new Uint8Array(0)): Uint8Array {
  const suffix = new Uint8Array(1 + series.length)
  suffix[0] = kind
  suffix.set(series, 1)
  return addressedKey(address, suffix, nodeLocalSpaces.tokens)
}

export function isTokenText(text: string): boolean {
  return text.startsWith(prefix)
}

/** Returns the key that decides which Raft partition stores `key`: a token key's address, or else the key itself. */
export function addressOf(key: Uint8Array): Uint8Array {
  if (key[4] !== nodeLocalSpaces.tokens || (key[0] | key[1] | key[2] | key[3]) !== 0) return key
  const address: number[] = []
  for (let at = prefixBytes; key[at] !== 0 || key[at + 1] !== 0; at += key[at] === 0 ? 2 : 1) address.push(key[at])
  return Uint8Array.from(address)
}
