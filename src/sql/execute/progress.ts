/** The progress of a transaction's bulk command, for the pg_stat_progress views. */
import type { Transaction } from '../../transaction/index.ts'

export class Progress {
  readonly view: 'copy' | 'create_index' | 'cluster'
  readonly command: string
  readonly table: number
  index = 0
  phase = 'initializing'
  /** Rows or index entries in the current phase. A total of 0 is unknown. */
  done = 0
  total = 0
  /** Of COPY: the input so far, and the rows that WHERE has left out. */
  bytes = 0
  excluded = 0
  readonly #tx: Transaction

  constructor(tx: Transaction, view: Progress['view'], command: string, table: number) {
    this.view = view
    this.command = command
    this.table = table
    this.#tx = tx
    running.set(tx, this)
  }

  enter(phase: string, total = 0): void {
    this.phase = phase
    this.done = 0
    this.total = total
  }

  end(): void {
    if (running.get(this.#tx) === this) running.delete(this.#tx)
  }
}

const running = new WeakMap<Transaction, Progress>()

export type ProgressReport = Readonly<Omit<Progress, 'enter' | 'end'>>

export function progressOf(tx: Transaction | undefined): ProgressReport | undefined {
  const progress = tx && running.get(tx)
  return progress && { ...progress }
}
