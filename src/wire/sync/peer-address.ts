/**
 * Where another store is: the address of a database on an HTTP port.
 *
 *   http://127.0.0.1:7480/db/orders   ─►   POST …/db/orders/sync, ws://127.0.0.1:7480/db/orders/sync
 *
 * Not here: what is said there (one-sync.ts, live-sync.ts).
 */
import { DbError } from '../../base/index.ts'

export interface PeerAddress {
  readonly http: string
  readonly webSocket: string
}

/** Raises invalid_parameter_value. */
export function peerAddress(text: string): PeerAddress {
  const url = URL.canParse(text) ? new URL(text) : undefined
  const secure = url?.protocol === 'https:' || url?.protocol === 'wss:'
  const plain = url?.protocol === 'http:' || url?.protocol === 'ws:'
  if (url === undefined || !(secure || plain) || !/^\/.*db\/[^/]+$/.test(url.pathname)) {
    throw new DbError('invalid_parameter_value', `invalid store address "${withoutCredentials(text).slice(0, 200)}"`, {
      hint: 'Give the address of a database: http://127.0.0.1:7480/db/orders.',
    })
  }
  const rest = `//${url.host}${url.pathname}/sync`
  return { http: `http${secure ? 's' : ''}:${rest}`, webSocket: `ws${secure ? 's' : ''}:${rest}` }
}

/** Throws invalid_parameter_value for a malformed address, and insufficient_privilege for an origin that is not allowed. */
export function checkPeer(text: string, allowed: readonly string[] = ['*']): void {
  const { origin } = new URL(peerAddress(text).http)
  if (allowed.some((entry) => entry === '*' || new URL(entry).origin === origin)) return
  throw new DbError('insufficient_privilege', `this node may not sync with ${origin}`, {
    hint: 'List the origin in the setting "syncPeers".',
  })
}

/** Removes `user:password@`, the query and the fragment, even from a malformed address. Sync sends none of them. */
export function withoutCredentials(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (!url?.host) return text.replace(/^(\w+:\/\/)?.*@/s, '$1').split(/[?#]/, 1)[0]
  return /[@?#]/.test(text) ? `${url.protocol}//${url.host}${url.pathname}` : text
}

export const syncMessage = 'application/vnd.lattice.sync'
export const syncProtocol = 'lattice.sync'
