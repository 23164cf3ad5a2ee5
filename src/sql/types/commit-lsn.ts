/**
 * Log sequence numbers. There is no cluster-wide log, so an LSN is a commit timestamp T scaled by 16:
 *
 *   odd numbers up to 16T − 3   the commit's changes      16T   the commit      16T + 4   its end
 *
 * The gaps are for clients that acknowledge one more than the LSN that they received.
 */
import { DbError, type Timestamp } from '../../base/index.ts'

export const changeLsnStep = 2n

/**
 * Returns the LSN of the first change of a commit that has at most `bound` changes. Consumers such as Debezium resume after
 * the change whose LSN they stored. The bound is rounded up to a power of two, so that two readings of a commit give its
 * changes either the same LSNs or disjoint ones. As in PostgreSQL, they may lie below the end of an earlier commit.
 */
export function firstChangeLsn(commit: Timestamp, bound: number): bigint {
  let slots = 1
  while (slots < bound) slots *= 2
  return BigInt(commit) * 16n - 1n - changeLsnStep * BigInt(slots)
}

export const commitLsn = (commit: Timestamp): bigint => BigInt(commit) * 16n
export const endLsn = (commit: Timestamp): bigint => BigInt(commit) * 16n + 4n

/** Returns the newest timestamp whose commit lies before the LSN. */
export function timestampBefore(lsn: bigint | number): Timestamp {
  return lsn <= 0 ? 0 : Math.min(Number((BigInt(lsn) - 1n) >> 4n), Number.MAX_SAFE_INTEGER)
}

/** The text of the LSN that follows all commits up to the timestamp. */
export function lsnAfter(timestamp: Timestamp): string {
  const low = timestamp % 2 ** 28
  return `${((timestamp - low) / 2 ** 28).toString(16)}/${low === 0 ? '' : low.toString(16)}4`.toUpperCase()
}

/** The inverse of `lsnAfter`. `what` names the text in the error. */
export function parseLsn(text: string, what: string): Timestamp {
  const match = /^([0-9a-f]{1,8})\/([0-9a-f]{1,8})$/i.exec(text)
  if (match === null) throw new DbError('invalid_parameter_value', `invalid ${what}: "${text}"`)
  return timestampBefore((BigInt(`0x${match[1]}`) << 32n) | BigInt(`0x${match[2]}`))
}
