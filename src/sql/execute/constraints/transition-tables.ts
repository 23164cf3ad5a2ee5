/**
 * Transition tables: the rows that a statement changes, kept as they were and as they are for AFTER triggers that ask for
 * them by REFERENCING. A trigger's function reads them under the names that its trigger gives them.
 *
 * Not here: which statements keep them, and for whom (triggers.ts).
 */
import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { Writing } from '../modify/row-writer.ts'
import { OneInput } from '../operators/one-input.ts'
import { KeptRows } from '../operators/row-store.ts'

/** One as a trigger's function sees it. */
export interface NamedTransition {
  readonly name: string
  readonly relation: number
  readonly table: TransitionTable
}

export class TransitionTable {
  /** The statement whose rows they are: it pays for them, whoever reads. */
  readonly #owner: Execution
  readonly #live: readonly number[]
  readonly #rows: KeptRows
  /** A trigger has been called with it. */
  isRead = false

  constructor(x: Execution, { columns }: RelationDescriptor) {
    this.#owner = x
    this.#live = columns.flatMap((c, i) => (c.dropped ? [] : [i]))
    this.#rows = new KeptRows(this.#live.map((i) => x.types.types.type(columns[i].type)))
    const kept: TransitionTable[] = x.shared.get(TransitionTable) ?? []
    x.shared.set(TransitionTable, [...kept, this])
  }

  get count(): number {
    return this.#rows.count
  }

  /** @param values of the row, by attribute number − 1 */
  *add(values: readonly Value[]): Writing {
    while (this.#rows.waiting) {
      this.#owner.blocker = this.#rows
      yield WAIT
    }
    this.#rows.push(
      this.#owner,
      this.#live.map((i) => values[i]),
    )
    this.#rows.overflows(this.#owner)
  }

  /** The cells of columns that are not dropped; undefined while they are on their way: `ready()` waits for them. */
  find(at: number): readonly Value[] | undefined {
    return this.#rows.find(this.#owner, at)
  }

  ready(): Promise<void> {
    return this.#rows.ready()
  }

  close(): void {
    this.#rows.close(this.#owner)
  }
}

/** Forgets the transition tables of a statement that has ended. */
export function closeTransitions(x: Execution): void {
  for (const table of (x.shared.get(TransitionTable) ?? []) as TransitionTable[]) table.close()
  x.shared.delete(TransitionTable)
}

export class TransitionScan extends Operator {
  readonly name: string
  /** By position among the columns that are not dropped; -1 where nobody reads. */
  readonly registers: readonly number[]
  #table: TransitionTable | undefined
  #at = 0

  constructor(name: string, registers: readonly number[]) {
    super()
    this.name = name
    this.registers = registers
  }
  produces(): readonly number[] {
    return this.registers.filter((r) => r >= 0)
  }
  require(): void {}
  open(x: Execution): void {
    this.#table = x.transitions!.find((t) => t.name === this.name)!.table
    this.#at = 0
  }
  next(x: Execution): Step {
    const table = this.#table!
    if (this.#at >= table.count) return END
    if ((this.#at & (x.pace - 1)) === x.pace - 1 && x.spent) return YIELD
    const row = table.find(this.#at)
    if (row === undefined) {
      x.blocker = table
      return WAIT
    }
    this.#at++
    const { registers } = this
    for (let i = 0; i < registers.length; i++) if (registers[i] >= 0) x.r[registers[i]] = row[i]
    return ROW
  }
  close(): void {}
  describe(): NodeDescription {
    return { name: 'Named Tuplestore Scan' }
  }
}

/** A statement that keeps transition tables: they are there until its triggers are through. */
export class WithTransitions extends OneInput {
  next(x: Execution): Step {
    return this.input.next(x)
  }
  override close(x: Execution): void {
    this.input.close(x)
    closeTransitions(x)
  }
  describe(): NodeDescription {
    return { name: 'With' }
  }
}
