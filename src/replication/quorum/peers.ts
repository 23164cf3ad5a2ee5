/** Sends requests to replicas, this node's included, and reconciles rings when two nodes' epochs differ. */
import type { NodeId, Transport } from '../../cluster/index.ts'
import { serviceQuorum } from '../../cluster/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { sendingMs } from '../../io/transfer.ts'
import type { CellClock } from './cell-clock.ts'
import { operations, statusNewerRing, statusOk } from './messages.ts'
import { type QuorumReplica, WrongEpoch } from './replica.ts'
import { Ring } from './ring.ts'

/** Absent on a standalone node. */
export interface QuorumNetwork {
  readonly transport: Pick<Transport, 'request' | 'onRequest'>
  /** Returns whether the node has responded recently. */
  isUp(node: NodeId): boolean
  roundTripMs(node: NodeId): number | undefined
  /** Returns whether this node's wall clock agrees with those of the others. */
  isClockVerified(): boolean
}

export const requestTimeoutMs = 2_000
export const backgroundTimeoutMs = 10_000

export class Peers {
  readonly self: NodeId
  readonly #replica: QuorumReplica
  readonly #clock: CellClock
  readonly #network: QuorumNetwork | undefined
  readonly #local: (request: Uint8Array) => Promise<Uint8Array>
  readonly #out = new ByteWriter(4096)

  constructor(
    replica: QuorumReplica,
    clock: CellClock,
    network: QuorumNetwork | undefined,
    local: (request: Uint8Array) => Promise<Uint8Array>,
  ) {
    this.self = replica.self
    this.#replica = replica
    this.#clock = clock
    this.#network = network
    this.#local = local
  }

  isUp(node: NodeId): boolean {
    return node === this.self || (this.#network?.isUp(node) ?? false)
  }

  roundTripMs(node: NodeId): number {
    return node === this.self ? 0 : (this.#network?.roundTripMs(node) ?? 1)
  }

  encode(operation: number, ring: Ring | undefined, body: (out: ByteWriter) => void): Uint8Array {
    const out = this.#out
    out.reset()
    out.u8(operation)
    out.varint(ring?.replicas ?? 0)
    out.varint(ring?.epoch ?? 0)
    out.varint(this.#clock.last)
    body(out)
    return out.copy()
  }

  /** Returns the response's body. Throws WrongEpoch, after adopting the replica's ring, if that is newer. */
  async send(
    node: NodeId,
    ring: Ring | undefined,
    request: Uint8Array,
    timeoutMs = requestTimeoutMs,
  ): Promise<ByteReader> {
    for (;;) {
      const response =
        node === this.self
          ? this.#local(request)
          : this.#network!.transport.request(node, serviceQuorum, request, timeoutMs)
      const read = new ByteReader(await response)
      const status = read.u8()
      this.#clock.observe(read.varint())
      if (status === statusOk) return read
      if (status === statusNewerRing) {
        await this.#replica.adopt(Ring.decode(read.rest()))
        throw new WrongEpoch()
      }
      // A fork comes into being only through its parent.
      for (const known of [this.#replica.ring(ring!.state.fork?.parent ?? 0), ring])
        if (known)
          await this.send(
            node,
            known,
            this.encode(operations.ring, known, (out) => out.raw(known.encode())),
            timeoutMs,
          )
    }
  }

  /** For background work. */
  call(node: NodeId, operation: number, ring: Ring | undefined, body: (out: ByteWriter) => void): Promise<ByteReader> {
    const request = this.encode(operation, ring, body)
    return this.send(node, ring, request, backgroundTimeoutMs + sendingMs(request.length))
  }
}
