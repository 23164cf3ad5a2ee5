/**
 * The segment files of a log: the ones in use, the next one prepared ahead, the released ones kept for recycling.
 *
 *   oldest … … current │ next (header written, synced, empty) │ spares (released, to be renamed)
 *
 * A new file is filled with zeros first, so that later writes change no metadata and each is one write of the disk.
 *
 * Not here: what is written into them, when the oldest is released.
 */

import { assert, DbError, knobs } from '../../base/index.ts'
import { type File, type Io, sleep } from '../../io/index.ts'
import { type Ballast, diskFull } from '../ballast.ts'
import { whenDescriptor } from '../descriptors.ts'
import type { Keyring } from '../encryption/keyring.ts'
import { readWhole, replaceFile } from '../replace-file.ts'
import { encodeSegmentHeader, segmentHeaderBytes, segmentName, segmentNumberOf } from './layout.ts'
import { SegmentCipher } from './sealed-groups.ts'

const zeros = Buffer.alloc(1 << 20)
/** Limit: a smaller segment would keep too little for the votes of a node whose disk is full. */
const firstSegmentBytes = 1 << 20
/** Limit: the ballast until the second segment is prepared. Half of the first one is still free then. */
const firstBallastBytes = 512 << 10
/** Reserved for a full disk: one for the next segment, one for tables and small files. */
const ballastSegments = 2

/** Each segment doubles the one before, up to `maxBytes`, so that a small database is small on disk. */
const usualBytes = (number: number, maxBytes: number): number =>
  Math.min(maxBytes, firstSegmentBytes * 2 ** (number - 1))

/** Returns the size of the ballast for the log in a directory. */
export async function ballastBytes(io: Io, directory: string, segmentBytes: number): Promise<number> {
  if (segmentBytes <= firstSegmentBytes) return ballastSegments * segmentBytes
  const newest = (await io.disk.list(directory)).reduce((most, name) => Math.max(most, segmentNumberOf(name) ?? 0), 0)
  return newest > 1 ? ballastSegments * usualBytes(newest + 1, segmentBytes) : firstBallastBytes
}

export interface Segment {
  readonly number: number
  readonly path: string
  file: File
  /** Undefined in a plaintext log. */
  readonly cipher: SegmentCipher | undefined
  /** The offsets of its durable encrypted groups, ascending. */
  readonly sealed: number[]
  bytes: number
  /** The end of its last durable group: what is read behind it may be about to change. */
  written: number
  /** Reads in flight: the file is not recycled under them. */
  readers: number
}

export class Segments {
  readonly #io: Io
  readonly #directory: string
  readonly identity: Uint8Array
  /** The size of all but the first few segments. */
  readonly segmentBytes: number
  /** Segments with groups, oldest first; the last one is being filled. */
  readonly used: Segment[] = []
  readonly #spares: { path: string; bytes: number }[] = []
  #next: Promise<Segment> | undefined
  #prepared: Segment | undefined
  /** The last attempt to prepare a segment met a disk that is full without the ballast, too. */
  full = false
  readonly #ballast: Ballast
  readonly #watchers: (() => void)[] = []
  /** What finds no room is given up, with its error: the log is being closed. */
  givingUp = false
  readonly keys: Keyring | undefined
  /** Set during a key rotation: a recycled file would keep data under the old key. */
  resealing = false

  constructor(io: Io, directory: string, identity: Uint8Array, segmentBytes: number, ballast: Ballast, keys?: Keyring) {
    this.keys = keys
    this.#io = io
    this.#ballast = ballast
    this.#directory = directory
    this.identity = identity
    this.segmentBytes = segmentBytes
  }

