/**
 * A commit token names a session's next commit, like Oracle's logical transaction id. Its text is
 * `ROLE-SERIES-NUMBER-ISSUED`, and docs/formats/commit-records.md specifies it.
 */
import { DbError } from '../../../base/index.ts'

export interface CommitToken {
  /** The OID of the role that logged in. */
  readonly role: number
  /** 12 random bytes in hex. Only one session commits in a series. */
  readonly series: string
  /** Counts the commits of the series, from 1. */
  readonly number: number
  /** Wall time in milliseconds, not after the commit. */
  readonly issuedMs: number
}

/** Format: the length of a series. */
export const seriesBytes = 12

export function formatToken({ role, series, number, issuedMs }: CommitToken): string {
  return `${role}-${series}-${number}-${issuedMs}`
}

/** Throws invalid_parameter_value. */
export function parseToken(text: string): CommitToken {
  const [, role, series, number, issuedMs] = /^(\d{1,10})-([0-9a-f]{24})-([1-9]\d{0,14})-(\d{1,15})$/.exec(text) ?? []
  if (role === undefined) throw invalidToken('It is malformed.')
  return { role: Number(role), series, number: Number(number), issuedMs: Number(issuedMs) }
}

export function invalidToken(detail: string): DbError {
  return new DbError('invalid_parameter_value', 'invalid commit token', {
    detail,
    hint: 'Pass the unchanged value of lattice.commit_token.',
  })
}
