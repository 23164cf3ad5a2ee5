/**
 * The file system, with the files and locks that one incarnation holds.
 *
 * Files and directories are made for their owner alone: among what is in them are secrets (docs/operating/running.md).
 *
 * Not here: simulated faults (testing/), what the files hold (storage/).
 */

import * as fs from 'node:fs'
import { dirname, resolve, sep } from 'node:path'
import { promisify } from 'node:util'
import { DbError } from '../../../base/index.ts'
import type { DirectoryLock, Disk, File, OpenOptions } from '../../ports.ts'
import { systemError } from '../system-error.ts'
import { blockBytes } from './block-size.ts'
import { acceptAtLock, type HeldLock, lockDirectory } from './directory-lock.ts'
import { NodeFile } from './node-file.ts'
import { isMissing } from './real-path.ts'

/**
 * Whether O_DSYNC is as good as fdatasync: what a commit waits for is then one task of the thread pool instead of two, of
 * which the second begins only when the loop has time to see that the first has ended. Elsewhere it may leave the data in the
 * cache of the disk (macOS).
 */
const durableWrites = process.platform === 'linux'

export class NodeDisk implements Disk {
  readonly #files = new Set<NodeFile>()
  /** By directory, with a trailing separator. */
  readonly #locks = new Map<string, HeldLock>()
  /** The operations on directory entries that are in flight. */
  readonly #inFlight = new Set<Promise<unknown>>()
  readonly #onLockLost: (error: DbError) => void
  #isFrozen = false

  constructor(onLockLost: (error: DbError) => void) {
    this.#onLockLost = onLockLost
  }

  async open(path: string, options?: OpenOptions): Promise<File> {
    let flags = options?.readOnly ? fs.constants.O_RDONLY : fs.constants.O_RDWR
    if (options?.create) flags |= fs.constants.O_CREAT
    if (options?.exclusive) flags |= fs.constants.O_EXCL | fs.constants.O_CREAT
    if (options?.durable && durableWrites) flags |= fs.constants.O_DSYNC
    const syncs = options?.durable === true && !durableWrites
    // A write to an unlinked file succeeds, but is not durable.
    const verify = (): void => {
      if (isMissing(path)) throw removed(path)
      this.requireLock(path)
    }
    return this.#run(path, `open ${path}`, async () => {
      const file: NodeFile = new NodeFile(path, await promisify(fs.open)(path, flags, 0o600), {
        syncs,
        verify: options?.durable ? verify : undefined,
        onClose: () => this.#files.delete(file),
      })
      this.#files.add(file)
      return file
    })
  }

  async list(directory: string): Promise<string[]> {
    try {
      return (await fs.promises.readdir(directory)).sort()
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
      throw systemError(error, `list ${directory}`)
    }
  }

  async makeDirectory(directory: string): Promise<void> {
    const first = await this.#run(directory, `make the directory ${directory}`, () => makeMissing(resolve(directory)))
    if (first === undefined) return
    // Each directory made is an entry of its parent, which must be as durable as what will be put into it.
    const top = dirname(resolve(first))
    for (let at = dirname(resolve(directory)); ; at = dirname(at)) {
      await this.syncDirectory(at)
      if (at === top || at === dirname(at)) return
    }
  }

  async rename(from: string, to: string): Promise<void> {
    // Windows cannot replace an open file. All systems take the same path, so that all tests cover it.
    for (const file of this.#files) if (file.path === to) await file.detach()
    await this.#run(to, `rename ${from} to ${to}`, () => fs.promises.rename(from, to))
  }

  remove(path: string): Promise<void> {
    return this.#run(path, `remove ${path}`, () => fs.promises.unlink(path))
  }

  async syncDirectory(directory: string): Promise<void> {
    if (process.platform === 'win32') return // NTFS journals its directories; they cannot be opened
    try {
      const handle = await fs.promises.open(directory, 'r')
      try {
        await handle.sync()
      } finally {
        await handle.close()
      }
    } catch (error) {
      throw systemError(error, `sync the directory ${directory}`)
    }
  }

  async freeBytes(path: string): Promise<number> {
    const found = await fs.promises.statfs(path).catch((error) => {
      throw systemError(error, `find the free space of ${path}`)
    })
    return found.bavail * (await blockBytes(path, found))
  }

  async totalBytes(path: string): Promise<number> {
    const found = await fs.promises.statfs(path).catch((error) => {
      throw systemError(error, `find the size of the file system of ${path}`)
    })
    return (found.blocks - found.bfree + found.bavail) * (await blockBytes(path, found))
  }

  async lock(directory: string): Promise<DirectoryLock> {
    const lock = await lockDirectory(directory, () => this.#onLockLost(removed(directory)))
    const key = resolve(directory) + sep
    this.#locks.set(key, lock)
    return {
      release: async () => {
        if (this.#isFrozen) return
        if (this.#locks.get(key) === lock) this.#locks.delete(key)
        await lock.release()
      },
    }
  }

  /** Throws io_error if the path lies in a directory whose lock is lost. Another database may be there by now. */
  requireLock(path: string): void {
    for (const [directory, lock] of this.#locks)
      if (!lock.isHeld() && (resolve(path) + sep).startsWith(directory)) throw removed(resolve(directory))
  }

  /** Stops as a crash would: from now on no change starts or settles. */
  freeze(): void {
    this.#isFrozen = true
    for (const file of this.#files) file.freeze()
  }

  /** Closes every file and releases every lock, after the system calls in flight. Call `freeze` first. */
  async releaseAll(): Promise<void> {
    await Promise.allSettled(this.#inFlight)
    await Promise.allSettled([...this.#files].map((file) => file.close()))
    await Promise.allSettled([...this.#locks.values()].map((lock) => lock.release()))
  }

  #run<T>(path: string, doing: string, operation: () => Promise<T>): Promise<T> {
    return new Promise((done, fail) => {
      if (this.#isFrozen) return
      this.requireLock(path)
      const work = operation().finally(() => this.#inFlight.delete(work))
      this.#inFlight.add(work)
      work.then(
        (value) => this.#isFrozen || done(value),
        (error: unknown) => this.#isFrozen || fail(systemError(error, doing)),
      )
    })
  }

  borrow(path: string, descriptor: number): NodeFile {
    return new NodeFile(path, descriptor)
  }

  readonly acceptAtLock = acceptAtLock
}

function removed(path: string): DbError {
  return new DbError('io_error', `${path} was removed, moved or taken over while the database was open`, {
    hint: 'Close the database before you delete or move its directory.',
  })
}

/**
 * Makes it, and what is missing above it; answers the topmost that it made, undefined when all were there. Node's own
 * `recursive` asks for ever where a file system says that a new entry is not to be found, as /proc does.
 */
async function makeMissing(directory: string, hasParent = false): Promise<string | undefined> {
  const parent = dirname(directory)
  try {
    await fs.promises.mkdir(directory, { mode: 0o700 })
    return directory
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const stat = (path: string) => fs.promises.stat(path).catch(() => undefined)
    if (code === 'EEXIST' && (await stat(directory))?.isDirectory()) return undefined
    if (code !== 'ENOENT' || parent === directory || hasParent) throw error
  }
  const first = await makeMissing(parent)
  return (await makeMissing(directory, true)) === undefined ? undefined : (first ?? directory)
}
