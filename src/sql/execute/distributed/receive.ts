/** The consumer's end of a shuffle: the rows of a table that hash to this fragment, from every node that has some. */
import { DbError, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { Type } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { KeptRows, KeptScan } from '../operators/row-store.ts'
import { RowSerializer } from '../spill.ts'
import { Exchange } from './exchange.ts'
import type { ShuffleInput } from './fragment.ts'
import { Inflow } from './inflow.ts'

/** One shuffled input of a fragment. All scans of it in the plan share this. */
export class ShuffledRows {
  readonly input: ShuffleInput
  /** The producers' reports, for EXPLAIN ANALYZE. */
  readonly shares = new Map<number, number>()
  readonly #types: readonly Type[]
  readonly #registers: readonly number[]
  #inflow: Inflow | undefined
  #kept: KeptRows | undefined
  #streamed = false

  constructor(input: ShuffleInput, types: readonly Type[], registers: readonly number[]) {
    this.input = input
    this.#types = types
    this.#registers = registers
  }

  #stream(x: Execution): Inflow {
    if (this.#inflow === undefined) {
      this.#inflow = new Inflow(x.session.service(Exchange), new RowSerializer(this.#types), this.#registers)
      this.#inflow.read(this.input.sources, Promise.resolve(), ({ node }, summary) => {
        this.shares.set(node, summary?.rows ?? 0)
      })
    }
    return this.#inflow
  }

  /** Reads the whole input into memory or a temporary file. Returns END when that is done. */
  keep(x: Execution): Step {
    const inflow = this.#stream(x)
    const registers = this.#registers
    const kept = (this.#kept ??= new KeptRows(this.#types))
    while (!kept.waiting && !kept.overflows(x)) {
      const step = inflow.next(x)
      if (step !== ROW) return step
      kept.push(
        x,
        registers.map((register) => x.r[register]),
      )
    }
    x.blocker = kept
    return WAIT
  }

  /** Returns the rows from the first on. Rows that were not kept can be read only once. */
  reader(x: Execution): Pick<Operator, 'next'> {
    if (this.#kept !== undefined) return new KeptScan(this.#kept, this.#registers)
    if (this.#streamed) throw new DbError('feature_not_supported', 'the fragment’s plan reads a shuffled table twice')
    this.#streamed = true
    return this.#stream(x)
  }

  close(x: Execution): void {
    this.#inflow?.close()
    this.#kept?.close(x)
  }
}

export class Receive extends Operator {
  readonly #rows: ShuffledRows
  readonly #byColumn: ReadonlyMap<number, number>
  readonly #alias: string
  #reader: Pick<Operator, 'next'> | undefined

  constructor(rows: ShuffledRows, byColumn: ReadonlyMap<number, number>, alias: string) {
    super()
    this.#rows = rows
    this.#byColumn = byColumn
    this.#alias = alias
  }
  produces(): readonly number[] {
    return [...this.#byColumn.values()]
  }
  require(): void {}
  open(): void {
    this.#reader = undefined
  }
  next(x: Execution): Step {
    // The plan may open before the input has been kept.
    return (this.#reader ??= this.#rows.reader(x)).next(x)
  }
  close(): void {
    this.#reader = undefined
  }
  describe(): NodeDescription {
    const shares = [...this.#rows.shares].sort(([a], [b]) => a - b).map(([node, rows]) => `node ${node}: ${rows}`)
    return { name: 'Shuffle Scan', alias: this.#alias, details: shares.length === 0 ? [] : [['Rows Received', shares]] }
  }
}
