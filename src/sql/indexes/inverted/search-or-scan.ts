/**
 * A search in an index, or a scan of the whole table where it turns out that there is nothing to look up: which of the two is
 * known once the value is that is searched for.
 */
import type { Step } from '../../../base/index.ts'
import { type Execution, type NodeDescription, Operator } from '../../execute/execution.ts'

export class SearchOrScan extends Operator {
  readonly #search: Operator
  readonly #scan: Operator
  readonly #canSearch: (x: Execution) => boolean
  #chosen: Operator | undefined

  /** Both set the same registers. */
  constructor(search: Operator, scan: Operator, canSearch: (x: Execution) => boolean) {
    super()
    this.#search = search
    this.#scan = scan
    this.#canSearch = canSearch
  }

  produces(): readonly number[] {
    return this.#search.produces()
  }
  override inputs(): readonly Operator[] {
    return this.#search.inputs()
  }
  require(needed: ReadonlySet<number>): void {
    this.#search.require(needed)
    this.#scan.require(needed)
  }
  open(): void {
    this.#chosen = undefined
  }
  next(x: Execution): Step {
    if (this.#chosen === undefined) {
      const chosen = this.#canSearch(x) ? this.#search : this.#scan
      chosen.open(x)
      this.#chosen = chosen
    }
    return this.#chosen.next(x)
  }
  close(x: Execution): void {
    this.#chosen?.close(x)
    this.#chosen = undefined
  }
  describe(): NodeDescription {
    return this.#search.describe()
  }
}
