/**
 * Who may ask: bearer tokens with a scope, and web pages by their origin.
 *
 * Only hashes of tokens are kept. All of them are compared, each in constant time, so that the time of an answer tells
 * nothing about any of them. Without tokens everybody who reaches the port may read and write; then it listens on
 * loopback, where web pages reach it too: what changes something is refused to pages of other origins that are not listed.
 *
 * Not here: what listens where (node/config/exposure.ts).
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { DbError } from '../../base/index.ts'

export type Scope = 'read' | 'write' | 'broker' | 'monitor' | 'admin'

export interface AccessToken {
  readonly name: string
  /** Of the token's text, 64 hexadecimal digits. */
  readonly sha256: string
  readonly scopes: readonly Scope[]
  /** If set, the token is valid only for these event databases. */
  readonly databases?: readonly string[] | undefined
}

/** As `findToken`, for a request that concerns the whole node. */
export function checkToken(tokens: readonly AccessToken[], token: string | undefined, ...anyOf: Scope[]): void {
  checkDatabase(findToken(tokens, token, ...anyOf), undefined)
}

/** Raises insufficient_privilege (403) if the token is limited to other databases. */
export function checkDatabase(token: AccessToken | undefined, name: string | undefined): void {
  if (token?.databases === undefined || token.databases.some((allowed) => allowed === name)) return
  throw new DbError('insufficient_privilege', `the token "${token.name}" is limited to: ${token.databases.join(', ')}`)
}

/** Returns undefined if no tokens are needed. Raises invalid_authorization_specification (401) and insufficient_privilege (403). */
export function findToken(
  tokens: readonly AccessToken[],
  token: string | undefined,
  ...anyOf: Scope[]
): AccessToken | undefined {
  if (tokens.length === 0) return undefined
  if (token === undefined) {
    throw new DbError('invalid_authorization_specification', 'a bearer token is required', {
      hint: 'Send the header Authorization: Bearer TOKEN.',
    })
  }
  const hash = createHash('sha256').update(token).digest()
  let found: AccessToken | undefined
  for (const one of tokens) {
    if (timingSafeEqual(Buffer.from(one.sha256, 'hex'), hash)) found = one
  }
  if (found === undefined) throw new DbError('invalid_authorization_specification', 'unknown token')
  if (found.scopes.some((scope) => anyOf.includes(scope))) return found
  throw new DbError('insufficient_privilege', `the token "${found.name}" lacks the scope "${anyOf[0]}"`, {
    detail: `Its scopes are ${found.scopes.join(', ') || 'none'}.`,
  })
}

/** Guards against DNS rebinding: accepts IP addresses, localhost and the listed names, which no other site controls. */
export function isAllowedHost(names: readonly string[], header: string | undefined): boolean {
  if (header === undefined) return true
  const host = header.toLowerCase().replace(/\.?(:\d*)?$/, '')
  if (/^(\d+(\.\d+){3}|\[[\da-f:.]+\]|([\w.-]+\.)?localhost)$/.test(host)) return true
  return names.some((name) => name === '*' || name.toLowerCase() === host)
}

/** Raises insufficient_privilege for a page of an origin that is neither ours nor listed. */
export function checkOrigin(origins: readonly string[], origin: string | undefined, host: string | undefined): void {
  if (origin === undefined || origins.includes('*') || origins.includes(origin)) return
  if (host !== undefined && URL.canParse(origin) && new URL(origin).host === host) return
  throw new DbError('insufficient_privilege', `origin ${origin.slice(0, 200)} is not allowed`, {
    hint: 'List the origin in the configuration: "cors": ["https://app.example"].',
  })
}
