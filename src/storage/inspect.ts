/**
 * Looks at a data directory without changing it: what is in it, and whether every checksum holds. For `lattice storage`.
 *
 * Corruption is collected rather than thrown, each with file and offset, so that one run tells all there is to tell.
 *
 * Not here: repair; opening for use (open-storage.ts).
 */

import { DbError, type Timestamp } from '../base/index.ts'
import type { Io } from '../io/index.ts'
import { type BackendReport, inspectBackend } from './adapters/inspect-backend.ts'
import { ColdStore } from './cold/cold-store.ts'
import { recoverLog } from './commit-log/recovery.ts'
import { checkFormat, logDirectory, storeDirectory } from './data-directory.ts'
import { readKeyring } from './encryption/open-keyring.ts'
import type { EngineName } from './engine-names.ts'
import { compareKeys } from './key-order.ts'
import { type Codec, tableCorrupted } from './lsm/codec.ts'
import { foldEdits, readManifest, type TableChange } from './lsm/manifest.ts'
import { BlockCache } from './lsm/sstable/block-cache.ts'
import { openDecoded } from './lsm/sstable/open-block.ts'
import { codecOfBlock, decodeBlock } from './lsm/sstable/stored-blocks.ts'
import { openTable, type TableFile } from './lsm/sstable/table-file.ts'
import { TableStorage } from './lsm/sstable/table-storage.ts'

export interface StorageProblem {
  readonly message: string
  /** File and offset. */
  readonly detail: string | undefined
}

export interface SegmentReport {
  readonly path: string
  readonly number: number
  readonly fileBytes: number
  readonly usedBytes: number
  readonly groups: number
  readonly records: number
}

export interface StreamReport {
  readonly stream: number
  readonly firstIndex: number
  readonly lastIndex: number
  readonly term: number
  readonly vote: number
  readonly commit: number
  /** The last index whose effects are in tables. */
  readonly flushed: number
}

export interface TableReport {
  readonly path: string
  readonly number: number
  readonly level: number
  readonly bytes: number
  readonly blocks: number
  readonly entries: number
  readonly deletions: number
  readonly superseded: number
  /** The first block's codec. */
  readonly codec: Codec
  /** The number of blocks with each codec. */
  readonly codecs: CodecCounts
  readonly tier: 'warm' | 'cold'
  /** The name of its object in the cold store. */
  readonly object: string | undefined
  /** Keys in [start, end) are visible. */
  readonly start: Uint8Array
  readonly end: Uint8Array
  readonly oldest: Timestamp
  readonly newest: Timestamp
}

type CodecCounts = Partial<Record<Codec, number>>

export interface InspectOptions {
  /** The master key of an encrypted directory. */
  readonly key?: Uint8Array
  /** The location of the cold store. */
  readonly cold?: string
}

export interface StorageReport {
  /** Undefined for a plaintext directory. */
  readonly encryption: { readonly masterKey: string; readonly dataKey: number; readonly complete: boolean } | undefined
  readonly directory: string
  readonly formatVersion: number
  readonly engine: EngineName
  /** For engines other than lsm, which have no manifest, tables or levels. */
  readonly backend: BackendReport | undefined
  readonly segments: readonly SegmentReport[]
  readonly streams: readonly StreamReport[]
  readonly manifest: string | undefined
  readonly tables: readonly TableReport[]
  readonly levels: readonly { level: number; tables: number; bytes: number; entries: number }[]
  /** Versions superseded at or before this may be gone. */
  readonly collectedBefore: Timestamp
  readonly bytesVerified: number
  readonly problems: readonly StorageProblem[]
}

