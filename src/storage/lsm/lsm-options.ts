/**
 * The engine's settings and their defaults.
 *
 * Not here: settings of the commit log.
 */

import { knobs } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import type { Ballast } from '../ballast.ts'
import type { ColdOptions } from '../cold/cold-store.ts'
import type { Keyring } from '../encryption/keyring.ts'
import type { Codec } from './codec.ts'
import type { PickRules } from './compaction/pick.ts'
import type { CompactionStrategy } from './compaction/strategy.ts'

export interface LsmOptions {
  readonly io: Io
  /** The data directory; tables live in its `store/`. */
  readonly directory: string
  /** Decoded blocks kept in memory. Default 256 MiB, at least 1 MiB. */
  readonly cacheBytes?: number
  /** A memtable's arena; one that is full is flushed. Default 32 MiB. */
  readonly memtableBytes?: number
  /** Size at which compaction starts the next table. Default 8 MiB. */
  readonly tableBytes?: number
  /** Default 16 KiB. */
  readonly blockBytes?: number
  /** Codec per level, the last one for all below. Default: LZ4 to level 5, zstd. */
  readonly codecs?: readonly Codec[]
  /** Default 'leveled'. */
  readonly compaction?: CompactionStrategy
  /** Tables of level 0 that start a compaction. Default 4. */
  readonly level0Tables?: number
  /** Leveled compaction's limit of level 1, ten times more for each level below. Default 64 MiB. */
  readonly baseBytes?: number
  /** Memtables waiting to be flushed at which writes should wait. Default 3. */
  readonly stallMemtables?: number
  /** Tables of level 0 at which writes should wait. Default 20. */
  readonly stallTables?: number
  /** Given up when a table finds no room; absent: a full disk is only waited for. */
  readonly ballast?: Ballast
  /** A failpoint: full memtables stay in memory until `flush` is called. Default false. */
  readonly holdFlush?: boolean
  readonly keys?: Keyring
  readonly cold?: ColdOptions
}

export interface LsmSettings {
  readonly cacheBytes: number
  readonly memtableBytes: number
  readonly tableBytes: number
  readonly blockBytes: number
  readonly codecs: readonly Codec[]
  readonly compaction: CompactionStrategy
  readonly rules: PickRules
  readonly stallMemtables: number
  readonly stallTables: number
  /** See `DeadSpans.minVersions`. It shrinks with the memtable, so that the small stores of simulations have dead spans too. */
  readonly deadSpanVersions: number
  /** The keys and values in an SSTable of a bulk load. */
  readonly loadBytes: number
  readonly ballast: Ballast | undefined
  readonly holdFlush: boolean
}

export function settingsOf(options: LsmOptions): LsmSettings {
  const memtableBytes = Math.min(options.memtableBytes ?? 32 << 20, knobs.maxMemtableBytes)
  return {
    cacheBytes: Math.max(1 << 20, options.cacheBytes ?? 256 << 20),
    memtableBytes,
    tableBytes: options.tableBytes ?? knobs.sstableBytes,
    blockBytes: options.blockBytes ?? knobs.sstableBlockBytes,
    codecs: options.codecs ?? ['lz4', 'lz4', 'lz4', 'lz4', 'lz4', 'lz4', 'zstd'],
    compaction: options.compaction ?? 'leveled',
    rules: {
      level0Tables: options.level0Tables ?? knobs.level0Tables,
      baseBytes: options.baseBytes ?? knobs.level1Bytes,
      garbageShare: 0.25,
    },
    stallMemtables: options.stallMemtables ?? 3,
    stallTables: options.stallTables ?? 20,
    deadSpanVersions: Math.min(knobs.minDeadSpanVersions, Math.max(2, memtableBytes >> 14)),
    loadBytes: Math.min(options.tableBytes ?? knobs.sstableBytes, memtableBytes >> 1),
    ballast: options.ballast,
    holdFlush: options.holdFlush ?? false,
  }
}

export function codecOf(settings: LsmSettings, level: number): Codec {
  const { codecs } = settings
  return codecs[Math.min(level, codecs.length - 1)]
}
