/** One live query's watches in the router. After each run they catch up with the changes that were routed while it ran. */
import { knobs, type Timestamp } from '../../base/index.ts'
import type { Key } from '../../sql/execute/reads/read-predicate.ts'
import type { ChangeRouter } from './change-router.ts'
import { type Watch, watchBytes } from './watches.ts'

export class QueryWatches {
  bytes = 0
  readonly #router: ChangeRouter
  #watches: Watch[] = []
  /** Of an incremental join: the watched keys by route, and the size that its load left. */
  #keys: Map<string, Set<Key>> | undefined
  #loadedBytes = 0

  constructor(router: ChangeRouter) {
    this.#router = router
  }

  /** Whether a join has gathered so many keys that most are likely to be obsolete. */
  get isBloated(): boolean {
    return this.bytes > 2 * this.#loadedBytes + knobs.maxLiveObsoleteBytes
  }

  get isPolled(): boolean {
    return this.#router.isPartial && this.#watches.some(this.#router.isPolled)
  }

  /** @param after the snapshot of the run that they come from */
  replace(watches: Watch[], after: Timestamp): void {
    this.#keys = undefined
    this.#swap(watches)
    this.#router.replay(watches, after)
  }

  /** As `replace`, for a join that still has the changes of its former keys. */
  replaceKeys(watches: Watch[], after: Timestamp): void {
    const added = this.#noteKeys(watches)
    this.#keys = undefined
    this.#swap(this.#noteKeys(watches))
    this.#router.replay(added, after)
  }

  addKeys(watches: readonly Watch[], after: Timestamp): void {
    const added = this.#noteKeys(watches)
    this.#router.add(added)
    this.#watches.push(...added)
    this.bytes += watchBytes(added)
    this.#router.replay(added, after)
  }

  #swap(watches: Watch[]): void {
    this.#watches = this.#router.add(watches, this.#watches)
    this.bytes = this.#loadedBytes = watchBytes(watches)
  }

  /** Returns the watches with only their new keys. */
  #noteKeys(watches: readonly Watch[]): Watch[] {
    const byRoute = (this.#keys ??= new Map())
    return watches.flatMap((watch) => {
      const known = byRoute.get(watch.route) ?? new Set<Key>()
      const keys = watch.keys.filter((key) => !known.has(key) && known.add(key))
      byRoute.set(watch.route, known)
      return keys.length === 0 ? [] : { ...watch, keys }
    })
  }
}
