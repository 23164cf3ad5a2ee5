/** `key op ANY (array)` by an index that serves `key op value`: one search for each item, without duplicates. */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { keyText } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription } from '../execution.ts'
import { KeyScan } from './key-scan.ts'

/** Estimate: the memory of a key in the set. */
const keyBytes = 80

export class ListScan extends KeyScan {
  readonly #list: Eval
  readonly #scan: KeyScan
  readonly #seen = new Set<string>()
  #items: readonly Value[] | undefined
  #at = 0
  #isOpen = false

  constructor(list: Eval, scanOf: (item: Eval) => KeyScan) {
    super()
    this.#list = list
    this.#scan = scanOf(() => this.#items![this.#at])
  }

  open(x: Execution): void {
    this.close(x)
  }

  next(x: Execution): Step {
    const items: readonly Value[] = (this.#items ??= this.#list(x)?.items ?? [])
    const scan = this.#scan
    while (this.#at < items.length) {
      if (x.tick()) return YIELD
      if (!this.#isOpen) scan.open(x)
      this.#isOpen = true
      const step = scan.next(x)
      if (step === END) {
        scan.close(x)
        this.#isOpen = false
        this.#at++
      } else if (step !== ROW || this.#takeIfNew(x, scan)) return step
    }
    return END
  }

  #takeIfNew(x: Execution, { bytes, start, end }: KeyScan): boolean {
    const { size } = this.#seen
    if (this.#seen.add(keyText(bytes, start, end)).size === size) return false
    x.grow(keyBytes)
    this.bytes = bytes
    this.start = start
    this.end = end
    return true
  }

  close(x: Execution): void {
    if (this.#isOpen) this.#scan.close(x)
    x.shrink(keyBytes * this.#seen.size)
    this.#seen.clear()
    this.#items = undefined
    this.#at = 0
    this.#isOpen = false
  }

  describe(): NodeDescription {
    return this.#scan.describe()
  }
}
