/**
 * SASLprep (RFC 4013): two ways to type one password must give one byte string. As PostgreSQL does, a password that the
 * profile forbids is used as it stands.
 *
 * Not here: strength rules, storage.
 */
import { createRequire } from 'node:module'

/** Returns the password as it goes into the hash. */
export function preparePassword(password: string): string {
  if (/^[\x20-\x7e]*$/.test(password)) return password
  // Loaded on demand: the Unicode tables are large and most passwords are ASCII.
  const saslprep: (text: string) => string = createRequire(import.meta.url)('@mongodb-js/saslprep')
  try {
    return saslprep(password) || password
  } catch {
    return password
  }
}