/** Errors: undefined_file when there is no data directory, incompatible_format; corruption is in the report. */
export async function inspectStorage(io: Io, directory: string, options: InspectOptions = {}): Promise<StorageReport> {
  const { layout, engine } = await checkFormat(io, directory)
  const keys = await readKeyring(io, directory, options.key === undefined ? [] : [options.key])
  const cold = options.cold === undefined ? undefined : ColdStore.reader(io, directory, options.cold)
  const problems: StorageProblem[] = []
  const log = await collecting(problems, () => recoverLog(io, logDirectory(directory), keys))
  const store = storeDirectory(directory)
  const found = engine === 'lsm' ? await collecting(problems, () => readManifest(io, store, keys)) : undefined
  const state = await collecting(problems, async () => found && foldEdits(found.path, found.edits))
  const other = engine === 'lsm' ? undefined : await collecting(problems, () => inspectBackend(io, directory, engine))
  const committed = state ?? other?.state
  const segments = (log?.segments ?? []).map(({ path, number, fileBytes, end, groups, records }) => {
    return { path, number, fileBytes, usedBytes: end, groups, records }
  })
  let bytesVerified = segments.reduce((sum, segment) => sum + segment.usedBytes, 0)
  const tables: TableReport[] = []
  const verified = new Map<number, CodecCounts>()
  for (const change of state?.tables ?? []) {
    const report = await collecting(problems, async () => {
      const file = await openTable(new TableStorage(io, store, keys, cold), change.meta.number, new BlockCache(0))
      try {
        return reportOf(change, file, verified.get(file.number) ?? (await verifyTable(file)))
      } finally {
        await file.close()
      }
    })
    if (report === undefined) continue
    if (!verified.has(report.number)) bytesVerified += report.bytes
    verified.set(report.number, report.codecs)
    tables.push(report)
  }
  tables.sort((a, b) => a.level - b.level || compareKeys(a.start, b.start))
  const streams = [...(log?.streams ?? [])].map(([stream, { first, last, term, vote, commit }]) => {
    return {
      stream,
      firstIndex: first,
      lastIndex: last,
      term,
      vote,
      commit,
      flushed: committed?.positions.get(stream) ?? 0,
    }
  })
  return {
    encryption: keys && { masterKey: keys.masterFingerprint, dataKey: keys.active, complete: !keys.rotating },
    directory,
    formatVersion: layout,
    engine,
    backend: other?.report,
    segments,
    streams: streams.sort((a, b) => a.stream - b.stream),
    manifest: found?.path,
    tables,
    levels: levelsOf(tables),
    collectedBefore: committed?.collected ?? 0,
    bytesVerified,
    problems,
  }
}

async function collecting<T>(problems: StorageProblem[], look: () => Promise<T>): Promise<T | undefined> {
  try {
    return await look()
  } catch (error) {
    if (!(error instanceof DbError) || error.code !== 'data_corrupted') throw error
    problems.push({ message: error.message, detail: error.detail })
    return undefined
  }
}

/** Checks every block's checksum and the order of all versions; returns the codecs in order of first use. */
async function verifyTable(file: TableFile): Promise<CodecCounts> {
  const { index } = file
  const counts: CodecCounts = {}
  const blocks = await file.readStored(0, index.count)
  let lastKey: Uint8Array | undefined
  let lastTimestamp = 0
  for (let block = 0; block < index.count; block++) {
    const run = openDecoded(decodeBlock(blocks, block))
    const codec = codecOfBlock(blocks, block)
    counts[codec] = (counts[codec] ?? 0) + 1
    for (let i = 0; i < run.count; i++) {
      const key = run.bytes.subarray(run.start[i], run.start[i] + run.keyLength(i))
      const order = lastKey === undefined ? -1 : compareKeys(lastKey, key)
      if (order > 0 || (order === 0 && run.timestamp[i] >= lastTimestamp)) {
        throw tableCorrupted(file.path, index.offset[block], `entry ${i} of block ${block} is out of order`)
      }
      lastKey = key
      lastTimestamp = run.timestamp[i]
    }
  }
  return counts
}

function reportOf({ level, meta }: TableChange, file: TableFile, counts: CodecCounts): TableReport {
  const { number, bytes, entries, deletions, superseded, oldest, newest, start, end } = meta
  const { path, index } = file
  return {
    path,
    number,
    level,
    bytes,
    blocks: index.count,
    entries,
    deletions,
    superseded,
    codec: Object.keys(counts)[0] as Codec,
    codecs: counts,
    tier: file.coldObject === undefined ? 'warm' : 'cold',
    object: file.coldObject,
    start,
    end,
    oldest,
    newest,
  }
}

function levelsOf(tables: readonly TableReport[]): { level: number; tables: number; bytes: number; entries: number }[] {
  const levels = new Map<number, { level: number; tables: number; bytes: number; entries: number }>()
  for (const { level, bytes, entries } of tables) {
    const sum = levels.get(level) ?? { level, tables: 0, bytes: 0, entries: 0 }
    sum.tables++
    sum.bytes += bytes
    sum.entries += entries
    levels.set(level, sum)
  }
  return [...levels.values()].sort((a, b) => a.level - b.level)
}
