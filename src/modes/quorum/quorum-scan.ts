/** The operator that reads a quorum table. */
import { DbError, END, ROW, requireOrderingThread, type Step, WAIT, YIELD } from '../../base/index.ts'
import { deletion, rangeDeletion } from '../../replication/quorum/index.ts'
import { rowExpiry, rowKey } from '../../sql/bind/scope.ts'
import { optionOf } from '../../sql/catalog/table-traits.ts'
import { formatExpiry } from '../../sql/copy/row-expiry.ts'
import type { Execution, NodeDescription } from '../../sql/execute/execution.ts'
import { relationOf } from '../../sql/execute/scan/scan.ts'
import { isDry, requireRealRun } from '../../sql/execute/speculation.ts'
import type { IndexAccess } from '../../sql/execute/tables.ts'
import type { Arena } from '../../sql/execute/vector/arena.ts'
import type { Batch } from '../../sql/execute/vector/batch.ts'
import { PagedScan, type PagedScanOptions } from '../paged-scan.ts'
import { indexSpans, type KeySearch, partitionSpans, rowKeys, tokenSpans } from './key-search.ts'
import { RowsBatch } from './plain-rows.ts'
import { PrefetchedLookups } from './prefetched-lookups.ts'
import { quorumSession } from './quorum-session.ts'
import { keyCodec, maxKeyBytes, type RowCodec } from './row-codec.ts'
import { type Pages, type Row, RowReader, type RowSpan } from './row-reader.ts'

export type ScanKind = 'key' | 'partition' | 'token' | 'index'

export interface QuorumScanOptions extends PagedScanOptions {
  readonly kind: ScanKind
  readonly codec: RowCodec
  readonly index?: IndexAccess
  readonly search: KeySearch
  readonly searchText: string | undefined
  readonly reverse: boolean
  /** The scan feeds a DELETE of everything that it covers, also of rows that the replicas asked do not have yet. */
  readonly deletes: boolean
  readonly alias: string
}

const names: Record<ScanKind, string> = {
  key: 'Quorum Key Lookup',
  partition: 'Quorum Partition Scan',
  token: 'Quorum Token Scan',
  index: 'Quorum Index Scan',
}
const tableoidColumn = -6
/** A scan that reads this many deleted rows raises a warning. */
const manyTombstones = 10_000
const noRows: readonly Row[] = []

export class QuorumScan extends PagedScan<QuorumScanOptions> {
  readonly #byColumn: (number | undefined)[] = []
  readonly #key: number | undefined
  readonly #tableoid: number | undefined
  readonly #expiry: number | undefined
  #reader: RowReader | undefined
  #pages: Pages | undefined
  #rows = noRows
  #at = 0
  #ended = false
  #pending: Promise<void> | undefined
  #failure: { readonly error: unknown } | undefined
  #warned = false

  constructor(options: QuorumScanOptions) {
    super(options)
    for (const [column, register] of options.registers) if (column > 0) this.#byColumn[column] = register
    this.#key = options.registers.get(rowKey)
    this.#expiry = options.registers.get(rowExpiry.number)
    this.#tableoid = options.registers.get(tableoidColumn)
  }

  open(x: Execution): void {
    this.close()
    if (x.tx.isolation !== 'serializable') return
    throw new DbError(
      'feature_not_supported',
      `a serializable transaction cannot read quorum table "${this.options.codec.table.descriptor.name}"`,
      {
        detail: 'Its writes are not ordered against those of other tables.',
        hint: 'Use READ COMMITTED, or a consensus table.',
      },
    )
  }

  protected get isLong(): boolean {
    return this.options.kind === 'token'
  }

  protected fill(x: Execution): Step {
    return this.#at < this.#rows.length ? ROW : this.#fetch(x)
  }

