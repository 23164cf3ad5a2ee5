/**
 * SEARCH and CYCLE: a recursive query whose rows carry how they were come to.
 *
 *   depth first     {(1,2),(2,3)}   the rows on the way, itself the last: in this order a row comes before all that follow from it
 *   breadth first   (1,2,3)         how many steps, then the row
 *   cycle           t  {(1,2),…}    whether the row was on its way before; what follows from such a row is left out
 */

import { SqlArray } from '../../types/container/array.ts'
import { SqlRecord } from '../../types/container/record.ts'
import { int8Oid, recordOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution } from '../execution.ts'
import { RecursiveUnion, type Term, type WorkTable } from '../operators/recursive-union.ts'

export interface WalkOptions {
  /** Columns of the query; the others follow. */
  readonly types: readonly Type[]
  readonly search: { readonly breadthFirst: boolean; readonly by: readonly number[] } | undefined
  readonly cycle:
    | { readonly by: readonly number[]; readonly value: Eval; readonly otherwise: Eval; readonly type: Type }
    | undefined
}

export class WalkingUnion extends RecursiveUnion {
  readonly #options: WalkOptions

  constructor(first: Term, second: Term, outputs: readonly number[], all: boolean, table: WorkTable, o: WalkOptions) {
    // Its columns are computed row by row.
    super(first, second, outputs, all, table, () => true)
    this.#options = o
  }

  /** The second term's rows bring the columns of the row that they follow from. */
  protected override take(x: Execution, outputs: readonly number[]): Value[] | undefined {
    const { types, search, cycle } = this.#options
    const row = outputs.slice(0, types.length).map((r) => x.r[r])
    const before = outputs.length > types.length ? outputs.slice(types.length).map((r) => x.r[r]) : undefined
    if (search !== undefined) {
      const came = before?.shift()
      row.push(search.breadthFirst ? this.#steps(row, search.by, came) : this.#way(row, search.by, came))
    }
    if (cycle === undefined) return row
    const value = cycle.value(x)
    const marked = before?.shift()
    if (before !== undefined && (marked === null || value === null || cycle.type.compare(marked, value) === 0))
      return undefined
    const came: SqlArray | undefined = before?.shift()
    const way = this.#way(row, cycle.by, came)
    const own = way.items[way.items.length - 1]
    const again = came?.items.some((r) => builtinType(recordOid).compare(r, own) === 0) === true
    row.push(again ? value : cycle.otherwise(x), way)
    return row
  }

  #record(row: readonly Value[], by: readonly number[]): SqlRecord {
    return new SqlRecord(
      by.map((i) => this.#options.types[i]),
      by.map((i) => row[i]),
    )
  }

  #way(row: readonly Value[], by: readonly number[], came: SqlArray | undefined): SqlArray {
    const items = [...(came?.items ?? []), this.#record(row, by)]
    return new SqlArray(recordOid, [items.length], [1], items)
  }

  #steps(row: readonly Value[], by: readonly number[], came: SqlRecord | undefined): SqlRecord {
    const { types, values } = this.#record(row, by)
    return new SqlRecord([builtinType(int8Oid), ...types], [came === undefined ? 0 : came.values[0] + 1, ...values])
  }
}
