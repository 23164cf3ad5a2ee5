/**
 * The encoding of a change, between nodes and in temporary files. A length of 0 stands for an absent value.
 *
 *   i64 timestamp │ varint length │ key │ varint length + 1 │ value │ varint length + 1 │ previous value
 */
import { optionalBlock } from '../../encoding/codec.ts'
import type { ByteReader, ByteWriter } from '../../encoding/index.ts'
import type { KeyChange } from './change-feed.ts'

/** The heap size of a change's objects, roughly. */
const overheadBytes = 128

/** The memory that a change takes. */
export function changeBytes({ key, value, previous }: KeyChange): number {
  return overheadBytes + key.length + (value?.length ?? 0) + (previous?.length ?? 0)
}

export function writeChange(out: ByteWriter, change: KeyChange): void {
  out.i64(change.timestamp)
  out.block(change.key)
  optionalBlock.write(out, change.value)
  optionalBlock.write(out, change.previous)
}

/** The change's bytes are views of the reader's. */
export function readChange(from: ByteReader): KeyChange {
  const { read } = optionalBlock
  return { timestamp: from.i64(), key: from.block(), value: read(from), previous: read(from) }
}
