/**
 * Tuple routing for a statement that writes to a partitioned table. As in PostgreSQL, a default partition is locked when the first
 * row reaches it, so ATTACH PARTITION blocks no other statement. DDL may have changed it by then: its rows are then routed again.
 */
import { DbError, probe, WAIT } from '../../../base/index.ts'
import { rowExclusive } from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf, isUnderDefault, leavesOf } from '../../catalog/partitions.ts'
import { isRegional } from '../../catalog/regional-tables.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { isDry } from '../speculation.ts'
import type { PartitionRouter } from './partition-router.ts'
import type { RowWriter } from './row-writer.ts'

export interface PartitionTargetOptions<Target> {
  /** The catalog of the router and the planned targets. */
  readonly catalog: Catalog
  readonly router: PartitionRouter
  /** By the OID of each leaf partition. */
  readonly planned: ReadonlyMap<number, Target>
  /** See `BindContext.replicated`. */
  readonly replicated: number | undefined
  /** Returns the target of a partition that was attached or changed after planning. */
  late(x: Execution, writer: RowWriter): Target
}

interface LateTarget<Target> {
  readonly catalog: Catalog
  readonly writer: RowWriter
  readonly target: Target
  isLocked: boolean
}

/** The state of one execution, by the OIDs of partitions. */
interface Reached<Target> {
  /** Locked, and defined as they were planned. */
  readonly unchanged: Set<number>
  readonly late: Map<number, LateTarget<Target>>
  /** The partition whose lock is being waited for. The request has to be repeated, even if the row now goes elsewhere. */
  awaited: number | undefined
}

export class PartitionTargets<Target> {
  readonly #options: PartitionTargetOptions<Target>
  /** The leaves that the statement may not have locked, or whose schema fence it relies on only if it writes there. */
  readonly #unlocked: ReadonlySet<number>

  constructor(options: PartitionTargetOptions<Target>) {
    const { catalog, router } = options
    this.#options = options
    const leaves = leavesOf(catalog, router.table).filter(
      (leaf) => isUnderDefault(catalog, leaf, router.table) || isRegional(catalog, leaf),
    )
    this.#unlocked = new Set(leaves.map(({ oid }) => oid))
  }

  /** Returns the target of a row's partition, which is locked. May be suspended. A dry run gets undefined instead. */
  of(x: Execution, values: readonly Value[]): Target | undefined {
    const leaf = this.#options.router.leafOf(x, values)
    const target = this.#options.planned.get(leaf.oid)
    if (!this.#unlocked.has(leaf.oid)) return target
    let reached: Reached<Target> | undefined = x.shared.get(this)
    if (reached?.unchanged.has(leaf.oid)) return target
    if (isDry(x)) return this.#tryLock(x, leaf) && isCurrent(x, this.#options.catalog, leaf.oid) ? target : undefined
    if (reached === undefined)
      x.shared.set(this, (reached = { unchanged: new Set(), late: new Map(), awaited: undefined }))
    if (reached.awaited !== undefined) lockPartition(x, reached, reached.awaited)
    if (isCurrent(x, this.#options.catalog, leaf.oid)) {
      this.#lock(x, reached, leaf)
      reached.unchanged.add(leaf.oid)
      return target
    }
    return this.#reroute(x, values, reached)
  }

  /** Returns the target that a row is likely to have, if `of` would neither lock nor replace it. */
  peek(x: Execution, values: readonly Value[]): Target | undefined {
    const oid = this.#options.router.find(values)?.oid ?? 0
    const reached: Reached<Target> | undefined = x.shared.get(this)
    return this.#unlocked.has(oid) && !reached?.unchanged.has(oid) ? undefined : this.#options.planned.get(oid)
  }

  get planned(): Iterable<Target> {
    return this.#options.planned.values()
  }

  #reroute(x: Execution, values: readonly Value[], reached: Reached<Target>): Target {
    const known = reached.late
    const { catalog: planned, router, replicated, late } = this.#options
    for (const one of known.values()) if (one.isLocked && one.writer.options.belongs!(x, values)) return one.target
    probe('reroutedRow')
    const { catalog } = x.session
    for (const leaf of leavesOf(catalog, catalog.relationOf(router.table.oid))) {
      if (isCurrent(x, planned, leaf.oid)) continue
      let one = known.get(leaf.oid)
      if (one === undefined || (!one.isLocked && !isCurrent(x, one.catalog, leaf.oid))) {
        const writer = x.session.compileWriter(x, leaf.oid, replicated)
        known.set(leaf.oid, (one = { catalog, writer, target: late(x, writer), isLocked: false }))
      }
      if (!one.writer.options.belongs!(x, values)) continue
      this.#lock(x, reached, leaf)
      one.isLocked = true
      return one.target
    }
    throw new DbError('check_violation', `no partition of relation "${router.table.name}" found for row`)
  }

  /** The leaf and its ancestors below the statement's table, from the top. */
  #pathTo(catalog: Catalog, leaf: RelationDescriptor): RelationDescriptor[] {
    const path = [leaf, ...ancestorsOf(catalog, leaf)]
    const top = path.findIndex(({ oid }) => oid === this.#options.router.table.oid)
    return path.slice(0, top).reverse()
  }

  #lock(x: Execution, reached: Reached<Target>, leaf: RelationDescriptor): void {
    const path = this.#pathTo(x.session.catalog, leaf)
    for (const { oid } of path) lockPartition(x, reached, oid)
    for (const { oid } of path) x.session.relyOn(oid)
  }

  /** A dry run prefetches row locks. The holder of the table's lock might wait for those, which would be a deadlock. */
  #tryLock(x: Execution, leaf: RelationDescriptor): boolean {
    try {
      const path = this.#pathTo(this.#options.catalog, leaf)
      return path.every(({ oid }) => x.tx.lockTable(String(oid), rowExclusive, false) !== WAIT)
    } catch (error) {
      if (error instanceof DbError && error.code === 'lock_not_available') return false
      throw error
    }
  }
}

function lockPartition(x: Execution, reached: Reached<unknown>, oid: number): void {
  reached.awaited = x.tx.lockTable(String(oid), rowExclusive) === WAIT ? oid : undefined
  if (reached.awaited === undefined) return
  x.blocker = x.tx.blocker
  x.suspend(WAIT)
}

/** Whether a table and its indexes are defined as in an earlier catalog. */
function isCurrent({ session: { catalog } }: Execution, earlier: Catalog, table: number): boolean {
  const isSame = (oid: number): boolean => earlier.relation(oid) === catalog.relation(oid)
  return isSame(table) && catalog.relationOf(table).indexes.every(isSame)
}
