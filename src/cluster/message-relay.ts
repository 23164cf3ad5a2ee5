/**
 * Sends Raft messages and heartbeats through a third node while the link to a live node is down. Probes go on over the link,
 * and the first response ends the detour. Raft and the heartbeats tolerate the reordering at either change.
 *
 *   probe u8 1      response u8 2      pass on u8 3 │ u32 target │ u8 channel │ message      relayed u8 4 │ u32 sender │ …
 */
import { ByteWriter } from '../encoding/index.ts'
import { channelRelay, type NodeId, type Transport } from './transport.ts'

const probe = 1
const response = 2
const passOn = 3
const relayed = 4
const headerBytes = 6
/** A shorter silence is left to elections. It is also the time that each relay gets. */
const silenceMicros = 2_000_000
const probeMicros = 250_000

export interface MessageRelayOptions {
  /** Monotonic microseconds. */
  readonly now: () => number
  /** Whether the node has responded to a heartbeat lately, by any path. */
  readonly responds: (node: NodeId) => boolean
  /** Whether gossip counts the node as up, and all nodes can relay messages. */
  readonly mayRelayTo: (node: NodeId) => boolean
}

interface Link {
  /** Since when the current path has had no response, and when it last had a message to carry. */
  silentMicros: number
  sentMicros: number
  probedMicros: number
  relay: NodeId | undefined
  attempts: number
}

export class MessageRelay {
  readonly #direct: Transport
  readonly #options: MessageRelayOptions
  readonly #relaysTo: (node: NodeId) => readonly NodeId[]
  readonly #handlers = new Map<number, (from: NodeId, bytes: Uint8Array) => void>()
  /** The links that are silent or bypassed. */
  readonly #links = new Map<NodeId, Link>()
  /** When each node last responded to a probe. */
  readonly #provenMicros = new Map<NodeId, number>()

  /** @param relaysTo returns the nodes with a working link from this one, the best first */
  constructor(direct: Transport, options: MessageRelayOptions, relaysTo: (node: NodeId) => readonly NodeId[]) {
    this.#direct = direct
    this.#options = options
    this.#relaysTo = relaysTo
    direct.onMessage(channelRelay, (from, bytes) => this.#receive(from, bytes))
  }

  isBypassed(node: NodeId): boolean {
    return this.#links.get(node)?.relay !== undefined
  }

  onMessage(channel: number, handler: (from: NodeId, bytes: Uint8Array) => void): void {
    this.#handlers.set(channel, handler)
    this.#direct.onMessage(channel, handler)
  }

  send(to: NodeId, channel: number, bytes: Uint8Array, withinMs?: number): void {
    const relay = this.#links.size === 0 ? undefined : this.#links.get(to)?.relay
    if (relay === undefined) this.#direct.send(to, channel, bytes, withinMs)
    else this.#direct.send(relay, channelRelay, wrapped(passOn, to, channel, bytes), withinMs)
  }

  /** Call it with each heartbeat to a node. */
  check(node: NodeId): void {
    const { now: clock, responds, mayRelayTo } = this.#options
    const known = this.#links.get(node)
    if (!mayRelayTo(node) || (known?.relay === undefined && responds(node))) return void this.#links.delete(node)
    const now = clock()
    const link = known ?? { silentMicros: now, sentMicros: now, probedMicros: 0, relay: undefined, attempts: 0 }
    this.#links.set(node, link)
    // A node that gets an occasional heartbeat for its clock has not been silent meanwhile.
    if (responds(node) || now - link.sentMicros > probeMicros) link.silentMicros = now
    link.sentMicros = now
    if (now - link.silentMicros > silenceMicros) {
      const relays = this.#relaysTo(node)
      link.relay = relays[link.attempts++ % relays.length]
      link.silentMicros = now
    }
    if (link.relay === undefined || now - link.probedMicros < probeMicros) return
    link.probedMicros = now
    this.#direct.send(node, channelRelay, Uint8Array.of(probe))
  }

  #receive(from: NodeId, bytes: Uint8Array): void {
    if (bytes[0] === probe) return this.#direct.send(from, channelRelay, Uint8Array.of(response))
    if (bytes[0] === response) {
      this.#provenMicros.set(from, this.#options.now())
      return void this.#links.delete(from)
    }
    const node = new DataView(bytes.buffer, bytes.byteOffset).getUint32(1)
    const [channel, message] = [bytes[5], bytes.subarray(headerBytes)]
    if (bytes[0] === passOn) return this.#direct.send(node, channelRelay, wrapped(relayed, from, channel, message))
    this.#returnBy(node, from)
    this.#handlers.get(channel)?.(node, message)
  }

  /** The responses take the same path, also if this node sends the other no heartbeats of its own. */
  #returnBy(node: NodeId, relay: NodeId): void {
    if (this.isBypassed(node) && this.#options.responds(node)) return
    const now = this.#options.now()
    // The other node has yet to probe the healed link. Following it would keep both on the detour.
    if (now - (this.#provenMicros.get(node) ?? Number.NEGATIVE_INFINITY) < silenceMicros / 2) return
    const { attempts = 0, probedMicros = 0 } = this.#links.get(node) ?? {}
    this.#links.set(node, { silentMicros: now, sentMicros: now, probedMicros, relay, attempts })
  }
}

function wrapped(kind: number, node: NodeId, channel: number, message: Uint8Array): Uint8Array {
  const out = new ByteWriter(headerBytes + message.length)
  out.u8(kind)
  out.u32(node)
  out.u8(channel)
  out.raw(message)
  return out.take()
}
