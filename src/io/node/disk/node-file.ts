/** An open file, on the callbacks of node:fs: half the cost of FileHandle's promises for the write that a commit waits for. */
import * as fs from 'node:fs'
import { promisify } from 'node:util'
import type { File } from '../../ports.ts'
import { noteInput } from '../input-watchers.ts'
import { monotonicMs, realImmediate } from '../real-timers.ts'
import { systemError } from '../system-error.ts'
import { InlineReads, maxInlineBytes } from './inline-reads.ts'

const inlineReads = new InlineReads(monotonicMs)

export interface FileOptions {
  /** Whether each write is followed by a sync. */
  readonly syncs?: boolean
  /** Runs after each write, and may fail it. */
  readonly verify?: () => void
  readonly onClose?: () => void
}

type Operation<T> = (done: (value: T) => void, fail: (error: unknown) => void) => void

export class NodeFile implements File {
  readonly path: string
  readonly #options: FileOptions
  /** -1 once closed, so that a late call cannot reach a file that reuses the number. */
  #fd: number
  /** Whether other threads may be reading through the descriptor. */
  #isLent = false
  #isFrozen = false
  /** Serves reads after `detach`. */
  #content: Buffer | undefined
  #inFlight = 0
  #drained: PromiseWithResolvers<void> | undefined

  constructor(path: string, fd: number, options: FileOptions = {}) {
    this.path = path
    this.#fd = fd
    this.#options = options
  }

  get descriptor(): number {
    this.#isLent = this.#content === undefined
    return this.#isLent ? this.#fd : -1
  }

  async size(): Promise<number> {
    if (this.#content !== undefined) return this.#content.length
    return this.#run('find the size of', (done, fail) =>
      fs.fstat(this.#fd, (error, stats) => (error ? fail(error) : done(stats.size))),
    )
  }

  read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number> {
    return this.#run('read', (done, fail) => {
      const [fd, content] = [this.#fd, this.#content]
      let total = 0
      if (content !== undefined) total = content.subarray(position, position + length).copy(into, intoOffset)
      else if (length <= maxInlineBytes)
        total = inlineReads.run(() => fs.readSync(fd, into, intoOffset, length, position)) ?? 0
      // Through the event loop, so that a caller that reads in a loop does not starve it.
      if (total === length || content !== undefined) return realImmediate(() => done(total))
      const more = (): void =>
        fs.read(fd, into, intoOffset + total, length - total, position + total, (error, count) => {
          if (error) return fail(error)
          total += count
          if (count === 0 || total === length) done(total)
          else more()
        })
      more()
    })
  }

  readNow(into: Uint8Array, length: number, position: number): boolean {
    if (length > maxInlineBytes || this.#fd < 0) return false
    try {
      return inlineReads.run(() => fs.readSync(this.#fd, into, 0, length, position)) === length
    } catch {
      // `read` reports the error.
      return false
    }
  }

  write(from: Uint8Array, fromOffset: number, length: number, position: number): Promise<void> {
    const { syncs, verify } = this.#options
    const written = this.#run<void>('write', (done, fail) => {
      const fd = this.#fd
      let total = 0
      const more = (): void =>
        fs.write(fd, from, fromOffset + total, length - total, position + total, (error, count) => {
          if (error) return fail(error)
          total += count
          if (total === length) done()
          else more()
        })
      more()
    })
    const durable = syncs ? written.then(() => this.sync()) : written
    return verify === undefined ? durable : durable.then(verify)
  }

  readBlocking(into: Uint8Array, position: number): number {
    try {
      return this.#content?.copy(into, 0, position) ?? fs.readSync(this.#fd, into, 0, into.length, position)
    } catch (error) {
      throw systemError(error, `read ${this.path}`)
    }
  }

  writeBlocking(from: Uint8Array, position: number): void {
    try {
      for (let at = 0; at < from.length;) at += fs.writeSync(this.#fd, from, at, from.length - at, position + at)
    } catch (error) {
      throw systemError(error, `write ${this.path}`)
    }
  }

  sync(): Promise<void> {
    return this.#run('sync', (done, fail) => fs.fdatasync(this.#fd, (error) => (error ? fail(error) : done())))
  }

  truncate(length: number): Promise<void> {
    return this.#run('truncate', (done, fail) =>
      fs.ftruncate(this.#fd, length, (error) => (error ? fail(error) : done())),
    )
  }

  async close(): Promise<void> {
    this.#content = undefined
    await this.#closeDescriptor()
    this.#options.onClose?.()
  }

  /** Closes the descriptor and serves reads from memory, unless another thread uses it. Later writes fail. */
  async detach(): Promise<void> {
    if (this.#isLent || this.#fd < 0) return
    const content = Buffer.allocUnsafeSlow(await this.size())
    if (this.#fd >= 0) await this.read(content, 0, content.length, 0)
    if (this.#isLent || this.#fd < 0) return
    this.#content = content
    await this.#closeDescriptor()
  }

  /** From now on no operation starts or settles. */
  freeze(): void {
    this.#isFrozen = true
  }

  async #closeDescriptor(): Promise<void> {
    const fd = this.#fd
    this.#fd = -1
    if (this.#inFlight > 0) await (this.#drained ??= Promise.withResolvers()).promise
    if (fd < 0) return
    await promisify(fs.close)(fd).catch((error: unknown) => {
      throw systemError(error, `close ${this.path}`)
    })
  }

  #run<T>(verb: string, operation: Operation<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#isFrozen) return
      const fail = (error: unknown): void => void (this.#ended() && reject(systemError(error, `${verb} ${this.path}`)))
      this.#inFlight++
      try {
        operation((value) => this.#ended() && resolve(value), fail)
      } catch (error) {
        fail(error)
      }
    })
  }

  /** Returns whether the operation's caller may continue. */
  #ended(): boolean {
    if (--this.#inFlight === 0) this.#drained?.resolve()
    noteInput()
    return !this.#isFrozen
  }
}
