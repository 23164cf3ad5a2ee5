/**
 * The messages of a peer's log. Each names its predecessor, so a receiver detects duplicates, gaps and forks.
 *
 * A message holds all commits in (previous, timestamp], or one part of a large commit.
 */
import type { Timestamp } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import type { Vector } from './version-vector.ts'

export interface LogMessage {
  readonly previous: Timestamp
  readonly timestamp: Timestamp
  readonly part: number
  /** Further parts follow. */
  readonly more: boolean
  /** The origin had seen these versions before it made the message's writes. */
  readonly floor: Vector
  readonly sections: Uint8Array
}

/** A place in a log: all commits up to `timestamp`, and the first `parts` parts of the commit at `next`. */
export interface Position {
  readonly timestamp: Timestamp
  readonly next: Timestamp
  readonly parts: number
}

export const positionAt = (timestamp: Timestamp): Position => ({ timestamp, next: 0, parts: 0 })

export function positionAfter({ previous, timestamp, part, more }: Omit<LogMessage, 'sections'>): Position {
  return more ? { timestamp: previous, next: timestamp, parts: part + 1 } : positionAt(timestamp)
}

export function isBefore(a: Position, b: Position): boolean {
  return a.timestamp < b.timestamp || (a.timestamp === b.timestamp && a.parts < b.parts)
}

/** `fork`: the message skips commits that the receiver has, because its origin was restored from a backup. */
export type Arrival = 'next' | 'duplicate' | 'gap' | 'fork'

export function classify(at: Position, { previous, timestamp, part }: LogMessage): Arrival {
  if (timestamp <= at.timestamp) return 'duplicate'
  if (previous > at.timestamp) return 'gap'
  if (timestamp === at.next) return part === at.parts ? 'next' : part < at.parts ? 'duplicate' : 'gap'
  if (part > 0) return 'gap'
  return previous < at.timestamp ? 'fork' : 'next'
}

export function encodeMessage({ previous, timestamp, part, more, floor, sections }: LogMessage): Uint8Array {
  const out = new ByteWriter(sections.length + 64 + 8 * floor.length)
  for (const value of [previous, timestamp, part, Number(more), floor.length, ...floor]) out.varint(value)
  out.raw(sections)
  return out.take()
}

/** Throws data_corrupted. */
export function decodeMessage(bytes: Uint8Array): LogMessage {
  const reader = new ByteReader(bytes)
  const [previous, timestamp, part, more] = [reader.varint(), reader.varint(), reader.varint(), reader.varint()]
  const floor: number[] = []
  for (let count = reader.varint(); count > 0; count--) floor.push(reader.varint())
  return { previous, timestamp, part, more: more === 1, floor, sections: reader.rest() }
}

/** Row states that one commit wrote to one table. */
export interface Section {
  readonly commit: Timestamp
  /** A `TableHeader` as JSON. */
  readonly header: string
  readonly states: Uint8Array
}

/** Collects the sections of a message. A section omits its header if it repeats the one before. */
export class SectionWriter {
  readonly out = new ByteWriter(4096)
  #headerBlock: Uint8Array | undefined

  /** @param entry an outbox entry: the header as a block, then the states */
  add(commit: Timestamp, entry: Uint8Array): void {
    const { out } = this
    out.varint(commit)
    const last = this.#headerBlock
    let repeats = last !== undefined
    for (let i = 0; repeats && i < last!.length; i++) repeats = entry[i] === last![i]
    if (repeats) out.u8(0)
    else {
      const reader = new ByteReader(entry)
      reader.block()
      out.raw((this.#headerBlock = entry.subarray(0, reader.at)))
    }
    out.varint(entry.length - this.#headerBlock!.length)
    out.range(entry, this.#headerBlock!.length, entry.length)
  }

  take(): Uint8Array {
    const sections = this.out.copy()
    this.out.reset()
    this.#headerBlock = undefined
    return sections
  }
}

/** Throws data_corrupted. */
export function* sectionsOf({ sections }: Pick<LogMessage, 'sections'>): Generator<Section> {
  const reader = new ByteReader(sections)
  let header = ''
  while (!reader.done) {
    const commit = reader.varint()
    if (sections[reader.at] === 0) reader.u8()
    else header = reader.text()
    yield { commit, header, states: reader.block() }
  }
}
