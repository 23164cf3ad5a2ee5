/**
 * Hinted handoff: a coordinator stores the writes that a replica missed, and delivers them when it returns. Hints only
 * speed up convergence. They never count toward a level, and anti-entropy makes up for lost ones.
 */
import { getU32, Mutex, onDbError, successor } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { type Entry, hintSpace, spaceSpan, startKey } from './keys.ts'
import { firstEntries, keyView, scanLocal } from './local-scan.ts'
import { encodeEntries, operations } from './messages.ts'
import type { CoordinatorContext } from './write-coordinator.ts'

export interface HintBacklog {
  hints: number
  bytes: number
}

const nodeAt = 6

export class Hints {
  /** By target node. */
  readonly backlog = new Map<NodeId, HintBacklog>()
  readonly #context: CoordinatorContext
  readonly #maxBytes: number
  readonly #key = new ByteWriter(32)
  #bytes = 0
  #full = false
  readonly #mutex = new Mutex()

  constructor(context: CoordinatorContext, maxBytes: number) {
    this.#context = context
    this.#maxBytes = maxBytes
  }

  async restore(): Promise<void> {
    await scanLocal(this.#context.replica, spaceSpan(hintSpace), {}, (batch, i) => {
      this.#count(getU32(keyView(batch, i), nodeAt), 1, batch.valueEnd[i] - batch.valueStart[i])
      return true
    })
  }

  /** Does not wait for the hint to become durable. */
  store(node: NodeId, entries: readonly Entry[]): void {
    const { replica, clock, stats, io } = this.#context
    const value = encodeEntries(entries)
    if (this.#bytes + value.length > this.#maxBytes) {
      if (!this.#full)
        io.log.warn('hint-store-full', { bytes: this.#bytes, hint: 'Anti-entropy will deliver further writes.' })
      this.#full = true
      stats.hintsDropped++
      return
    }
    this.#prefix(node).i64(clock.next())
    this.#count(node, 1, value.length)
    replica.queue.put([this.#key.copy()], [value]).then(
      () => stats.hintsStored++,
      () => {
        this.#count(node, -1, -value.length)
        stats.hintsDropped++
      },
    )
  }

  /** Delivers the hints of live nodes, and deletes those of nodes that have left all rings. */
  async deliver(): Promise<void> {
    const { peers, replica } = this.#context
    for (const node of [...this.backlog.keys()]) {
      const isMember = [...replica.keyspaces.values()].some(({ ring }) => ring.node(node) !== undefined)
      if (!isMember || peers.isUp(node)) await this.#drain(node, isMember).catch(onDbError())
    }
  }

  /** Deletes all hints. */
  async discard(): Promise<void> {
    for (const node of [...this.backlog.keys()]) await this.#drain(node, false)
  }

  #drain(node: NodeId, deliver: boolean): Promise<void> {
    return this.#mutex.run(() => this.#drainNow(node, deliver))
  }

  async #drainNow(node: NodeId, deliver: boolean): Promise<void> {
    const { peers, replica, stats } = this.#context
    for (let [start, end] = [this.#prefix(node).copy(), this.#prefix(node + 1).copy()]; ;) {
      const hints = await firstEntries(replica, { start, end }, 1024)
      if (hints.length === 0) return
      if (deliver)
        await peers.call(node, operations.hint, undefined, (out) => hints.forEach(({ record }) => void out.raw(record)))
      await replica.queue.put(
        hints.map(({ key }) => key),
        [],
      )
      this.#count(node, -hints.length, -hints.reduce((sum, { record }) => sum + record.length, 0))
      stats[deliver ? 'hintsDelivered' : 'hintsDropped'] += hints.length
      this.#full = false
      start = successor(hints[hints.length - 1].key)
    }
  }

  #prefix(node: NodeId): ByteWriter {
    startKey(this.#key, hintSpace).u32(node)
    return this.#key
  }

  #count(node: NodeId, hints: number, bytes: number): void {
    const backlog = this.backlog.get(node) ?? { hints: 0, bytes: 0 }
    backlog.hints += hints
    backlog.bytes += bytes
    this.#bytes += bytes
    if (backlog.hints > 0) this.backlog.set(node, backlog)
    else this.backlog.delete(node)
  }
}
