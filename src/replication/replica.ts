/**
 * A partition's copy on this node, as the layers above see it, whatever the mode that replicates it.
 *
 * Not here: what payloads mean.
 */
import type { Parts } from './state-machine.ts'

export interface Replica {
  readonly stream: number
  /** The disk is full: what can wait for room is not proposed. */
  readonly full: boolean
  /** Comes before an entry or a part of so many bytes; see `CommitLog.makeRoom`. */
  makeRoom(bytes: number): Promise<void> | undefined
  /**
   * Replicates an entry. `applied` runs once the entry is committed and applied, in order with all others of the
   * stream. The caller leaves the payload unchanged until then. After a failure that leaves the outcome open the node stops.
   *
   * @param parts what `addPart` was given for the transaction, when the entry stands for that. Otherwise they are only passed to
   * the state machine, and a replay has the payload alone.
   */
  propose(payload: Uint8Array, transactionId: number, applied: () => void, parts?: Parts): void
  /**
   * Keeps a part of a transaction that is too large for one entry: nothing comes of it unless an entry that stands for the
   * parts is committed. Resolves when it is durable; the caller leaves it unchanged. Raises disk_full, at once.
   */
  addPart(part: Uint8Array, transactionId: number): Promise<void>
  /** Returns what `addPart` was given for the transaction. Call it while the entry that stands for the parts is applied. */
  readParts(transactionId: number): Parts
  /** The transaction has ended without such an entry. */
  dropParts(transactionId: number): void
  /** Lets the log drop what tables already hold. */
  reclaim(): void
  close(): Promise<void>
}
