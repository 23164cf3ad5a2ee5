/**
 * Shares one stream among a browser's tabs. The holder of a Web Lock leads, and serves the others over a BroadcastChannel. A tab
 * that becomes visible takes the lock, because browsers throttle and freeze hidden ones.
 */
import { isPageVisible, onPageEvent, type PageLocks, randomFraction } from '../../io/browser/page.ts'
import { type Demand, type Page, type Report, withKnownRows } from './page-messages.ts'
import { type Post, StreamLink } from './stream-link.ts'

type Message =
  | { readonly kind: 'leading' | 'hidden' }
  | { readonly kind: 'demand'; readonly tab: string; readonly demand: Demand }
  | { readonly kind: 'report'; readonly tab: string; readonly report: Report }

export interface TabClient {
  readonly page: Page
  demand(): Demand
}

export class TabLink {
  readonly #name: string
  readonly #locks: PageLocks
  readonly #post: Post
  readonly #client: TabClient
  readonly #channel: BroadcastChannel
  /** Also the name of a lock, which the browser releases when the tab ends. */
  readonly #id = `lattice tab ${randomFraction()}`
  readonly #closing = new AbortController()
  readonly #stopListening = onPageEvent('visibilitychange', () => this.#visibilityChanged())
  /** Ends the tab's claim on the leader's lock. Undefined until it has its own. */
  #claim: AbortController | undefined
  /** Set while it leads. */
  #link: StreamLink | undefined
  readonly #others = new Map<string, Page>()

  constructor(name: string, locks: PageLocks, post: Post, client: TabClient) {
    this.#name = name
    this.#locks = locks
    this.#post = post
    this.#client = client
    this.#channel = new BroadcastChannel(name)
    this.#channel.onmessage = ({ data }) => this.#receive(data as Message)
    const { signal } = this.#closing
    const join = (): void => {
      this.#compete(isPageVisible())
      if (!isPageVisible()) this.serve()
    }
    // A sandboxed frame gets no locks, and keeps its own stream.
    this.#hold(this.#id, { signal }, signal, join).catch(() => {
      this.#channel.onmessage = null
      if (!signal.aborted) this.#lead()
    })
  }

  /** Sends the client's present demand. */
  serve(): void {
    const demand = this.#client.demand()
    if (this.#link !== undefined) this.#link.serve(this.#client.page, demand)
    else if (this.#claim !== undefined)
      this.#send({
        kind: 'demand',
        tab: this.#id,
        demand: { ...demand, wants: demand.wants.map(({ id, key }) => ({ id, key })) },
      })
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
      if (signal.aborted) return
      this.#compete(false)
      this.serve()
    })
  }

  #lead(): void {
    this.#link = new StreamLink(this.#post)
    this.#send({ kind: 'leading' })
    this.serve()
  }

  #resign(): void {
    this.#claim?.abort()
    this.#link?.close()
    this.#link = undefined
    this.#others.clear()
  }

  #visibilityChanged(): void {
    if (this.#claim === undefined) return
    if (!isPageVisible()) {
      if (this.#link !== undefined) this.#send({ kind: 'hidden' })
    } else if (this.#link === undefined) this.#compete(true)
    // The device may have slept, and lost the stream unnoticed.
    else this.serve()
  }

  #receive(message: Message): void {
    if (message.kind === 'demand') return this.#link?.serve(this.#pageOf(message.tab), message.demand)
    if (this.#link !== undefined) return
    if (message.kind === 'leading') this.serve()
    else if (message.kind === 'hidden') this.#visibilityChanged()
    else if (message.kind === 'report' && message.tab === this.#id) this.#show(message.report)
  }

  /** The channel has copied the rows. */
  #show({ updates, ticket }: Report): void {
    const known = new Map(this.#client.demand().wants.map(({ id, rows }) => [id, rows]))
    const kept = updates.map(({ id, state, digest }) => ({
      id,
      digest,
      state: state && { ...state, rows: withKnownRows(state.rows, known.get(id) ?? []) },
    }))
    this.#client.page({ updates: kept, ticket })
  }

  #pageOf(tab: string): Page {
    if (this.#others.has(tab)) return this.#others.get(tab)!
    const page: Page = (report) => this.#send({ kind: 'report', tab, report })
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
