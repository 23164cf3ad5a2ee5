/**
 * The tables of the store: the current version, and edits to it, one after another, each durable before it shows.
 *
 *   edit ─▶ open what is added ─▶ append to the manifest, sync ─▶ install the new version ─▶ old files go with their readers
 *
 * Not here: why tables change (compactor.ts, lsm-engine.ts).
 */

import { dirname } from 'node:path'
import { DbError, knobs, Mutex, type Timestamp } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { recordFeature } from '../data-directory.ts'
import type { ShapeSource, TableShape } from '../engine.ts'
import { draftSuffix } from '../replace-file.ts'
import { type Codec, nativeCodec } from './codec.ts'
import { LevelTable } from './level-table.ts'
import {
  type Edit,
  foldEdits,
  Manifest,
  manifestNumberOf,
  placeOf,
  readManifest,
  type TableChange,
} from './manifest.ts'
import type { BlockCache } from './sstable/block-cache.ts'
import type { TableFormat } from './sstable/table-builder.ts'
import { openTable, type TableFile } from './sstable/table-file.ts'
import { tableName, tableNumberOf } from './sstable/table-meta.ts'
import type { TableStorage } from './sstable/table-storage.ts'
import { levelCount, sortLevel, Version } from './version.ts'

/** What one edit changes; `positions` are streams' applied indexes whose effects the added tables complete. */
export interface SetChange {
  readonly removed?: readonly TableChange[]
  readonly added?: readonly TableChange[]
  readonly positions?: ReadonlyMap<number, number>
}

const none: ReadonlyMap<number, number> = new Map()

export class TableSet {
  readonly #io: Io
  readonly directory: string
  readonly storage: TableStorage
  /** Codecs by storage id. */
  codecs: () => ReadonlyMap<number, Codec> = () => new Map()
  shapeOf: ShapeSource = () => undefined
  #usesSnappy = false
  #snappyRecorded: Promise<void> | undefined
  /** Tables that no version names, but that cursors may still read. */
  readonly #dropped = new Set<TableFile>()
  readonly #cache: BlockCache
  readonly #files = new Map<number, TableFile>()
  readonly positions = new Map<number, number>()
  version: Version
  #manifest: Manifest | undefined
  #nextFile = 1
  /** The threshold that is on disk. */
  collected: Timestamp = 0
  /** Asked before each edit: what the threshold is by then. */
  currentCollected: () => Timestamp = () => this.collected
  /** Runs in the step that makes an edit visible. */
  onEdit: () => void = () => {}
  readonly #mutex = new Mutex()
  /** Streams that were forgotten; their numbers are not used again. */
  readonly #forgotten = new Set<number>()
  /** Those of them that the manifest still has a position of. */
  readonly #forgetting = new Set<number>()

  private constructor(storage: TableStorage, cache: BlockCache) {
    this.#io = storage.io
    this.directory = storage.directory
    this.storage = storage
    this.#cache = cache
    this.version = new Version(Array.from({ length: levelCount }, () => []))
  }

