/** Measures the live rows of the partitions that this node leads, and splits those that have grown too large. */
import { DbError, knobs, maxTimestamp, storageOfKey } from '../../base/index.ts'
import { type Changes, type Host, type PartitionReplica, spanOf } from '../../replication/index.ts'
import { batchesOf } from '../../storage/index.ts'

/** The result of a scan, with the replica's written bytes at that time. */
interface Survey {
  readonly generation: number
  readonly liveBytes: number
  readonly writtenBytes: number
  readonly micros: number
}

const resurveyMicros = 30_000_000
/** For each row layout. Blocks of later ones are loaded whole. */
const noColumns: readonly number[][] = new Array(64).fill([])

export class PartitionSizes {
  readonly #host: Host
  readonly #changes: Changes
  readonly #surveys = new WeakMap<PartitionReplica, Survey>()
  /** A survey scans the partition, so one runs at a time. */
  #surveying = false

  constructor(host: Host, changes: Changes) {
    this.#host = host
    this.#changes = changes
  }

  /** The stored bytes, less the deleted rows and old versions that the last survey found. */
  liveBytes(replica: PartitionReplica): number {
    const { bytes } = this.#host.engine.estimate(spanOf(replica.partition))
    const survey = this.#survey(replica)
    return survey ? Math.min(bytes, survey.liveBytes + replica.writtenBytes - survey.writtenBytes) : bytes
  }

  /** @param splitBytes the size above which partitions split, if `splits` is set */
  check(splitBytes: number, splits: boolean): void {
    const host = this.#host
    for (const replica of host.idle.due('surveys')) {
      if (this.#surveying) return
      if (!replica.serving || replica.frozen || replica.merging || host.machine.isLoading(replica)) continue
      const { bytes, entries } = host.engine.estimate(spanOf(replica.partition))
      const isLarge = splits && bytes > splitBytes && this.liveBytes(replica) > splitBytes * 0.75
      if (isLarge || (bytes > splitBytes / 16 && this.#mayHaveShrunk(replica, entries)))
        this.#start(replica, isLarge ? splitBytes / 2 : Number.POSITIVE_INFINITY)
    }
  }

  #survey(replica: PartitionReplica): Survey | undefined {
    const survey = this.#surveys.get(replica)
    return survey?.generation === replica.partition.generation ? survey : undefined
  }

  /** A deletion writes only its key, so a few bytes per entry may have removed much. Busy partitions never merge. */
  #mayHaveShrunk(replica: PartitionReplica, entries: number): boolean {
    const last = this.#surveys.get(replica)
    if ((replica.load.rate ?? 1) >= 1 || (last && this.#host.now() - last.micros < resurveyMicros)) return false
    if (last !== undefined && this.#survey(replica) === undefined) return true
    return replica.writtenBytes - (last?.writtenBytes ?? 0) > 2 * entries
  }

  #start(replica: PartitionReplica, splitAbove: number): void {
    const host = this.#host
    const { io } = host
    const { partition, writtenBytes } = replica
    this.#surveying = true
    this.#scan(replica)
      .then(async ({ liveBytes, middle }) => {
        this.#surveys.set(replica, { generation: partition.generation, liveBytes, writtenBytes, micros: host.now() })
        if (liveBytes <= splitAbove || middle === undefined || !replica.serving || host.machine.isLoading(replica))
          return
        io.log.info('partition-split', { partition: partition.id })
        await this.#changes.run({ kind: 'split', partition: partition.id, key: Buffer.from(middle).toString('base64') })
      })
      .catch((error) => {
        if (!(error instanceof DbError) && !io.dead) io.fatal('partition split failed', error)
      })
      .finally(() => {
        this.#surveying = false
      })
  }

  /** Finds a key with about half of the bytes on each side; where a table begins, if one does near the middle. */
  async #scan({ partition }: PartitionReplica): Promise<{ liveBytes: number; middle: Uint8Array | undefined }> {
    const { engine, io } = this.#host
    const total = engine.estimate(spanOf(partition)).bytes
    const cursor = engine.cursor(spanOf(partition), maxTimestamp, { fillCache: false })
    const cumulative: { key: Uint8Array; bytes: number }[] = []
    let seen = 0
    for await (const b of batchesOf(cursor, knobs.pacedScanEntries, noColumns)) {
      for (let i = 0; i < b.count; i++) {
        const { bytes, columns } = b.slabs[b.slab[i]]
        // The block's mean saves rebuilding each row.
        if (columns !== undefined) seen += Math.round(columns.rowBytes / columns.tupleCount)
        else seen += b.valueEnd[i] - b.valueStart[i] + b.keyEnd[i] - b.keyStart[i]
        const last = cumulative[cumulative.length - 1]
        const at = b.keyStart[i]
        if (last === undefined || storageOfKey(last.key) !== storageOfKey(bytes, at))
          cumulative.push({ key: bytes.slice(at, at + 4), bytes: seen })
        else if (seen - last.bytes > total / 64) cumulative.push({ key: bytes.slice(at, b.keyEnd[i]), bytes: seen })
      }
      await io.scheduler.pace('partition sizing')
    }
    const inside = cumulative.filter(({ key }) => Buffer.compare(key, partition.start) > 0)
    const distance = (at: number): number => Math.abs(at / seen - 0.5)
    const tables = inside.filter(({ key, bytes }) => key.length === 4 && distance(bytes) < 0.3)
    const candidates = tables.length > 0 ? tables : inside
    candidates.sort((a, b) => distance(a.bytes) - distance(b.bytes))
    return { liveBytes: seen, middle: candidates[0]?.key }
  }
}
