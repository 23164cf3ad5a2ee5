/**
 * Chooses among the commit protocols (docs/protocols.md). The gateway takes the first that applies:
 *
 *   one-phase    one partition is written, and its leaseholder can make all checks: one request, one Raft round
 *   parallel     the first attempt of a small transaction without DDL: one request to each leaseholder, one round
 *   two-phase    all others
 *
 * A large write set goes ahead of a one-phase or two-phase commit in chunks. A leaseholder then chooses the log entries:
 *
 *   shared       it has the whole transaction, whose partitions are attached to one log: one entry
 *   joint        it has the whole parallel commit: one entry in each log, and no record
 *   own          otherwise: a write, a prepare or a staged prepare in each partition's log
 */
import { knobs } from '../../../base/index.ts'
import type { Host, PartitionReplica } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { LockSet } from '../../buffer/lock-set.ts'
import type { Overlay } from '../../buffer/overlay.ts'
import { forUpdate } from '../../lock-table.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { isGuardKey } from '../locks/guard-keys.ts'
import type { StageRequest, StageShare } from '../requests.ts'
import type { Attempt } from './coordinator.ts'
import { isCachedFence } from './fence-cache.ts'
import type { Share } from './shares.ts'

export type CommitPath =
  | { readonly kind: 'one-phase' }
  | { readonly kind: 'parallel'; readonly groups: ReadonlyMap<number, readonly StageShare[]> }
  /** `cachedFences` are the partitions that may have cached a schema fence which the transaction writes. */
  | { readonly kind: 'two-phase'; readonly cachedFences: readonly Span[] }

const onePhase: CommitPath = { kind: 'one-phase' }

/** The size of a lock's check in a request, roughly. */
const lockCheckBytes = 128

/** Whether the writes are sent ahead in chunks. */
export function isChunked(store: ClusterStore, overlay: Overlay): boolean {
  return overlay.spilled || overlay.bytes > store.largeBytes
}

/** Whether the locks are validated by requests of their own. */
export function hasManyLocks(store: ClusterStore, locks: LockSet): boolean {
  return locks.size * lockCheckBytes > store.largeBytes
}

/** @param fenced the tables whose schema fence the transaction writes */
export function chooseCommitPath(attempt: Attempt, shares: readonly Share[], fenced: readonly Span[]): CommitPath {
  const { store, first, manyLocks, lastCheck } = attempt
  const cachedFences = fenced.flatMap((table) => store.splitSpan(table).slice(1))
  if (lastCheck !== undefined || manyLocks || cachedFences.length > 0) return { kind: 'two-phase', cachedFences }
  if (isOnePhase(attempt, shares)) return onePhase
  const isParallel =
    knobs.parallelCommits &&
    first &&
    fenced.length === 0 &&
    shares.every((share) => share.chunks === 0 && !holdsGuard(share))
  const groups = isParallel ? groupByLeader(store, shares) : undefined
  return groups === undefined ? { kind: 'two-phase', cachedFences } : { kind: 'parallel', groups }
}

/** The next holder of a guard must meet the prepare, so the guard is validated after that. */
function holdsGuard({ keys }: Share): boolean {
  return keys.some(({ key, mode }) => mode === forUpdate && isGuardKey(key))
}

/** Whether one partition is written, and its leaseholder can make all checks. */
function isOnePhase({ store, first }: Attempt, [written, ...others]: readonly Share[]): boolean {
  if (others.length === 0) return true
  const { routing, host } = store
  const partition = host.router.find(written.key)?.partition
  if (partition === undefined || written.chunks > 0 || !first || !knobs.onePhaseChecks) return false
  return others.every(
    ({ key, writes, spans, keys }) =>
      writes === undefined &&
      (routing.leaderOf(key) === routing.leaderOf(written.key) ||
        (spans.length === 0 && keys.every((c) => isCachedFence(partition, c.key)))),
  )
}

/**
 * Returns the shares by leaseholder, with the written ones first. Undefined if a leaseholder is unknown, or a partition
 * has only one replica: its loss would leave all the others in doubt.
 * @param shares written ones first
 */
function groupByLeader(store: ClusterStore, shares: readonly Share[]): Map<number, StageShare[]> | undefined {
  const groups = new Map<number, StageShare[]>()
  for (const { key, writes, keys, spans, tails } of shares) {
    const leader = store.routing.leaderOf(key)
    if (leader === 0 || (store.host.router.find(key)?.nodes.length ?? 0) < 2) return undefined
    const isOnlyFence = writes === undefined && spans.length === 0 && keys.length === 1 && !groups.has(leader)
    const cache = isOnlyFence ? cachingShare(store, groups, key) : undefined
    if (cache !== undefined) cache.checks = { ...cache.checks, keys: [...cache.checks.keys, ...keys] }
    else groups.set(leader, [...(groups.get(leader) ?? []), { key, writes, checks: { keys, spans, tails } }])
  }
  return groups
}

function cachingShare(
  { host }: ClusterStore,
  groups: ReadonlyMap<number, StageShare[]>,
  fence: Uint8Array,
): StageShare | undefined {
  return [...groups.values()].flat().find(({ key }) => {
    const route = host.router.find(key)
    return route !== undefined && isCachedFence(route.partition, fence)
  })
}

/** The replica whose log carries a shared entry, a promise to await before choosing again, or undefined for own logs. */
type Carrier = PartitionReplica | Promise<void> | undefined

type LogHost = Pick<Host, 'sharedLogs'>

interface StagedShare {
  readonly share: StageShare
  readonly replica: PartitionReplica
}

export function onePhaseCarrier({ sharedLogs }: LogHost, replica: PartitionReplica, payload: Uint8Array): Carrier {
  return sharedLogs.isInUse && payload.length < knobs.slicedEntryBytes ? sharedLogs.route([replica]) : undefined
}

export function parallelCarrier(
  { sharedLogs }: LogHost,
  request: StageRequest,
  staged: readonly StagedShare[],
): Carrier {
  if (!sharedLogs.isInUse) return undefined
  const replicas = staged.map(({ replica }) => replica)
  return isWhole(request, staged) ? sharedLogs.route(replicas) : sharedLogs.useOwnLogs(replicas)
}

/** @param windowMicros the time after the shares' timestamp for which their checks hold */
export function isJointCommit(request: StageRequest, staged: readonly StagedShare[], windowMicros: number): boolean {
  return knobs.earlyInstall && windowMicros === 0 && isWhole(request, staged)
}

/** Whether the shares are small, and this leaseholder has all of them and all checks. */
export function isWhole({ participants }: StageRequest, staged: readonly StagedShare[]): boolean {
  const isSmall = staged.every(({ share }) => (share.writes?.length ?? 0) < knobs.slicedEntryBytes)
  return isSmall && staged.length > participants.length
}
