/** Lets a planner skip rounds while its inputs stay the same, since a round visits every partition. */

/** Some rules depend on time alone, so a resting planner still visits each partition this often. */
const restMicrosPerPartition = 20_000

export class PlanningRest {
  #inputs: readonly unknown[] = []
  #untilMicros = 0

  /** @param inputs compared by identity */
  isResting(inputs: readonly unknown[], nowMicros: number): boolean {
    if (inputs.some((input, i) => input !== this.#inputs[i])) this.#untilMicros = 0
    this.#inputs = inputs
    return nowMicros < this.#untilMicros
  }

  /** Call after a full round that has found nothing to do. */
  begin(partitions: number, nowMicros: number): void {
    this.#untilMicros = nowMicros + partitions * restMicrosPerPartition
  }
}
