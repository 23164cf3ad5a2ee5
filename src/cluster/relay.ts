/**
 * Requests to a node that cannot be reached go by way of one that reaches it: any node is an entry to the whole cluster.
 *
 *   asker ───✕─── target        pass on   u8 1 │ u32 target │ u32 milliseconds │ u16 service │ body     asker ─► other
 *     └──► other ───┘           request   u8 2 │ u32 asker │ u16 service │ body                         other ─► target
 *
 *   answer   u8 0 │ what the target answers         u8 1 │ u8 whether the target may have seen the request
 *
 * One detour and no more: who passes something on asks the target itself, or refuses. What became of a request is told as
 * exactly as without a detour, and nothing is asked a second time that may have been seen.
 *
 * Not here: messages (message-relay.ts); who is heard (replication/partitions/liveness.ts).
 */
import { DbError, probe } from '../base/index.ts'
import { ByteReader, ByteWriter } from '../encoding/index.ts'
import { MessageRelay, type MessageRelayOptions } from './message-relay.ts'
import { serviceRelay } from './services.ts'
import { channelLiveness, type NodeId, RemoteFailure, type Transport } from './transport.ts'

type Handler = Parameters<Transport['onRequest']>[1]

const passOn = 1
const relayed = 2
/** Nodes that are asked to pass on one request, one after the other. */
const maxDetours = 3

export interface RelayOptions {
  readonly transport: Transport
  /** Nodes that may be alive, without this one. */
  readonly peers: () => readonly NodeId[]
  /** Whether the node has answered us lately. */
  readonly hears: (node: NodeId) => boolean
  /** Orders the possible relays to a node, the best first. Default: as given. */
  readonly order?: (to: NodeId, relays: readonly NodeId[]) => readonly NodeId[]
  /** Called when a direct request to a node has failed. */
  readonly failed?: (node: NodeId) => void
  /** Returns a reason if this node must not use a service now. The request then fails as if the network were down. */
  readonly blocked?: (service: number) => string | undefined
  /** Without it, messages always go directly. */
  readonly messages?: MessageRelayOptions
}

export class Relay implements Transport {
  readonly self: NodeId
  readonly #direct: Transport
  readonly #peers: () => readonly NodeId[]
  readonly #hears: (node: NodeId) => boolean
  readonly #services = new Map<number, Handler>()
  readonly #blocked: RelayOptions['blocked']
  readonly #order: RelayOptions['order']
  readonly #failed: RelayOptions['failed']
  readonly #messages: MessageRelay | undefined
  /** By target: the relays that have failed to reach it in a row. */
  readonly #misses = new Map<NodeId, number>()

  constructor({ transport, peers, hears, blocked, order, failed, messages }: RelayOptions) {
    this.#messages = messages && new MessageRelay(transport, messages, (to) => this.#relaysTo(to))
    this.#order = order
    this.#failed = failed
    this.self = transport.self
    this.#direct = transport
    this.#peers = peers
    this.#hears = (node) => hears(node) && !this.isBypassed(node)
    this.#blocked = blocked
    transport.onRequest(serviceRelay, (from, body) => this.#serve(from, body))
  }

  /** Whether messages to the node go through another. */
  isBypassed(node: NodeId): boolean {
    return this.#messages?.isBypassed(node) === true
  }

  request(to: NodeId, service: number, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const reason = this.#blocked?.(service)
    if (reason !== undefined) return Promise.reject(new RemoteFailure('connection_failure', reason, false))
    const around = () => this.#around(to, service, body, timeoutMs)
    if (to !== this.self && !this.#hears(to)) return around()
    if (this.#misses.size > 0) this.#misses.delete(to)
    return this.#direct.request(to, service, body, timeoutMs).catch((error) => {
      if (error instanceof RemoteFailure) this.#failed?.(to)
      if (isUnseen(error)) return around()
      throw error
    })
  }

  send(to: NodeId, channel: number, bytes: Uint8Array, withinMs?: number): void {
    if (channel === channelLiveness) this.#messages?.check(to)
    ;(this.#messages ?? this.#direct).send(to, channel, bytes, withinMs)
  }

  onMessage(channel: number, handler: (from: NodeId, bytes: Uint8Array) => void): void {
    ;(this.#messages ?? this.#direct).onMessage(channel, handler)
  }

  onRequest(service: number, handler: Handler): void {
    this.#services.set(service, handler)
    this.#direct.onRequest(service, handler)
  }

  onPeer(handler: Parameters<Transport['onPeer']>[0]): void {
    this.#direct.onPeer(handler)
  }

  setAddress(node: NodeId, host: string, port: number): void {
    this.#direct.setAddress(node, host, port)
  }

  close(): Promise<void> {
    return this.#direct.close()
  }

  #relaysTo(to: NodeId): readonly NodeId[] {
    const heard = this.#peers().filter((node) => node !== to && this.#hears(node))
    return this.#order?.(to, heard) ?? heard
  }

  async #around(to: NodeId, service: number, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const out = new ByteWriter(body.length + 16)
    out.u8(passOn)
    out.u32(to)
    out.u32(timeoutMs)
    out.u16(service)
    out.raw(body)
    const request = out.copy()
    const ways = this.#relaysTo(to)
    for (let tried = 0; tried < Math.min(ways.length, maxDetours); tried++) {
      probe('requestRelayed')
      const misses = this.#misses.get(to) ?? 0
      const way = ways[misses % ways.length]
      try {
        const answer = await this.#direct.request(way, serviceRelay, request, timeoutMs)
        if (answer[0] === 0) return answer.subarray(1)
        throw new RemoteFailure('connection_failure', `could not reach node ${to} through node ${way}`, answer[1] === 1)
      } catch (error) {
        if (error instanceof RemoteFailure) this.#misses.set(to, misses + 1)
        if (!isUnseen(error)) throw error
      }
    }
    // Perhaps it only has not been heard yet.
    return this.#direct.request(to, service, body, timeoutMs)
  }

  async #serve(from: NodeId, body: Uint8Array): Promise<Uint8Array> {
    const read = new ByteReader(body)
    if (read.u8() === passOn) return this.#passOn(from, read.u32(), read.u32(), body.subarray(9))
    const asker = read.u32()
    const service = this.#services.get(read.u16())
    if (service === undefined) throw new DbError('feature_not_supported', `node ${this.self} has no such service`)
    const answer = await service(asker, body.subarray(7))
    const out = new ByteWriter(answer.length + 1)
    out.u8(0)
    out.raw(answer)
    return out.copy()
  }

  async #passOn(asker: NodeId, target: NodeId, timeoutMs: number, request: Uint8Array): Promise<Uint8Array> {
    if (!this.#hears(target)) return Uint8Array.of(1, 0)
    const out = new ByteWriter(request.length + 5)
    out.u8(relayed)
    out.u32(asker)
    out.raw(request)
    try {
      return await this.#direct.request(target, serviceRelay, out.copy(), timeoutMs)
    } catch (error) {
      if (error instanceof RemoteFailure) return Uint8Array.of(1, error.sent ? 1 : 0)
      throw error
    }
  }
}

/** Whether the request certainly came to nobody's eyes. */
function isUnseen(error: unknown): boolean {
  return error instanceof RemoteFailure && !error.sent && error.code === 'connection_failure'
}
