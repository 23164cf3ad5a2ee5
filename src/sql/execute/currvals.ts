/** A session's results of currval and lastval. */
export class Currvals {
  values = new Map<number, number | bigint>()
  /** The sequence that it drew from last. */
  last: number | undefined

  note(sequence: number, value: number | bigint): void {
    this.values.set(sequence, value)
    this.last = sequence
  }
}
