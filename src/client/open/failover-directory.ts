/**
 * A directory that several processes open. The holder of the directory lock runs the engine, and the others send it SQL
 * over the lock's socket. The lock is also the election: a process that cannot reach an owner tries to take it.
 */
import { resolve } from 'node:path'
import { DbError } from '../../base/index.ts'
import type { Io, Socket } from '../../io/index.ts'
import { connectToHolder, holdsDirectory } from '../../io/node/disk/directory-lock.ts'
import { type GuestIo, guestIo } from '../../io/node/index.ts'
import { Backoff, equalJitter, sleep } from '../../io/timers.ts'
import { parseConnectionString, type RemoteAddress } from '../../wire/pg-client/connection-string.ts'
import type { Client, Listening, ListenOptions } from '../client.ts'
import type { Channel } from '../connection/channel.ts'
import { closed } from '../connection/pool.ts'
import { RemoteChannel } from '../connection/remote-channel.ts'
import { checkDirectoryPath } from './directory-path.ts'
import { type LocalDatabase, loginOf } from './local-database.ts'
import type { OpenOptions } from './open-remote.ts'
import { relayStartup } from './remote-endpoint.ts'

/** How long a call waits for a process that holds the lock without serving, as it does while it replays its log. */
const maxWaitSeconds = 60
/** No owner listens, or it is starting, stopping or failing. */
const ownerlessStates = /^(08006|57P0[13]|58)/

type Embed = (directory: string) => Promise<LocalDatabase>

export class FailoverDirectory implements LocalDatabase {
  readonly io: GuestIo = guestIo()
  readonly #directory: string
  readonly #embed: Embed
  readonly #address: RemoteAddress
  /** Its connections lead to the owner. */
  readonly #ownerIo: Io
  readonly #drivers = new Set<Socket>()
  /** Set while this process tries to take the lock, and for good once it has it. */
  #owned: Promise<LocalDatabase> | undefined
  #isClosed = false

  private constructor(directory: string, options: OpenOptions, embed: Embed) {
    this.#directory = directory
    this.#embed = embed
    this.#address = {
      ...parseConnectionString(`postgres://localhost?sslmode=disable&connect_timeout=${maxWaitSeconds}`),
      ...loginOf(options),
      password: options.password,
      parameters: new Map([['application_name', options.applicationName ?? '']]),
    }
    const connect = async (): Promise<Socket> => {
      const socket = await connectToHolder(directory)
      socket.stream.unref()
      return socket
    }
    this.#ownerIo = Object.create(this.io, { network: { value: { connect } } })
  }

  /** @param embed opens the directory in this process, or throws lock_file_exists */
  static async open(path: string, options: OpenOptions, embed: Embed): Promise<FailoverDirectory> {
    checkDirectoryPath(path)
    const directory = new FailoverDirectory(resolve(path), options, embed)
    const owner = await directory.#findOwner()
    if (owner instanceof RemoteChannel) await owner.close()
    return directory
  }

  async connect(): Promise<Channel> {
    const owner = await this.#findOwner()
    return owner instanceof RemoteChannel ? owner : owner.connect()
  }

  async accept(driver: Socket): Promise<void> {
    if (this.#isClosed) throw closed()
    this.#drivers.add(driver)
    driver.onClose(() => this.#drivers.delete(driver))
    relayStartup(driver, async ({ user, database, parameters }, received) => {
      const owner = await this.#findOwner({ ...this.#address, user, database, parameters })
      if (owner instanceof RemoteChannel) return this.#drivers.has(driver) ? owner.handOver(driver) : owner.close()
      if (!this.#drivers.delete(driver)) return
      let deliver: (chunk: Uint8Array) => void = () => {}
      await owner.accept({ ...driver, onData: (handler) => driver.onData((deliver = handler)) })
      deliver(received)
    })
  }

  async fork(): Promise<Client> {
    return (await this.#requireOwned('fork')).fork()
  }

  async serve(options: ListenOptions): Promise<Listening> {
    return (await this.#requireOwned('listen')).serve(options)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const driver of this.#drivers) driver.destroy()
    await (await this.#owned?.catch(() => undefined))?.close()
  }

  async #requireOwned(call: string): Promise<LocalDatabase> {
    const owner = await this.#findOwner()
    if (!(owner instanceof RemoteChannel)) return owner
    await owner.close()
    throw new DbError('object_in_use', `${call}() needs the directory ${this.#directory}, which another process owns`, {
      hint: 'Call it in that process, or stop that process.',
    })
  }

  /** Returns the database if this process owns it, and otherwise a new session at the owner. */
  async #findOwner(address = this.#address): Promise<LocalDatabase | RemoteChannel> {
    const { clock, tasks, random, guest } = this.io
    const deadline = clock.monotonicMicros() + maxWaitSeconds * 1e6
    for (
      const backoff = new Backoff(10, 200, equalJitter(random));
      ;
      await guest.during(sleep(tasks, backoff.next()))
    ) {
      try {
        if (!this.#isClosed && this.#owned === undefined && !holdsDirectory(this.#directory))
          return await RemoteChannel.connect(this.#ownerIo, address)
      } catch (error) {
        if (!(error instanceof DbError && ownerlessStates.test(error.sqlstate))) throw error
      }
      if (this.#isClosed) throw closed()
      const attempt = (this.#owned ??= this.#embed(this.#directory))
      try {
        return await attempt
      } catch (error) {
        if (this.#owned === attempt) this.#owned = undefined
        if (!(error instanceof DbError) || error.code !== 'lock_file_exists') throw error
        if (clock.monotonicMicros() < deadline) continue
        error.detail ??= `It has not served SQL for ${maxWaitSeconds} s. It may be an older release, or have only event stores open.`
        throw error
      }
    }
  }
}
