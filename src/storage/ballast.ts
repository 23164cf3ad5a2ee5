/**
 * Room that is kept back for a full disk: the file BALLAST.
 *
 *   whole ── a write finds no room ──► a small rest ── the node starts on a disk without room ──► nothing
 *     ▲                                     ▲                                                        │
 *     └── room for it and half as much ─────┴───────────── looked at every second ───────────────────┘
 *
 * What it gives up is for what must go on: the next segment of the log, tables. Meanwhile the disk counts as full, and
 * whatever can be refused is refused. The rest is for the few small files without which no node starts.
 *
 * Its bytes mean nothing and are not synced: what a crash takes of it is made anew.
 *
 * Not here: who is refused (the log's users), what other nodes do (replication/partitions).
 */
import { DbError, knobs } from '../base/index.ts'
import { type File, type Io, PeriodicTask } from '../io/index.ts'
import { whenDescriptor } from './descriptors.ts'

const name = 'BALLAST'
const zeros = Buffer.alloc(1 << 20)
/** The part that is left for starts. */
const restShare = 1 / 16
/** It grows only if the disk has so many times its new size, since the log grows too, and the disk must not count as full for that. */
const growthMargin = 3

export class Ballast {
  readonly #io: Io
  readonly #directory: string
  #whole: number
  /** The size that `#whole` takes once the disk has space for it. */
  #target: number
  #size = 0
  #full = false
  readonly #refill: PeriodicTask

  private constructor(io: Io, directory: string, bytes: number) {
    this.#io = io
    this.#directory = directory
    this.#whole = this.#target = bytes
    const period = (): number => (this.#full ? knobs.ballastCheckMs : Number.POSITIVE_INFINITY)
    const look = () => this.#look().catch((error) => io.fatal('could not reserve disk space', error))
    this.#refill = new PeriodicTask(io, 'disk space reservation', period, look, { keepAlive: true })
  }

  /** Comes before anything is written to the data directory. The file of a new directory is made a little later. */
  static async open(io: Io, directory: string, bytes: number): Promise<Ballast> {
    const ballast = new Ballast(io, directory, bytes)
    await ballast.#start()
    return ballast
  }

  get #rest(): number {
    return Math.ceil(this.#whole * restShare)
  }

  /** Follows a growing log. */
  growTo(bytes: number): void {
    if (bytes <= this.#whole) return
    this.#target = bytes
    this.#refill.runNow()
  }

  /** There has been no room since it was given up. */
  get full(): boolean {
    return this.#full
  }

  /** A write has found no room. True when that has changed: it is worth another attempt. */
  async release(): Promise<boolean> {
    await this.#refill.running
    this.#noteFull()
    if (this.#size <= this.#rest) return false
    await this.#resize(this.#rest)
    return true
  }

  async close(): Promise<void> {
    await this.#refill.stop()
  }

  async #start(): Promise<void> {
    const { disk } = this.#io
    if ((await disk.list(this.#directory)).includes(name))
      await this.#use(async (file) => {
        this.#size = await file.size()
      })
    const free = await disk.freeBytes(this.#directory)
    if (free < this.#rest && this.#size > 0) await this.#resize(this.#size > this.#rest ? this.#rest : 0)
    if (this.#size === this.#whole) return
    if (free + this.#size < this.#enough) this.#noteFull()
    else this.#refill.start(knobs.ballastCheckMs)
  }

  /** What has to be free for the disk to count as one with room, the file included. */
  get #enough(): number {
    return 1.5 * this.#whole
  }

  #noteFull(): void {
    if (!this.#full) this.#io.log.warn('disk-full', { directory: this.#directory })
    this.#full = true
    this.#refill.start(knobs.ballastCheckMs)
  }

  /** Keeps room back again, as far as there is enough. */
  async #look(): Promise<void> {
    const free = (await this.#io.disk.freeBytes(this.#directory)) + this.#size
    if (free >= growthMargin * this.#target) this.#whole = this.#target
    const enough = free >= this.#enough
    const wanted = enough ? this.#whole : this.#rest
    try {
      if (this.#size < wanted ? free >= wanted : this.#size > this.#whole) await this.#resize(wanted)
    } catch (error) {
      if (!(error instanceof DbError) || error.code !== 'disk_full') throw error
      return this.#noteFull()
    }
    if (!enough) return this.#noteFull()
    if (this.#full) this.#io.log.info('disk-has-room', { directory: this.#directory })
    this.#full = false
  }

  async #resize(bytes: number): Promise<void> {
    await this.#use(async (file) => {
      if (bytes < this.#size) await file.truncate(bytes)
      else
        for (; this.#size < bytes && !this.#refill.stopped; this.#size += zeros.length)
          await file.write(zeros, 0, Math.min(zeros.length, bytes - this.#size), this.#size)
      this.#size = bytes
    })
  }

  async #use(work: (file: File) => Promise<void>): Promise<void> {
    const file = await whenDescriptor(this.#io, () =>
      this.#io.disk.open(`${this.#directory}/${name}`, { create: true }),
    )
    try {
      await work(file)
    } finally {
      await file.close()
    }
  }
}

/** What is refused on a full disk. */
export function diskFull(): DbError {
  return new DbError('disk_full', 'no space is left on the disk', {
    hint: 'Free disk space, or drop or truncate tables. Writes then resume automatically. Committed data is safe and reads still work.',
  })
}
