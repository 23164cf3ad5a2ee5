/**
 * Shares one stream among a browser's tabs. The holder of a Web Lock leads, and serves the others over a BroadcastChannel. A tab
 * that becomes visible takes the lock, because browsers throttle and freeze hidden ones.
 */
import { isPageVisible, onPageEvent, type PageLocks, randomFraction } from '../../io/browser/page.ts'
import type { Demand, Page, Report } from './page-messages.ts'
import { type Post, StreamLink } from './stream-link.ts'

/** A follower's demand, the leader's report to it, or the leader's announcement that it is new or has been hidden. */
interface Message {
  readonly id?: string
  readonly demand?: Demand
  readonly report?: Report
  readonly hidden?: boolean
}

export class TabLink {
  readonly #name: string
  readonly #locks: PageLocks
  readonly #post: Post
  readonly #page: Page
  readonly #demand: () => Demand
  readonly #channel: BroadcastChannel
  /** Also the name of a lock, which the browser releases when the tab ends. */
  readonly #id = String(randomFraction())
  readonly #closing = new AbortController()
  readonly #stopListening = onPageEvent('visibilitychange', () => this.#visibilityChanged())
  /** Ends the tab's claim on the leader's lock. Undefined until it has its own. */
  #claim: AbortController | undefined
  /** Set while it leads. */
  #link: StreamLink | undefined
  readonly #others = new Map<string, Page>()

  constructor(name: string, locks: PageLocks, post: Post, page: Page, demand: () => Demand) {
    this.#name = name
    this.#locks = locks
    this.#post = post
    this.#page = page
    this.#demand = demand
    this.#channel = new BroadcastChannel(name)
    this.#channel.onmessage = ({ data }) => this.#receive(data as Message)
    const { signal } = this.#closing
    // A sandboxed frame gets no locks, and keeps its own stream.
    this.#hold(this.#id, { signal }, signal, () => this.#compete(isPageVisible())).catch(() => {
      this.#channel.onmessage = null
      if (!signal.aborted) this.#lead()
    })
  }

  /** Sends the client's present demand. */
  serve(): void {
    const demand = this.#demand()
    if (this.#link) this.#link.serve(this.#page, demand)
    else if (this.#claim) this.#send({ id: this.#id, demand })
  }

  close(): void {
    this.#closing.abort()
    this.#resign()
    this.#stopListening()
    this.#channel.close()
  }

  #hold(
    name: string,
    options: Parameters<PageLocks['request']>[1],
    until: AbortSignal,
    granted: () => void,
  ): Promise<unknown> {
    return this.#locks.request(name, options, () => {
      if (until.aborted) return undefined
      const released = new Promise((resolve) => until.addEventListener('abort', resolve))
      granted()
      return released
    })
  }

  #compete(steal: boolean): void {
    this.#resign()
    const { signal } = (this.#claim = new AbortController())
    this.#hold(this.#name, steal ? { steal } : { signal }, signal, () => this.#lead()).catch(() => {
      if (!signal.aborted) this.#compete(false)
    })
    if (!steal) this.serve()
  }

  #lead(): void {
    this.#link = new StreamLink(this.#post)
    this.#send({})
    this.serve()
  }

  #resign(): void {
    this.#claim?.abort()
    this.#link?.close()
    this.#link = undefined
    this.#others.clear()
  }

  /** A device that has slept may have lost the stream unnoticed, so a leader starts afresh too. */
  #visibilityChanged(): void {
    if (this.#claim && isPageVisible()) this.#compete(true)
    else if (this.#link) this.#send({ hidden: true })
  }

  #receive({ id, demand, report, hidden }: Message): void {
    if (demand) this.#link?.serve(this.#pageOf(id!), demand)
    if (this.#link) return
    if (id === this.#id) this.#page(report!)
    else if (hidden) this.#visibilityChanged()
    else if (!id) this.serve()
  }

  #pageOf(tab: string): Page {
    if (this.#others.has(tab)) return this.#others.get(tab)!
    const page: Page = (report) => this.#send({ id: tab, report })
    const leave = (): void => {
      if (this.#others.delete(tab)) this.#link?.serve(page, { wants: [], ticket: 0 })
    }
    this.#others.set(tab, page)
    this.#locks.request(tab, { signal: this.#claim!.signal }, leave).catch(() => {})
    return page
  }

  #send(message: Message): void {
    this.#channel.postMessage(message)
  }
}
