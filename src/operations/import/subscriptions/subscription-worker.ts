/**
 * One connection's work for a subscription: the slot, the initial copies, then the stream of commits.
 *
 * Every local transaction advances the stored position together with its rows, after checking that the position is still
 * the one it started from. So each commit applies once, even if two nodes run the job for a moment.
 */
import { DbError, knobs } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { repeat, waitAtMost } from '../../../io/timers.ts'
import type { Writing } from '../../../sql/execute/modify/row-writer.ts'
import { quoteIdentifier } from '../../../sql/functions/string/quote.ts'
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { WorkerContext } from '../../../sql/session/contexts.ts'
import type { Database } from '../../../sql/session/database/database.ts'
import { microsTo2000 } from '../../../sql/session/type-context.ts'
import { applierSession, commit, drive } from '../../apply/applier.ts'
import { ChangeWriter, localTable } from './change-writer.ts'
import {
  beginSnapshot,
  createSlot,
  type PublishedTable,
  publishedTables,
  qualified,
  releaseSlot,
  slotPosition,
} from './publisher-queries.ts'
import {
  type RemoteTable,
  type RowMessage,
  StreamDecoder,
  type StreamMessage,
  statusUpdate,
} from './replication-stream.ts'
import {
  formatLsn,
  type Lsn,
  lockRecord,
  lockTables,
  parseLsn,
  putRecord,
  putTables,
  type Subscription,
  type SubscriptionRecord,
} from './subscription-records.ts'

/** The publisher answers each status update, so this much silence means that it is unreachable. */
const silenceMs = 60_000

export class SubscriptionWorker {
  /** For the job's record. */
  phase = 'connecting'
  copiedRows = 0
  readonly #database: Database
  readonly #subscription: Subscription
  readonly #session: WorkerContext
  readonly #writer: ChangeWriter
  readonly #connect: () => Promise<PublisherConnection>
  readonly #copied: Record<number, Lsn | null>
  #publisher: PublisherConnection | undefined
  #stopped: DbError | undefined
  /** The stored position. */
  #position: Lsn | undefined
  /** Changes that the open local transaction has received, and those among them that are not written yet. */
  #changes = 0
  #pending: RowMessage[] = []

  constructor(database: Database, subscription: Subscription, connect: () => Promise<PublisherConnection>) {
    this.#database = database
    this.#subscription = subscription
    this.#connect = connect
    this.#position = subscription.position
    this.#copied = { ...subscription.tables }
    this.#session = applierSession(database, subscription.database, subscription.owner)
    this.#session.settings.initialize('search_path', 'pg_catalog, public')
    this.#session.settings.initialize('row_security', 'off')
    this.#session.block.commitsRestricted = true
    this.#writer = new ChangeWriter(this.#session)
  }

  /** Returns when it reaches `applyUntil`. Otherwise it ends only by an error or `stop`. */
  async run(): Promise<void> {
    try {
      await this.#prepareSlot(await this.#open())
      await this.#copyTables()
      await this.#stream(this.#publisher!)
    } finally {
      this.#publisher?.close()
      this.#session.close()
    }
  }

  stop(): void {
    this.#stopped = new DbError('query_canceled', 'the subscription was changed or its job was interrupted')
    this.#publisher?.close()
    this.#session.cancel(this.#stopped)
  }

  async #open(): Promise<PublisherConnection> {
    this.#publisher?.close()
    this.#publisher = await this.#connect()
    if (this.#stopped !== undefined) throw this.#stopped
    return this.#publisher
  }

