/** Derives the span rules of the placement controller from the catalogs, and places the storage of a rewrite. */

import { knobs } from '../../base/index.ts'
import { type SpanRule, SpanRules, storageKey } from '../../cluster/index.ts'
import { sleep } from '../../io/index.ts'
import type { Catalog, Change } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { leavesOf } from '../../sql/catalog/partitions.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { SqlCluster } from '../../sql/ports/cluster.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { CatalogCursor } from '../../sql/session/database/catalog-cursor.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { LiveIds, placedStorages } from './live-ids.ts'
import { hasPlacement, parametersOf, parentOf } from './parameters.ts'

const pendingTopic = 'pending-span-rules'
const maxWaitMs = 30_000

export function tablePlacement(database: Database): DatabaseService | undefined {
  return database.cluster && new TablePlacement(database, database.cluster)
}

export class TablePlacement implements DatabaseService {
  readonly #database: Database
  readonly #cluster: SqlCluster
  /** By node: the rules of the storages that its open transactions have created. */
  readonly #pending = new Map<number, readonly SpanRule[]>()
  readonly #catalogs: CatalogCursor
  readonly #ids = new LiveIds()
  #cached: SpanRules | undefined

  constructor(database: Database, cluster: SqlCluster) {
    this.#database = database
    this.#cluster = cluster
    this.#catalogs = new CatalogCursor(database)
  }

  startOnStandby(): void {
    this.start()
  }

  start(): void {
    this.#cluster.setSpanRules(
      () => (this.#cached ??= this.#derive()),
      () => this.#database.sync!.isCurrent(),
    )
    this.#cluster.onBroadcast(pendingTopic, (rules: SpanRule[], from) => this.#setPending(from, rules))
  }

  catalogChanged(_before: Catalog, _database: number, changes: readonly Change[]): void {
    if (changes.some(({ kind }) => kind === 'relation')) this.#cached = undefined
  }

  /** Waits until the tables' new storages have the replicas and regions of those that they replace. */
  *place(session: DdlContext, tables: readonly RelationDescriptor[]): Writing {
    const { io } = this.#database
    const committed = this.#database.catalog(session.databaseOid)
    const hasRules = tables.some(
      ({ oid }) => committed.relation(oid) && rulesOf(committed, committed.relationOf(oid)).some(isStrict),
    )
    const loading = hasRules ? this.#cluster.loadPartitions() : undefined
    if (loading !== undefined) yield* awaited(session, loading)
    const rules = tables.flatMap(({ oid }) => {
      const before = committed.relation(oid)
      const isDue = before !== undefined && this.#arePlaced(rulesOf(committed, before))
      return isDue ? rulesOf(session.catalog, session.catalog.relationOf(oid)) : []
    })
    if (this.#arePlaced(rules)) return
    const own = (): readonly SpanRule[] => this.#pending.get(this.#cluster.nodeId) ?? []
    this.#announce([...own(), ...rules])
    session.block.open().onEnd(() => this.#announce(own().filter((rule) => !rules.includes(rule))))
    for (let waited = 0; waited < maxWaitMs; waited += knobs.placementPollMs) {
      yield* awaited(session, sleep(io.tasks, knobs.placementPollMs))
      if (this.#arePlaced(rules)) return
    }
    session.notice(`the new storage of "${tables[0].name}" does not have its replicas and regions yet`, 'WARNING', {
      hint: 'Its rows move in the background. See lattice_partitions.',
    })
  }

  #announce(rules: readonly SpanRule[]): void {
    this.#setPending(this.#cluster.nodeId, rules)
    void this.#cluster.broadcast(pendingTopic, rules)
  }

  #setPending(node: number, rules: readonly SpanRule[]): void {
    this.#pending.set(node, rules)
    this.#cached = undefined
  }

  /** Whether the first partition of each storage has enough live replicas, all in the rule's regions. */
  #arePlaced(rules: readonly SpanRule[]): boolean {
    const strict = rules.filter(isStrict)
    if (strict.length === 0) return true
    this.#cluster.store.host.directory.keepComplete()
    const partitions = this.#cluster.partitions()
    const live = this.#cluster.nodes().filter(({ liveness }) => liveness !== 'dead')
    return strict.every(({ storage, replicas = 1, regions }) => {
      const holders = partitions.findLast(({ start }) => Buffer.compare(start, storageKey(storage)) <= 0)?.replicas
      const nodes = live.filter(({ nodeId }) => holders?.includes(nodeId))
      return nodes.length >= replicas && nodes.every(({ region = '' }) => regions?.includes(region) ?? true)
    })
  }

