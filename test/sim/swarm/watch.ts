/**
 * What must hold at every moment, looked at from outside while the cluster runs:
 *
 *   election safety       no two replicas lead a partition in one term
 *   lease exclusivity     no two replicas of a partition hold its lease at one simulated instant
 *   leader completeness   whoever holds a lease has applied all that earlier leaders have answered for
 *   votes                 a replica that has told others of its vote knows it, and its term, also in a later life, and gives
 *                         no other in that term
 *   identifiers           no node owns or issues one that another owns, or that was ever issued
 *   key ownership         no two partitions hold a lease on one key at one instant
 *   relays                a request that must not be repeated is served at most once
 *   prepares              lie in the partition that keeps them: nobody would resolve them in another
 *   clocks                a wall clock beyond the bound advances no hybrid clock, and its node holds no lease
 *   state machine safety  whoever applies the entry at an index applies the same entry
 *
 * Most are sampled between events. Those on identifiers, relays and entries see every occurrence.
 *
 * Not here: what must hold once all is calm (audit.ts).
 */
import { crc32 } from 'node:zlib'
import { IdentifierAllocator, Identifiers, Relay, serviceTransaction } from '../../../src/cluster/index.ts'
import { covers, Host, type PartitionReplica } from '../../../src/replication/index.ts'
import { overlap } from '../../../src/replication/partitions/routes/router.ts'
import { messageVote, messageVoteReply } from '../../../src/replication/raft/index.ts'
import { TransactionMachine } from '../../../src/transaction/index.ts'
import type { Violation } from '../history.ts'
import type { SimNodes } from './sim-nodes.ts'

/** Events between two looks. */
const sampleEvery = 24

export class Watch {
  readonly #nodes: SimNodes
  readonly #violations = new Map<string, Violation>()
  /** Leading replica by partition and term. */
  readonly #leaders = new Map<string, number>()
  /** What the last two holders of a partition's lease were seen to have applied, and in which terms. */
  readonly #answered = new Map<number, readonly { readonly term: number; readonly index: number }[]>()
  /** The newest vote that a replica has told others of, by partition and replica: it was durable before. */
  readonly #votes = new Map<string, { readonly term: number; readonly vote: number }>()
  /** Checksums of applied entries by partition, then index. */
  readonly #applied = new Map<number, Map<number, number>>()
  #events = 0

  constructor(nodes: SimNodes) {
    this.#nodes = nodes
  }

  get violations(): Violation[] {
    return [...this.#violations.values()]
  }

  /** Sees every entry that any replica applies, until disposed. */
  install(): Disposable {
    const { apply, applySlices } = TransactionMachine.prototype
    const note = (partition: number, index: number, checksum: number) => this.#note(partition, index, checksum)
    TransactionMachine.prototype.apply = function (replica, payload, transactionId, index) {
      note(replica.partition.id, index, crc32(payload))
      return apply.call(this, replica, payload, transactionId, index)
    }
    TransactionMachine.prototype.applySlices = function (replica, payload, transactionId, index) {
      const { id } = replica.partition
      const slices = applySlices.call(this, replica, payload, transactionId, index)
      if (slices !== undefined) note(id, index, crc32(payload))
      return slices
    }
    const { sendRaft } = Host.prototype
    const voted = (replica: PartitionReplica, term: number, vote: number) => this.#voted(replica, term, vote)
    Host.prototype.sendRaft = function (replica, message) {
      if (message.type === messageVote && !message.pre) voted(replica, message.term, message.from)
      if (message.type === messageVoteReply && !message.pre && message.granted) voted(replica, message.term, message.to)
      sendRaft.call(this, replica, message)
    }
    const restore = [this.#watchIdentifiers(), this.#watchRelays()]
    return {
      [Symbol.dispose]() {
        for (const one of restore) one()
        Host.prototype.sendRaft = sendRaft
        TransactionMachine.prototype.apply = apply
        TransactionMachine.prototype.applySlices = applySlices
      },
    }
  }

  /** Sees each block that a node issues from. */
  #watchIdentifiers(): () => void {
    const { next } = IdentifierAllocator.prototype
    const { add } = Identifiers.prototype
    const issued = new Set<number>()
    const say = (message: string) => this.#say('identifier-twice', message)
    IdentifierAllocator.prototype.next = function (keep) {
      const id = next.call(this, keep)
      if (id !== undefined && issued.has(id)) say(`identifier ${id} was issued twice`)
      if (id !== undefined) issued.add(id)
      return id
    }
    const owners = () => this.#nodes.alive().flatMap(({ opened }) => opened!.opened.identifiers.ranges)
    Identifiers.prototype.add = function (range) {
      const ranges = [...this.ranges, range].sort((a, b) => a.first - b.first)
      const working = owners().sort((a, b) => a.first - b.first)
      for (const list of [ranges, working])
        if (list.some(({ first }, i) => i > 0 && first < list[i - 1].end)) say('two ranges of identifiers overlap')
      add.call(this, range)
    }
    return () => {
      IdentifierAllocator.prototype.next = next
      Identifiers.prototype.add = add
    }
  }

  /** A relay may report a request as unseen only if its target never serves it. */
  #watchRelays(): () => void {
    const { request, onRequest } = Relay.prototype
    const served = new Set<string>()
    const unseen = new Set<string>()
    // Commits and prepares carry their transaction id, so each one's bytes are unique.
    const nameOf = (to: number, service: number, body: Uint8Array) =>
      service === serviceTransaction && (body[0] === 4 || body[0] === 5)
        ? `${to} ${crc32(body)} ${body.length}`
        : undefined
    const say = () => this.#say('relay-repeats', 'a request that its target served was reported as unseen')
    Relay.prototype.onRequest = function (service, handler) {
      onRequest.call(this, service, (from, body) => {
        const name = nameOf(this.self, service, body)
        if (name !== undefined && unseen.has(name)) say()
        if (name !== undefined) served.add(name)
        return handler(from, body)
      })
    }
    Relay.prototype.request = function (to, service, body, timeoutMs) {
      const name = nameOf(to, service, body)
      const response = request.call(this, to, service, body, timeoutMs)
      if (name === undefined) return response
      served.delete(name)
      unseen.delete(name)
      response.catch((error) => {
        if (error.sent !== false) return
        if (served.has(name)) say()
        unseen.add(name)
      })
      return response
    }
    return () => Object.assign(Relay.prototype, { request, onRequest })
  }

