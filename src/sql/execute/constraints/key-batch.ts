/**
 * Runs many consecutive foreign key checks as sets: it sorts their keys, and merges them with the index or table.
 *
 *   parents must exist       lock them, then read them
 *   no child may remain      read the children's index
 *   children are deleted     read their index, sort their keys, lock them, then delete them
 *
 * Children without an index are found by one scan of their table (hashed-children.ts).
 * A batch neither waits for a row lock nor raises a violation. If it would have to, it leaves all its checks to foreign-keys.ts,
 * which runs them in order. Only rows without triggers are deleted here, and their own checks are queued in that order too.
 */
import { END, knobs, probe, ROW, type Step, since, thread, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter, copyOf } from '../../../encoding/index.ts'
import { UsageCounters } from '../../../monitoring/usage-counters.ts'
import { type EntryBatch, ExternalSorter, maxKeyBytes, RunMerge } from '../../../storage/index.ts'
import { forKeyShare, forUpdate, rowShare } from '../../../transaction/index.ts'
import type { Constraint } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import { awaited } from '../awaited.ts'
import type { Execution } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { lock } from '../modify/row-locks.ts'
import type { RowWriter, Writing } from '../modify/row-writer.ts'
import { childIndex, lacksChildIndex } from '../scan/child-scan.ts'
import { MergeLookup } from '../scan/merge-lookup.ts'
import { settled } from '../settled.ts'
import type { IndexAccess, TableAccess } from '../tables.ts'
import { keyAs, lockRelated, type Reference, statementTriggers, tableWith, type WriterOf } from './foreign-keys.ts'
import { HashedChildren } from './hashed-children.ts'
import { SortedCascade } from './sorted-cascade.ts'

/** Describes a check that a batch may run. */
export type KeyCheck =
  | { readonly kind: 'parent'; readonly table: TableAccess; readonly constraint: Constraint }
  | (Reference & { readonly kind: 'no child' | 'cascade'; readonly table: TableAccess; readonly writerOf: WriterOf })

/** The first values are the key, in the types of the table that was written. */
export interface BatchedCheck {
  readonly batched: KeyCheck
  readonly values: readonly Value[]
}

/** The checks of one constraint for one table. */
interface Group {
  readonly check: KeyCheck
  /** Their positions in the batch. */
  readonly members: number[]
}

/** The other side of a group's foreign key. */
interface Target {
  readonly table: TableAccess
  /** Undefined: the children have none. */
  readonly index: IndexAccess | undefined
  readonly columns: readonly number[]
  readonly writer?: RowWriter
}

const noValue = new Uint8Array(0)

/** Under SERIALIZABLE a batch could not give its locks back, and a worker thread validates only point reads. */
export function mayBatch({ tx, session }: Execution, checks: readonly BatchedCheck[]): boolean {
  const least = tx.isRemote('lock') ? knobs.minRemoteKeyBatchChecks : knobs.minKeyBatchChecks
  if (checks.length < least && (checks.length === 1 || !repeatsScans(session, checks))) return false
  return (
    knobs.keyBatches &&
    tx.store.versionGate.allows(since.lockBatches) &&
    tx.run.mode === 'normal' &&
    tx.isolation !== 'serializable' &&
    !thread.isWorker
  )
}

/** Whether the checks, one by one, would read a table without an index so often that one scan is worth a batch. */
function repeatsScans(session: Execution['session'], checks: readonly BatchedCheck[]): boolean {
  const { catalog, tables } = session
  for (const { batched } of checks) {
    const child = batched.kind === 'parent' ? undefined : catalog.relation(batched.child.oid)
    if (!child?.storage || !lacksChildIndex(tables.access(catalog, child), batched.constraint.columns)) continue
    if (checks.length * (session.tableRows(child.oid) ?? Infinity) >= knobs.minRescannedChildren) return true
  }
  return false
}

/** The result keeps nothing else of the batch alive. */
function closerOf(sorters: ExternalSorter[]): () => void {
  return () => {
    for (const sorter of sorters.splice(0)) sorter.close()
  }
}

