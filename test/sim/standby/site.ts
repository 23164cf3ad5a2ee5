/** A standby's machine in the world of a simulated cluster. */
import { EmbeddedChannel } from '../../../src/client/connection/embedded-channel.ts'
import { SessionClient } from '../../../src/client/session/session-client.ts'
import type { ObjectStore } from '../../../src/io/index.ts'
import { type OpenedDatabase, openDatabase } from '../../../src/node/database.ts'
import { backupServiceOf } from '../../../src/operations/backup/backup-service.ts'
import type { SimCluster } from '../../../src/testing/index.ts'
import type { SimDisk } from '../../../src/testing/sim-disk.ts'
import type { SimIo } from '../../../src/testing/sim-io.ts'
import { SimObjectStore } from '../../../src/testing/sim-object-store.ts'

export const archive = 's3://sim/archive'

export function startArchiver(cluster: SimCluster, node: number): void {
  const service = backupServiceOf(cluster.opened(node).database)
  // Transactions then span the parts of a segment.
  service.stores.batchBytes = 128
  service.archive({ location: archive })
}

export class StandbySite {
  readonly host = '10.9.9.9'
  readonly #cluster: SimCluster
  readonly #disk: SimDisk
  readonly #stores: ObjectStore[] = []
  #io: SimIo | undefined
  opened!: OpenedDatabase
  db!: SessionClient

  constructor(cluster: SimCluster) {
    this.#cluster = cluster
    this.#disk = cluster.world.disk('standby')
  }

  /** Simulated time passes only inside the cluster's own calls. */
  async drive<T>(work: Promise<T>): Promise<T> {
    let done = false
    const end = () => (done = true)
    work.then(end, end)
    await this.#cluster.until(() => done, '120s')
    return work
  }

  /** Cuts the power of the previous incarnation, and starts another without waiting for it. */
  async boot(location: string | null = archive): Promise<void> {
    this.#io?.crash()
    const io = (this.#io = this.#cluster.world.node(this.#disk, this.host))
    const openS3 = io.openS3.bind(io)
    Object.assign(io, { openS3: (at: string) => this.#stores[this.#stores.push(openS3(at)) - 1] })
    const opened = await openDatabase({ io, directory: '/data', standbyOf: location ? { location } : undefined })
    const connect = async () => new EmbeddedChannel(io, opened.database, 'lattice', 'lattice', '')
    this.opened = opened
    this.db = new SessionClient({ io, connect, maxSessions: 3, onClose: opened.close })
  }

  /** Requests to the archive hang from now on, as when its region is cut off. */
  dropRequests(): void {
    const travel = () => new Promise<void>(() => {})
    const lost = new SimObjectStore(this.#cluster.world.s3, { host: this.host, travel }, archive)
    for (const store of this.#stores)
      Object.assign(store, { getRange: lost.getRange.bind(lost), list: lost.list.bind(lost) })
    Object.assign(this.#io!, { openS3: () => lost })
  }

  start(location?: string | null): Promise<void> {
    return this.drive(this.boot(location))
  }

  async rows(text: string): Promise<unknown[][]> {
    return (await this.drive(this.db.query(text))).rows.map((row) => Object.values(row))
  }

  caughtUp(): Promise<void> {
    const { epochMicros, nowMicros } = this.#cluster.world
    return this.#cluster.until(() => this.opened.standby!.status()!.currentAsOf > epochMicros + nowMicros + 5e5, '120s')
  }
}
