/**
 * The leaseholder's side of commit tokens (docs/protocols.md): it finds a series' records, fences the series, and rejects
 * its later commits. A fence is addressed by its partition's first key, and a split copies it to the right side first.
 */
import { knobs, type MemoryAccount, maxTimestamp, probe, ROW, type Timestamp, WAIT } from '../../../base/index.ts'
import { decode, encode, i64, listOf, maybe, ownBlock, struct, text } from '../../../encoding/codec.ts'
import { copyOf, WriteSetBuilder } from '../../../encoding/index.ts'
import { waitAtMost } from '../../../io/index.ts'
import { type PartitionReplica, tokenSpan } from '../../../replication/index.ts'
import { batchesOf, visitAll } from '../../../storage/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import { conflict } from '../../transaction.ts'
import { encodeWrite, stampWrite } from '../entry.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { OutcomeUnknown } from '../misrouted.ts'
import { addressOf, fenceKind, isTokenText, recordKind, seriesKeyBytes, tokenKey } from './token-keys.ts'

export interface TokenFence {
  readonly writtenMs: number
  /** Names the replay that may use the series' values, or is empty. The first claim stays. */
  readonly claim: string
}

export interface TokenQuery {
  readonly series: Uint8Array
  /** Without it, the series may still commit. */
  readonly fence: TokenFence | undefined
}

export interface TokenRequest {
  readonly key: Uint8Array
  readonly queries: readonly TokenQuery[]
}

export interface TokenResponse {
  /** Of the partition. */
  readonly end: Uint8Array | undefined
  /** For each query. */
  readonly results: readonly { readonly records: readonly Uint8Array[]; readonly claim: string }[]
}

const fenceValue = struct<TokenFence>({ writtenMs: i64, claim: text })
export const tokenRequest = struct<TokenRequest>({
  key: ownBlock,
  queries: listOf(struct<TokenQuery>({ series: ownBlock, fence: maybe(fenceValue) })),
})
export const tokenResponse = struct<TokenResponse>({
  end: maybe(ownBlock),
  results: listOf(struct({ records: listOf(ownBlock), claim: text })),
})

/** A partition's fences, including those in flight. Valid for one term and generation. */
interface Fences {
  readonly term: number
  readonly generation: number
  /** By series. */
  readonly claims: Map<string, string>
  readonly memory: MemoryAccount
  loading: Promise<void> | undefined
}

/** Deadline: for the outcome of a prepared commit. The asker then tries again. */
const undecidedMs = 3000
/** Estimate: the heap of a cached fence. */
const fenceBytes = 120

const seriesOf = (key: Uint8Array): string => keyText(key, key.length - seriesKeyBytes, key.length)

export const fencedToken = (): Error => conflict('its commit token has been reported as not committed')

export class TokenRecords {
  readonly #at: Pick<Leaseholder, 'host' | 'machine' | 'leases' | 'pending'>
  readonly #memory: MemoryAccount
  readonly #fences = new Map<PartitionReplica, Fences>()

  constructor(leaseholder: Leaseholder, memory: MemoryAccount) {
    this.#at = leaseholder
    this.#memory = memory
  }

  /**
   * Throws serialization_failure if the key is the record of a fenced series. Call it in the step that proposes the write.
   * Returns a promise if it has to be called again.
   */
  check(replica: PartitionReplica, key: string | undefined): Promise<void> | undefined {
    if (key === undefined || !isTokenText(key)) return undefined
    const { claims, loading } = this.#fencesOf(replica)
    if (claims.has(key.slice(-seriesKeyBytes))) throw fencedToken()
    return loading
  }

  forget(replica: PartitionReplica): void {
    this.#fences.get(replica)?.memory.close()
    this.#fences.delete(replica)
  }

