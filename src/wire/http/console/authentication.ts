/** Console logins under the SQL port's rules: the same roles, the same SCRAM verifiers and the same trusted clients. */
import { DbError } from '../../../base/index.ts'
import { maxCheckedIterations, parseVerifier, passwordMatches, type ScramVerifier } from '../../../security/index.ts'
import { isLoopback } from '../../pg/index.ts'

export interface LoginPolicy {
  /** Whether loopback clients may log in without a password. */
  readonly trustsLoopback: boolean
  /** The same for all other clients. */
  readonly trustsRemote: boolean
}

type Headers = Readonly<Record<string, string | string[] | undefined>>

const proxyHeaders = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip', 'via']

/** A reverse proxy connects from loopback on behalf of remote clients, so a proxied request counts as remote. */
export function needsPassword(policy: LoginPolicy, address: string, headers: Headers): boolean {
  const host = String(headers.host ?? '')
  const proxied = proxyHeaders.some((name) => name in headers) || !/^(localhost|127[\d.]+|\[::1\])(:\d+)?$/i.test(host)
  return !(isLoopback(address) && !proxied ? policy.trustsLoopback : policy.trustsRemote)
}

/** Makes an unknown role take as long as a wrong password. */
const decoy: ScramVerifier = {
  iterations: 4096,
  salt: Buffer.alloc(16),
  storedKey: Buffer.alloc(32),
  serverKey: Buffer.alloc(32),
}

/** Raises invalid_password, also for a role that is unknown, has no password, or has a verifier too costly to check. */
export function checkPassword(user: string, password: string, stored: string | undefined): void {
  const verifier = parseVerifier(stored ?? '')
  if (
    passwordMatches(password, verifier !== undefined && verifier.iterations <= maxCheckedIterations ? verifier : decoy)
  )
    return
  throw new DbError('invalid_password', `password authentication failed for user "${user.slice(0, 63)}"`, {
    hint: 'A superuser sets a password with ALTER ROLE … PASSWORD.',
  })
}
