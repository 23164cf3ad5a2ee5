/** Bearer tokens in an Authorization header or, because a browser's WebSocket sends none, in a subprotocol. */
import { DbError } from '../../base/index.ts'

const plainPrefix = 'lattice.bearer.'
const hexPrefix = 'lattice.bearer-hex.'
/** The characters that RFC 6455 allows in a subprotocol. */
const subprotocol = /^[\w!#$%&'*+.^`|~-]*$/

/** Returns the token without surrounding whitespace. Throws invalid_parameter_value, which never quotes the token. */
export function cleanToken(token: string): string {
  if (/^[ -~]*$/.test(token.trim())) return token.trim()
  throw new DbError('invalid_parameter_value', 'a token must consist of printable ASCII characters')
}

/** Prefers the plain form, which every server version accepts. */
export function tokenProtocol(token: string): string {
  const text = cleanToken(token)
  return subprotocol.test(text)
    ? plainPrefix + text
    : hexPrefix + text.replace(/./g, (c) => c.charCodeAt(0).toString(16))
}

/** Returns the token of a request's Authorization or Sec-WebSocket-Protocol header. */
export function tokenOf(authorization = '', protocols = ''): string | undefined {
  if (/^bearer /i.test(authorization)) return authorization.slice('bearer '.length).trim()
  for (const offer of protocols.split(',').map((p) => p.trim())) {
    if (offer.startsWith(plainPrefix)) return offer.slice(plainPrefix.length)
    if (offer.startsWith(hexPrefix))
      return offer.slice(hexPrefix.length).replace(/../g, (hex) => String.fromCharCode(Number.parseInt(hex, 16)))
  }
  return undefined
}
