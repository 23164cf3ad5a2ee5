/** The settings of stream replication, which the node supplies, and the status that it reports. */
import type { Timestamp } from '../../base/index.ts'
import type { BrokerConnector } from '../../io/index.ts'
import type { PeerState } from '../../replication/stream/index.ts'

export interface StreamOptions {
  readonly broker?: BrokerConnector | undefined
  /** The name in `lattice_peers`. Default: the peer's id. */
  readonly peerName?: string | undefined
  /** Limits the changes and recovery data that this peer sends. */
  readonly publishBytesPerSecond?: number | undefined
  /** The size of the peer's own log. Peers that are further behind take a checkpoint. */
  readonly publishLogBytes?: number | undefined
  /** The interval between cross-peer checksums. */
  readonly checksumSeconds?: number | undefined
}

/** Counters since the node started. */
export class StreamStats {
  publishedBytes = 0
  appliedRows = 0
  conflicts = 0
  logSyncs = 0
  checkpointRows = 0
  repairedRows = 0
  quarantined = 0
}

export interface PeerStatus {
  readonly id: string
  readonly name: string
  readonly self: boolean
  readonly state: PeerState
  /** The time of its last heartbeat, by its own clock; 0 if there was none. */
  readonly seenAt: Timestamp
  /** Its newest change that this peer has applied, and this peer's newest that it has applied. */
  readonly applied: Timestamp
  readonly acknowledged: Timestamp
  /** How far this peer is behind it. */
  readonly lagMicros: number
  readonly problem?: string | undefined
}

export interface TableStatus {
  readonly name: string
  readonly state: 'online' | 'recovery' | 'paused' | 'missing'
  readonly problem?: string | undefined
}

export interface StreamStatus {
  readonly peers: readonly PeerStatus[]
  readonly tables: readonly TableStatus[]
  readonly logBytes: number
}

export interface SqlStreams {
  readonly stats: Readonly<StreamStats>
  /** Undefined unless this node runs the peer's replication. */
  status(): StreamStatus | undefined
}
