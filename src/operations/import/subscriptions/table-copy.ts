/**
 * The initial copy of a table. A large one commits in pieces without its secondary indexes, which are built afterwards.
 *
 * The publisher's snapshot dies with its connection, so an interrupted copy continues at a newer one. First it repairs the rows
 * that it has: the slot tells which rows changed between the snapshots, and those are deleted and read again.
 */
import { DbError, knobs, probe } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import { replicationOf, supports } from '../../../sql/catalog/table-traits.ts'
import { ChangeWriter, localColumns } from './change-writer.ts'
import type { LocalProgress } from './local-progress.ts'
import { qualified } from './publisher-queries.ts'
import { hasReplicaTriggers } from './replica-statements.ts'
import { type StreamMessage, type Tuple, wholeRow } from './replication-stream.ts'
import { type Lsn, type PartialCopy, parseLsn, readSubscriptions } from './subscription-records.ts'
import type { TableScan } from './table-scan.ts'

/** Each repair of a table without a key scans it on both servers. After this many, a new copy is cheaper. */
const scanningRepairs = 8

/** Builds the suspended indexes, each in its own transaction. */
async function buildIndexes(local: LocalProgress, table: RelationDescriptor): Promise<void> {
  for (const oid of local.record.copy!.indexes) {
    const copy = local.record.copy!
    local.phase = `building index ${local.session.catalog.relation(oid)?.name} of ${table.name}`
    await local.run(local.statements.buildIndex(table, oid))
    await local.commit({ copy: { ...copy, indexes: copy.indexes.slice(1) } })
  }
}

/** Removes the rows of an unfinished copy, unless others have written to the table, and restores its indexes. */
export async function discardCopy(local: LocalProgress): Promise<void> {
  const { copy } = local.record
  if (copy === undefined) return
  const table = (await local.currentCatalog()).relation(copy.table)
  if (table !== undefined) {
    if ((await local.run(local.statements.count(table))) === copy.rows)
      await local.run(local.statements.truncate(table))
    await local.commit({ copy: { ...copy, shape: undefined, isLoaded: false } })
    await buildIndexes(local, table)
  }
  await local.commit({ copy: undefined })
}

export class TableCopy {
  readonly #local: LocalProgress
  readonly #table: RelationDescriptor
  readonly #scan: TableScan
  readonly #position: Lsn

  /** @param position that of the scan's snapshot */
  constructor(local: LocalProgress, table: RelationDescriptor, scan: TableScan, position: Lsn) {
    this.#local = local
    this.#table = table
    this.#scan = scan
    this.#position = position
  }

