/** The SQL layer of a database in this process, which all clients of its directory share, and its listeners. */
import { DbError } from '../../base/index.ts'
import type { LoopbackListener } from '../../node/loopback-listener.ts'
import { openStandaloneSql } from '../../node/standalone-sql.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { SqlDatabase } from '../../sql/session-api.ts'
import type { ListenOptions } from '../client.ts'
import { LockServer } from './lock-server.ts'
import type { DirectoryReference } from './shared-directory.ts'

export type SqlOptions = Pick<Parameters<typeof openStandaloneSql>[0], 'streams' | 'threads' | 'forkOf'>
type OpenedSql = Awaited<ReturnType<typeof openStandaloneSql>>

interface Entry {
  readonly opened: Promise<EmbeddedDatabase>
  /** The options for stream tables, as JSON. */
  readonly streamSettings: string | undefined
  users: number
  closing?: Promise<void>
}

const entries = new WeakMap<DirectoryReference['opened'], Entry>()

export class EmbeddedDatabase {
  readonly sql: SqlDatabase
  readonly #directory: DirectoryReference
  readonly #opened: OpenedSql
  readonly #attached: LockServer
  /** Undo the registrations with the process. */
  readonly #cleanups: (() => void)[]
  #listener: Promise<LoopbackListener> | undefined

  private constructor(directory: DirectoryReference, opened: OpenedSql, replicates: boolean) {
    this.sql = opened.database
    this.#directory = directory
    this.#opened = opened
    const { io } = directory
    this.#attached = new LockServer(io, opened.database)
    if (directory.directory !== undefined) io.disk.acceptAtLock(directory.directory, this.#attached.accept)
    this.#cleanups = [io.guest.onFailure((failure) => this.#fail(failure)), ...(replicates ? [io.guest.hold()] : [])]
  }

  /** Starts SQL on the directory, or shares it. Each success needs one call of `release`. */
  static async acquire(
    directory: DirectoryReference,
    options: SqlOptions,
    streamSettings: string | undefined,
  ): Promise<EmbeddedDatabase> {
    const key = directory.opened
    while (entries.get(key)?.closing !== undefined) await Promise.allSettled([entries.get(key)?.closing])
    const entry = entries.get(key) ?? {
      opened: openStandaloneSql({ ...directory, ...options }).then(
        (opened) => new EmbeddedDatabase(directory, opened, options.streams?.broker !== undefined),
      ),
      streamSettings,
      users: 0,
    }
    entries.set(key, entry)
    if (streamSettings !== undefined && streamSettings !== entry.streamSettings)
      throw new DbError(
        'object_in_use',
        `the directory ${directory.directory} is already open with other broker options`,
        {
          hint: 'Pass the same options to every open(), or restart the process.',
        },
      )
    entry.users++
    return entry.opened.catch((error: unknown) => {
      if (entries.get(key) === entry) entries.delete(key)
      throw error
    })
  }

  get users(): number {
    return entries.get(this.#directory.opened)!.users
  }

  /** The last release stops the listeners and SQL. */
  async release(): Promise<void> {
    const key = this.#directory.opened
    const entry = entries.get(key)!
    if (--entry.users > 0) return
    entry.closing = this.#close().finally(() => entries.delete(key))
    await entry.closing
  }

  /** Starts the listeners, or returns those that are running. */
  async listen(options: ListenOptions): Promise<LoopbackListener> {
    this.#listener ??= import('../../node/loopback-listener.ts').then(({ listenOnLoopback }) =>
      listenOnLoopback({ ...this.#directory, database: this.sql }, options),
    )
    const starting = this.#listener
    const listener = await starting.catch((error: unknown) => {
      if (this.#listener === starting) this.#listener = undefined
      throw error
    })
    for (const name of ['port', 'consolePort'] as const)
      if (options[name] && options[name] !== listener[name])
        throw new DbError('object_in_use', `the database is already listening with ${name} ${listener[name]}`, {
          hint: 'Pass the same options to every listen(), or restart the process.',
        })
    return listener
  }

  async #close(): Promise<void> {
    await (await this.#listener?.catch(() => undefined))?.close()
    await this.#attached.close()
    await this.#opened.close()
    for (const cleanup of this.#cleanups) cleanup()
  }

  /** Tells every session the cause, and closes the ports and the connections to brokers. */
  async #fail(failure: DbError): Promise<void> {
    for (const session of [...(this.sql as Database).sessions.values()]) session.events.terminate(failure)
    const listener = this.#listener?.then((started) => started.close())
    await Promise.allSettled([listener, this.#attached.close(), this.#opened.close()])
  }
}
