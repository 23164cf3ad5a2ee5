/** Every error that PostgreSQL could not have raised needs a fault that explains it. */
import type { Violation } from '../history.ts'

/** An error that its operation would not get on a healthy cluster. */
export interface UnexpectedError {
  readonly index: number
  readonly sqlstate: string
  readonly description: string
  readonly invokedMicros: number
  readonly failedMicros: number
}

/** The period of a fault. Splits, merges, lease transfers and replica moves are not faults. */
export interface Disruption {
  readonly fault: string
  readonly startMicros: number
  /** Infinite while it lasts. */
  endMicros: number
}

/** Reconnection, elections and the recovery of abandoned transactions outlast a fault. */
const recoveryMicros = 5_000_000
const [announcedMicros, gossipMicros] = [7_500_000, 1_500_000]
const outageStates = ['40001', '40003', '08006', '57P03']
const statesByFault: Record<string, readonly string[]> = { fillDisk: ['53100'], failSync: ['58030'] }

export function checkErrors(
  errors: readonly UnexpectedError[],
  disruptions: readonly Disruption[],
  retentionMs = 60_000,
): Violation[] {
  return errors
    .filter((error) => !disruptions.some((disruption) => explains(disruption, error, retentionMs * 1000)))
    .map(({ index, sqlstate, description, invokedMicros, failedMicros }) => ({
      kind: 'unexplained-error',
      message: `${sqlstate} in ${description}; from ${invokedMicros / 1000} to ${failedMicros / 1000} ms`,
      operations: [index],
    }))
}

function explains(
  { fault, startMicros, endMicros }: Disruption,
  error: UnexpectedError,
  retentionMicros: number,
): boolean {
  const overlaps = startMicros <= error.failedMicros && error.invokedMicros <= endMicros + recoveryMicros
  // A fault can keep a snapshot from being announced before its versions are collected.
  if (error.sqlstate === '72000')
    return (
      startMicros < error.invokedMicros + announcedMicros &&
      Math.min(endMicros + gossipMicros, error.failedMicros) > error.invokedMicros + retentionMicros
    )
  // A silent node's sessions lose their advisory locks. No fault explains another 57P01.
  if (error.sqlstate === '57P01') return overlaps && error.description.includes('advisory locks was lost')
  return overlaps && [...outageStates, ...(statesByFault[fault] ?? [])].includes(error.sqlstate)
}
