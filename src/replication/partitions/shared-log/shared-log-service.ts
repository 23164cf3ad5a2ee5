/** The requests between nodes that shared logs need (docs/protocols.md): confirmations, and the handback from a carrier's leader. */
import { DbError, knobs } from '../../../base/index.ts'
import { Rpc, serviceSharedLogs } from '../../../cluster/index.ts'
import { decode, encode } from '../../../encoding/codec.ts'
import { waitAtMost } from '../../../io/index.ts'
import { confirmApplied } from '../confirm.ts'
import type { Host, LocalNode } from '../host.ts'
import { kindSharedWrite } from '../machine.ts'
import type { PartitionReplica } from '../partition-replica.ts'
import { type CarriedCommit, decodeSharedWrite, type Handback, handback } from './shared-log-entries.ts'

const handbackMs = 1_000

interface HandbackRequest {
  readonly kind: 'handback'
  /** The carrier, and its term at the attachment. */
  readonly partition: number
  readonly term: number
  readonly attached: number
  readonly attachIndex: number
}

type Request = HandbackRequest | { readonly kind: 'confirm'; readonly partition: number; readonly index: number }

const rpc = new Rpc<Request, Uint8Array>(serviceSharedLogs, {
  response: { encode: (bytes) => bytes, decode: (bytes) => new Uint8Array(bytes) },
})

export type ServiceHost = LocalNode & Pick<Host, 'transport'>

export class SharedLogService {
  readonly #host: ServiceHost

  constructor(host: ServiceHost) {
    this.#host = host
    rpc.serve(host.transport, (request) => this.#serve(request))
  }

  /** Resolves once every node will apply the replica's log up to the index, even after a crash. Throws a DbError otherwise. */
  async confirm(replica: PartitionReplica, index: number): Promise<void> {
    const request = { kind: 'confirm', partition: replica.partition.id, index } as const
    await Promise.all(replica.nodes().map((node) => this.#ask(node, request, knobs.sharedLogConfirmMs)))
  }

  /** Fetches an attached partition's recent commits. The caller leads it, and sends no more commits to the carrier. */
  async fetchHandback({ partition, state, carrier }: PartitionReplica): Promise<Handback> {
    const { carrier: id, index: attachIndex, term } = state.attachment!
    if (!carrier?.leaderNode) throw unavailable(`the carrier of partition ${partition.id} has no leader`)
    const request = { kind: 'handback', partition: id, term, attached: partition.id, attachIndex } as const
    return decode(handback, await this.#ask(carrier.leaderNode, request, handbackMs))
  }

  async #ask(node: number, request: Request, ms: number): Promise<Uint8Array> {
    const { nodeId, transport, io } = this.#host
    if (node !== nodeId) return await rpc.call(transport, node, request, ms)
    const response = await waitAtMost(io.tasks, ms, this.#serve(request))
    if (response === undefined) throw unavailable(`partition ${request.partition} did not apply its log in time`)
    return response
  }

  async #serve(request: Request): Promise<Uint8Array> {
    const { replicas, log, engine } = this.#host
    const replica = replicas.get(request.partition)
    if (replica === undefined) throw unavailable(`this node has no replica of partition ${request.partition}`)
    if (request.kind === 'handback') return encode(handback, await this.#handBack(replica, request))
    if (replica.damage !== undefined) throw unavailable(replica.damage)
    await confirmApplied(log, replica, request.index)
    // A restart must find the replica without first replaying the split that created it.
    if (engine.flushed(replica.stream) === 0) await engine.flush()
    return new Uint8Array(0)
  }

  async #handBack(carrier: PartitionReplica, { attached, attachIndex, term }: HandbackRequest): Promise<Handback> {
    const { log, clock } = this.#host
    if (!carrier.serving || carrier.raft.term < term)
      throw unavailable(`this node does not lead partition ${carrier.partition.id}`)
    // Only the leader of that term has logged shared writes for the partition, so none can commit above this index.
    await carrier.appliedTo(carrier.raft.term === term ? carrier.raft.lastIndex : carrier.applied)
    if (carrier.removed) throw unavailable(`the replica of partition ${carrier.partition.id} was removed`)
    const isAttached = (one: { partition: number; attachIndex: number }): boolean =>
      one.partition === attached && one.attachIndex === attachIndex
    const { checkpoint = 0, partitions = [] } = carrier.state.carried ?? {}
    const carryIndex = partitions.find(isAttached)?.carryIndex
    if (carryIndex === undefined) throw unavailable(`partition ${attached} has already detached`)
    const from = Math.max(checkpoint, carryIndex) + 1
    const commits: CarriedCommit[] = []
    await log.read(carrier.stream, from, carrier.applied, ({ index, transactionId: transaction, payload }) => {
      if (payload[0] === kindSharedWrite && decodeSharedWrite(payload).some(isAttached))
        commits.push({ index, transaction, payload: new Uint8Array(payload) })
    })
    return { checkpoint, timestamp: clock.next(), commits }
  }
}

function unavailable(message: string): DbError {
  return new DbError('object_not_in_prerequisite_state', message)
}