  #fencesOf(replica: PartitionReplica): Fences {
    const { term } = replica.raft
    const { generation } = replica.partition
    const known = this.#fences.get(replica)
    if (known?.term === term && known.generation === generation) return known
    this.forget(replica)
    const fences: Fences = { term, generation, claims: new Map(), memory: this.#memory.child(), loading: undefined }
    this.#fences.set(replica, fences)
    fences.loading = this.#storedFences(replica).then(
      (stored) => {
        for (const [series, { fence }] of stored) fences.claims.set(series, fence.claim)
        fences.memory.resize(fences.claims.size * fenceBytes)
        fences.loading = undefined
      },
      (error: unknown) => {
        this.forget(replica)
        throw error
      },
    )
    fences.loading.catch(() => {})
    return fences
  }

  async #storedFences(replica: PartitionReplica): Promise<Map<string, { series: Uint8Array; fence: TokenFence }>> {
    const stored = new Map<string, { series: Uint8Array; fence: TokenFence }>()
    for (const address of await this.#addresses(replica)) {
      const span = { start: tokenKey(address, fenceKind), end: tokenKey(address, fenceKind + 1) }
      await visitAll(this.#at.host.engine.cursor(span, maxTimestamp), (key, value) => {
        if (stored.get(seriesOf(key))?.fence.claim) return
        const series = copyOf(key, key.length - seriesKeyBytes, key.length)
        stored.set(seriesOf(key), { series, fence: decode(fenceValue, value) })
      })
    }
    return stored
  }

  /** Returns the addresses in use, by a skip scan. There is about one for each table. */
  async #addresses({ partition }: PartitionReplica): Promise<Uint8Array[]> {
    const cursor = this.#at.host.engine.cursor(tokenSpan(partition), maxTimestamp)
    const addresses: Uint8Array[] = []
    for await (const { slabs, slab, keyStart, keyEnd } of batchesOf(cursor, 1)) {
      addresses.push(addressOf(slabs[slab[0]].bytes.subarray(keyStart[0], keyEnd[0])))
      cursor.seek(tokenKey(addresses.at(-1)!, fenceKind + 1))
    }
    return addresses
  }

  /** The records of a series that it fences are final. */
  async search({ key, queries }: TokenRequest): Promise<TokenResponse> {
    const { leases } = this.#at
    for (;;) {
      const replica = leases.writable(key, [])
      const fences = this.#fencesOf(replica)
      if (fences.loading !== undefined) {
        await fences.loading
        continue
      }
      const fenced = queries.filter(({ fence }) => fence !== undefined)
      if (fenced.length > 0 && !(await this.#fence(replica, fences, fenced))) continue
      const addresses = await this.#addresses(replica)
      const results = []
      for (const { series } of queries)
        results.push({ records: await this.#read(addresses, series), claim: fences.claims.get(seriesOf(series)) ?? '' })
      if (this.#fencesOf(leases.serving(key, 0)) === fences) return { end: replica.partition.end, results }
    }
  }

  /** Returns true once no commit of these series is undecided here. */
  async #fence(replica: PartitionReplica, fences: Fences, queries: readonly TokenQuery[]): Promise<boolean> {
    const { claims, memory } = fences
    const set = new WriteSetBuilder()
    const names = new Set<string>()
    for (const { series, fence } of queries) claims.set(seriesOf(series), claims.get(seriesOf(series)) || fence!.claim)
    for (const { series, fence } of queries) {
      if (names.has(seriesOf(series))) continue
      names.add(seriesOf(series))
      const value = encode(fenceValue, { ...fence!, claim: claims.get(seriesOf(series))! })
      set.put(tokenKey(replica.partition.start, fenceKind, series), value)
    }
    memory.resize(claims.size * fenceBytes)
    // The commits that were in flight precede this entry, so only prepares can be undecided after it.
    if (!(await this.#write(replica, set)) || replica.removed) return false
    for (const prepared of this.#at.machine.state(replica).prepared.values()) {
      const last = prepared.chunked?.lastKey ?? prepared.keys.at(-1) ?? ''
      if (!isTokenText(last) || !names.has(last.slice(-seriesKeyBytes))) continue
      if (
        await waitAtMost(
          this.#at.host.io.tasks,
          undecidedMs,
          prepared.ready().then(() => true),
        )
      )
        return false
      throw new OutcomeUnknown()
    }
    return true
  }

  async #read(addresses: readonly Uint8Array[], series: Uint8Array): Promise<Uint8Array[]> {
    const { engine } = this.#at.host
    const found = engine.found()
    const records: Uint8Array[] = []
    for (const address of addresses) {
      const key = tokenKey(address, recordKind, series)
      let step = engine.get(key, maxTimestamp, found)
      for (; step === WAIT; step = engine.get(key, maxTimestamp, found)) await found.ready()
      if (step === ROW) records.push(copyOf(found.slab.bytes, found.valueStart, found.valueEnd))
    }
    return records
  }

  /** Returns whether it was applied. */
  async #write(replica: PartitionReplica, set: WriteSetBuilder): Promise<boolean> {
    const timestamp = this.#at.host.clock.next()
    const payload = encodeWrite(set.finish(0))
    stampWrite(payload, replica.partition.generation, timestamp)
    return (await this.#at.pending.propose(replica, payload, 0, timestamp, [])) === timestamp
  }

  /** Gives the keys from `key` on their own copy of the fences. The partition must be frozen. Returns false if it has changed. */
  async copyFences(replica: PartitionReplica, key: Uint8Array): Promise<boolean> {
    const fences = [...(await this.#storedFences(replica)).values()]
    while (fences.length > 0) {
      const set = new WriteSetBuilder()
      for (const { series, fence } of fences.splice(-knobs.sweptCommitRecords))
        set.put(tokenKey(key, fenceKind, series), encode(fenceValue, fence))
      if (this.#at.leases.serves(key, 0) !== replica || !(await this.#write(replica, set))) return false
      probe('tokenFencesCopied')
    }
    return true
  }

  /** Deletes the partition's expired records and fences, if this node leads it. */
  async sweep(replica: PartitionReplica, isExpired: (kind: number, writtenMs: number) => boolean): Promise<void> {
    const { host, leases, pending } = this.#at
    for (let isDone = false; !isDone && replica.serving;) {
      const { partition } = replica
      const expired: [Uint8Array, Timestamp][] = []
      await visitAll(host.engine.cursor(tokenSpan(partition), maxTimestamp), (key, value, timestamp) => {
        if (expired.length < knobs.sweptCommitRecords && isExpired(key.at(-1 - seriesKeyBytes)!, decode(i64, value)))
          expired.push([new Uint8Array(key), timestamp])
      })
      if (expired.length === 0 || replica.frozen || replica.partition.generation !== partition.generation) return
      if (leases.serves(partition.start, 0) !== replica) return
      const set = new WriteSetBuilder()
      const found = host.engine.found()
      // A series overwrites its record without a lock.
      for (const [key, timestamp] of expired) {
        const isUnchanged = host.engine.get(key, maxTimestamp, found) === ROW && found.timestamp === timestamp
        if (isUnchanged && !pending.blocking(keyText(key, 0, key.length), maxTimestamp, 0)) set.delete(key)
      }
      isDone = set.count === 0 || ((await this.#write(replica, set)) && expired.length < knobs.sweptCommitRecords)
      this.forget(replica)
    }
  }
}
