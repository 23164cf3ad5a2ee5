/** A session's results of currval and lastval. */
export class Currvals {
  readonly values = new Map<number, number | bigint>()
  /** The sequence that it drew from last. */
  last: number | undefined
  /** Rises with each change. */
  revision = 0

  clear(): void {
    this.values.clear()
    this.last = undefined
    this.revision++
  }

  note(sequence: number, value: number | bigint): void {
    this.values.set(sequence, value)
    this.last = sequence
    this.revision++
  }
}
