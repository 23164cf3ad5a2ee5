/**
 * The vote on a node that is new or has a new address. The catalog's voters each check the address against their own
 * membership, and a majority's consent is recorded in the store. A proposal keeps its replicas, so a cluster in which all
 * addresses have changed can still vote.
 */
import type { Member, Membership, NodeId } from '../../cluster/index.ts'
import { firstKey } from '../../replication/index.ts'
import type { ClusterStore } from '../../transaction/index.ts'
import { transact } from '../../transaction/transact.ts'
import { readRecord, writeRecord } from './cluster-records.ts'
import type { PoolRpc } from './pool-rpc.ts'

const addressOf = ({ host, peerPort }: Member): string => `${host}:${peerPort}`

export class Admission {
  state: 'unknown' | 'proposal' | 'accepted' = 'unknown'
  readonly #store: ClusterStore
  readonly #membership: Membership
  readonly #rpc: PoolRpc

  constructor(store: ClusterStore, membership: Membership, rpc: PoolRpc) {
    this.#store = store
    this.#membership = membership
    this.#rpc = rpc
    rpc.on('vote', (member: Member, from) => this.#vote(member, from))
    if (membership.self.incarnation === 1) this.state = 'proposal'
  }

  /** Makes one attempt. Raises connection_failure without a majority. */
  async seek(): Promise<void> {
    const store = this.#store
    const { self } = this.#membership
    const name = `address ${self.nodeId}`
    if ((await transact(store, (tx) => readRecord(tx, name))) !== addressOf(self)) {
      this.state = 'proposal'
      const voters = store.host.router.find(firstKey)?.nodes ?? []
      const votes = await Promise.all(voters.map((voter) => this.#rpc.ask<boolean>(voter, 'vote', self)))
      if (votes.filter(Boolean).length <= voters.length / 2) return
      await transact(store, (tx) => writeRecord(tx, name, addressOf(self)))
      store.io.log.info('host-accepted', { address: addressOf(self) })
    }
    this.state = 'accepted'
  }

  #vote(member: Member, from: NodeId): boolean {
    if (member.nodeId !== from) return false
    this.#membership.learn([member])
    const claimants = this.#membership.present.filter((one) => addressOf(one) === addressOf(member))
    return claimants.length === 1 && claimants[0].nodeId === from
  }
}
