/** The messages with which an engine lets other threads of its process read it. Shared memory in them is not copied. */

export interface SharedTable {
  readonly number: number
  readonly bytes: number
  readonly path: string
  /** The file's descriptor, or -1 if only its owner can read it. It changes before the owner closes it. */
  readonly descriptor: Int32Array
  readonly index: Uint8Array
  readonly filter: Uint8Array
  readonly lastKey: Uint8Array
  readonly keyCounts: Uint8Array | undefined
}

export interface SharedMemtableMemory {
  readonly id: number
  readonly arena: SharedArrayBuffer
  readonly head: SharedArrayBuffer
}

/**
 * The memtables and SSTables of one moment, as a change to the previous view. It includes later inserts into its memtables.
 * The engine keeps each memtable and file until the reader releases it.
 */
export interface EngineView {
  /** Ids, newest first. */
  readonly memtables: readonly number[]
  /** The ids of each level's tables, or undefined for a level that is unchanged. */
  readonly levels: readonly (readonly number[] | undefined)[]
  readonly newMemtables: readonly SharedMemtableMemory[]
  readonly newFiles: readonly SharedTable[]
  /** Each with the engine's own description of it. */
  readonly newTables: readonly (readonly [id: number, meta: unknown])[]
}

/** The state of lsm/sstable/shared-blocks.ts. All of it is shared memory. */
export interface SharedBlockMemory {
  readonly data: SharedArrayBuffer
  readonly segmentBytes: number
  readonly words: Int32Array
  /** A record's unit plus 1, or 0. A claim removes the entries of its segment. */
  readonly index: Int32Array
  /** By segment. */
  readonly states: Int32Array
  readonly usedBytes: Int32Array
  readonly retiredAt: Int32Array
  /** By segment, then by thread. */
  readonly pins: Int32Array
  /** By thread: the last retirement after which it has unpinned all that it can. */
  readonly collectedAt: Int32Array
}

export interface SharedCache {
  readonly blocks: SharedBlockMemory
  /** The size of each thread's own cache. */
  readonly ownBytes: number
}

/** The engine's side of one reader. */
export interface ViewSubscription {
  releaseMemtable(id: number): void
  releaseFile(number: number): void
  /** Reads from a file that has no descriptor, such as an encrypted or a cold one. */
  read(file: number, length: number, position: number): Promise<Uint8Array>
  /** Releases everything. The reader's thread must have ended. */
  close(): void
}
