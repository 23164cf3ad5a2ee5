/** The SQL layer of a database in this process, which all clients of its directory share, and its listeners. */
import { DbError } from '../../base/index.ts'
import type { Socket } from '../../io/index.ts'
import { openStandaloneSql } from '../../node/database.ts'
import type { LoopbackListener } from '../../node/loopback-listener.ts'
import type { SqlDatabase } from '../../sql/session-api.ts'
import type { ListenOptions } from '../client.ts'
import { InProcessServer } from './in-process-server.ts'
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
  /** Serves `lattice sql DIRECTORY`. */
  readonly #attached: InProcessServer
  #listener: Promise<LoopbackListener> | undefined

  private constructor(directory: DirectoryReference, opened: OpenedSql) {
    this.sql = opened.database
    this.#directory = directory
    this.#opened = opened
    this.#attached = new InProcessServer(directory.io, opened.database)
    const accept = (socket: Socket): void => void this.#attached.accept(socket).catch(() => socket.destroy())
    if (directory.directory !== undefined) directory.io.disk.acceptAtLock?.(directory.directory, accept)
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
      opened: openStandaloneSql({ ...directory, ...options }).then((opened) => new EmbeddedDatabase(directory, opened)),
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
  }
}
