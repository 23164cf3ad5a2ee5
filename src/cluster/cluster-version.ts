/**
 * The cluster version, which lets nodes of two releases run side by side during a rolling upgrade.
 *
 * Each node advertises the highest version that it supports in its member record. Only an operator raises the active
 * version (node/cluster/finalize-upgrade.ts). It spreads by gossip, and every node persists it before opening its version gate.
 * It never decreases, and the handshake refuses nodes that do not support it.
 */
import { VersionGate, type VersionRange } from '../base/index.ts'
import type { Io } from '../io/index.ts'
import type { IdentityFile } from './identity.ts'
import type { Membership } from './membership.ts'

const gossipKey = 'cluster version'

export class ClusterVersion {
  readonly supported: VersionRange
  readonly gate = new VersionGate()
  /** Durably makes the releases below a cluster version refuse this node's directory. Idempotent. */
  readonly raiseDiskFormats: (version: number) => Promise<void>
  readonly #io: Io
  readonly #file: IdentityFile

  constructor(
    io: Io,
    file: IdentityFile,
    supported: VersionRange,
    raiseDiskFormats: (version: number) => Promise<void>,
  ) {
    this.#io = io
    this.#file = file
    this.supported = supported
    this.raiseDiskFormats = raiseDiskFormats
    this.gate.version = this.active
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
    this.activate(membership, version).catch((error: Error) =>
      this.#io.log.warn('cluster-version-not-saved', { version, error: error.message }),
    )
  }

  /** Publishes and persists a version that is at least the active one. */
  async activate(membership: Membership, version: number): Promise<void> {
    if (version > Number(membership.info(gossipKey) ?? 0)) membership.publish(gossipKey, version, version)
    if (version === this.#file.identity.clusterVersion) return
    await this.raiseDiskFormats(version)
    await this.#file.save({ clusterVersion: Math.max(version, this.active) })
    this.gate.version = Math.max(this.gate.version, version)
    this.#io.log.info('cluster-version', { version })
  }
}
