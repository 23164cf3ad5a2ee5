/** The PASSWORD clause of CREATE ROLE and ALTER ROLE. */
import { createHash } from 'node:crypto'
import { makeVerifier, maxCheckedIterations, parseVerifier, passwordMatches } from '../../../security/index.ts'
import type { DdlContext } from '../context.ts'

/** Returns the value of pg_authid.rolpassword. Hashes are stored unchanged; an empty password, hashed or not, clears it. */
export function storedPassword(session: DdlContext, role: string, password: string): string | undefined {
  const verifier = parseVerifier(password)
  const empty =
    verifier === undefined
      ? password === '' || password === `md5${createHash('md5').update(role).digest('hex')}`
      : verifier.iterations <= maxCheckedIterations && passwordMatches('', verifier)
  if (empty) {
    session.notice('empty string is not a valid password, clearing password')
    return undefined
  }
  if (verifier !== undefined) return password
  if (!/^md5[0-9a-f]{32}$/.test(password)) return makeVerifier(password, session.database.io.random)
  session.notice(`role "${role}" cannot log in with an MD5 hash: set its password again to use SCRAM`, 'WARNING')
  return password
}
