/**
 * Writes a whole commit as SSTables, so that one manifest edit can make it durable without the log (Pebble's ingestion).
 * Its segments fill new storages and go to a deep level. Its few other writes form one table for level 0.
 */
import { knobs, storageOfKey, successor, type Timestamp } from '../../base/index.ts'
import type { Span } from '../engine.ts'
import type { LoadHost } from './bulk-load.ts'
import { codecOfByte } from './codec.ts'
import { buildTable, joinSegments } from './compaction/build.ts'
import { codecOf } from './lsm-options.ts'
import type { TableImage } from './sstable/table-builder.ts'
import { metaOf, type TableMeta } from './sstable/table-meta.ts'
import { decodeSegment, isSegment } from './sstable/table-segment.ts'

type Host = Omit<LoadHost, 'engine' | 'install' | 'throttle'>

export interface CommitTables {
  /** Of the segments. Each has a span in `vacant`. */
  readonly loaded: readonly TableMeta[]
  readonly vacant: readonly Span[]
  /** Of the write sets. */
  readonly overlying: readonly TableMeta[]
}

/** The consecutive segments of one storage id that make one SSTable. */
interface Batch {
  readonly segments: Uint8Array[]
  readonly span: { readonly start: Uint8Array; end: Uint8Array }
  rawBytes: number
}

/**
 * Writes the tables, and passes them to `install`. Deletes them if either throws.
 * @param parts in key order. The engine has no version of the segments' storages
 */
export async function writeCommit(
  host: Host,
  parts: readonly Uint8Array[],
  timestamp: Timestamp,
  install: (tables: CommitTables) => Promise<void>,
): Promise<void> {
  const { io, set, settings } = host
  const files: number[] = []
  const write = async (build: (file: number, room: SharedArrayBuffer) => Promise<TableImage>): Promise<TableMeta> => {
    const file = set.newFile()
    files.push(file)
    const room = host.arenas.take(0)
    try {
      const image = await build(file, room)
      await set.write(file, image.bytes)
      return metaOf(file, file, image.bytes.length, image.properties)
    } finally {
      host.arenas.giveBack(room)
    }
  }
  const writing: Promise<TableMeta>[] = []
  try {
    const batches = await batchesOf(host, parts.filter(isSegment))
    for (const { segments } of batches) {
      await writing.at(-knobs.maxBuildingTables)
      writing.push(write((file, room) => join(host, segments, { file, room, timestamp })))
      // The error is thrown when the table's turn comes.
      writing.at(-1)!.catch(() => {})
    }
    const loaded = await Promise.all(writing)
    const writeSets = parts.filter((part) => !isSegment(part))
    const format = set.format(codecOf(settings, 0), settings.blockBytes)
    const overlying =
      writeSets.length === 0
        ? []
        : [await write((file, room) => io.tasks.cpu(buildTable, { writeSets, format, file, room, timestamp }))]
    await install({ loaded, vacant: batches.map(({ span }) => span), overlying })
  } catch (error) {
    await Promise.allSettled(writing)
    if (!io.dead) await set.discard(files)
    throw error
  }
}

async function batchesOf({ io, set, settings }: Host, segments: readonly Uint8Array[]): Promise<Batch[]> {
  const batches: Batch[] = []
  for (const segment of segments) {
    const { blocks, lastKey, rawBytes } = decodeSegment(segment)
    for (const { codec } of blocks) set.noteCodec(codecOfByte(codec))
    const span = { start: new Uint8Array(blocks[0].firstKey), end: successor(lastKey) }
    const last = batches.at(-1)
    const isNext = last !== undefined && storageOfKey(last.span.start) === storageOfKey(lastKey)
    if (isNext && last.rawBytes + rawBytes <= settings.loadBytes) {
      last.segments.push(segment)
      last.span.end = span.end
      last.rawBytes += rawBytes
    } else batches.push({ segments: [segment], span, rawBytes })
    await io.scheduler.pace('applying a large commit', 'urgent')
  }
  return batches
}

async function join(
  { io, arenas }: Host,
  segments: readonly Uint8Array[],
  table: { readonly file: number; readonly room: SharedArrayBuffer; readonly timestamp: Timestamp },
): Promise<TableImage> {
  const arena = arenas.take(segments.reduce((sum, { length }) => sum + length, 0))
  try {
    const ends: number[] = []
    for (const segment of segments) {
      const at = ends.at(-1) ?? 0
      new Uint8Array(arena).set(segment, at)
      ends.push(at + segment.length)
      await io.scheduler.pace('applying a large commit', 'urgent')
    }
    return await io.tasks.cpu(joinSegments, { arena, ends, ...table })
  } finally {
    arenas.giveBack(arena)
  }
}
