/** Posts alerts to webhooks: in order for each URL, with retries, and without ever holding up the node. */
import { DbError } from '../../base/index.ts'
import type { Web } from '../../io/browser/web.ts'
import { type Io, sleep } from '../../io/index.ts'
import { type AlertEvent, alertSummary } from '../../monitoring/alert-state.ts'

const timeoutMs = 10_000
const retryDelaysMs = [1000, 5000, 30_000, 120_000]
const maxQueued = 100

type Ports = Pick<Io, 'tasks' | 'log'>

export function webhookBody(event: AlertEvent & { readonly nodeId: number }): string {
  const { rule, state, since, value = null, nodeId } = event
  const { name, severity, metric, threshold } = rule
  const summary = alertSummary(event)
  // Chat services show `text`.
  const text = `[${state}] ${name} on node ${nodeId}: ${summary}`
  return JSON.stringify({ text, name, state, severity, node_id: nodeId, metric, value, threshold, since, summary })
}

export class AlertWebhook {
  readonly #io: Ports
  readonly #web: Pick<Web, 'request'>
  readonly #url: URL
  readonly #headers: Record<string, string> = { 'content-type': 'application/json' }
  readonly #stopping = new AbortController()
  #queued = 0
  #delivered = Promise.resolve()
  failures = 0

  constructor(io: Ports, web: Pick<Web, 'request'>, url: string) {
    this.#io = io
    this.#web = web
    this.#url = new URL(url)
    const { username, password } = this.#url
    if (username === '' && password === '') return
    this.#headers.authorization = `Basic ${btoa(unescape(`${username}:${password}`))}`
    this.#url.username = this.#url.password = ''
  }

  /** Resolves when the body has been delivered or given up. */
  send(body: string): Promise<void> {
    if (this.#queued >= maxQueued) return Promise.resolve(this.#giveUp('too many alerts are waiting'))
    this.#queued++
    this.#delivered = this.#delivered.then(() => this.#deliver(body)).finally(() => this.#queued--)
    return this.#delivered
  }

  stop(): void {
    this.#stopping.abort(new DbError('admin_shutdown', 'the node is stopping'))
  }

  async #deliver(body: string): Promise<void> {
    for (let attempt = 0; !this.#stopping.signal.aborted; attempt++) {
      const failure = await this.#post(body)
      if (failure === undefined || this.#stopping.signal.aborted) return
      if (!failure.transient || attempt === retryDelaysMs.length) return this.#giveUp(failure.reason)
      await sleep(this.#io.tasks, retryDelaysMs[attempt], { unref: true })
    }
  }

  async #post(body: string): Promise<{ readonly reason: string; readonly transient: boolean } | undefined> {
    const late = new AbortController()
    const timer = this.#io.tasks.after(timeoutMs, () => late.abort(new Error(`no response in ${timeoutMs} ms`)))
    const signal = AbortSignal.any([late.signal, this.#stopping.signal])
    try {
      const request = { method: 'POST', headers: this.#headers, body: Buffer.from(body), signal }
      const { status } = await this.#web.request(this.#url.href, request)
      return status < 300 ? undefined : { reason: `status ${status}`, transient: status >= 500 || status === 429 }
    } catch (error) {
      return { reason: (error as Error).message.replaceAll(this.#url.href, this.#url.origin), transient: true }
    } finally {
      timer.cancel()
    }
  }

  /** The path of a webhook is often its secret, so only the origin is logged. */
  #giveUp(reason: string): void {
    this.failures++
    this.#io.log.warn('alert-not-delivered', { webhook: this.#url.origin, reason })
  }
}

/** Loads the HTTP client only if there is a webhook. */
export async function openWebhooks(io: Ports, urls: readonly string[]): Promise<AlertWebhook[]> {
  if (urls.length === 0) return []
  const { nodeWeb } = await import('../../io/node/node-web.ts')
  return urls.map((url) => new AlertWebhook(io, nodeWeb, url))
}
