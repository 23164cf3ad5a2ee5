/** Looks up the routes by which a commit is divided, on a node that caches only some of them. */
import { keySpan } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { LockSet } from '../../buffer/lock-set.ts'
import type { Overlay } from '../../buffer/overlay.ts'
import { storageEnd } from '../../transaction.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { lockCheck } from '../locks/validate-locks.ts'
import type { Checks } from '../requests.ts'
import { isChunked } from './commit-paths.ts'

interface Touched {
  readonly overlay: Overlay
  readonly locks: LockSet
  readonly checks: Checks
}

/**
 * @param fenced the tables whose schema fence it writes
 * @param areStale an attempt has shown that cached routes are stale
 */
export async function findRoutes(
  store: ClusterStore,
  { overlay, locks, checks }: Touched,
  fenced: readonly Span[],
  areStale: boolean,
): Promise<void> {
  const { router, directory } = store.host
  const spans: Span[] = [...fenced, ...checks.spans, ...checks.tails]
  const seen = new Set<number>()
  const add = (key: Uint8Array): void => {
    const route = router.find(key)
    if (route === undefined || (areStale && !seen.has(route.partition.id))) spans.push(route?.partition ?? keySpan(key))
    if (route !== undefined) seen.add(route.partition.id)
  }
  if (isChunked(store, overlay))
    for (const storage of overlay.storages()) spans.push({ start: storageEnd(storage - 1), end: storageEnd(storage) })
  else overlay.forEach(({ slab, keyStart, keyEnd }) => void add(slab.bytes.subarray(keyStart, keyEnd)), undefined)
  for (const { key } of checks.keys) add(key)
  for (let id = 0; id < locks.size; id++) if (locks.mode(id) >= 0) add(lockCheck(locks, id).key)
  if (areStale) await directory.refresh(spans)
  await directory.cover(spans)
}
