/** The parts of a large entry, in order. They need not fit in memory together. */
export type Parts = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** Where committed entries come up to: the composition root wires it in, so that replication never learns what a row is. */
export interface StateMachine {
  /** Applies the committed entry `index` of `stream`. Deterministic; called in index order; never fails but by a bug. */
  apply(payload: Uint8Array, stream: number, index: number): void
  /** How many parts the entry stands for, which came before it; 0 for one that is whole. */
  partsOf(payload: Uint8Array): number
  /**
   * As `apply`, of an entry that came in parts, over several turns of the loop; nothing else is applied meanwhile. The parts
   * are changed by it. False when the node has died.
   */
  applyParts(parts: Parts, payload: Uint8Array, stream: number, index: number): Promise<boolean>
}