  #note(partition: number, index: number, checksum: number): void {
    let entries = this.#applied.get(partition)
    if (entries === undefined) this.#applied.set(partition, (entries = new Map()))
    const known = entries.get(index)
    if (known === undefined) entries.set(index, checksum)
    else if (known !== checksum)
      this.#say('entries-differ', `partition ${partition}: replicas applied different entries at ${index}`)
  }

  /** Called between any two events. */
  tick(): void {
    if (++this.#events % sampleEvery !== 0) return
    const holders = new Map<number, number>()
    const leased: PartitionReplica[] = []
    for (const node of this.#nodes.nodes) {
      if (node.opened === undefined || node.io.dead) continue
      const { host, store } = node.opened.opened
      // While a node starts again, what is left of its former life says nothing.
      if (host.io.dead) continue
      const { epochMicros, nowMicros } = this.#nodes.world
      if (host.clock.last > epochMicros + nowMicros + 4_000_000)
        this.#say('clock-ahead', `the hybrid clock of node ${node.id} is more than 4 s ahead`)
      for (const replica of host.replicas.values()) {
        if (replica.removed) continue
        this.#remembers(replica)
        if (replica.raft.role !== 'leader') continue
        const { id } = replica.partition
        const reign = `${id} ${replica.raft.term}`
        const known = this.#leaders.get(reign)
        if (known === undefined) this.#leaders.set(reign, replica.id)
        else if (known !== replica.id)
          this.#say('two-leaders', `partition ${id} has two leaders in term ${replica.raft.term}`)
        // A new leader answers at old timestamps before its lease covers the present.
        if (replica.holdsLease(0)) this.#completes(replica)
        if (!replica.holdsLease(host.clock.last)) continue
        if (Math.abs(node.skewMicros) > 1_000_000)
          this.#say('skewed-lease', `node ${node.id} holds a lease with a wrong clock`)
        for (const { transaction, firstKey } of store.machine.state(replica).prepared.values())
          if (!covers(replica.partition, firstKey))
            this.#say('stray-prepare', `partition ${id} keeps transaction ${transaction}, whose keys are another's`)
        const other = holders.get(id)
        if (other !== undefined)
          this.#say('two-leases', `nodes ${other} and ${node.id} hold the lease of partition ${id}`)
        holders.set(id, node.id)
        const rival = leased.find(({ partition }) => partition.id !== id && overlap(partition, replica.partition))
        if (rival !== undefined)
          this.#say('two-owners', `partitions ${rival.partition.id} and ${id} hold leases on one key`)
        leased.push(replica)
      }
    }
  }

  #completes({ partition, raft, applied }: PartitionReplica): void {
    const reigns = [...(this.#answered.get(partition.id) ?? [])]
    const earlier = reigns.findLast(({ term }) => term < raft.term)
    if (earlier !== undefined && applied < earlier.index) {
      const what = `has applied ${applied}, its forerunner in term ${earlier.term} ${earlier.index}`
      this.#say('incomplete-leader', `partition ${partition.id}: the leader of term ${raft.term} ${what}`)
    }
    const last = reigns.at(-1)
    if (last !== undefined && last.term > raft.term) return
    if (last?.term === raft.term) reigns.pop()
    this.#answered.set(partition.id, [...reigns.slice(-1), { term: raft.term, index: applied }])
  }

  #voted(replica: PartitionReplica, term: number, vote: number): void {
    const name = nameOf(replica)
    const told = this.#votes.get(name)
    if (told?.term === term && told.vote !== vote)
      this.#say('two-votes', `partition ${name}: votes for ${told.vote} and for ${vote} in term ${term}`)
    this.#votes.set(name, { term, vote })
  }

  #remembers(replica: PartitionReplica): void {
    const { partition, id, raft } = replica
    const told = this.#votes.get(nameOf(replica))
    if (told === undefined || raft.term > told.term || (raft.term === told.term && raft.vote === told.vote)) return
    const what = `voted for ${told.vote} in term ${told.term} and knows of ${raft.vote} in term ${raft.term}`
    this.#say('forgotten-vote', `partition ${partition.id}: replica ${id} has ${what}`)
  }

  #say(kind: string, message: string): void {
    if (this.#violations.has(message)) return
    const at = `${(this.#nodes.world.nowMicros / 1000).toFixed(1)} ms`
    this.#violations.set(message, { kind, message: `${message}; at ${at}`, operations: [] })
  }
}

function nameOf({ partition, id }: PartitionReplica): string {
  return `${partition.id} ${id}`
}
