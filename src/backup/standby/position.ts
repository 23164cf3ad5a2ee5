/** A standby's position in its primary's archive. It commits with the last transaction of each segment. */
import { DbError, successor, type Timestamp } from '../../base/index.ts'
import type { TransactionStore } from '../../transaction/index.ts'
import { stateKey } from '../state.ts'

export interface StandbyPosition {
  /** The id of the repository that the standby follows. */
  readonly repository: string
  /** The start of the next segment. */
  readonly next: Timestamp
  /** In a cluster: the commits up to this are visible, although their segment is not finished. */
  readonly visible?: Timestamp
  /** The timestamp of the last replayed transaction. */
  readonly lastCommit?: Timestamp
  /** The highest storage id of any copied key, including those of dropped tables. */
  readonly highestStorage: number
  /** Set by the first commit of a promotion. No segment is replayed after it. */
  readonly promoted?: boolean
}

export const reseedHint =
  'Start a standby on a new, empty directory. Keep this one if it may be the only copy of its data.'

export const positionKey = stateKey('standby')

export const encodePosition = (position: StandbyPosition): Uint8Array => Buffer.from(JSON.stringify(position))

export async function readPosition(store: TransactionStore): Promise<StandbyPosition> {
  let text = ''
  await store.scan({ start: positionKey, end: successor(positionKey) }, (_key, value) => {
    text = Buffer.from(value).toString()
  })
  if (text === '')
    throw new DbError('object_not_in_prerequisite_state', 'this database is not a standby', { hint: reseedHint })
  return JSON.parse(text)
}
