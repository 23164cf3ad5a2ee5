/**
 * Finds the node at which a session's transactions queue for row locks. A client that connects there holds those locks across no
 * round trip between nodes. Sessions without contention stay spread, so that every node runs statements.
 */
import { knobs, probe } from '../../../base/index.ts'
import type { OwnedTransaction } from '../../../transaction/index.ts'

/** Of a window's transactions: those that must have waited at one node. */
const contendedShare = 1 / 4

export class LockAffinity {
  /** 0 for no node. Undefined until the session has enough transactions to tell. */
  node: number | undefined
  /** In the current window: the transactions that have waited, by node. */
  #waits: Map<number, number> | undefined
  #transactions = 0
  /** Consecutive windows without a wait at `node`. There are fewer waits once the client has moved there. */
  #calmWindows = 0

  noteTransaction({ contendedNode = 0 }: OwnedTransaction): void {
    if (contendedNode !== 0) (this.#waits ??= new Map()).set(contendedNode, (this.#waits.get(contendedNode) ?? 0) + 1)
    if (++this.#transactions < knobs.affinityTransactions) return
    const waits = [...(this.#waits ?? [])].sort(([, a], [, b]) => b - a)
    const [[node, count] = [0, 0], [, second] = [0, 0]] = waits
    this.#waits = undefined
    this.#transactions = 0
    if (count >= contendedShare * knobs.affinityTransactions && count > 2 * second) {
      if (node !== this.node) probe('lockAffinityFound')
      this.node = node
      this.#calmWindows = 0
    } else if (count > 0 && node === (this.node ?? node)) this.#calmWindows = 0
    else if (++this.#calmWindows >= knobs.affinityCalmWindows) this.node = 0
  }
}