  protected takeRows(x: Execution, most: number, arena: Arena): Batch {
    const rows = this.#rows.slice(this.#at, this.#at + most)
    this.#at += rows.length
    if (x.session.cachedSettings.isDump) for (const { record } of rows) this.#loadExpiry(x, record.expires)
    return new RowsBatch(rows, this.options.codec, this.#byColumn, x.r, arena)
  }

  protected takeRow(x: Execution): void {
    const row = this.#rows[this.#at++]
    const { record } = row
    const { codec } = this.options
    codec.decode(record, this.#byColumn, x.r)
    if (this.#key !== undefined) x.r[this.#key] = row.key
    if (this.#tableoid !== undefined) x.r[this.#tableoid] = codec.table.descriptor.oid
    if (this.#expiry !== undefined || x.session.cachedSettings.isDump) this.#loadExpiry(x, record.expires)
  }

  /** Without its expiry, a restored row would get the table's lifetime. */
  #loadExpiry(x: Execution, expires: number): void {
    const { descriptor } = this.options.codec.table
    const isNeeded = expires > 0 || optionOf(descriptor, 'ttl') !== undefined
    if (this.#expiry !== undefined) x.r[this.#expiry] = isNeeded ? formatExpiry(expires) : null
    else if (isNeeded)
      throw new DbError(
        'feature_not_supported',
        `cannot dump the expiring rows of "${descriptor.name}" as INSERT statements`,
        {
          hint: 'Omit --inserts, or pass --exclude-table-data for the table.',
        },
      )
  }

  #fetch(x: Execution): Step {
    if (this.#failure !== undefined) throw this.#failure.error
    if (this.#pending === undefined) {
      if (this.#reader !== undefined) this.#warn(x, this.#reader)
      if (this.#ended) return END
      if (this.#pages !== undefined && x.spent) return YIELD
      const pages = this.#pages ?? this.#start(x)
      if (Array.isArray(pages)) {
        this.#rows = pages
        this.#ended = true
        return pages.length > 0 ? ROW : END
      }
      requireRealRun(x)
      requireOrderingThread()
      x.tx.run.requests++
      this.#pages = pages
      this.#pending = pages.next().then(
        (page) => {
          if (this.#pages !== pages) return
          this.#pending = undefined
          this.#rows = page.value?.rows ?? noRows
          this.#ended = page.value?.last ?? true
          this.#at = 0
        },
        (error) => {
          if (this.#pages === pages) this.#failure = { error }
        },
      )
    }
    const pending = this.#pending
    x.blocker = { ready: () => pending }
    return WAIT
  }

  /** Returns the rows themselves if they were prefetched. Evaluating the bounds may suspend, and then this runs again. */
  #start(x: Execution): Pages | Row[] {
    const { kind, codec, index, search, reverse, deletes } = this.options
    const { storage } = codec.table.descriptor
    const session = quorumSession(x.session)
    const reader = new RowReader(session, codec.table, x.tx.statement, x.session.clock.wallMicros())
    const wanted = Math.max(16, this.rowGoal)
    this.#reader = reader
    session.writes.noteScan(storage)
    if (deletes || kind === 'token' || kind === 'index') requireRealRun(x)
    if (deletes) session.rangeDelete = { statement: x.tx.statement, table: storage }
    if (kind === 'key') {
      const keys = rowKeys(x, codec, search).filter(({ length }) => length <= maxKeyBytes)
      if (deletes) for (const key of keys) session.add(x, deletion(key))
      return this.#prefetched(x, reader, keys) ?? reader.byKeys(keys)
    }
    if (kind === 'index') {
      const values = keyCodec([index!.codec.columns[0].type])
      return reader.byIndex(indexSpans(x, codec.table.replicas, index!.descriptor.storage, values, search), wanted)
    }
    const spans =
      kind === 'token'
        ? tokenSpans(x, codec, search)
        : partitionSpans(x, codec, search).filter(({ partition }) => partition!.length <= maxKeyBytes)
    if (deletes) for (const { partition, start, end } of spans) session.add(x, rangeDeletion(partition!, start, end))
    return this.#prefetched(x, reader, spans) ?? reader.bySpans(spans, reverse, wanted)
  }

  #prefetched(x: Execution, reader: RowReader, lookups: readonly (Uint8Array | RowSpan)[]): Row[] | undefined {
    if (!isDry(x) && x.tx.run.requests === 0) return undefined
    if (isDry(x) && !x.shared.has(this)) x.shared.set(this, new PrefetchedLookups(reader, this.options.reverse))
    return (x.shared.get(this) as PrefetchedLookups | undefined)?.rows(x.tx, lookups)
  }

  #warn(x: Execution, { tombstones }: RowReader): void {
    if (this.#warned || tombstones < manyTombstones) return
    this.#warned = true
    const { name } = this.options.codec.table.descriptor
    x.session.notice(
      `the scan of "${name}" has read over ${manyTombstones} deleted rows; they are purged when all replicas have agreed on the deletions`,
      'WARNING',
    )
  }

  override close(): void {
    super.close()
    this.#reader = this.#pages = this.#pending = this.#failure = undefined
    this.#rows = noRows
    this.#at = 0
    this.#ended = this.#warned = false
  }

  describe(): NodeDescription {
    const { kind, codec, index, alias, searchText, filter, reverse } = this.options
    const details: [string, string][] = []
    if (searchText !== undefined) details.push([kind === 'index' ? 'Index Cond' : 'Key Cond', searchText])
    if (filter !== undefined) details.push(['Filter', filter.text])
    const name = reverse ? `${names[kind]} Backward` : names[kind]
    return { name, index: index?.descriptor.name, on: relationOf(codec.table.descriptor), alias, details }
  }
}