  /** Returns the position at which the rows equal the publisher's. */
  async run(changesSince: (position: Lsn) => AsyncIterable<StreamMessage[]>): Promise<Lsn> {
    const local = this.#local
    const { copy } = local.record
    if (!copy?.isLoaded) {
      local.phase = `resuming the copy of ${qualified(this.#scan.table)}`
      if (copy !== undefined) await this.#resume(copy, changesSince)
      local.phase = `copying ${qualified(this.#scan.table)}`
      await this.#load()
    }
    await this.#scan.close()
    const position = local.record.copy?.position ?? this.#position
    if (local.record.copy !== undefined) await buildIndexes(local, this.#table)
    await local.commit({ copy: undefined, error: undefined }, [this.#table.oid, position])
    return position
  }

  async #load(): Promise<void> {
    const local = this.#local
    const scan = this.#scan
    await scan.start(local.record.copy?.cursor)
    const ahead: Uint8Array[] = []
    let [bytes, isLoaded] = [0, false]
    const read = async (): Promise<Uint8Array | undefined> => {
      const { rows } = scan
      const chunk = await scan.read()
      local.copiedRows += scan.rows - rows
      bytes += chunk?.length ?? 0
      isLoaded = chunk === undefined
      return chunk
    }
    if (local.record.copy === undefined) {
      for (let chunk: Uint8Array | undefined; bytes < knobs.wholeCopyBytes && (chunk = await read());) ahead.push(chunk)
      if (isLoaded || !(await this.#beginPieces())) return this.#write(async () => ahead.shift() ?? read())
    }
    for (let saved = 0; !isLoaded; [saved, bytes] = [scan.rows, 0]) {
      const isFull = (): boolean => bytes >= knobs.copyPieceBytes || scan.rows - saved >= knobs.copyPieceRows
      await this.#write(async () => ahead.shift() ?? (isFull() ? undefined : read()))
      probe('copyPiece')
      const { rows } = local.record.copy!
      // A copy that starts over each time makes no progress.
      const progress = scan.shape !== undefined && { error: undefined }
      await this.#save(
        { rows: rows + scan.rows - saved, cursor: isLoaded ? undefined : scan.cursor, isLoaded },
        { ...progress },
      )
    }
  }

  /** Pieces may have to be taken back, so the table must hold nothing else, and its rows must have no side effects. */
  async #beginPieces(): Promise<boolean> {
    const local = this.#local
    const table = this.#table
    const { store } = local.database
    const subscribers = (await readSubscriptions(store)).filter(({ tables }) => table.oid in tables)
    const isPossible =
      replicationOf(table) === 'consensus' &&
      supports(table, 'truncate') &&
      subscribers.length === 1 &&
      !hasReplicaTriggers(local.session.catalog, table) &&
      (await local.run(local.statements.count(table))) === 0
    if (!isPossible) return false
    const indexes = await local.run(local.statements.suspendIndexes(table))
    await local.commit({
      copy: { table: table.oid, position: this.#position, shape: this.#scan.shape, rows: 0, commits: 0, indexes },
    })
    return true
  }

  async #resume(copy: PartialCopy, changesSince: (position: Lsn) => AsyncIterable<StreamMessage[]>): Promise<void> {
    const local = this.#local
    const { shape } = this.#scan
    const rows = await local.run(local.statements.count(this.#table))
    if (rows > 0 && rows !== copy.rows)
      throw new DbError(
        'object_not_in_prerequisite_state',
        `table "${this.#table.name}" was written during its initial copy`,
        {
          hint: 'Empty it, and the copy starts over.',
        },
      )
    // An exclusion constraint could reject a repaired row because of one that is not repaired yet.
    const canContinue = rows > 0 && shape !== undefined && shape === copy.shape
    const isRepaired =
      canContinue &&
      local.record.error?.sqlstate !== '23P01' &&
      (await this.#repairChanged(changesSince(copy.position)))
    probe(isRepaired ? 'copyResumed' : 'copyRestarted')
    if (!isRepaired) await local.run(local.statements.truncate(this.#table))
    await this.#save({ position: this.#position, shape, ...(!isRepaired && { rows: 0, cursor: undefined }) })
  }

  /** Returns false if the changes do not tell which rows to read again. */
  async #repairChanged(changes: AsyncIterable<StreamMessage[]>): Promise<boolean> {
    const { table, identity, hasKey } = this.#scan
    const end = parseLsn(this.#position)
    const changed = new Map<string, Tuple>()
    let [bytes, repairs, isInCommit] = [0, 0, false]
    reading: for await (const messages of changes)
      for (const message of messages) {
        if (message.type === 'begin') {
          if (message.commit >= end) break reading
          isInCommit = true
        } else if (message.type === 'commit') isInCommit = false
        else if (message.type === 'keepalive') {
          if (!isInCommit && message.end >= end) break reading
        } else if (message.type === 'truncate') {
          if (message.tables.some(({ oid }) => oid === table.oid)) return false
        } else if (message.table.oid === table.oid) {
          const places = identity.map((name) => message.table.columns.indexOf(name))
          if (places.some((i) => (message.type === 'insert' ? i < 0 : !message.table.key.includes(i)))) return false
          for (const row of [message.old, wholeRow(message)]) {
            if (row === undefined) continue
            const values = places.map((i) => row[i])
            const text = JSON.stringify(values)
            if (!changed.has(text)) bytes += text.length + 100
            changed.set(text, values)
          }
          if (bytes < knobs.copyRepairBytes) continue
          if (!hasKey && ++repairs > scanningRepairs) return false
          await this.#repair([...changed.values()])
          changed.clear()
          bytes = 0
        }
      }
    if (changed.size > 0) await this.#repair([...changed.values()])
    return true
  }

  async #repair(identities: readonly Tuple[]): Promise<void> {
    const local = this.#local
    const scan = this.#scan
    const { rows, cursor } = local.record.copy!
    const remote = { ...scan.table, columns: scan.identity, key: [...scan.identity.keys()], full: false }
    const writer = new ChangeWriter(local.statements, () => local.session.catalog.relationOf(this.#table.oid))
    const deleted = await local.run(writer.deleteAll(remote, identities))
    await scan.startMatching(identities, cursor!)
    await this.#write(() => scan.read())
    await this.#save({ rows: rows - deleted + scan.rows })
  }

  #write(next: () => Promise<Uint8Array | undefined>): Promise<void> {
    return this.#local.run(this.#local.statements.copy(this.#table, localColumns(this.#table, this.#scan.table), next))
  }

  #save(change: Partial<PartialCopy>, others: { error?: undefined } = {}): Promise<void> {
    const copy = this.#local.record.copy!
    return this.#local.commit({ ...others, copy: { ...copy, ...change, commits: copy.commits + 1 } })
  }
}
