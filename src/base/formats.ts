/**
 * The format registry: every disk and wire format, reserved storage id and reserved log stream.
 *
 * To change a format, raise its `current` here, keep reading from `oldest`, and add a fixture (test/formats/README.md).
 * A data directory records the versions of all disk formats and peers exchange those of all peer formats, so a format
 * needs no version field of its own to be checked.
 */
import { DbError } from './error.ts'

export interface VersionRange {
  /** The newest version that this release reads and writes. */
  readonly current: number
  /** The oldest version that this release reads. Never raised for a stored format. */
  readonly oldest: number
}

export interface Format extends VersionRange {
  /** The format's name in error messages. */
  readonly title: string
  /** Where the bytes go: any data directory, a directory of one engine or with one optional feature, other nodes, sync clients, a browser, or backups. */
  readonly media: readonly Medium[]
}

export type Medium = 'disk' | 'engine' | 'feature' | 'peer' | 'sync' | 'browser' | 'backup'

export const formats = {
  /** The set of files in a directory. storage/data-directory.ts migrates it. */
  directory: { title: 'data directory', current: 4, oldest: 3, media: ['disk'] },
  commitLog: { title: 'commit log', current: 3, oldest: 3, media: ['disk'] },
  /** Version 5 adds columnar blocks of time series, 6 blocks with one timestamp, 7 column blocks, and 8 heaps apart from their blocks. An SSTable without any is written as version 4. */
  sstable: { title: 'SSTable', current: 8, oldest: 3, media: ['disk'] },
  /** The blocks of a bulk load, in the parts and chunks of a large commit. Version 2 adds column blocks. */
  tableSegment: { title: 'SSTable segment', current: 2, oldest: 1, media: ['disk', 'peer'] },
  manifest: { title: 'manifest', current: 3, oldest: 3, media: ['disk'] },
  /** Versions, counts and state in a key-value store. A directory records at most one of these, which selects its engine. */
  sqliteStore: { title: 'SQLite store', current: 1, oldest: 1, media: ['engine'] },
  rocksdbStore: { title: 'RocksDB store', current: 1, oldest: 1, media: ['engine'] },
  lmdbStore: { title: 'LMDB store', current: 1, oldest: 1, media: ['engine'] },
  /** The KEYS file, and encrypted files, log groups and manifest records. */
  encryption: { title: 'encryption', current: 1, oldest: 1, media: ['feature'] },
  /** Data keys that encrypt with ChaCha20-Poly1305. */
  chacha20: { title: 'ChaCha20 encryption', current: 1, oldest: 1, media: ['feature'] },
  /** The COLD file, and the stubs and objects of cold SSTables. */
  coldTier: { title: 'cold tier', current: 1, oldest: 1, media: ['feature'] },
  snappy: { title: 'Snappy block', current: 1, oldest: 1, media: ['feature'] },
  /** The STANDBY file and a standby's position in its archive. */
  standby: { title: 'standby', current: 1, oldest: 1, media: ['feature'] },
  /** The METRICS file. It records its own version, and a release that cannot read it starts an empty history. */
  metricsHistory: { title: 'metrics history', current: 1, oldest: 1, media: [] },
  /** The SERVER-LOG files. A release skips the lines that it cannot read. */
  serverLog: { title: 'server log', current: 1, oldest: 1, media: [] },
  /** The PIDS file. A node that cannot read it continues at a random id, and earlier releases ignore it. */
  processIds: { title: 'process id reserve', current: 1, oldest: 1, media: [] },
  /** The NODE and PEERS files. Version 3 adds a deposit of identifiers. */
  identity: { title: 'node identity', current: 3, oldest: 1, media: ['disk'] },
  /** The HISTORY file of a cluster node. It records its own version, and earlier releases ignore it. */
  nodeHistory: { title: 'node history', current: 1, oldest: 1, media: [] },
  /** The history marks and the downtimes of a store. Earlier releases ignore them. */
  storeHistory: { title: 'store history', current: 1, oldest: 1, media: ['disk'] },
  /** The FENCED and REPLACED files of recovery after quorum loss. */
  fence: { title: 'fence', current: 1, oldest: 1, media: ['disk', 'peer'] },
  /** Log entries of a standalone node, including the parts of large commits. */
  standaloneLog: { title: 'standalone log entry', current: 1, oldest: 1, media: ['disk'] },

  /** Write sets, row tuples, keys, index entries and sequence values. Version 2 adds binary jsonb, out-of-line values and INCLUDE columns. */
  rows: { title: 'row', current: 3, oldest: 1, media: ['disk', 'peer'] },
  /** The entries of spatial indexes, and of hash indexes that store hashes. Version 2 adds ranges by length and collation keys, and 3 digests in exclusion keys and posting lists. */
  indexEntries: { title: 'index entry', current: 3, oldest: 1, media: ['disk', 'peer'] },
  /** Descriptors as JSON, with their bound queries and statistics. Version 3 adds publications, stream tables and system settings, 4 privileges on built-in functions, collations and extension members, 5 `emptiedStorage`, `replacedStorages`, text search objects and the definitions of PostgreSQL 18, 6 the marks of omitted arguments, DEFAULT and ON CONFLICT targets, and 7 `builtWith`, `copyOf`, `byLabels` and the statistics of elements and expressions. */
  catalog: { title: 'catalog', current: 7, oldest: 1, media: ['disk', 'peer'] },
  /** The CATALOG file of a cluster node. Its descriptors have the catalog format. */
  catalogCopy: { title: 'catalog copy', current: 1, oldest: 1, media: ['disk'] },
  /** Version 2 adds merges, 3 staged prepares, 4 their installation, and 5 joint commits. */
  partitionLog: { title: 'partition log entry', current: 5, oldest: 1, media: ['disk', 'peer'] },
  /** Replica records, prepares, commit records and chunks under storage id 0. Version 2 adds the merge state, 3 staged prepares, and 4 those without rows. */
  partitionState: { title: 'partition state', current: 5, oldest: 1, media: ['disk', 'peer'] },
  /** The reserves of identifiers and the accepted addresses of nodes. */
  pool: { title: 'pool record', current: 1, oldest: 1, media: ['disk', 'peer'] },
  /** Job records, with the payloads and checkpoints of all job kinds. Version 2 adds backups, restores and `awaited`, 3 index drops, and 4 mode changes. */
  job: { title: 'job record', current: 4, oldest: 1, media: ['disk', 'peer'] },
  protection: { title: 'protected timestamp', current: 1, oldest: 1, media: ['disk', 'peer'] },
  replicationSlot: { title: 'replication slot', current: 1, oldest: 1, media: ['disk', 'peer'] },
  /** The changes of published tables, in the order of their transaction. */
  changeRecord: { title: 'change record', current: 1, oldest: 1, media: ['disk', 'peer'] },
  subscription: { title: 'subscription', current: 2, oldest: 1, media: ['disk', 'peer'] },
  transactionId: { title: 'transaction id record', current: 1, oldest: 1, media: ['disk', 'peer'] },
  /** Version 2 stores a cluster's records with their rows, and adds claims and the key of replay tickets. */
  commitRecord: { title: 'commit token record', current: 2, oldest: 1, media: ['disk', 'peer'] },
  /** The states, index entries and messages of the HTTP broker's topics. */
  topic: { title: 'broker topic', current: 1, oldest: 1, media: ['disk', 'peer'] },
  /** The backup source id, backup schedules and archive leases. */
  backupState: { title: 'backup state', current: 1, oldest: 1, media: ['disk', 'peer'] },
  /** The objects at a backup destination. Their manifests record the versions of the formats inside. */
  backup: { title: 'backup', current: 1, oldest: 1, media: ['backup'] },
  /** Outbox entries and bridge state. Version 1 kept the outbox under the cluster's storage id. */
  outbox: { title: 'outbox', current: 2, oldest: 1, media: ['disk', 'peer'] },

  /**
   * The cluster version (cluster/cluster-version.ts). A release that changes any peer format raises it, and writes the
   * new format only once that cluster version is active (version-gate.ts).
   */
  cluster: { title: 'cluster', current: 7, oldest: 6, media: ['peer'] },
  /** The handshake and frames between nodes. */
  peer: { title: 'peer protocol', current: 2, oldest: 2, media: ['peer'] },
  /** Version 2 adds bucket checksums, and the size, checksum and decay of entries. */
  gossip: { title: 'gossip', current: 2, oldest: 2, media: ['peer'] },
  /** Node heartbeats and the closed timestamps that follow them. Version 3 adds vitals. */
  heartbeat: { title: 'heartbeat', current: 3, oldest: 2, media: ['peer'] },
  /** Version 2 adds read leases, and version 3 their extension. */
  raft: { title: 'Raft message', current: 3, oldest: 1, media: ['peer'] },
  /** Version 2 adds the GC threshold and the merge state to the header, and 3 the low-water marks of outcomes. */
  snapshot: { title: 'Raft snapshot', current: 3, oldest: 1, media: ['peer'] },
  /** Version 3 adds parallel commits. Version 4 adds trailing fields, which version 3 ignores, and operations, which it rejects. */
  transactionRpc: { title: 'transaction RPC', current: 4, oldest: 2, media: ['peer'] },
  /** Change feed requests. They share the transaction service, and an earlier release rejects them. */
  feedRpc: { title: 'change feed RPC', current: 1, oldest: 1, media: ['peer'] },
  /** Requests to all other services in cluster/services.ts. Version 2 adds services, merges and the cluster version in joins, and 3 the table lock registry. */
  serviceRpc: { title: 'service RPC', current: 3, oldest: 1, media: ['peer'] },
  /** Plan fragments, their exchange and the read barrier. Version 2 carries a program. A node declines other versions. */
  fragment: { title: 'plan fragment', current: 2, oldest: 1, media: ['peer'] },
  /** Since version 3, also the programs of updates and fragments. A node declines other versions. */
  scanProgram: { title: 'program', current: 3, oldest: 1, media: ['peer'] },

  /** Keys, tokens and records of quorum tables, token rings, and their outbox entries. Version 2 adds seeds, renewals and forks of rings. */
  quorumRecord: { title: 'quorum record', current: 2, oldest: 1, media: ['disk', 'peer'] },
  /** Range states, local indexes and hints. */
  quorumState: { title: 'quorum replica state', current: 1, oldest: 1, media: ['disk'] },
  /** Version 2 adds the scan for backups. */
  quorumRpc: { title: 'quorum RPC', current: 2, oldest: 1, media: ['peer'] },

  /** The row versions, outbox, log and progress records of stream tables. Version 2 adds column forms and cell annotations, which version 1 passes on. */
  streamState: { title: 'stream table state', current: 2, oldest: 1, media: ['disk', 'peer'] },
  /** The frames and messages that peers exchange through a broker. A peer's log stores them too. */
  streamMessage: { title: 'stream message', current: 1, oldest: 1, media: ['disk', 'sync'] },

  eventStore: { title: 'event store', current: 3, oldest: 3, media: ['disk', 'browser'] },
  /** The log stream and key prefix of embedded event stores; node/events/event-migration.ts migrates version 1. */
  eventPlacement: { title: 'event store placement', current: 2, oldest: 1, media: ['disk'] },
  /** The settings of event databases, stored and gossiped. Version 2 adds `bySql`, 3 deletions, and 4 `bypassrls`. */
  eventRegister: { title: 'event database register', current: 4, oldest: 1, media: ['disk', 'peer'] },
  localIndex: { title: 'local table index', current: 1, oldest: 1, media: ['disk'] },
  eventViews: { title: 'event view', current: 1, oldest: 1, media: ['disk', 'browser'] },
  mergedRow: { title: 'merged row', current: 1, oldest: 1, media: ['disk', 'browser'] },
  /**
   * The JSON events of local and bridged tables. Version 2 adds exact values, and the names of columns that were added again.
   * Version 3 adds seeds and the NULL columns of a bridge's event, which readers of version 2 accept.
   */
  rowEvent: { title: 'row event', current: 3, oldest: 1, media: ['disk', 'peer', 'sync'] },
  eventSync: { title: 'event sync', current: 2, oldest: 2, media: ['peer', 'sync'] },
  /** The WebSocket subprotocols of live sync. Version 2 adds hex-encoded tokens. */
  syncHandshake: { title: 'live sync handshake', current: 2, oldest: 1, media: ['sync'] },
  indexedDb: { title: 'IndexedDB layout', current: 1, oldest: 1, media: ['browser'] },
} as const satisfies Record<string, Format>

