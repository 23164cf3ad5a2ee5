/**
 * Chooses the tab that talks to the server. A tab takes over by writing a new term: when it opens, when it becomes visible,
 * since browsers throttle hidden ones, and when the leader has ended. A lock that each tab holds reveals that.
 */
import { isPageVisible, onPageEvent } from '../../io/browser/page.ts'
import { webTasks } from '../../io/browser/web-io.ts'
import { repeat } from '../../io/timers.ts'
import { randomId } from './device-state.ts'
import type { Replica } from './replica.ts'
import type { SharedTabs } from './storage.ts'
import type { Uplink } from './uplink.ts'

/** Deadline: between attempts to use a storage that has failed. */
const storageRetryMs = 5000

export class Leadership {
  /** Set while this tab leads. */
  uplink: Uplink | undefined
  readonly #replica: Replica
  readonly #tabs: SharedTabs | undefined
  readonly #connect: (term: string) => Uplink
  readonly #id = randomId()
  readonly #closing = new AbortController()
  readonly #stopListening = onPageEvent('visibilitychange', () => isPageVisible() && this.claim())
  readonly #retry = repeat(webTasks, storageRetryMs, () => {
    if (this.#replica.error !== undefined) this.#replica.update(() => {}).catch(() => {})
  })
  /** Whether the other tabs can notice this one's end. A sandboxed frame gets no lock. */
  readonly #hasLock: Promise<boolean>
  #watch: { readonly leader: string; readonly abort: AbortController } | undefined
  #hasLed = false
  #isClaiming = false

  constructor(replica: Replica, tabs: SharedTabs | undefined, connect: (term: string) => Uplink) {
    this.#replica = replica
    this.#tabs = tabs
    this.#connect = connect
    const held = tabs?.lock?.(this.#id, this.#closing.signal)
    this.#hasLock = held?.then(() => true).catch(() => false) ?? Promise.resolve(false)
  }

  /** Call after each change of the state. */
  advance(): void {
    const { state, error } = this.#replica
    if (this.#closing.signal.aborted) return
    if (state?.term !== this.uplink?.term) this.#resign()
    if (state === undefined) return
    if (state.leader !== this.#watch?.leader) this.#watchLeader(state.leader)
    if (state.leader === this.#id) {
      this.#hasLed = true
      ;(this.uplink ??= this.#connect(state.term)).advance()
    } else if ((!this.#hasLed || state.leader === '') && error === undefined) this.claim()
  }

  /** Makes sure that some tab sends the queue. */
  async ensure(): Promise<void> {
    if (this.uplink === undefined && !(this.#hasLed && (await this.#hasLock))) this.claim()
  }

  /** @param from only if that tab still leads */
  claim(from?: string): void {
    if (this.#isClaiming) return
    this.#isClaiming = true
    const claimed = this.#hasLock.then(() =>
      this.#replica.update((state) => {
        if (this.#closing.signal.aborted || state.leader !== (from ?? state.leader)) return
        state.leader = this.#id
        state.term = randomId()
      }),
    )
    claimed
      .finally(() => {
        // A leader may have ended meanwhile, so it is watched afresh.
        this.#isClaiming = false
        this.#watch?.abort.abort()
        this.#watch = undefined
      })
      .then(
        () => this.advance(),
        () => {},
      )
  }

  close(): void {
    this.#closing.abort()
    this.#watch?.abort.abort()
    this.#stopListening()
    this.#retry.cancel()
    this.#resign()
  }

  #resign(): void {
    this.uplink?.stop()
    this.uplink = undefined
  }

  #watchLeader(leader: string): void {
    this.#watch?.abort.abort()
    const { abort } = (this.#watch = { leader, abort: new AbortController() })
    if (leader === this.#id || leader === '') return
    const ended = (): void => {
      if (!abort.signal.aborted) this.claim(leader)
      abort.abort()
    }
    this.#tabs?.lock?.(leader, abort.signal).then(ended, () => {})
  }
}