  /** Reads the manifest, opens its tables, removes what no manifest names, begins a manifest of its own. */
  static async open(storage: TableStorage, cache: BlockCache): Promise<TableSet> {
    // A missing binary must fail the start, rather than the first flush.
    nativeCodec('lz4')
    const { io, directory, keys } = storage
    const set = new TableSet(storage, cache)
    const found = await readManifest(io, directory, keys)
    const { tables, positions, nextFile, collected } = foldEdits(found?.path ?? '', found?.edits ?? [])
    for (const [stream, index] of positions) set.positions.set(stream, index)
    set.#nextFile = nextFile
    set.collected = collected
    for (const { meta } of tables) if (!set.#files.has(meta.number)) await set.#open(meta.number)
    set.#install([], tables)
    // On a full disk what a killed flush has left is the room for the new manifest.
    await set.#removeLeftovers(found?.number)
    const number = (found?.number ?? 0) + 1
    set.#manifest = await Manifest.create(io, directory, number, set.#whole(), keys)
    await set.#removeLeftovers(number)
    // A removed stub must not return after its object is deleted.
    if (storage.cold !== undefined) await io.disk.syncDirectory(directory)
    return set
  }

  newFile(): number {
    return this.#nextFile++
  }

  /** Call it before a table with blocks of this codec is written. */
  noteCodec(codec: Codec): void {
    this.#usesSnappy ||= codec === 'snappy'
  }

  /**
   * The format of a new table whose level has this codec.
   * @param storages those of its rows, which may be stored by column
   */
  format(codec: Codec, blockBytes: number, storages: Iterable<number> = [], shapeOf = this.shapeOf): TableFormat {
    const overrides = this.codecs()
    for (const one of [codec, ...overrides.values()]) this.noteCodec(one)
    const shapes = new Map<number, TableShape>()
    for (const storage of storages) {
      const shape = shapeOf(storage)
      if (shape !== undefined) shapes.set(storage, shape)
    }
    return overrides.size + shapes.size === 0 ? { codec, blockBytes } : { codec, blockBytes, overrides, shapes }
  }

  liveFiles(): TableFile[] {
    return [...new Set(this.version.levels.flat().map(({ file }) => file))]
  }

  /** The cold objects that a version or a cursor uses. */
  coldObjects(): Set<string> {
    for (const file of this.#dropped) if (file.references === 0) this.#dropped.delete(file)
    return new Set([...this.#files.values(), ...this.#dropped].flatMap((file) => file.coldObject ?? []))
  }

  /** Replaces the manifest if its file is damaged. */
  repairManifest(): Promise<void> {
    return this.#mutex.run(async () => {
      if (await this.#manifest!.isSound()) return
      this.#io.log.error('storage-corrupted', { during: 'scrub', error: 'manifest corrupted', detail: this.directory })
      await this.#renew()
    })
  }

  /** Starts a new manifest after the queued edits. */
  renewManifest(): Promise<void> {
    return this.#mutex.run(() => this.#renew())
  }

  /** Writes a table's bytes and syncs the file; the directory is synced by the edit that adds it. */
  async write(number: number, bytes: Uint8Array): Promise<void> {
    const path = this.pathOf(number)
    if (this.#usesSnappy) {
      this.#snappyRecorded ??= recordFeature(this.#io, dirname(this.directory), 'snappy')
      await this.#snappyRecorded.catch((error: unknown) => {
        this.#snappyRecorded = undefined
        throw error
      })
    }
    const file = await this.storage.files.open(path, { create: true })
    try {
      await file.truncate(0)
      for (let at = 0; at < bytes.length; at += knobs.tableWriteBytes) {
        await file.write(bytes, at, Math.min(knobs.tableWriteBytes, bytes.length - at), at)
      }
      try {
        await file.sync()
      } catch (error) {
        // An encrypted file writes its last page only now.
        const full = this.storage.keys !== undefined && error instanceof DbError && error.code === 'disk_full'
        if (!full) this.#io.fatal('could not fsync an SSTable', error)
        throw error
      }
    } catch (error) {
      // What was written of it has taken the last room of a full disk.
      if (!this.#io.dead) await this.discard([number])
      throw error
    } finally {
      await file.close()
    }
  }

  pathOf(number: number): string {
    return `${this.directory}/${tableName(number)}`
  }

  /** Removes files that were written and never added. */
  async discard(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) {
      if (!this.#files.has(number)) await this.#io.disk.remove(this.pathOf(number)).catch(() => undefined)
    }
  }

  /**
   * Makes a change durable, then visible. `change` is called when earlier edits are done, on the version they left;
   * `installed` runs synchronously with the change becoming visible.
   */
  edit(change: (version: Version) => SetChange, installed?: () => void): Promise<void> {
    const run = async () => {
      const { removed = [], added = [], positions: applied = none } = change(this.version)
      const opened: TableFile[] = []
      const collected = this.currentCollected()
      const positions = new Map<number, number>()
      try {
        for (const { meta } of added) if (!this.#files.has(meta.number)) opened.push(await this.#open(meta.number))
        // A key rotation may have begun since they were written.
        for (const file of opened)
          if (!this.storage.isCurrent(file.stored))
            await file.switchTo(await this.storage.rewrite(file.number, await file.image()))
        if (added.length > 0) await this.#io.disk.syncDirectory(this.directory)
        for (const [stream, index] of applied) if (!this.#forgotten.has(stream)) positions.set(stream, index)
        for (const stream of this.#forgetting) positions.set(stream, 0)
        await this.#manifest!.append({ nextFile: this.#nextFile, collected, positions, removed, added })
      } catch (error) {
        for (const file of opened) {
          this.#files.delete(file.number)
          await file.close()
        }
        throw error
      }
      this.collected = collected
      for (const [stream, index] of positions) {
        if (index === 0) this.#forgetting.delete(stream)
        else if (this.#forgotten.has(stream)) this.#forgetting.add(stream)
        else this.positions.set(stream, index)
      }
      this.#install(removed, added)
      installed?.()
      this.onEdit()
      if (this.#manifest!.overgrown) await this.#renew()
    }
    return this.#mutex.run(run)
  }

  /** Drops a stream's position; the next edit makes that durable. */
  forget(stream: number): void {
    this.#forgotten.add(stream)
    if (this.positions.delete(stream)) this.#forgetting.add(stream)
  }

  hasForgotten(stream: number): boolean {
    return this.#forgotten.has(stream)
  }

  /** Whether forgotten streams wait for an edit. */
  get forgetting(): boolean {
    return this.#forgetting.size > 0
  }

  async close(): Promise<void> {
    await this.#mutex.settled()
    await this.#manifest?.close()
    for (const file of this.#files.values()) await file.close()
    this.#files.clear()
  }

  async #open(number: number): Promise<TableFile> {
    const file = await openTable(this.storage, number, this.#cache)
    this.#files.set(number, file)
    return file
  }

  #install(removed: readonly TableChange[], added: readonly TableChange[]): void {
    const gone = new Set(removed.map(({ level, meta }) => placeOf(level, meta)))
    const levels = this.version.levels.map((tables, level) => {
      const touched = added.some((change) => change.level === level) || removed.some((change) => change.level === level)
      if (!touched) return tables
      const next = tables.filter(({ meta }) => !gone.has(placeOf(level, meta)))
      for (const change of added) {
        if (change.level === level) next.push(new LevelTable(change.meta, this.#files.get(change.meta.number)!))
      }
      return sortLevel(level, next)
    })
    const before = this.version
    this.version = new Version(levels)
    const named = new Set<number>()
    for (const tables of levels) for (const { file } of tables) named.add(file.number)
    for (const { meta } of removed) {
      const file = this.#files.get(meta.number)
      if (file === undefined || named.has(meta.number)) continue
      file.dropped = true
      if (this.storage.cold !== undefined) this.#dropped.add(file)
      this.#files.delete(meta.number)
    }
    before.release()
  }

  #whole(): Edit {
    const added = this.version.levels.flatMap((tables, level) => tables.map(({ meta }) => ({ level, meta })))
    const { positions, collected } = this
    return { nextFile: this.#nextFile, collected, positions, removed: [], added }
  }

  async #renew(): Promise<void> {
    const old = this.#manifest!
    this.#manifest = await Manifest.create(this.#io, this.directory, old.number + 1, this.#whole(), this.storage.keys)
    await old.remove()
  }

  async #removeLeftovers(manifest: number | undefined): Promise<void> {
    for (const name of await this.#io.disk.list(this.directory)) {
      const table = tableNumberOf(name)
      const other = manifestNumberOf(name)
      const path = `${this.directory}/${name}`
      const unused = table !== undefined && this.#files.get(table)?.path !== path
      if (unused || name.endsWith(draftSuffix) || (other !== undefined && other !== manifest))
        await this.#io.disk.remove(path)
      // A leftover may have a number that the manifest has not given out yet.
      if (table !== undefined && table >= this.#nextFile) this.#nextFile = table + 1
    }
  }
}