/** Returns the formats that use a medium, by name. */
export function formatsOn(medium: Medium): Map<string, Format> {
  return new Map(Object.entries<Format>(formats).filter(([, format]) => format.media.includes(medium)))
}

/**
 * Throws incompatible_format, naming both versions, unless this release reads version `found`.
 * @param subject the holder of the data, such as "the directory ./data"
 */
export function checkVersion({ title, current, oldest }: Format, found: number, subject: string): void {
  if (found >= oldest && found <= current) return
  throw new DbError('incompatible_format', `${subject} has format ${found}, not format ${current}`, {
    detail: `This release reads ${title} ${oldest === current ? 'format' : `formats ${oldest} to`} ${current}.`,
    hint:
      found > current
        ? 'A newer release of LatticeDB wrote it. Use that release or a later one.'
        : 'Use the release of LatticeDB that wrote it.',
  })
}

/** The first four bytes of a key. Each id has one owner and is never reused. */
export const storageIds = {
  /** Divided by the fifth byte: see `nodeLocalSpaces`. */
  internal: 0,
  catalog: 1,
  sequences: 2,
  /** The node id, accepted address and reserve of identifiers of each node that has joined. */
  cluster: 3,
  bridges: 5,
  outbox: 6,
  jobs: 7,
  rings: 8,
  quorumOutbox: 9,
  /** The outbox, the log and the progress records of stream tables. */
  streams: 10,
  /** Protected timestamps of the change feed. */
  feed: 11,
  replicationSlots: 12,
  /** The topics of the HTTP broker. */
  topics: 13,
  /** The backup source id, backup schedules and archive leases. */
  backups: 14,
  subscriptions: 15,
  /** The outcomes of commit tokens. */
  commitRecords: 16,
  /** The open transactions that have a SQL transaction id. */
  transactionIds: 18,
  /** The change records that belong to no table's storage. */
  changeRecords: 19,
  /** Tables and indexes have ids from here on. */
  firstUser: 16_384,
} as const

