/**
 * Stranded replicas: the survivors of a Raft group that tolerates no failure and has lost a voter. A table with one replica
 * has such a group whenever its partition shrinks or moves. Routes cannot show this, because a configuration takes effect
 * before it commits, so each node gossips the partitions in which its replica is stranded.
 */
import type { Membership, NodeId } from '../../cluster/index.ts'
import { type Host, nodeOfReplica, type PartitionReplica } from '../../replication/index.ts'

const strandedKey = (node: NodeId): string => `stranded ${node}`

function strandedOn(membership: Membership, node: NodeId): readonly number[] {
  const partitions = membership.info(strandedKey(node))
  return Array.isArray(partitions) ? partitions : []
}

export function isStrandedOn(membership: Membership, node: NodeId, partition: number): boolean {
  return strandedOn(membership, node).includes(partition)
}

export function publishStranded(host: Host, membership: Membership): void {
  const gone = new Set(membership.members.filter(({ state }) => state === 'dead').map(({ nodeId }) => nodeId))
  // A larger group that loses its majority waits for its nodes, or for recovery.
  const isBroken = (voters: readonly number[]): boolean =>
    voters.length <= 2 && voters.some((voter) => gone.has(nodeOfReplica(voter)))
  const isStranded = ({ raft, partition }: PartitionReplica): boolean => {
    const { voters, outgoing } = raft.configuration
    if (isBroken(voters) || isBroken(outgoing)) return true
    // This replica has missed the newest configuration, and cannot win the vote of one that has it.
    const isReported = (node: NodeId): boolean =>
      node !== host.nodeId && !gone.has(node) && isStrandedOn(membership, node, partition.id)
    const isLeaderless = raft.leader === 0 || gone.has(nodeOfReplica(raft.leader))
    return isLeaderless && voters.map(nodeOfReplica).some(isReported)
  }
  const stranded =
    gone.size === 0 ? [] : [...host.replicas.values()].filter(isStranded).map(({ partition }) => partition.id)
  if (`${stranded}` !== `${strandedOn(membership, host.nodeId)}`)
    membership.publish(strandedKey(host.nodeId), stranded.length > 0 ? stranded : null)
}
