/** Reads under a lease. A read moves the clock to its timestamp, and then waits for undecided writes at or below it. */
import { ROW, type Timestamp, WAIT } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import type { PartitionReplica } from '../../../replication/index.ts'
import type { Found, Span } from '../../../storage/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import type { PendingWrites } from '../commit/pending-writes.ts'
import type { LeaseHost, Leases } from '../leases.ts'
import { Misrouted } from '../misrouted.ts'
import type { ReadAnswer, ReadRequest, RowProgram, ScanAnswer, ScanRequest } from '../requests.ts'
import { collect, intersect, rest, scanEdge } from './scan-part.ts'

export class LeasedReads {
  readonly #host: LeaseHost
  readonly #leases: Leases
  readonly #pending: PendingWrites
  readonly #found: Found
  /** Compiles a scan's filters and aggregates. Without a program, a scan returns all rows. */
  compileProgram: ((program: Uint8Array) => RowProgram | undefined) | undefined

  constructor(host: LeaseHost, leases: Leases, pending: PendingWrites) {
    this.#host = host
    this.#leases = leases
    this.#pending = pending
    this.#found = host.engine.found()
  }

  programOf(bytes: Uint8Array | undefined): RowProgram | undefined {
    return bytes === undefined ? undefined : this.compileProgram?.(bytes)
  }

  /** Returns undefined if this node does not hold the lease, or the read would have to wait. */
  readNow(request: ReadRequest): ReadAnswer | undefined {
    const replica = this.#leases.serves(request.key, request.at)
    if (replica === undefined) return undefined
    this.#noteRead(replica, request.key)
    const result = this.#tryRead(request, this.#found, this.#host.clock.last)
    return 'ready' in result ? undefined : result
  }

  async read(request: ReadRequest): Promise<ReadAnswer> {
    const found = this.#host.engine.found()
    const arrived = this.#host.clock.last
    for (;;) {
      this.#leases.serving(request.key, request.at)
      const result = this.#tryRead(request, found, arrived)
      if (!('ready' in result)) return result
      await result.ready()
    }
  }

  #tryRead(request: ReadRequest, found: Found, arrived: Timestamp): ReadAnswer | { ready(): Promise<void> } {
    const { key } = request
    const node = this.#host.nodeId
    this.#leases.requireKept(request.at)
    const at = this.#leases.chosen(request.at)
    const to = this.#leases.uncertaintyLimit(request, at, arrived)
    const blocking = this.#pending.busy ? this.#pending.blocking(keyText(key, 0, key.length), at, 0, to) : undefined
    if (blocking !== undefined) return blocking
    const step = this.#host.engine.get(key, to, found)
    if (step === WAIT) return found
    if (found.timestamp > at) return { at, node, uncertain: found.timestamp, timestamp: 0, value: undefined }
    const value = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
    return { at, node, uncertain: 0, timestamp: found.timestamp, value }
  }

  async scan(request: ScanRequest): Promise<ScanAnswer> {
    const { span, reverse } = request
    const arrived = this.#host.clock.last
    for (;;) {
      const edge = scanEdge(this.#host.router, span, reverse)
      if (edge === undefined) throw new Misrouted(undefined)
      const replica = this.#leases.serving(edge, request.at)
      this.#leases.requireKept(request.at)
      const part = intersect(span, replica.partition)
      this.#noteRead(replica, part.start)
      const at = this.#leases.chosen(request.at)
      const to = this.#leases.uncertaintyLimit(request, at, arrived)
      const blocking = this.#pending.blockingSpan(part, at, 0, to)
      if (blocking !== undefined) {
        await blocking.ready()
        continue
      }
      if (to > at) {
        const step = this.#host.engine.changed(part, at, to, this.#found)
        if (step === WAIT) {
          await this.#found.ready()
          continue
        }
        if (step === ROW) return { at, uncertain: this.#found.timestamp, entries: new Uint8Array(0), resume: span }
      }
      const cursor = this.#host.engine.cursor(part, at, reverse ? { reverse: true } : undefined)
      try {
        return await collect(cursor, request, part, at, this.programOf(request.program))
      } finally {
        cursor.close()
      }
    }
  }

  /** Returns the first part of a scan and the remainder, if this node leads that part. */
  localPart(span: Span, reverse: boolean, at: Timestamp): { span: Span; rest: Span | undefined } | undefined {
    const edge = scanEdge(this.#host.router, span, reverse)
    const replica = edge === undefined ? undefined : this.#leases.serves(edge, at)
    if (replica === undefined) return undefined
    this.#leases.requireKept(at)
    const part = intersect(span, replica.partition)
    this.#noteRead(replica, part.start)
    return { span: part, rest: rest(span, reverse, part, undefined) }
  }

  #noteRead({ load }: PartitionReplica, key: Uint8Array): void {
    const { origin } = this.#leases
    if (origin === this.#host.nodeId) load.noteReplicaReads(origin, 1)
    else load.note(origin, key)
  }
}
