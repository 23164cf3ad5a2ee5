/** An object store in a directory: one file per object, written under a temporary name and renamed. */

import { DbError } from '../base/index.ts'
import { checkObjectName, holdsBytes, type ObjectPage, type ObjectStore, pageOf } from './object-store.ts'
import type { DirectoryLock, Io } from './ports.ts'
import { sleep } from './timers.ts'

const lockRetryMs = 5
const lockAttempts = 2_000

const isMissing = (error: unknown): boolean => error instanceof DbError && error.code === 'undefined_file'

export class DirectoryObjectStore implements ObjectStore {
  readonly location: string
  readonly #io: Io

  constructor(io: Io, directory: string) {
    this.#io = io
    this.location = directory.replace(/(?<=.)\/+$/, '')
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#write(this.#path(name), bytes)
  }

  /** The directory lock makes the check and the write atomic among the processes of one machine. */
  async putIfAbsent(name: string, bytes: Uint8Array): Promise<boolean> {
    const path = this.#path(name)
    const lock = await this.#lock()
    try {
      if ((await this.getRange(name, 0, 0)) === undefined) await this.#write(path, bytes)
      else if (await holdsBytes(this, name, bytes)) await this.#io.disk.syncDirectory(this.location)
      else return false
      return true
    } finally {
      await lock.release()
    }
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.getRange(name, 0, Number.POSITIVE_INFINITY)
  }

  async getRange(name: string, offset: number, length: number): Promise<Uint8Array | undefined> {
    const file = await this.#io.disk.open(this.#path(name), { readOnly: true }).catch(ignoreMissing)
    if (file === undefined) return undefined
    try {
      const bytes = new Uint8Array(Math.max(0, Math.min(length, (await file.size()) - offset)))
      return bytes.subarray(0, bytes.length && (await file.read(bytes, 0, bytes.length, offset)))
    } finally {
      await file.close()
    }
  }

  /** Each call reads the whole directory, so a listing without a limit is one page. */
  async list(prefix: string, after?: string, limit = Number.POSITIVE_INFINITY): Promise<ObjectPage> {
    return pageOf(await this.#io.disk.list(this.location), prefix, after, limit)
  }

  async delete(name: string): Promise<void> {
    const { disk } = this.#io
    await disk.remove(this.#path(name)).then(() => disk.syncDirectory(this.location), ignoreMissing)
  }

  #path(name: string): string {
    return `${this.location}/${checkObjectName(name)}`
  }

  async #write(path: string, bytes: Uint8Array): Promise<void> {
    const { disk, random } = this.#io
    await disk.makeDirectory(this.location)
    const temporary = `${this.location}/.partial-${Buffer.from(random.bytes(8)).toString('hex')}`
    const file = await disk.open(temporary, { exclusive: true })
    try {
      try {
        if (bytes.length > 0) await file.write(bytes, 0, bytes.length, 0)
        await file.sync()
      } finally {
        await file.close()
      }
      await disk.rename(temporary, path)
    } catch (error) {
      await disk.remove(temporary).catch(() => {})
      throw error
    }
    await disk.syncDirectory(this.location)
  }

  async #lock(): Promise<DirectoryLock> {
    const { disk, tasks } = this.#io
    const directory = `${this.location}/.lock`
    await disk.makeDirectory(directory)
    for (let attempt = 1; ; attempt++) {
      try {
        return await disk.lock(directory)
      } catch (error) {
        if (!(error instanceof DbError && error.code === 'lock_file_exists') || attempt === lockAttempts) throw error
        await sleep(tasks, lockRetryMs)
      }
    }
  }
}

function ignoreMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error
}
