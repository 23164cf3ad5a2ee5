/**
 * The cells of added columns that a transaction's updates have assigned. Comparing rows misses an assignment of the value that
 * a cell already shows, which must also protect it from another peer's later backfill.
 */
import { knobs, probe } from '../../base/index.ts'
import { keyText } from '../../transaction/index.ts'

/** Without the storage id, which a rewrite changes. */
const rowOf = (key: Uint8Array): string => keyText(key, 4, key.length)

export class AssignedCells {
  readonly #cells = new Set<string>()
  /** The same in the order of their first assignment, for savepoints. */
  readonly #log: string[] = []

  get count(): number {
    return this.#log.length
  }

  /** Beyond the limit, the column counts as assigned in every row that the transaction updates. */
  add(table: number, column: number, key: Uint8Array): void {
    const isFull = this.count >= knobs.maxAssignedCells
    const cell = `${table} ${column} ${isFull ? '' : rowOf(key)}`
    if (this.#cells.has(cell)) return
    if (isFull) probe('assignedWholeColumn')
    this.#cells.add(cell)
    this.#log.push(cell)
  }

  has(table: number, column: number, key: Uint8Array): boolean {
    return this.#cells.has(`${table} ${column} `) || this.#cells.has(`${table} ${column} ${rowOf(key)}`)
  }

  truncate(count: number): void {
    while (this.count > count) this.#cells.delete(this.#log.pop()!)
  }
}
