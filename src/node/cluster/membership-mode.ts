/**
 * Whether a node is one of a cluster, and how it is opened then.
 *
 *   --peer or --join given, or the directory has an identity   ─► a node of a cluster
 *   otherwise                                                  ─► a node of its own
 *
 * Not here: joining (cluster.ts), doors (node.ts).
 */
import { readIdentity } from '../../cluster/index.ts'
import type { Io } from '../../io/index.ts'
import type { ListenAddress } from '../config/address.ts'
import { atRestOptions } from '../config/at-rest.ts'
import type { PortCertificates } from '../config/certificates.ts'
import type { NodeConfig } from '../config/config.ts'
import type { ClusterOptions } from './cluster.ts'
import type { QuorumConfig } from './quorum.ts'

export const defaultPeer: ListenAddress = { host: '127.0.0.1', port: 7400 }
/** Members dial a lost node at least every 2 s. */
const foundingWaitMs = 2_200

/** Raises data_corrupted when the directory's identity cannot be read. */
export async function isMember(io: Io, { data, peer, join }: NodeConfig): Promise<boolean> {
  return peer !== undefined || join.length > 0 || (await readIdentity(io, data)) !== undefined
}

/** @param ports where this node's doors are, for others to be told. */
export async function clusterOptions(
  io: Io,
  config: NodeConfig,
  ports: { readonly pg: number; readonly http: number },
  peerTls: PortCertificates | undefined,
): Promise<ClusterOptions & { readonly quorum: QuorumConfig }> {
  const { data, peer, advertise, join, locality, nodeId, pg, insecure, replicas, splitBytes } = config
  const { capacity, hintBytes, streamBytesPerSecond } = config
  return {
    io,
    directory: data,
    peer: peer ?? defaultPeer,
    advertise,
    seeds: join,
    foundingWaitMs,
    locality,
    nodeId,
    pg: { host: pg.host, port: ports.pg },
    httpPort: ports.http,
    engine: config.engine,
    compaction: config.compaction,
    ...atRestOptions(io, config),
    certificates: peerTls && (() => ({ ...peerTls.current, authority: peerTls.current.clientAuthority! })),
    insecure,
    replicas,
    role: config.role,
    splitBytes,
    quorum: { capacity, hintBytes, streamBytesPerSecond },
  }
}
