/**
 * Keeps a node supplied with identifiers (docs/protocols.md).
 *
 *   a peer ── half of what it has ──► working ranges, in NODE ── deposit ──► the node's reserve, a replicated record
 *                                                            ◄─ withdraw ──      └── reclaim ──► another node's reserve
 *
 * A node issues only working identifiers, and asks nobody to do so. Its reserve changes only by transactions, so it can
 * be reclaimed at any time, even from a node that is merely cut off. A crash can lose a range but never copy it.
 */
import { DbError, Mutex } from '../../base/index.ts'
import {
  type IdentifierAllocator,
  type IdentifierRange,
  Identifiers,
  identifierCount,
  isRange,
  type Membership,
  type NodeId,
  optionalJsonBody,
  Rpc,
  serviceIdentifiers,
  type Transport,
} from '../../cluster/index.ts'
import { type Io, sleep } from '../../io/index.ts'
import type { ClusterStore, Transaction } from '../../transaction/index.ts'
import { transact } from '../../transaction/transact.ts'
import { readRecord, writeRecord } from './cluster-records.ts'

interface Reserve {
  /** The number of the last deposit, which makes a repeated one harmless. */
  readonly deposit: number
  readonly ranges: readonly IdentifierRange[]
}

/** A node refills below `low`. It deposits above twice `working`, and keeps `working`. */
const low = 2 ** 14
const working = 2 ** 17
/** The most that one node gives another, and so the most that a crash in between can lose. */
const grantSize = 2 ** 20
const requestMs = 7_000
const retryMs = 200

export interface SupplyOptions {
  readonly io: Io
  readonly allocator: IdentifierAllocator
  readonly transport: Transport
  readonly membership: Membership
}

const refillRpc = new Rpc<undefined, IdentifierRange>(serviceIdentifiers, { request: optionalJsonBody })

export class IdentifierSupply {
  /** The size of this node's reserve when it last looked. */
  reserve = 0
  /** Set once transactions can run. Until then there are no reserves. */
  store: ClusterStore | undefined
  readonly #options: SupplyOptions
  #known = false
  readonly #mutex = new Mutex()

  constructor(options: SupplyOptions) {
    this.#options = options
    refillRpc.serve(options.transport, () => this.#give())
  }

  /** Waits until an identifier is at hand. A node of an earlier release may have used its last. */
  async ready(): Promise<void> {
    const { io, allocator } = this.#options
    for (let turn = 0; allocator.size < 1024 && !(await this.#refill()) && allocator.size === 0; turn++) {
      if (turn % 25 === 0) io.log.warn('waiting-for-identifiers', { hint: 'Start another node of the cluster.' })
      await sleep(io.tasks, retryMs)
    }
    await allocator.ready()
  }

  /** Waits until so many identifiers are at hand. Throws program_limit_exceeded if they cannot be had. */
  async provide(count: number): Promise<void> {
    const { allocator } = this.#options
    if (allocator.size < count) await this.#withdraw(Math.max(count, working))
    if (allocator.size < count) await this.#refill()
    await allocator.ready(count)
  }

  /** Returns a range for a joining node. One at a time, since each may need a refill first. */
  grant(): Promise<IdentifierRange> {
    return this.#mutex.run(async () => {
      if (this.#options.allocator.size + this.reserve < 4 * low) await this.#refill()
      return this.#give()
    })
  }

  /** Refills or deposits as needed. Calls must not overlap. */
  async maintain(): Promise<void> {
    const { allocator } = this.#options
    if (allocator.size < low) {
      if (!(await this.#withdraw(working))) await this.#refill()
      await allocator.ready()
    }
    if (!this.#hasReserves) return
    if (allocator.deposit === undefined && allocator.size > 2 * working) await allocator.beginDeposit(working)
    const { deposit } = allocator
    if (deposit === undefined && this.#known) return
    await this.#change((own) =>
      deposit === undefined || own.deposit >= deposit.number
        ? own
        : { deposit: deposit.number, ranges: joined(own.ranges, deposit.ranges) },
    )
    if (deposit !== undefined) await allocator.endDeposit()
  }

  /** Takes over the reserve of another node. Returns the number of identifiers. */
  async reclaim(node: NodeId): Promise<number> {
    let count = 0
    if (this.#hasReserves)
      await this.#change(async (own, tx) => {
        const theirs = await readRecord<Reserve>(tx, `reserve ${node}`)
        count = new Identifiers(theirs?.ranges ?? []).size
        if (theirs === undefined || count === 0) return own
        writeRecord(tx, `reserve ${node}`, { ...theirs, ranges: [] })
        return { ...own, ranges: joined(own.ranges, theirs.ranges) }
      })
    if (count > 0) this.#options.io.log.info('identifiers-reclaimed', { node, count })
    return count
  }

  get #hasReserves(): boolean {
    return this.store !== undefined
  }

  async #give(): Promise<IdentifierRange> {
    const { allocator } = this.#options
    if (this.reserve > 0 && allocator.size < grantSize) await this.#withdraw(Math.min(this.reserve, grantSize))
    return allocator.split(grantSize)
  }

  /** Returns whether it got any. An unknown outcome loses them. */
  async #withdraw(count: number): Promise<boolean> {
    if (!this.#hasReserves || (this.#known && this.reserve === 0)) return false
    let taken: IdentifierRange[] = []
    try {
      await this.#change((own) => {
        const left = new Identifiers(own.ranges)
        taken = left.takeAll(count)
        return { ...own, ranges: left.ranges }
      })
    } catch (error) {
      if (error instanceof DbError) return false
      throw error
    }
    await this.#options.allocator.add(...taken)
    return taken.length > 0
  }

  /** Asks the peers that have the most. If none can give, reclaims from the nodes that are down. */
  async #refill(): Promise<boolean> {
    const { membership, transport, allocator } = this.#options
    const countOf = (node: NodeId): number => {
      const status = membership.status(node)
      return status === undefined ? 4 * low : identifierCount(status)
    }
    const peers = membership.present.map(({ nodeId }) => nodeId).filter((node) => node !== transport.self)
    for (const node of peers.sort((a, b) => countOf(b) - countOf(a))) {
      if (countOf(node) <= 2 * allocator.size) break
      try {
        const range = await refillRpc.call(transport, node, undefined, requestMs)
        if (isRange(range)) await allocator.add(range)
        if (allocator.size >= low) return true
      } catch (error) {
        if (!(error instanceof DbError)) throw error
      }
    }
    for (const { nodeId, state } of membership.members)
      if (state === 'dead' && (await this.reclaim(nodeId)) > 0) return this.#withdraw(working)
    return false
  }

  async #change(next: (own: Reserve, tx: Transaction) => Reserve | Promise<Reserve>): Promise<void> {
    const name = `reserve ${this.#options.transport.self}`
    const { ranges } = await transact(this.store!, async (tx) => {
      const own = (await readRecord<Reserve>(tx, name)) ?? { deposit: 0, ranges: [] }
      const changed = await next(own, tx)
      if (changed !== own) writeRecord(tx, name, changed)
      return changed
    })
    this.reserve = new Identifiers(ranges).size
    this.#known = true
  }
}

function joined(a: readonly IdentifierRange[], b: readonly IdentifierRange[]): readonly IdentifierRange[] {
  const all = new Identifiers(a)
  for (const range of b) all.add(range)
  return all.ranges
}
