/** Describes what a recovery keeps and what it may lose. */
import { DbError, maxTimestamp, storageIds, type Timestamp } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import type { QuorumReplica } from '../../replication/quorum/replica.ts'
import type { Cut, RecoveredRange } from './consistent-cut.ts'
import { copySpan, withinStorage } from './copy-rows.ts'
import type { KeyRange } from './key-ranges.ts'
import { lostShare } from './leaderless-data.ts'
import type { Survivor } from './survivor.ts'

export interface RangeReport {
  /** Undefined, like `node` and `newest`, if no replica survived. */
  readonly partition?: number
  readonly node?: number
  readonly newest?: Timestamp
  readonly tables: readonly string[]
}

export interface LossReport {
  readonly cluster: string
  readonly survivors: readonly { node: number; directory: string; newest: Timestamp; tailEntries: number }[]
  readonly ranges: readonly RangeReport[]
  /** Commits after it are discarded, because some of their writes are lost. Undefined if all are kept. */
  readonly cut: Timestamp | undefined
  /** Prepared transactions, by their fate. */
  readonly unresolved: { readonly committed: number; readonly aborted: number }
  /** Quorum tables with token ranges that no survivor holds. */
  readonly quorumLosses: readonly { table: string; share: number }[]
  /** Partitions whose last write precedes the retained logs. They are idle, or have been behind for that long. */
  readonly unchecked: readonly number[]
  /** Why the result is not transactionally consistent. */
  readonly inconsistency: string | undefined
}

/** The fields of a relation's descriptor that the report needs. */
interface Relation {
  readonly kind: string
  readonly name: string
  readonly storage: number
  readonly options?: readonly string[]
}

export interface Findings {
  readonly survivors: readonly Survivor[]
  readonly gaps: readonly KeyRange[]
  readonly ranges: readonly RecoveredRange[]
  readonly quorum: readonly QuorumReplica[]
  readonly cut: Cut
}

/** Throws if a part of the catalog has no survivor. */
export async function reportLosses(io: Io, { survivors, gaps, ranges, quorum, cut }: Findings): Promise<LossReport> {
  if (gaps.some((gap) => withinStorage(gap, storageIds.catalog)))
    throw new DbError('object_not_in_prerequisite_state', 'none of these directories has a replica of the catalog', {
      hint: 'Name every surviving directory with --data, or restore a backup.',
    })
  const relations = await readRelations(io, ranges)
  const modeOf = ({ options }: Relation) => options?.find((option) => /^replication=(quorum|local)$/.test(option))
  const tablesIn = (range: KeyRange): string[] =>
    relations.filter((one) => !modeOf(one) && withinStorage(range, one.storage)).map(({ name }) => name)
  const newestOf = ({ frontier, evidence }: RecoveredRange): Timestamp =>
    [...evidence.commits.values()].reduce((a, b) => Math.max(a, b), frontier)
  const prepared = new Set(ranges.flatMap(({ state }) => [...state.prepared.keys()]))
  const committed = [...prepared].filter((id) => (cut.commits.get(id) ?? Number.POSITIVE_INFINITY) <= cut.at).length
  const replicasOf = ({ options }: Relation) =>
    Number((/first_replicas=(\d+)/.exec(String(options)) ?? /(?:^|,)replicas=(\d+)/.exec(String(options)))?.[1] ?? 3)
  return {
    cluster: survivors[0].identity.clusterId,
    survivors: survivors.map(({ identity, directory, tailEntries, newest }) => ({
      node: identity.nodeId,
      directory,
      newest,
      tailEntries,
    })),
    ranges: [
      ...ranges.map((range) => ({
        partition: range.source.replica.partition.id,
        node: range.source.survivor.identity.nodeId,
        newest: newestOf(range),
        tables: tablesIn(range),
      })),
      ...gaps.map((gap) => ({ tables: tablesIn(gap) })),
    ],
    cut: cut.at === maxTimestamp ? undefined : cut.at,
    unresolved: { committed, aborted: prepared.size - committed },
    quorumLosses: relations
      .filter((one) => modeOf(one) === 'replication=quorum')
      .map((one) => ({ table: one.name, share: lostShare(quorum, replicasOf(one), one.storage) }))
      .filter(({ share }) => share > 0),
    unchecked: ranges
      .filter(({ frontier }) => frontier < cut.checkedFrom)
      .map(({ source }) => source.replica.partition.id),
    inconsistency: gaps.length > 0 ? 'some key ranges have no surviving replica' : cut.inconsistency,
  }
}

async function readRelations(io: Io, ranges: readonly RecoveredRange[]): Promise<Relation[]> {
  const relations: Relation[] = []
  for (const range of ranges) {
    const span = withinStorage(range, storageIds.catalog)
    if (span === undefined) continue
    await copySpan(io, range.source.survivor.engine, span, maxTimestamp, async (entries) => {
      const descriptors = entries.map(({ record }): Relation => JSON.parse(Buffer.from(record).toString()))
      relations.push(...descriptors.filter(({ kind, storage }) => kind === 'relation' && storage > 0))
    })
  }
  return relations
}
