/** One attempt at a subscription's work: the slot, the initial copies, then the stream of commits. */
import { DbError, knobs, probe } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import type { Database } from '../../../sql/session/database/database.ts'
import { changeStream } from './change-stream.ts'
import { ChangeWriter, findTable, localTable, StaleCopy } from './change-writer.ts'
import { LocalProgress } from './local-progress.ts'
import { beginSnapshot, createSlot, isTransient, publishedTables, slotPosition } from './publisher-queries.ts'
import type { RemoteTable, RowMessage, StreamMessage } from './replication-stream.ts'
import { formatLsn, type Lsn, parseLsn, type Subscription, type TableVersions } from './subscription-records.ts'
import { discardCopy, TableCopy } from './table-copy.ts'
import { TableScan } from './table-scan.ts'
import { readVersions } from './table-versions.ts'
import { TextStream } from './text-stream.ts'

export class SubscriptionWorker {
  readonly local: LocalProgress
  readonly #connect: () => Promise<PublisherConnection>
  readonly #copied: Record<number, Lsn | null>
  readonly #publishers = new Set<PublisherConnection>()
  /** By the publisher's OID, the local tables that had the published tables' names when the stream began. */
  #localOids = new Map<number, number | undefined>()
  /** The end of the publisher's log before that. */
  #listedAt = 0n
  #versions: TableVersions
  /** Set if the slot's plugin is `test_decoding`. */
  #text: TextStream | undefined

  constructor(database: Database, subscription: Subscription, connect: () => Promise<PublisherConnection>) {
    this.local = new LocalProgress(database, subscription)
    this.#connect = connect
    this.#copied = { ...subscription.tables }
    this.#versions = subscription.versions ?? {}
  }

  /** Returns when it reaches `applyUntil`, or when a table needs a new copy. Otherwise it ends only by an error or `stop`. */
  async run(): Promise<void> {
    try {
      let publisher = await this.#open()
      await this.#prepareSlot(publisher)
      if (this.local.record.plugin !== undefined) await this.#compareVersions(publisher)
      if (await this.#copyTables(publisher)) {
        // Ending the connection drops the snapshot's slot.
        publisher.close()
        publisher = await this.#open()
      }
      await this.#listTables(publisher)
      await this.#stream(publisher)
    } catch (error) {
      if (!(error instanceof StaleCopy)) throw error
      // The changes in the open transaction must not commit.
      this.local.session.close()
      const fresh = new LocalProgress(this.local.database, this.local.record)
      await this.#copyAgain(fresh, [error.table]).finally(() => fresh.session.close())
    } finally {
      for (const publisher of this.#publishers) publisher.close()
      this.local.session.close()
    }
  }

  stop(): void {
    for (const publisher of this.#publishers) publisher.close()
    this.local.stop()
  }

  async #open(): Promise<PublisherConnection> {
    const publisher = await this.#connect()
    this.#publishers.add(publisher)
    this.local.throwIfStopped()
    return publisher
  }

  async #prepareSlot(publisher: PublisherConnection): Promise<void> {
    const { slot, createsSlot, position, plugin } = this.local.record
    this.local.phase = 'creating the slot, which waits for open transactions on the publisher'
    const confirmed =
      (await slotPosition(publisher, slot!)) ?? (createsSlot ? await createSlot(publisher, slot!, plugin) : undefined)
    const hint = 'Changes are lost. Drop the subscription, empty its tables, and create it again.'
    if (confirmed === undefined)
      throw new DbError('undefined_object', `replication slot "${slot}" does not exist on the publisher`, { hint })
    if (position === undefined) return this.local.commit({ position: confirmed, createsSlot: false, error: undefined })
    if (parseLsn(confirmed) > parseLsn(position))
      throw new DbError(
        'object_not_in_prerequisite_state',
        `replication slot "${slot}" is at ${confirmed}, beyond the applied position ${position}`,
        { hint },
      )
    if (this.local.record.error?.sqlstate.startsWith('08')) await this.local.commit({ error: undefined })
  }

