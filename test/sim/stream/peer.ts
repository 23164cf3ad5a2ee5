/** A standalone database in a simulated world, with a disk that can be wiped, backed up and restored. */
import type { Client } from '../../../src/client/client.ts'
import { EmbeddedChannel } from '../../../src/client/connection/embedded-channel.ts'
import { SessionClient } from '../../../src/client/session/session-client.ts'
import type { StreamOptions } from '../../../src/database/index.ts'
import { type OpenedDatabase, openDatabase } from '../../../src/node/database.ts'
import type { RelationDescriptor } from '../../../src/sql/catalog/descriptors.ts'
import { storageSpan } from '../../../src/sql/execute/tables.ts'
import { loadParser } from '../../../src/sql/parse/parser.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import type { SimDisk } from '../../../src/testing/sim-disk.ts'
import type { SimIo } from '../../../src/testing/sim-io.ts'
import { SimWorld } from '../../../src/testing/sim-world.ts'
import { SimulatedBroker } from '../../../src/testing/simulated-broker.ts'
import { holdsWithin } from '../../wait.ts'

// Simulated time would run on while the parser loads.
await loadParser()

const latticeDatabase = 6

export class PeerDied extends Error {}

export type Backup = ReadonlyMap<string, Uint8Array>

export class PeerWorld {
  readonly world: SimWorld
  readonly broker: SimulatedBroker
  readonly events: string[] = []
  readonly fatal: string[] = []
  #disks = 0

  constructor(seed: string | number) {
    this.world = new SimWorld(seed)
    this.broker = new SimulatedBroker(this.world)
  }

  newDisk(): SimDisk {
    return this.world.disk(`disk ${++this.#disks}`)
  }

  async start(name: string, options: StreamOptions = {}, backup?: Backup): Promise<Peer> {
    const peer = new Peer(this, name, options)
    if (backup !== undefined) peer.replaceDisk(backup)
    await peer.start()
    return peer
  }

  note(who: string, event: string, fields: object = {}): void {
    this.events.push(`${(this.world.nowMicros / 1000).toFixed(1)} ${who} ${event} ${JSON.stringify(fields)}`)
    if (this.events.length > 8000) this.events.splice(0, 1000)
  }

  sleep(ms: number): Promise<void> {
    return new Promise((done) => this.world.schedule(ms * 1000, done))
  }

  async until(holds: () => boolean | Promise<boolean>, limitMs: number, stepMs = 100): Promise<boolean> {
    return holdsWithin(limitMs, holds, { nowMs: () => this.world.nowMicros / 1000, pause: () => this.sleep(stepMs) })
  }
}

export class Peer {
  readonly name: string
  /** Undefined while the peer is down. */
  client: Client | undefined
  opened: OpenedDatabase | undefined
  skewMicros = 0
  /** Set it before `start` to run without the broker. */
  disconnected = false
  readonly #world: PeerWorld
  readonly #options: StreamOptions
  disk: SimDisk
  #io: SimIo | undefined
  #died = Promise.withResolvers<never>()

  constructor(world: PeerWorld, name: string, options: StreamOptions) {
    this.#world = world
    this.name = name
    this.#options = options
    this.disk = world.newDisk()
  }

  async start(): Promise<void> {
    const world = this.#world
    const io = (this.#io = world.world.node(this.disk, this.name))
    io.clock.wallOffsetMicros = this.skewMicros
    io.onLog = (level, event, fields) => level !== 'debug' && world.note(this.name, event, fields)
    io.onFatal = (reason, cause) => world.fatal.push(`${this.name}: ${reason} ${(cause as Error)?.stack ?? cause}`)
    this.#died = Promise.withResolvers<never>()
    this.#died.promise.catch(() => {})
    const broker = this.disconnected ? undefined : world.broker.connector(io)
    const streams = { peerName: this.name, ...this.#options, broker }
    const sizes = { segmentBytes: 128 * 1024, cacheBytes: 1 << 20 }
    const { database } = (this.opened = await openDatabase({ io, directory: '/data', ...sizes, streams }))
    const connect = async () => new EmbeddedChannel(io, database, 'lattice', 'lattice', '')
    this.client = new SessionClient({ io, connect, maxSessions: 16, onClose: async () => {} })
  }

  crash(): void {
    this.#world.note(this.name, 'crashed')
    this.client = undefined
    this.#io!.crash()
    this.#died.reject(new PeerDied())
  }

  /** Runs work on the client. Rejects with PeerDied if the peer is down or crashes first. */
  async use<T>(work: (client: Client) => Promise<T>): Promise<T> {
    if (this.client === undefined) throw new PeerDied()
    return Promise.race([work(this.client), this.#died.promise])
  }

  /** Returns the rows of the last statement, each as its values joined by spaces. */
  async rows(text: string): Promise<string[]> {
    const results = await this.use((client) => client.script(text))
    const cell = (value: unknown) =>
      typeof value === 'object' && value !== null ? JSON.stringify(value) : String(value)
    return results.at(-1)!.rows.map((row) => Object.values(row).map(cell).join(' '))
  }

  descriptor(table: string): RelationDescriptor {
    const catalog = (this.opened!.database as unknown as Database).catalog(latticeDatabase)
    return [...catalog.relations()].find(({ name }) => name === table)!
  }

  /** Counts the keys that a table's versions take, tombstones included. */
  async versionKeys(table: string): Promise<number> {
    let count = 0
    await this.opened!.opened.store.scan(storageSpan(this.descriptor(table).versionStorage!), () => count++)
    return count
  }

  /** Copies the files of a peer that is down. */
  backUp(): Backup {
    return new Map(
      this.disk.paths().map((path) => {
        const file = this.disk.file(path)
        const bytes = new Uint8Array(file.length)
        file.read(bytes, 0, bytes.length, 0)
        return [path, bytes]
      }),
    )
  }

  /** Without a backup, the new disk is empty. */
  replaceDisk(backup: Backup = new Map()): void {
    this.#world.note(this.name, backup.size > 0 ? 'restored' : 'wiped')
    this.disk = this.#world.newDisk()
    for (const [path, bytes] of backup) {
      const directory = path.slice(0, path.lastIndexOf('/'))
      this.disk.addDirectory(directory)
      const file = this.disk.open(path, true, false)
      file.write(bytes, 0)
      file.sync()
      this.disk.syncDirectory(directory)
    }
  }
}
