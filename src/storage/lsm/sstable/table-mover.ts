/**
 * Moves old SSTables to the cold tier and re-encrypts SSTables, one at a time. Neither changes a table's number or
 * content, so the manifest is not involved.
 *
 *   upload ─► durable stub ─► readers switch ─► remove the local file
 *
 * After a crash the local file wins over a stub, and a sweep deletes the objects that no stub names.
 */
import { asDbError, DbError, knobs, Mutex } from '../../../base/index.ts'
import { type Io, PeriodicTask } from '../../../io/index.ts'
import type { TierStats } from '../../engine.ts'
import type { ResealProgress } from '../../resealable.ts'
import type { TableSet } from '../table-set.ts'
import type { TableFile } from './table-file.ts'

/** Also catches an upload of an earlier incarnation that arrived late. */
const sweepMicros = 3_600e6

export class TableMover {
  readonly #io: Io
  readonly #set: TableSet
  readonly #mutex = new Mutex()
  readonly #moving: PeriodicTask
  #moves = 0
  /** The objects that were in use at the last sweep or uploaded since. */
  #known = new Set<string>()
  #nextSweepMicros = 0

  constructor(io: Io, set: TableSet) {
    this.#io = io
    this.#set = set
    this.#moving = new PeriodicTask(io, 'move to the cold tier', knobs.tierCheckMs, () => this.moveCold(), {
      bestEffort: true,
    })
    if (set.storage.cold?.readOnly === false) this.#moving.start()
  }

  /** Moves the tables that are old enough, and deletes unused objects. */
  async moveCold(): Promise<void> {
    const { cold } = this.#set.storage
    if (cold === undefined) return
    const before = this.#io.clock.wallMicros() - cold.afterMicros
    const due = this.#set.version.levels.flat().filter(({ meta }) => meta.newest <= before)
    let failure: unknown
    for (const file of new Set(due.map((table) => table.file))) {
      if (file.coldObject !== undefined || file.coldRange() === undefined) continue
      await this.#withFile(file, async () => {
        if (file.coldObject !== undefined) return
        await this.#upload(file)
        this.#moves++
      }).catch((error: unknown) => {
        // One damaged table must not hold back the others.
        if (asDbError(error).code !== 'data_corrupted') throw error
        failure = error
      })
    }
    await this.#sweep()
    if (failure !== undefined) throw failure
  }

  async reseal(progress: ResealProgress): Promise<void> {
    const { storage } = this.#set
    const counted = this.#set.liveFiles().length
    progress.expect(counted)
    // Later edits re-encrypt the tables that they add.
    await this.#set.renewManifest()
    const files = this.#set.liveFiles()
    progress.expect(files.length - counted)
    for (const file of files) {
      await this.#withFile(file, async () => {
        if (storage.isCurrent(file.stored)) return
        if (file.coldObject !== undefined) await this.#upload(file)
        else await file.switchTo(await storage.rewrite(file.number, await file.image()))
      })
      progress.advance()
    }
    // A table that compaction replaced meanwhile must not come back with an older manifest.
    await this.#io.disk.syncDirectory(storage.directory)
    await this.#sweep()
  }

  stats(): TierStats | undefined {
    const { cold } = this.#set.storage
    if (cold === undefined) return undefined
    const files = this.#set.liveFiles()
    const coldFiles = files.filter((file) => file.coldObject !== undefined)
    const sum = (list: readonly TableFile[]) => list.reduce((bytes, file) => bytes + file.bytes, 0)
    return {
      warmBytes: sum(files) - sum(coldFiles),
      coldBytes: sum(coldFiles),
      coldTables: coldFiles.length,
      cacheBytes: cold.cache.bytes,
      cacheHits: cold.cache.hits,
      cacheMisses: cold.cache.misses,
      moves: this.#moves,
      errors: cold.errors,
    }
  }

  async stop(): Promise<void> {
    void this.#moving.stop()
    await this.#mutex.settled()
  }

  async #upload(file: TableFile): Promise<void> {
    const [start, end] = file.coldRange()!
    const sweepAt = this.#nextSweepMicros
    // A failed upload may leave an object.
    this.#nextSweepMicros = 0
    await file.switchTo(await this.#set.storage.upload(file.number, await file.image(), start, end))
    this.#known.add(file.coldObject!)
    this.#nextSweepMicros = sweepAt
  }

  #sweep(): Promise<void> {
    return this.#mutex.run(async () => {
      const { cold, unconfirmed } = this.#set.storage
      if (cold === undefined || this.#moving.stopped) return
      const used = this.#set.coldObjects()
      const now = this.#io.clock.monotonicMicros()
      if (now < this.#nextSweepMicros && used.size === this.#known.size) return
      await cold.sweep((name) => used.has(name) || unconfirmed.has(name))
      this.#known = used
      this.#nextSweepMicros = now + sweepMicros
    })
  }

  /** Skips a table that has been dropped. */
  #withFile(file: TableFile, work: () => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#moving.stopped) throw new DbError('admin_shutdown', 'the storage engine is closing')
      if (file.dropped) return
      file.references++
      await work().finally(() => file.release())
    })
  }
}
