/** The keys and values of broker topics in the transactional store (docs/formats/topics.md). */
import { storageIds } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'

export interface TopicState {
  /** Distinguishes a topic from an earlier one of the same name. */
  readonly id: number
  readonly retentionMs: number
  readonly retentionBytes: number
  /** The topic holds every offset from `first` up to, but excluding, `next`. */
  first: number
  next: number
  /** The total `storedSize` of the retained messages. */
  bytes: number
}

export interface IndexEntry {
  readonly appendedMs: number
  readonly length: number
}

const stateKind = 0
/** Index entries let retention and reads pick a range of offsets without loading messages. */
export const indexKind = 1
export const messageKind = 2

/** Includes an allowance for keys, so that the size cap also bounds empty messages. */
export const storedSize = (length: number) => length + 64

const prefix = (kind: number) => Uint8Array.of(0, 0, 0, storageIds.topics, kind)

export const allStates: Span = { start: prefix(stateKind), end: prefix(stateKind + 1) }

export const stateKey = (name: string) => Buffer.concat([prefix(stateKind), Buffer.from(name)])
export const nameOfStateKey = (key: Uint8Array) => Buffer.from(key.subarray(5)).toString()

export function offsetKey(kind: number, name: string, offset: number): Uint8Array {
  const key = Buffer.concat([prefix(kind), Buffer.from(name), new Uint8Array(9)])
  key.writeBigUInt64BE(BigInt(offset), key.length - 8)
  return key
}

export function offsetSpan(kind: number, name: string, from: number, to: number): Span {
  return { start: offsetKey(kind, name, from), end: offsetKey(kind, name, to) }
}

export function encodeIndexEntry({ appendedMs, length }: IndexEntry): Uint8Array {
  const value = Buffer.alloc(12)
  value.writeDoubleBE(appendedMs)
  value.writeUInt32BE(length, 8)
  return value
}

export function decodeIndexEntry(value: Uint8Array): IndexEntry {
  const view = new DataView(value.buffer, value.byteOffset)
  return { appendedMs: view.getFloat64(0), length: view.getUint32(8) }
}
