/**
 * Online key rotation, and the encryption of an existing directory.
 *
 *   add a data key ─► re-encrypt log segments, SSTables, the manifest and small files ─► destroy the older keys
 *
 * Each file is replaced atomically and KEYS lists the older keys until the end, so a restart resumes the work.
 */

import { asDbError, DbError, knobs } from '../../base/index.ts'
import { type Io, PeriodicTask } from '../../io/index.ts'
import { draftSuffix, readFile, replaceFile } from '../replace-file.ts'
import type { Resealable, ResealProgress } from '../resealable.ts'
import type { CipherName } from './cipher.ts'
import type { Keyring } from './keyring.ts'
import type { KeySource } from './open-keyring.ts'

export interface EncryptionStatus {
  /** 'encrypting' while plaintext remains, and 'rotating' while older data keys do. */
  readonly state: 'encrypting' | 'rotating' | 'encrypted'
  /** The master key's fingerprint. */
  readonly masterKey: string
  readonly dataKey: number
  readonly cipher: CipherName
  readonly filesDone: number
  readonly filesTotal: number
  /** Why the last attempt failed. It is retried. */
  readonly error: string | undefined
}

/** Written through the keyring by the SQL layer. */
const catalogCopy = 'CATALOG'

export class KeyRotation {
  readonly keys: Keyring
  readonly #io: Io
  readonly #directory: string
  readonly #source: KeySource
  readonly #parts: readonly Resealable[]
  readonly #task: PeriodicTask
  #done = 0
  #total = 0
  #error: string | undefined

  /** Resumes an unfinished rotation. */
  constructor(io: Io, directory: string, keys: Keyring, source: KeySource, parts: readonly Resealable[]) {
    this.#io = io
    this.#directory = directory
    this.keys = keys
    this.#source = source
    this.#parts = parts
    const period = (): number => (keys.rotating ? knobs.keyRotationRetryMs : Number.POSITIVE_INFINITY)
    this.#task = new PeriodicTask(io, 'key rotation', period, () => this.#attempt())
    this.#task.runNow()
  }

  status(): EncryptionStatus {
    const { allowsPlaintext, rotating, masterFingerprint, active, cipher } = this.keys
    return {
      state: allowsPlaintext ? 'encrypting' : rotating ? 'rotating' : 'encrypted',
      masterKey: masterFingerprint,
      dataKey: active,
      cipher,
      filesDone: this.#done,
      filesTotal: this.#total,
      error: this.#error,
    }
  }

  /** Reads the master key again and wraps the data keys with it. Returns its fingerprint. */
  async rotateMasterKey(): Promise<string> {
    await this.keys.rewrap(await this.#source())
    this.#io.log.info('master-key-rotated', { fingerprint: this.keys.masterFingerprint })
    return this.keys.masterFingerprint
  }

  /** Returns the id of the new data key. Existing files are re-encrypted in the background. */
  async rotateDataKey(): Promise<number> {
    await this.keys.addDataKey()
    this.#task.runNow()
    return this.keys.active
  }

  stop(): Promise<void> {
    return this.#task.stop()
  }

  async #attempt(): Promise<void> {
    try {
      while (this.keys.rotating && !this.#task.stopped) {
        await this.#run()
        this.#error = undefined
        this.#io.problems.resolve('storage', 'key rotation')
      }
    } catch (error) {
      if (this.#task.stopped) return
      this.#error = asDbError(error).message
      this.#io.problems.report('storage', 'key rotation', error)
    }
  }

  async #run(): Promise<void> {
    const { active } = this.keys
    this.#done = this.#total = 0
    this.#io.log.info('key-rotation-started', { dataKey: active })
    const progress: ResealProgress = {
      expect: (files) => {
        this.#total += files
      },
      advance: () => {
        this.#done++
        if (this.#task.stopped) throw new DbError('admin_shutdown', 'the node is stopping')
      },
    }
    // The parts run together, so that the total is known from the start.
    for (const result of await Promise.allSettled(this.#parts.map((part) => part.reseal?.(progress))))
      if (result.status === 'rejected') throw result.reason
    await this.keys.exclusive(() => this.#resealCatalogCopy())
    await this.keys.retireBefore(active)
    this.#io.log.info('key-rotation-finished', { dataKey: active, files: this.#done })
  }

  async #resealCatalogCopy(): Promise<void> {
    const io = this.#io
    const names = await io.disk.list(this.#directory)
    const path = `${this.#directory}/${catalogCopy}`
    if (names.includes(catalogCopy + draftSuffix)) await io.disk.remove(path + draftSuffix)
    if (names.includes(catalogCopy)) await replaceFile(io, this.keys, path, await readFile(this.keys, path))
  }
}
