/**
 * The version gate: until a rolling upgrade is finalized, a node writes only what the previous release reads.
 *
 * It lists the previous release's formats and refuses all others, so a new format is gated as soon as it is registered.
 * The data directory, the transactional store, the job runner and the catalog writer ask it before they write.
 * sql/catalog/previous-release.ts holds the same list for descriptors.
 */
import { DbError } from './error.ts'
import { formats, formatsOn, storageIds } from './formats.ts'

/** The release whose cluster version is `formats.cluster.oldest`. Replace it when that version is raised. */
export const lastRelease = {
  commit: '5b74f88c',
  clusterVersion: 6,
  /** Its VERSIONS file. */
  diskFormats: {
    directory: 4,
    commitLog: 3,
    sstable: 6,
    tableSegment: 1,
    manifest: 3,
    identity: 3,
    storeHistory: 1,
    fence: 1,
    standaloneLog: 1,
    rows: 3,
    indexEntries: 3,
    catalog: 6,
    catalogCopy: 1,
    partitionLog: 5,
    partitionState: 5,
    pool: 1,
    job: 4,
    protection: 1,
    replicationSlot: 1,
    subscription: 2,
    transactionId: 1,
    commitRecord: 2,
    topic: 1,
    backupState: 1,
    outbox: 2,
    quorumRecord: 2,
    quorumState: 1,
    streamState: 2,
    streamMessage: 1,
    eventStore: 3,
    eventPlacement: 2,
    eventRegister: 3,
    localIndex: 1,
    eventViews: 1,
    mergedRow: 1,
    rowEvent: 2,
  } as Readonly<Record<string, number>>,
  lastStorageId: storageIds.transactionIds,
  jobKinds: [
    'analyze',
    'backup',
    'change mode',
    'create index',
    'drop chunks',
    'drop index',
    'expire rows',
    'restore',
    'scrub',
    'subscription',
    'validate constraint',
  ] as readonly string[],
} as const

/**
 * ROLLING UPGRADES: each feature that waits for a cluster version. When `formats.cluster.oldest` reaches that version,
 * delete the entry, and the compiler finds the fallbacks to delete with it. Programs (sql/plan/program.ts) need no entry,
 * because nodes of different releases decline each other's.
 */
export const since = {
  orderedNotifications: 7,
  newStorages: 7,
  newDefinitions: 7,
  bridgeMigrations: 7,
  changeRecords: 7,
  commitPositions: 7,
  sequenceSites: 7,
  columnBlocks: 7,
  lockBatches: 7,
  spanLocks: 7,
} as const

/** Returns the newest disk formats that a node writes at a cluster version. */
export function diskFormatsAt(version: number): Readonly<Record<string, number>> {
  if (version <= lastRelease.clusterVersion) return lastRelease.diskFormats
  return Object.fromEntries([...formatsOn('disk')].map(([name, { current }]) => [name, current]))
}

export class VersionGate {
  #cell: Int32Array

  /** @param cell on a worker thread, the one that the ordering thread has passed to `share` */
  constructor(cell: Int32Array = Int32Array.of(formats.cluster.current)) {
    this.#cell = cell
  }

  /** Moves the version into memory that worker threads can read. */
  share(cell: Int32Array): void {
    cell[0] = this.version
    this.#cell = cell
  }

  /** The active cluster version, which only rises. A standalone node has the newest. */
  get version(): number {
    return this.#cell[0]
  }

  set version(version: number) {
    this.#cell[0] = version
  }

  /** @param version an entry of `since` */
  allows(version: number): boolean {
    return this.version >= version
  }

  /** Throws object_not_in_prerequisite_state, naming the feature, until the cluster version that added it is active. */
  check(feature: string, version: number = formats.cluster.current): void {
    if (this.allows(version)) return
    throw new DbError(
      'object_not_in_prerequisite_state',
      `${feature} is not available until the upgrade is finalized`,
      {
        detail: `It needs cluster version ${version}, whose formats the previous release cannot read.`,
        hint: 'Upgrade every node, then run "lattice upgrade finalize" or SELECT lattice_finalize_upgrade().',
      },
    )
  }

  /** Requires finalization for the reserved storage ids that this release adds. */
  requireStorage(id: number): void {
    if (id > lastRelease.lastStorageId && id < storageIds.firstUser)
      this.check(`the ${Object.entries(storageIds).find(([, known]) => known === id)?.[0] ?? id} storage`)
  }

  requireJobKind(kind: string): void {
    if (!lastRelease.jobKinds.includes(kind)) this.check(`a ${kind} job`)
  }
}
