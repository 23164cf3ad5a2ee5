/**
 * The version gate: until a rolling upgrade is finalized, a node writes only what the previous release reads.
 *
 * It lists the previous release's formats and refuses all others, so a new format is gated as soon as it is registered.
 * The data directory, the transactional store, the job runner and the catalog writer ask it before they write.
 */
import { DbError } from './error.ts'
import { formats, storageIds } from './formats.ts'

/** The release whose cluster version is `formats.cluster.oldest`. Replace it when that version is raised. */
export const previousRelease = {
  /** Its VERSIONS file. */
  diskFormats: {
    directory: 4,
    commitLog: 3,
    sstable: 4,
    manifest: 3,
    identity: 2,
    standaloneLog: 1,
    rows: 1,
    catalog: 2,
    catalogCopy: 1,
    partitionLog: 1,
    partitionState: 1,
    job: 1,
    outbox: 2,
    quorumRecord: 1,
    quorumState: 1,
    eventStore: 3,
    eventPlacement: 2,
    eventRegister: 2,
    eventViews: 1,
    mergedRow: 1,
    rowEvent: 1,
  } as Readonly<Record<string, number>>,
  lastStorageId: storageIds.quorumOutbox,
  jobKinds: ['analyze', 'create index', 'validate constraint'] as readonly string[],
} as const

const storageFeatures: Readonly<Record<number, string>> = {
  [storageIds.streams]: 'a stream table',
  [storageIds.feed]: 'the change feed',
  [storageIds.replicationSlots]: 'a replication slot',
  [storageIds.topics]: 'a broker topic',
  [storageIds.backups]: 'a backup',
}

export function notFinalized(feature: string): DbError {
  return new DbError('object_not_in_prerequisite_state', `${feature} is not available until the upgrade is finalized`, {
    detail: `It needs cluster version ${formats.cluster.current}, whose formats the previous release cannot read.`,
    hint: 'Upgrade every node, then run "lattice upgrade finalize" or SELECT lattice_finalize_upgrade().',
  })
}

export class VersionGate {
  /** Always true on a standalone node. In a cluster it becomes true once. */
  finalized = true

  /** Throws object_not_in_prerequisite_state, naming the feature, until the upgrade is finalized. */
  check(feature: string): void {
    if (!this.finalized) throw notFinalized(feature)
  }

  /** Requires finalization for the reserved storage ids that this release adds. */
  requireStorage(id: number): void {
    if (id > previousRelease.lastStorageId && id < storageIds.firstUser)
      this.check(storageFeatures[id] ?? 'this feature')
  }

  requireJobKind(kind: string): void {
    if (!previousRelease.jobKinds.includes(kind)) this.check(`a ${kind} job`)
  }
}
