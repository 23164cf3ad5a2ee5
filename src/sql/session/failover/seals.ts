/**
 * Authenticated encryption of the values that a client carries from one node to another. All nodes share one secret, which the
 * first session with failover creates. Each session derives its key from that and a random salt, by HKDF-SHA-256.
 *
 *   base64 of   16 bytes salt │ 12 bytes nonce │ AES-256-GCM of JSON │ 16 bytes tag
 */
import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto'
import { DbError } from '../../../base/index.ts'
import { waitAtMost } from '../../../io/index.ts'
import { readForUpdate, transact } from '../../../transaction/index.ts'
import { sealSecret, sequenceKey } from '../../execute/sequences.ts'
import type { Database } from '../database/database.ts'
import type { DatabaseService } from '../modules.ts'

/** Deadline: requests wait this long for a node's first attempt to read the secret, and for no later one. */
const firstLoadMs = 1000
/** Deadline: the pause between attempts. */
const reloadMicros = 5_000_000
/** Format. */
const [saltBytes, nonceBytes, tagBytes] = [16, 12, 16]

export class SealSecret implements DatabaseService {
  /** Set while requests should wait for `value`. */
  pending: Promise<unknown> | undefined
  readonly #database: Database
  #value: string | undefined
  #triedMicros: number | undefined

  constructor(database: Database) {
    this.#database = database
  }

  /** Undefined until it is loaded, which this starts. */
  get value(): string | undefined {
    const { sequences, inRecovery, io } = this.#database
    this.#value ??= sequences.loadedCounter(sealSecret)?.toString()
    if (this.#value !== undefined || inRecovery) return this.#value
    const [now, tried] = [io.clock.monotonicMicros(), this.#triedMicros]
    if (tried !== undefined && now - tried < reloadMicros) return undefined
    this.#triedMicros = now
    const loading = this.#load().catch((error: unknown) => {
      if (!(error instanceof DbError) && !io.dead) io.fatal('reading the secret of replay tickets failed', error)
    })
    if (tried === undefined)
      this.pending = waitAtMost(io.tasks, firstLoadMs, loading).then(() => (this.pending = undefined))
    return undefined
  }

  async stop(): Promise<void> {
    await this.pending
  }

  async #load(): Promise<void> {
    const { store, io } = this.#database
    const key = sequenceKey(sealSecret)
    this.#value = await transact(store, async (tx) => {
      const stored = await readForUpdate(tx, key)
      if (stored !== undefined) return Buffer.from(stored).toString().split(' ')[0]
      const secret = BigInt(`0x${Buffer.from(io.random.bytes(32)).toString('hex')}`).toString()
      tx.put(key, Buffer.from(`${secret} t`))
      return secret
    })
  }
}

/** Only a session of the same role and database can open a session's seals. */
export class Seals {
  readonly secret: SealSecret
  readonly #database: Database
  readonly #owner: string
  #own: { readonly salt: Uint8Array; readonly key: Buffer } | undefined
  #count = 0

  constructor(database: Database, databaseOid: number, role: number) {
    this.secret = database.service(SealSecret)
    this.#database = database
    this.#owner = `${databaseOid} ${role}`
  }

  #keyOf(secret: string, salt: Uint8Array): Buffer {
    return Buffer.from(hkdfSync('sha256', secret, salt, this.#owner, 32))
  }

  /** Returns undefined while the node lacks the secret. */
  seal(purpose: 'ticket' | 'image', value: object): string | undefined {
    if (this.#own === undefined) {
      const secret = this.secret.value
      if (secret === undefined) return undefined
      const salt = this.#database.io.random.bytes(saltBytes)
      this.#own = { salt, key: this.#keyOf(secret, salt) }
    }
    const nonce = Buffer.alloc(nonceBytes)
    nonce.writeUIntBE(this.#count++, 0, 6)
    const cipher = createCipheriv('aes-256-gcm', this.#own.key, nonce)
    const body = cipher.update(JSON.stringify([purpose, value]))
    return Buffer.concat([this.#own.salt, nonce, body, cipher.final(), cipher.getAuthTag()]).toString('base64')
  }

  /** Returns undefined unless this database has sealed the text for this purpose and owner. */
  open<T>(purpose: 'ticket' | 'image', text: string): T | undefined {
    const [secret, bytes] = [this.secret.value, Buffer.from(text, 'base64')]
    const start = saltBytes + nonceBytes
    if (secret === undefined || bytes.length < start + tagBytes) return undefined
    const key = this.#keyOf(secret, bytes.subarray(0, saltBytes))
    const decipher = createDecipheriv('aes-256-gcm', key, bytes.subarray(saltBytes, start))
    const body = decipher.setAuthTag(bytes.subarray(-tagBytes)).update(bytes.subarray(start, -tagBytes))
    try {
      decipher.final()
    } catch {
      return undefined
    }
    const [sealedFor, value] = JSON.parse(body.toString())
    return sealedFor === purpose ? value : undefined
  }
}