/** The fifth byte of the keys of a table's out-of-line values, which follow all its rows. */
export const largeValueMark = 0xff

/** The fifth byte of a key under storage id 0. Only transaction state and commit tokens are replicated by Raft. */
export const nodeLocalSpaces = { replicas: 0, transactions: 1, events: 2, quorum: 3, tokens: 4 } as const

/** Format: precedes the transaction id of 8 bytes that ends the key of a large commit's chunk. */
export const chunkMark = 0x43

export function isChunkKey(bytes: Uint8Array, start: number, length: number): boolean {
  if (length < 16 || bytes[start + 4] !== nodeLocalSpaces.transactions || bytes[start + length - 9] !== chunkMark)
    return false
  return (bytes[start] | bytes[start + 1] | bytes[start + 2] | bytes[start + 3]) === storageIds.internal
}

/** Streams of the commit log. Each has one writer and is never reused. */
export const logStreams = {
  /** A standalone node's commits, or a cluster node's replica records. */
  node: 1,
  events: 2,
  /** The parts of a standalone node's large commits. */
  commitParts: 3,
  quorum: 4,
  /** Numbers the write sets that a restore applies to a new engine. It has no log entries. */
  restore: 5,
  /** Numbers the write sets with which self-repair rewrites replica records. It has no log entries. */
  repair: 6,
  /** Partition replicas have streams from here on. */
  firstReplica: 16,
} as const