export class KeyBatch {
  readonly #x: Execution
  readonly #checks: readonly BatchedCheck[]
  readonly #sorters: ExternalSorter[] = []
  readonly #key = new ByteWriter(64)
  /** By position: the key in the types of the other table. */
  readonly #wanted: (readonly Value[])[]

  constructor(x: Execution, checks: readonly BatchedCheck[]) {
    this.#x = x
    this.#checks = checks
    this.#wanted = new Array(checks.length)
  }

  /** Returns false if the checks still have to run one by one. */
  *run(): Writing<boolean> {
    const close = closerOf(this.#sorters)
    // A statement that is cancelled while it waits is not resumed.
    this.#x.session.block.tx!.onEnd(close)
    try {
      const isDone = yield* this.#run()
      probe(isDone ? 'keyBatches' : 'keyBatchAbandoned')
      return isDone
    } finally {
      close()
    }
  }

  *#run(): Writing<boolean> {
    const x = this.#x
    const groups = yield* this.#group()
    const cascades = groups.filter(({ check }) => check.kind === 'cascade')
    // The order of the checks matters if two of them can meet at one row.
    if (cascades.length > 0 && groups.some(({ check }) => check.kind === 'parent')) return false
    if (new Set(cascades.map(({ check }) => (check as Reference).child.oid)).size < cascades.length) return false
    const toLock: { readonly group: Group; readonly target: Target; readonly rows: ExternalSorter }[] = []
    for (const group of groups) {
      const target = yield* this.#targetOf(group.check)
      const rows = target && (yield* this.#rowsOf(group, target))
      if (target === undefined || rows === undefined) return false
      if (rows.count > 0) toLock.push({ group, target, rows })
    }
    const locks = x.tx.lockCount
    for (const { target, rows } of toLock) {
      if (yield* this.#lock(rows, target.writer === undefined ? forKeyShare : forUpdate)) continue
      x.tx.unlockSince(locks)
      return false
    }
    const cascade = new SortedCascade(x, this.#wanted)
    let isDone = true
    for (const { group, target, rows } of toLock) {
      const { check } = group
      if (check.kind === 'parent') isDone &&= yield* this.#allExist(rows)
      else if (!(yield* cascade.delete(rows, target.writer!, check))) isDone = false
    }
    yield* cascade.queueChecks()
    if (isDone) for (const group of groups) this.#countScans(group)
    return isDone
  }

  /** Returns the rows to lock: parents, or children to delete. */
  *#rowsOf(group: Group, target: Target): Writing<ExternalSorter | undefined> {
    const { index } = target
    if (index === undefined) return yield* this.#scanChildren(group, target)
    const keys = yield* this.#sortKeys(group, target, index)
    return keys === undefined || group.check.kind === 'parent' ? keys : yield* this.#findChildren(keys, target)
  }

  /** Leaves out the keys that a NULL exempts. */
  *#group(): Writing<Group[]> {
    const groups: Group[] = []
    const checks = this.#checks
    for (let i = 0; i < checks.length; i++) {
      if (this.#x.tick()) yield YIELD
      const { batched: check, values } = checks[i]
      const { constraint, table, kind } = check
      const { length } = constraint.columns
      let nulls = 0
      for (let at = 0; at < length; at++) if (values[at] === null) nulls++
      if (nulls === length || (nulls > 0 && (kind !== 'parent' || constraint.foreign!.match === 's'))) continue
      let at = 0
      for (; at < groups.length; at++) {
        const other = groups[at].check
        if (other.constraint.oid === constraint.oid && other.table === table && other.kind === kind) break
      }
      if (at === groups.length) groups.push({ check, members: [] })
      groups[at].members.push(i)
    }
    return groups
  }

  /** Locks the other table. Returns undefined if its index does not suit a merge, or its rows need their order. */
  *#targetOf(check: KeyCheck): Writing<Target | undefined> {
    const x = this.#x
    const { session } = x
    const { constraint } = check
    const foreign = constraint.foreign!
    if (check.kind === 'parent') {
      yield* lockRelated(x, foreign.table, rowShare)
      if (tableWith(x, check.table.descriptor, constraint) === undefined) return undefined
      const table = session.tables.access(session.catalog, session.catalog.relationOf(foreign.table))
      const { primary, tableLayout, descriptor } = table
      if (primary?.descriptor.oid !== constraint.index || (tableLayout ?? descriptor.partitioning)) return undefined
      session.relyOn(foreign.table)
      return { table, index: primary!, columns: foreign.columns }
    }
    const { child, writerOf } = check
    if (check.kind === 'cascade' && !writerOf.isLocked(child.oid)) return undefined
    if (check.kind === 'no child') yield* lockRelated(x, child.oid, rowShare)
    const now = tableWith(x, child, constraint)
    if (now === undefined) return undefined
    const table = session.tables.access(session.catalog, now)
    const index = childIndex(table, constraint.columns)
    const writer = check.kind === 'cascade' ? writerOf(child.oid) : undefined
    if (index === undefined && !lacksChildIndex(table, constraint.columns)) return undefined
    if (table.tableLayout !== undefined) return undefined
    if (writer !== undefined && (!writer.deletesInAnyOrder || statementTriggers(x, check, writerOf))) return undefined
    // Each row's index entries would take a request. Single checks prefetch them.
    if (writer?.deletionWaits && x.tx.isRemote()) return undefined
    session.relyOn(child.oid)
    return { table, index, columns: constraint.columns, writer }
  }

  #newSorter(): ExternalSorter {
    const sorter = new ExternalSorter(this.#x.tx.store)
    this.#sorters.push(sorter)
    return sorter
  }

  *#finish(sorter: ExternalSorter): Writing<ExternalSorter> {
    sorter.finish()
    while (sorter.pending !== undefined) yield* awaited(this.#x, sorter.pending)
    return sorter
  }

  /** Returns a function that gives a check's key in the target's types, and notes it. Undefined: no row can have it. */
  #converter(check: KeyCheck, { table, columns }: Target): (position: number) => readonly Value[] | undefined {
    const from = check.table.descriptor
    const fromColumns = check.kind === 'parent' ? check.constraint.columns : check.constraint.foreign!.columns
    const hasSameTypes = columns.every(
      (c, i) => table.descriptor.columns[c - 1].type === from.columns[fromColumns[i] - 1].type,
    )
    return (position) => {
      const { values } = this.#checks[position]
      const wanted = hasSameTypes
        ? values
        : keyAs(this.#x, values.slice(0, columns.length), from, fromColumns, table.descriptor, columns)
      return wanted && (this.#wanted[position] = wanted)
    }
  }

  /** Returns the prefixes in the target's index, tagged with their positions. Undefined if a key can have no parent. */
  *#sortKeys({ check, members }: Group, target: Target, index: IndexAccess): Writing<ExternalSorter | undefined> {
    const x = this.#x
    const key = this.#key
    const sorter = this.#newSorter()
    const { columns } = target
    const order = columns.map((_, i) => columns.indexOf(index.info.columns[i].column))
    const convert = this.#converter(check, target)
    for (const position of members) {
      const wanted = convert(position)
      if (wanted === undefined && check.kind === 'parent') return undefined
      if (wanted === undefined) continue
      index.codec.start(key)
      for (let i = 0; i < order.length; i++) if (index.codec.write(i, wanted[order[i]], key)) return undefined
      if (key.length > maxKeyBytes) return undefined
      sorter.add(key.buffer, key.length, noValue, 0, 0, position)
      if (x.tick()) yield YIELD
    }
    return yield* this.#finish(sorter)
  }

  /**
   * Returns the children's row keys. Each is tagged with its check's position, and its value is its u32 rank in the index.
   * Undefined if there is a child that must not be there.
   */
  *#findChildren(keys: ExternalSorter, { table, index, writer }: Target): Writing<ExternalSorter | undefined> {
    const x = this.#x
    const rows = this.#newSorter()
    if (keys.count === 0) return rows
    const key = this.#key
    const rank = new ByteWriter(4)
    const lookup = new MergeLookup(x, keys)
    const most = SortedCascade.maxRows(x, table)
    try {
      for (let step: Step; (step = lookup.next(x)) !== END;) {
        if (step !== ROW) {
          yield step
          const backlog = rows.backlog
          if (backlog !== undefined) yield* awaited(x, backlog)
          continue
        }
        if (writer === undefined || rows.count >= most) return undefined
        const { batch, at } = lookup
        const slab = batch.slabs[batch.slab[at]]
        key.reset()
        key.u32(table.descriptor.storage)
        if (index === table.primary) key.words(slab, batch.keyStart[at] + 4, batch.keyEnd[at])
        else key.words(slab, suffixStart(slab.bytes, batch.valueStart[at]), batch.valueEnd[at])
        rank.u32At(0, rows.count)
        rows.addWords(key.slab, key.length, rank.slab, 0, 4, lookup.record.tag)
      }
    } finally {
      lookup.close()
    }
    return lookup.hasGivenUp ? undefined : yield* this.#finish(rows)
  }