  /** Schedules a new copy of each table whose version has changed. A table without a replica identity waits until it has one. */
  async #compareVersions(publisher: PublisherConnection): Promise<void> {
    const { local } = this
    const published = await publishedTables(publisher, local.record.publications)
    const tables = await readVersions(
      publisher,
      published.map(({ oid }) => oid),
    )
    const catalog = await local.currentCatalog()
    const known = this.#versions
    const followed = new Set(Object.values(known).map((version) => Number.parseInt(version, 10)))
    const [versions, stale]: [Record<number, string>, number[]] = [{}, []]
    for (const table of tables) {
      // The changes under a table's old name are skipped, so a rename must stop the stream until it is repeated here.
      const oid = (followed.has(table.oid) ? localTable(catalog, table) : findTable(catalog, table))?.oid
      if (oid === undefined || !(oid in this.#copied)) continue
      versions[oid] = table.version
      const hasRows = this.#copied[oid] !== null || local.record.copy?.table === oid
      if (hasRows && table.key !== undefined && (known[oid] ?? table.version) !== table.version) stale.push(oid)
    }
    this.#versions = { ...known, ...versions }
    if (JSON.stringify(this.#versions) !== JSON.stringify(known)) await this.#copyAgain(local, stale)
    this.#text = new TextStream(local.database.io, local.database.memory.feeds, () => this.#open(), tables)
  }

  async #copyAgain(local: LocalProgress, tables: readonly number[]): Promise<void> {
    await local.commitVersions(this.#versions, tables)
    for (const oid of tables) {
      probe('staleCopy')
      this.#copied[oid] = null
      local.database.io.log.warn('import-table-recopied', { table: local.session.catalog.relation(oid)?.name })
    }
  }

  /** Returns whether there were any to copy. */
  async #copyTables(publisher: PublisherConnection): Promise<boolean> {
    const { local } = this
    const catalog = await local.currentCatalog()
    const { copy, recopy, publications } = local.record
    const waiting = Object.keys(this.#copied)
      .map(Number)
      .filter((oid) => this.#copied[oid] === null && catalog.relation(oid))
      .sort((a, b) => Number(b === copy?.table) - Number(a === copy?.table))
    if (waiting[0] !== copy?.table || recopy?.includes(waiting[0])) await discardCopy(local)
    if (recopy !== undefined) {
      for (const oid of waiting)
        if (recopy.includes(oid)) await local.run(local.statements.truncate(catalog.relationOf(oid)))
      await local.commit({ recopy: undefined })
    }
    if (waiting.length === 0) return false
    const position = await beginSnapshot(publisher, Buffer.from(local.database.io.random.bytes(8)).toString('hex'))
    const published = await publishedTables(publisher, publications)
    for (const oid of waiting) {
      const table = (await local.currentCatalog()).relationOf(oid)
      const remote = published.find((one) => findTable(catalog, one)?.oid === oid)
      if (remote === undefined)
        throw new DbError('undefined_table', `table "${table.name}" is no longer published`, {
          hint: 'Run ALTER SUBSCRIPTION … REFRESH PUBLICATION.',
        })
      const columns = remote.columns.filter((name) => !table.columns.some((c) => c.name === name && c.generated))
      const scan = await TableScan.open(publisher, { ...remote, columns })
      this.#copied[oid] = await new TableCopy(local, table, scan, position).run((from) =>
        this.#changesSince(from, [position]),
      )
    }
    return true
  }

  /** @param bounds the positions that the caller compares commits with */
  async *#changesSince(
    from: Lsn,
    bounds: readonly Lsn[],
    given?: PublisherConnection,
  ): AsyncGenerator<StreamMessage[]> {
    const { local } = this
    const stored = (): Lsn => local.record.position!
    if (this.#text !== undefined) {
      given?.close()
      const horizon = bounds.map(parseLsn).reduce((a, b) => (a > b ? a : b), 0n)
      return yield* this.#text.changes(local.record.slot!, from, horizon, stored)
    }
    const publisher = given ?? (await this.#open())
    try {
      yield* changeStream(local.database.io, publisher, local.record, from, stored)
    } finally {
      publisher.close()
    }
  }

  async #listTables(publisher: PublisherConnection): Promise<void> {
    this.#listedAt = parseLsn((await publisher.query('IDENTIFY_SYSTEM'))[0][2]!)
    const published = await publishedTables(publisher, this.local.record.publications)
    const catalog = await this.local.currentCatalog()
    this.#localOids = new Map(published.map((table) => [table.oid, findTable(catalog, table)?.oid]))
  }

  async #stream(publisher: PublisherConnection): Promise<void> {
    const { local } = this
    const { clock } = local.database.io
    const { applyUntil, error } = local.record
    const until = applyUntil === undefined ? undefined : parseLsn(applyUntil)
    const writer = new ChangeWriter(local.statements, (remote) => this.#tableOf(remote))
    /** After a failure, commits apply singly until the failed group is passed, so that a stop is right before its cause. */
    let singly = error === undefined || isTransient(error.sqlstate) ? 0 : knobs.subscriptionGroupChanges
    /** The position of the commit that is being received. */
    let open: bigint | undefined
    let received = parseLsn(local.record.position!)
    let { lastCommitMicros } = local.record
    let savedMicros: number | undefined
    /** Changes that the open local transaction has received, and those among them that are not written yet. */
    let changes = 0
    const pending: RowMessage[] = []
    const flush = async (): Promise<void> => {
      if (pending.length > 0) await local.run(writer.apply(pending.splice(0)))
    }
    /** Returns false, and commits nothing, if the publisher's tables have changed. */
    const save = async (): Promise<boolean> => {
      if ((await this.#text?.isCurrent()) === false) return false
      await flush()
      await local.run(writer.finish())
      const { record } = local
      const position = formatLsn(received)
      const isCured = changes > 0 || position !== record.position || isTransient(record.error?.sqlstate ?? '')
      await local.commit({
        position,
        lastCommitMicros,
        changes: record.changes + changes,
        ...(isCured && { error: undefined }),
      })
      singly -= changes
      changes = 0
      savedMicros = clock.monotonicMicros()
      return true
    }
    const bounds = [...Object.values(this.#copied), applyUntil].filter((bound) => typeof bound === 'string')
    for await (const messages of this.#changesSince(local.record.position!, bounds, publisher)) {
      local.phase = 'streaming'
      await local.currentCatalog()
      for (const message of messages) {
        if (message.type === 'begin') open = message.commit
        else if (message.type === 'commit') {
          open = undefined
          received = message.end
          lastCommitMicros = message.micros
          if (changes >= (singly > 0 ? 1 : knobs.subscriptionGroupChanges) && !(await save())) return
        } else if (message.type === 'keepalive') {
          if (open === undefined && message.end > received) received = message.end
        } else if (message.type === 'truncate') {
          const tables = message.tables.filter((table) => this.#applies(table, open!))
          await flush()
          for (const table of tables) await local.run(writer.truncate(table, message.restartsIdentity))
          changes += tables.length
        } else if (this.#applies(message.table, open!)) {
          pending.push(message)
          changes++
        }
        if (until !== undefined && (open ?? received) >= until) {
          if (until > received) received = until
          await save()
          return
        }
      }
      // The publisher's own background writes move the position, so an idle subscription saves it sparingly.
      const isDue =
        savedMicros === undefined ||
        (formatLsn(received) !== local.record.position &&
          clock.monotonicMicros() - savedMicros >= knobs.subscriptionStatusMs * 500)
      if (open !== undefined) await flush()
      else if ((changes > 0 || isDue) && !(await save())) return
    }
  }

  /** A change names its table as at its commit. The table may have been renamed since, on both servers. */
  #tableOf(remote: RemoteTable): RelationDescriptor {
    const { catalog } = this.local.session
    return catalog.relation(this.#localOids.get(remote.oid) ?? 0) ?? localTable(catalog, remote)
  }

  /** A table's initial copy already contains the commits before its position. */
  #applies(remote: RemoteTable, commitPosition: bigint): boolean {
    const wasDropped = commitPosition < this.#listedAt && !this.#localOids.has(remote.oid)
    if (wasDropped && findTable(this.local.session.catalog, remote) === undefined) return false
    const copied = this.#copied[this.#tableOf(remote).oid]
    return typeof copied === 'string' && commitPosition >= parseLsn(copied)
  }
}