  async #prepareSlot(publisher: PublisherConnection): Promise<void> {
    const { slot, createsSlot } = this.#subscription
    this.phase = 'creating the slot, which waits for open transactions on the publisher'
    const confirmed =
      (await slotPosition(publisher, slot!)) ?? (createsSlot ? await createSlot(publisher, slot!) : undefined)
    const hint = 'Changes are lost. Drop the subscription, empty its tables, and create it again.'
    if (confirmed === undefined)
      throw new DbError('undefined_object', `replication slot "${slot}" does not exist on the publisher`, { hint })
    if (this.#position === undefined) return this.#commit({ position: confirmed, createsSlot: false })
    if (parseLsn(confirmed) > parseLsn(this.#position))
      throw new DbError(
        'object_not_in_prerequisite_state',
        `replication slot "${slot}" is at ${confirmed}, beyond the applied position ${this.#position}`,
        { hint },
      )
  }

  async #copyTables(): Promise<void> {
    const catalog = await this.#currentCatalog()
    const waiting = Object.keys(this.#copied)
      .map(Number)
      .filter((oid) => this.#copied[oid] === null && catalog.relation(oid))
    if (waiting.length === 0) return
    const publisher = this.#publisher!
    const published = await publishedTables(publisher, this.#subscription.publications)
    const position = await beginSnapshot(publisher, Buffer.from(this.#database.io.random.bytes(8)).toString('hex'))
    for (const oid of waiting) {
      const { name, schema } = catalog.relationOf(oid)
      const table = published.find((one) => one.name === name && one.schema === catalog.schema(schema)!.name)
      if (table === undefined)
        throw new DbError('undefined_table', `table "${name}" is no longer published`, {
          hint: 'Run ALTER SUBSCRIPTION … REFRESH PUBLICATION.',
        })
      await this.#copy(publisher, table)
      await this.#commit({}, [oid, position])
      this.#copied[oid] = position
    }
    // Ending the connection drops the snapshot's slot.
    await this.#open()
  }

  async #copy(publisher: PublisherConnection, table: PublishedTable): Promise<void> {
    this.phase = `copying ${qualified(table)}`
    await publisher.startCopy(`copy (${table.query}) to stdout`)
    const out = new ByteWriter(1 << 19)
    const append = (buffer: Buffer, start: number, end: number): void => {
      out.reserve(end - start)
      out.length += buffer.copy(out.buffer, out.length, start, end)
      this.copiedRows++
    }
    const next = async (): Promise<Uint8Array | undefined> => {
      out.reset()
      return (await publisher.readCopy(append)) ? out.copy() : undefined
    }
    await this.#write(() => this.#writer.copy(table, next))
  }

  async #stream(publisher: PublisherConnection): Promise<void> {
    const { slot, publications, applyUntil } = this.#subscription
    const { tasks, clock } = this.#database.io
    const names = publications.map(quoteIdentifier).join().replaceAll("'", "''")
    const start = `START_REPLICATION SLOT "${slot}" LOGICAL ${this.#position} (proto_version '1', publication_names '${names}')`
    await publisher.startCopy(start).catch(async (error: unknown) => {
      if (error instanceof DbError && error.code === 'object_in_use') await releaseSlot(publisher, slot!)
      throw error
    })
    this.phase = 'streaming'
    const confirm = (): void =>
      publisher.send(statusUpdate(parseLsn(this.#position!), clock.wallMicros() - microsTo2000))
    const timer = repeat(tasks, knobs.subscriptionStatusMs, confirm)
    try {
      confirm()
      await this.#applyStream(publisher, applyUntil === undefined ? undefined : parseLsn(applyUntil))
    } finally {
      timer.cancel()
    }
  }

  async #applyStream(publisher: PublisherConnection, until: bigint | undefined): Promise<void> {
    const { tasks, clock } = this.#database.io
    const decoder = new StreamDecoder()
    /** The position of the commit that is being received. */
    let open: bigint | undefined
    let received = parseLsn(this.#position!)
    let lastCommitMicros = this.#subscription.lastCommitMicros
    let savedMicros = Number.NEGATIVE_INFINITY
    const save = async (): Promise<void> => {
      await this.#flush()
      await this.#commit({ position: formatLsn(received), lastCommitMicros })
      savedMicros = clock.monotonicMicros()
    }
    for (let isFirst = true; ; isFirst = false) {
      const messages: (StreamMessage | undefined)[] = []
      const reading = publisher.readCopy(
        (buffer, start, end) => void messages.push(decoder.decode(buffer.subarray(start, end))),
      )
      if (!(await waitAtMost(tasks, silenceMs, reading))) {
        reading.catch(() => {})
        throw new DbError('connection_failure', 'the publisher stopped sending')
      }
      await this.#currentCatalog()
      for (const message of messages) {
        if (message === undefined) continue
        if (message.type === 'begin') open = message.commit
        else if (message.type === 'commit') {
          open = undefined
          received = message.end
          lastCommitMicros = message.micros
          if (this.#changes >= knobs.subscriptionGroupChanges) await save()
        } else if (message.type === 'keepalive') {
          if (open === undefined && message.end > received) received = message.end
        } else if (message.type === 'truncate') {
          const tables = message.tables.filter((table) => this.#applies(table, open!))
          await this.#flush()
          if (tables.length > 0) await this.#write(() => this.#writer.truncate(tables, message.restartsIdentity))
          this.#changes += tables.length
        } else if (this.#applies(message.table, open!)) {
          this.#pending.push(message)
          this.#changes++
        }
        if (until !== undefined && (open ?? received) >= until) {
          if (until > received) received = until
          return save()
        }
      }
      // The publisher's own background writes move the position, so an idle subscription saves it sparingly.
      const isDue =
        isFirst ||
        (formatLsn(received) !== this.#position &&
          clock.monotonicMicros() - savedMicros >= knobs.subscriptionStatusMs * 500)
      if (open !== undefined) await this.#flush()
      else if (this.#changes > 0 || isDue) await save()
    }
  }

  /** A table's initial copy already contains the commits before its position. */
  #applies(remote: RemoteTable, commitPosition: bigint): boolean {
    const copied = this.#copied[localTable(this.#session.catalog, remote).oid]
    return typeof copied === 'string' && commitPosition >= parseLsn(copied)
  }

  async #currentCatalog(): Promise<WorkerContext['catalog']> {
    while (this.#database.sync?.isCurrent() === false) await this.#database.sync.renew()
    return this.#session.catalog
  }

  async #flush(): Promise<void> {
    const changes = this.#pending
    this.#pending = []
    if (changes.length > 0) await this.#write(() => this.#writer.apply(changes))
  }

  async #write(steps: () => Writing): Promise<void> {
    if (this.#stopped !== undefined) throw this.#stopped
    this.#session.transaction()
    await drive(this.#database, this.#session, steps())
  }

  /** Commits the local transaction together with the subscription's progress. */
  async #commit(
    progress: Partial<SubscriptionRecord>,
    copied?: readonly [table: number, position: Lsn],
  ): Promise<void> {
    const { oid, version } = this.#subscription
    await this.#write(() => this.#writer.checkDeferred())
    this.#session.startStatement()
    const tx = this.#session.transaction()
    const stored = await lockRecord(tx, oid)
    const overtaken = (): DbError =>
      new DbError('serialization_failure', 'another worker has advanced the subscription')
    if (stored?.version !== version || stored.position !== this.#position) throw overtaken()
    if (copied !== undefined) {
      const tables = await lockTables(tx, oid)
      if (tables[copied[0]] !== null) throw overtaken()
      putTables(tx, oid, { ...tables, [copied[0]]: copied[1] })
    }
    const error =
      this.#changes > 0 ||
      copied !== undefined ||
      progress.position !== this.#position ||
      /^08/.test(stored.error?.sqlstate ?? '')
        ? undefined
        : stored.error
    putRecord(tx, { ...stored, ...progress, changes: stored.changes + this.#changes, error })
    await drive(this.#database, this.#session, commit(this.#session))
    this.#position = progress.position ?? this.#position
    this.#changes = 0
  }
}
