/**
 * Applies entries in their order. One that came in parts takes several turns of the loop: those behind it wait, so that
 * what is visible never has a gap.
 *
 * Not here: when an entry is committed (solo.ts).
 */
import type { Parts, StateMachine } from './state-machine.ts'

interface Entry {
  readonly payload: Uint8Array
  readonly index: number
  readonly applied: () => void
  readonly parts: Parts | undefined
}

export class ApplyQueue {
  readonly #machine: StateMachine
  readonly #stream: number
  /** What waits for an entry that is being applied. */
  #behind: Entry[] | undefined
  #underWay = Promise.resolve()

  constructor(machine: StateMachine, stream: number) {
    this.#machine = machine
    this.#stream = stream
  }

  apply(payload: Uint8Array, index: number, applied: () => void, parts: Parts | undefined): void {
    if (this.#behind !== undefined) this.#behind.push({ payload, index, applied, parts })
    else if (parts !== undefined) this.#underWay = this.#applyParts(parts, payload, index, applied)
    else {
      this.#machine.apply(payload, this.#stream, index)
      applied()
    }
  }

  async #applyParts(parts: Parts, payload: Uint8Array, index: number, applied: () => void): Promise<void> {
    const behind: Entry[] = []
    this.#behind = behind
    if (!(await this.#machine.applyParts(parts, payload, this.#stream, index))) return
    this.#behind = undefined
    applied()
    for (const next of behind) this.apply(next.payload, next.index, next.applied, next.parts)
  }

  /** Resolves when everything that was to be applied is. */
  async idle(): Promise<void> {
    let last: Promise<void>
    do {
      last = this.#underWay
      await last
    } while (last !== this.#underWay)
  }
}