  /** As `findChildren`, without an index. */
  *#scanChildren({ check, members }: Group, target: Target): Writing<ExternalSorter | undefined> {
    const x = this.#x
    const { table, columns, writer } = target
    const [children, convert] = [new HashedChildren(table, columns), this.#converter(check, target)]
    for (const position of members) {
      const wanted = convert(position)
      if (wanted !== undefined) children.add(wanted, position)
      if (x.tick()) yield YIELD
    }
    const [rows, key, rank] = [this.#newSorter(), this.#key, new ByteWriter(4)]
    const most = writer === undefined ? 0 : SortedCascade.maxRows(x, table)
    const add = ({ slabs, slab, keyStart, keyEnd }: EntryBatch, at: number, position: number): boolean => {
      if (rows.count >= most) return false
      key.reset()
      key.words(slabs[slab[at]], keyStart[at], keyEnd[at])
      rank.u32At(0, rows.count)
      rows.addWords(key.slab, key.length, rank.slab, 0, 4, position)
      return true
    }
    const settle = (): Writing => (rows.backlog === undefined ? settled(undefined) : awaited(x, rows.backlog))
    return (yield* children.scan(x, add, settle)) ? yield* this.#finish(rows) : undefined
  }

  /** Returns false if some row cannot be locked at once. */
  *#lock(rows: ExternalSorter, mode: number): Writing<boolean> {
    const x = this.#x
    const { tx } = x
    const merge = new RunMerge(rows.runs)
    for (let step = merge.current(); step !== END; step = merge.current()) {
      if (step === WAIT) yield* awaited(x, merge.ready())
      const keys: Uint8Array[] = []
      for (; keys.length < knobs.prefetchWindowRows && merge.current() === ROW; merge.advance())
        keys.push(copyOf(merge.record.slab.bytes, merge.record.keyStart, merge.record.keyEnd))
      const prefetcher = tx.prefetcher<Execution>({ locking: true, isEager: true, dryRun: () => undefined })
      prefetcher?.announce(() => keys.map((key) => ({ key, mode, use: 'lock' })))
      try {
        for (const key of keys) {
          if (!(yield* lock(x, key, mode, 'skip'))) return false
          if (x.tick()) yield YIELD
        }
      } finally {
        prefetcher?.finish()
      }
    }
    return true
  }

  *#allExist(rows: ExternalSorter): Writing<boolean> {
    const lookup = new MergeLookup(this.#x, rows)
    try {
      for (let step: Step; !lookup.hasMisses && (step = lookup.next(this.#x)) !== END;) if (step !== ROW) yield step
    } finally {
      lookup.close()
    }
    return !lookup.hasMisses
  }

  /** The statistics count a scan for each parent, as PostgreSQL's do. */
  #countScans({ check, members }: Group): void {
    if (check.kind === 'parent') return
    const { catalog, tables } = this.#x.session
    const index = childIndex(tables.access(catalog, catalog.relationOf(check.child.oid)), check.constraint.columns)
    this.#x.session.service(UsageCounters).scansOf((index?.descriptor ?? check.child).oid).count += members.length
  }
}
