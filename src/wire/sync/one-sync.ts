/**
 * Meeting another store once, over HTTP: each message of the sync protocol is the body of a request, each answer that of
 * its response.
 *
 * Not here: the messages (events/store), staying in touch (live-sync.ts).
 */

import { DbError, isErrorCode } from '../../base/index.ts'
import { type SyncReport, type SyncStore, syncWith } from '../../events/store/index.ts'
import type { Web, WebAnswer, WebTasks } from '../../io/browser/index.ts'
import { StallTimer } from '../../io/transfer.ts'
import { cleanToken } from './bearer-token.ts'
import { peerAddress, syncMessage } from './peer-address.ts'

export interface SyncPorts {
  readonly web: Web
  readonly tasks: Pick<WebTasks, 'after'>
}

/** The deadline for a connection, and for any progress of a response. */
export const responseTimeoutMs = 30_000

export function timedOut(url: string): DbError {
  return new DbError('connection_failure', `${url} did not respond within ${responseTimeoutMs / 1000} s`)
}

export interface MeetingOptions {
  /** Sent as a bearer token. */
  readonly token?: string
  readonly signal?: AbortSignal
  readonly onProgress?: (progress: SyncReport) => void
}

/** Errors: connection_failure, and what either store refuses; what was exchanged before that is kept. */
export async function meetOnce(
  store: SyncStore,
  ports: SyncPorts,
  url: string,
  { token, signal, onProgress }: MeetingOptions,
): Promise<SyncReport> {
  const { http } = peerAddress(url)
  return syncWith(store, (message) => postMessage(ports, http, message, { token, signal }), { signal, onProgress })
}

/** Sends one message and returns the response. Throws connection_failure, or the server's error. */
export async function postMessage(
  { web, tasks }: SyncPorts,
  url: string,
  body: Uint8Array,
  { token, signal }: MeetingOptions,
): Promise<Uint8Array> {
  const headers: Record<string, string> = { 'content-type': syncMessage, accept: syncMessage }
  if (token !== undefined) headers.authorization = `Bearer ${cleanToken(token)}`
  signal?.throwIfAborted()
  const controller = new AbortController()
  const abort = (): void => controller.abort(signal?.reason)
  signal?.addEventListener('abort', abort)
  const deadline = new StallTimer(tasks, responseTimeoutMs, () => controller.abort(timedOut(url)), body.length)
  try {
    const response = await web.request(url, {
      method: 'POST',
      headers,
      body,
      signal: controller.signal,
      onProgress: deadline.progress,
    })
    if (response.status === 200) return response.body
    throw refusal(response, url)
  } finally {
    deadline.cancel()
    signal?.removeEventListener('abort', abort)
  }
}

function refusal({ status, contentType, body }: WebAnswer, url: string): DbError {
  // Browsers report a redirect as status 0.
  if (status === 0 || (status >= 300 && status < 400))
    return new DbError('connection_failure', `${url} responded with a redirect`, {
      hint: 'Sync does not follow redirects. Use the final address.',
    })
  if (contentType.startsWith('application/json')) {
    const error = errorOf(new TextDecoder().decode(body))
    if (error !== undefined) return error
  }
  return new DbError('connection_failure', `${url} responded with status ${status}`)
}

/** The error that a port wrote as JSON; undefined when the text is something else. */
export function errorOf(json: string): DbError | undefined {
  try {
    const { code, error, detail, hint } = JSON.parse(json)
    return isErrorCode(code) ? new DbError(code, String(error), { detail, hint }) : undefined
  } catch {
    return undefined
  }
}