  get bytes(): number {
    let sum = this.#prepared?.bytes ?? 0
    for (const segment of this.used) sum += segment.bytes
    for (const spare of this.#spares) sum += spare.bytes
    return sum
  }

  /** Up to where groups begin and end in a segment. */
  capacity(number: number): number {
    return Math.max(usualBytes(number, this.segmentBytes), this.made(number)?.bytes ?? 0)
  }

  /** The segment of a number, when it has its room on the disk. */
  made(number: number): Segment | undefined {
    return this.#prepared?.number === number ? this.#prepared : this.inUse(number)
  }

  /** Resolves when a segment has been prepared or taken, or has found no room. */
  changed(): Promise<void> {
    return new Promise((done) => this.#watchers.push(done))
  }

  #tellWatchers(): void {
    for (const done of this.#watchers.splice(0)) done()
  }

  /** Takes over a segment that recovery found. */
  async adopt(number: number, bytes: number, written: number, sealed: number[]): Promise<void> {
    const path = `${this.#directory}/${segmentName(number)}`
    this.used.push({
      number,
      path,
      file: await this.#io.disk.open(path, { durable: true }),
      bytes,
      written,
      readers: 0,
      cipher: this.#cipher(number, path),
      sealed,
    })
  }

  #cipher(number: number, path: string): SegmentCipher | undefined {
    return this.keys && new SegmentCipher(this.keys, this.identity, number, path)
  }

  /** Re-encrypts a segment that is no longer written to, unless it has been recycled. */
  async reseal(segment: Segment): Promise<void> {
    if (!this.used.includes(segment)) return
    const io = this.#io
    const old = segment.file
    segment.readers++
    try {
      const bytes = await segment.cipher!.reseal(await readWhole(old), segment.written, () =>
        io.scheduler.pace('encryption'),
      )
      await replaceFile(io, io.disk, segment.path, bytes)
      segment.file = await io.disk.open(segment.path, { durable: true })
      while (segment.readers > 1) await sleep(io.tasks, 1)
      await old.close()
    } finally {
      segment.readers--
    }
  }

  /** Number of the newest segment in use; 0 when there is none. */
  get newest(): number {
    return this.used.at(-1)?.number ?? 0
  }

  at(number: number): Segment {
    const segment = this.used[number - this.used[0].number]
    assert(segment !== undefined && segment.number === number, `segment ${number} is in use`)
    return segment
  }

  /** The segment of a number, when it has been taken. */
  inUse(number: number): Segment | undefined {
    return this.used[number - this.used[0]?.number]
  }

  /** Begins to prepare the segment of a number, unless that has begun; errors but a full disk end the node. */
  prepare(number: number): void {
    if (this.#next !== undefined) return
    if (number > 1) this.#ballast.growTo(ballastSegments * usualBytes(number + 1, this.segmentBytes))
    this.#next = this.#prepareUntilDone(number)
    // It has ended the node, or was given up.
    this.#next.catch(() => undefined)
  }

  /** Makes the prepared segment so long, before anything is placed in it. Raises disk_full, having changed nothing. */
  async extend(bytes: number): Promise<void> {
    this.#next = this.#next!.then(async (segment) => {
      await this.#extendIfRoom(segment, bytes).catch((error) =>
        this.#io.fatal('a commit log segment could not be extended', error),
      )
      return segment
    })
    if ((await this.#next).bytes < bytes) throw diskFull()
  }

  async #extendIfRoom(segment: Segment, bytes: number): Promise<void> {
    // One record is not to use up what is kept back, nor to fill the disk for everybody in vain.
    if (this.#ballast.full || (await this.#io.disk.freeBytes(this.#directory)) < bytes - segment.bytes) return
    try {
      await writeZeros(segment.file, segment.bytes, bytes)
      segment.bytes = Math.max(segment.bytes, bytes)
    } catch (error) {
      if (!(error instanceof DbError) || error.code !== 'disk_full') throw error
      await segment.file.truncate(segment.bytes)
    }
  }

  /** The segment of a number, made ready, as the newest in use. */
  async take(number: number): Promise<Segment> {
    const last = this.used.at(-1)
    if (last !== undefined && number <= last.number) return this.at(number)
    this.prepare(number)
    const segment = await this.#next!
    assert(segment.number === number, 'segments are taken in order')
    this.#next = undefined
    this.#prepared = undefined
    this.used.push(segment)
    this.#tellWatchers()
    return segment
  }

  /** Drops the oldest segment; its file is kept for recycling or removed. */
  async recycleOldest(): Promise<void> {
    const segment = this.used.shift()!
    await segment.file.close()
    if (this.#spares.length < this.#kept && segment.bytes === this.segmentBytes) {
      // Its number is below every one in use: recovery would take it for the oldest. Under another name it is nobody's.
      const path = `${this.#directory}/spare-${segmentName(segment.number)}`
      await this.#io.disk.rename(segment.path, path)
      await this.#syncDirectory()
      this.#spares.push({ path, bytes: segment.bytes })
      return
    }
    await this.#io.disk.remove(segment.path)
    await this.#syncDirectory()
  }

  #syncDirectory(): Promise<void> {
    return whenDescriptor(this.#io, () => this.#io.disk.syncDirectory(this.#directory))
  }

  /** Removes the spares that a full disk has no room for. */
  async dropSpares(): Promise<void> {
    for (const { path } of this.#spares.splice(this.#kept)) await this.#io.disk.remove(path)
  }

  get #kept(): number {
    if (this.resealing) return 0
    return this.#ballast.full ? 1 : knobs.maxSpareSegments
  }

  /** Adds a file left by an earlier incarnation to the spares, or removes it. */
  async adoptSpare(path: string): Promise<void> {
    const file = await this.#io.disk.open(path)
    const bytes = await file.size()
    await file.close()
    if (bytes === this.segmentBytes && this.#spares.length < this.#kept) this.#spares.push({ path, bytes })
    else await this.#io.disk.remove(path)
  }

  async close(): Promise<void> {
    await this.#next?.catch(() => undefined)
    await this.#prepared?.file.close()
    for (const segment of this.used) await segment.file.close()
  }

  async #prepareUntilDone(number: number): Promise<Segment> {
    this.#prepared = await this.whenRoom(() => whenDescriptor(this.#io, () => this.#prepareOnce(number)))
    this.#tellWatchers()
    return this.#prepared
  }

  /** Repeats what makes a segment, or makes it longer, until the disk has room for it; other errors end the node. */
  async whenRoom<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        const result = await work()
        this.full = false
        return result
      } catch (error) {
        if (this.#io.dead) throw error
        if (!(error instanceof DbError) || error.code !== 'disk_full') {
          this.#io.fatal('a commit log segment could not be prepared', error)
          throw error
        }
        if (await this.#ballast.release()) continue
        this.full = true
        this.#tellWatchers()
        if (this.givingUp) throw error
        await sleep(this.#io.tasks, knobs.segmentRetryMs)
      }
    }
  }

  async #prepareOnce(number: number): Promise<Segment> {
    const { disk } = this.#io
    const path = `${this.#directory}/${segmentName(number)}`
    const spare = this.#spares.pop()
    const bytes = this.capacity(number)
    if (spare === undefined) await this.#fill(path, bytes)
    else await disk.rename(spare.path, path)
    const file = await disk.open(path, { durable: true })
    try {
      await file.write(encodeSegmentHeader(number, this.identity), 0, segmentHeaderBytes, 0)
      await disk.syncDirectory(this.#directory)
    } catch (error) {
      await file.close()
      throw error
    }
    return {
      number,
      path,
      file,
      bytes,
      written: segmentHeaderBytes,
      readers: 0,
      cipher: this.#cipher(number, path),
      sealed: [],
    }
  }

  /** Makes a file of zeros, synced once: as many syncs as writes would each wait for the journal of the file system. */
  async #fill(path: string, bytes: number): Promise<void> {
    const file = await this.#io.disk.open(path, { create: true })
    try {
      await writeZeros(file, 0, bytes)
      await file.sync()
    } catch (error) {
      // Small files still find room then.
      await this.#io.disk.remove(path)
      throw error
    } finally {
      await file.close()
    }
  }
}

async function writeZeros(file: File, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += zeros.length) await file.write(zeros, 0, Math.min(zeros.length, to - at), at)
}
