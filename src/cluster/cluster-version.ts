/**
 * The cluster version: the feature gate that lets nodes of two releases run side by side during a rolling upgrade.
 *
 * Each node advertises the highest version that it supports in its member record. When all members support a higher
 * version than the active one, one node activates it. It spreads by gossip, and every node persists it in its identity
 * file before using it. It never decreases, and the handshake refuses nodes that do not support it.
 *
 * Code that sends or replicates a new format tests `active` first and otherwise writes the previous format.
 */
import type { VersionRange } from '../base/index.ts'
import type { Io } from '../io/index.ts'
import type { IdentityFile } from './identity.ts'
import type { Membership } from './membership.ts'
import type { NodeId } from './transport.ts'

const gossipKey = 'cluster version'

export class ClusterVersion {
  readonly supported: VersionRange
  readonly #io: Io
  readonly #file: IdentityFile

  constructor(io: Io, file: IdentityFile, supported: VersionRange) {
    this.#io = io
    this.#file = file
    this.supported = supported
  }

  /** A version below `supported.oldest` is raised at once: no node that needs it passes the handshake. */
  get active(): number {
    return Math.max(this.#file.identity.clusterVersion ?? 0, this.supported.oldest)
  }

  /** Exchanges the version with gossip. Call it periodically. */
  sync(membership: Membership): void {
    const gossiped = Number(membership.info(gossipKey) ?? 0)
    const { current } = this.supported
    if (gossiped > current) {
      this.#io.fatal(`the cluster is at version ${gossiped}, but this release supports at most ${current}: upgrade it`)
      return
    }
    const version = Math.max(gossiped, this.active)
    if (version > gossiped) membership.publish(gossipKey, version, version)
    if (version === this.#file.identity.clusterVersion) return
    this.#file.save({ clusterVersion: version }).then(
      () => this.#io.log.info('cluster-version', { version }),
      (error: Error) => this.#io.log.warn('cluster-version-not-saved', { version, error: error.message }),
    )
  }

  /**
   * Activates the highest version that all members support. A member that is down holds it back until it is upgraded or
   * decommissioned.
   * @param replicaNodes nodes that hold replicas; gossip may not have reported all of them yet
   */
  advance(membership: Membership, replicaNodes: readonly NodeId[]): void {
    if (replicaNodes.some((node) => membership.get(node) === undefined)) return
    const others = membership.members.filter(({ state }) => state !== 'left').map(({ protocol }) => protocol)
    const version = Math.min(this.supported.current, ...others)
    if (version > this.active) membership.publish(gossipKey, version, version)
  }
}