  #derive(): SpanRules {
    for (const { nodeId, up } of this.#cluster.otherNodes()) if (!up) this.#pending.delete(nodeId)
    const rules = new Map([...this.#pending.values()].flat().map((rule) => [rule.storage, rule]))
    const ids = this.#ids
    for (const step of this.#catalogs.advance()) ids.apply(step)
    const pending = [...rules.keys()]
    for (const storage of pending) if (ids.after(storage - 1) === storage) rules.delete(storage)
    for (const database of this.#database.databases()) {
      const catalog = this.#database.catalog(database.oid)
      for (const table of catalog.relationsWhere(mayBePlaced))
        for (const rule of rulesOf(catalog, table)) rules.set(rule.storage, rule)
    }
    // Of the other tables, only those that end a rule's span matter.
    for (const next of [...rules.keys()].map((storage) => ids.after(storage)))
      if (next !== undefined && !rules.has(next)) rules.set(next, { storage: next })
    return new SpanRules([...rules.values()], ids.issued, ids.storages.concat(pending))
  }
}

/** Partitions and partitioned tables take parameters from each other. */
const mayBePlaced = (table: RelationDescriptor): boolean =>
  hasPlacement(table) || table.partitionOf !== undefined || table.partitioning !== undefined

const isStrict = ({ replicas = 1, regions }: SpanRule): boolean => replicas > 1 || regions !== undefined

/** Indexes and row versions follow their table. */
function rulesOf(catalog: Catalog, table: RelationDescriptor): SpanRule[] {
  const storages = placedStorages(catalog, table)
  if (storages.length === 0) return []
  // A partitioned table stores only its schema fence, which stays with its first partition.
  const [leaf = table] = leavesOf(catalog, table)
  const rule = ruleOf(catalog, leaf, [])
  const parent = rule.group === undefined ? undefined : leaf.storage
  return storages.map((storage) => (storage === leaf.storage ? rule : { ...rule, storage, parent, aligned: false }))
}

/** A partition inherits each parameter that it lacks. */
function ruleOf(catalog: Catalog, table: RelationDescriptor, children: readonly number[]): SpanRule {
  const { storage, oid } = table
  const lineage = lineageOf(catalog, table)
  const parameters = lineage.map(parametersOf)
  const group = table.partitioning === undefined ? oid : undefined
  const readLeaseRegions = parameters.find((one) => one.readLeaseRegions !== undefined)?.readLeaseRegions
  const colocated = lineage.find((_, i) => parameters[i].colocateWith !== undefined)
  if (colocated === undefined || group === undefined) {
    const replicas = parameters.find((one) => one.replicas !== undefined)?.replicas
    const regions = parameters.find((one) => one.regions !== undefined)?.regions
    const isSharded = parameters.some(({ sharding }) => sharding)
    return { storage, replicas, regions, readLeaseRegions, group: isSharded ? group : undefined }
  }
  const root = parentOf(catalog, colocated)
  const bounds = boundsBelow(catalog, colocated, table)
  const parent = root && leavesOf(catalog, root).find((leaf) => boundsBelow(catalog, root, leaf) === bounds)
  if (parent === undefined || children.includes(parent.oid)) {
    const name = parametersOf(colocated).colocateWith
    const reason = root === undefined ? 'there is no such table' : 'it has no partition with the same bounds'
    return { storage, group, problem: `cannot co-locate ${table.name} with ${name}: ${reason}` }
  }
  const { replicas, regions } = ruleOf(catalog, parent, [...children, oid])
  const parentKey = keyTypes(catalog, parent)
  const aligned = parentKey !== '' && keyTypes(catalog, table).startsWith(parentKey)
  return { storage, replicas, regions, readLeaseRegions, group, parent: parent.storage, aligned }
}

/** The table, its partitioned table, and so on. */
function lineageOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  const above = table.partitionOf && catalog.relation(table.partitionOf.parent)
  return above === undefined ? [table] : [table, ...lineageOf(catalog, above)]
}

function boundsBelow(catalog: Catalog, root: RelationDescriptor, leaf: RelationDescriptor): string {
  const lineage = lineageOf(catalog, leaf)
  const below = lineage.slice(
    0,
    lineage.findIndex(({ oid }) => oid === root.oid),
  )
  return JSON.stringify(below.map(({ partitionOf }) => partitionOf!.bound))
}

/** The types of the primary key that orders the rows; empty without one. */
function keyTypes(catalog: Catalog, { indexes, storage, columns, constraints }: RelationDescriptor): string {
  const key = constraints.find(({ type }) => type === 'p')
  if (key === undefined || !indexes.some((oid) => catalog.relation(oid)?.storage === storage)) return ''
  return key.columns.map((number) => `${columns.find((column) => column.number === number)!.type};`).join('')
}
