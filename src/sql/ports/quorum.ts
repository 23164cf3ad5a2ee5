/** What the SQL layer needs from the node for quorum tables. node/cluster/quorum.ts supplies it. */
import type { QuorumNode, Ring } from '../../replication/quorum/index.ts'
import type { QuorumOutbox } from '../../transaction/index.ts'

export interface SqlQuorum {
  readonly node: QuorumNode
  readonly outbox: QuorumOutbox
  /** Returns this node's copy of a ring. The first call in a cluster creates the ring, and needs a Raft majority. */
  loadRing(replicas: number): Promise<Ring>
}
