/**
 * A commit token names a session's next commit, like Oracle's logical transaction id. Its text is
 * `ROLE-SERIES-NUMBER-ISSUED[-CLUSTER]`, and docs/formats/commit-records.md specifies it.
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
  /** Set if its record lies with its rows: identifies the cluster, since backups do not carry such records. */
  readonly cluster?: string | undefined
}

/** Format: the length of a series. */
export const seriesBytes = 12

export function formatToken({ role, series, number, issuedMs, cluster }: CommitToken): string {
  return `${role}-${series}-${number}-${issuedMs}${cluster === undefined ? '' : `-${cluster}`}`
}

/** Throws invalid_parameter_value. */
export function parseToken(text: string): CommitToken {
  const [, role, series, number, issuedMs, cluster] =
    /^(\d{1,10})-([0-9a-f]{24})-([1-9]\d{0,14})-(\d{1,15})(?:-([0-9a-f]{8}))?$/.exec(text) ?? []
  if (role === undefined) throw invalidToken('It is malformed.')
  return { role: Number(role), series, number: Number(number), issuedMs: Number(issuedMs), cluster }
}

export function invalidToken(detail: string): DbError {
  return new DbError('invalid_parameter_value', 'invalid commit token', {
    detail,
    hint: 'Pass the unchanged value of lattice.commit_token.',
  })
}
