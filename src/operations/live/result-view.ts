/** The ways to keep a live query's result, and the one that serves every query: running it again. */
import { DbError } from '../../base/index.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { Plan } from '../../sql/plan/plan.ts'
import type { Value } from '../../sql/types/type.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'
import type { RowChange } from '../cdc/row-changes.ts'
import type { BoundQuery } from './bound-query.ts'
import { readOrShare } from './shared-run.ts'

export const maxRows = 100_000
export const maxBytes = 64 * 1024 * 1024
const overheadBytes = 100
const none: readonly never[] = []

export class ResultRow {
  /** Identifies the row among its query's rows. It may hold a key that the role cannot read, so it stays on the node. */
  readonly id: string
  /** The columns as a JSON array of texts. */
  readonly text: string
  /** The values of ORDER BY. */
  readonly sort: readonly Value[]
  /** In a join: for each table, the key by which a change of that table finds this row. */
  readonly links: readonly (string | undefined)[]
  readonly bytes: number
  /** The row's index in the last result that the client received, and the number by which the client knows it. */
  index = -1
  serial = 0
  /** The number of the last result that had it. */
  result = 0
  /** Set by `OrderedRows`, which never takes the object again. */
  isRemoved = false

  constructor(id: string, text: string, sort: readonly Value[] = none, links: ResultRow['links'] = none) {
    this.id = id
    this.text = text
    this.sort = sort
    this.links = links
    this.bytes = overheadBytes + id.length + text.length + rowBytes(sort)
  }
}

export interface ResultView {
  /** The plan that `load` runs. */
  plan(): Plan
  /** Computes the result at the snapshot of the session's statement. */
  load(plan: Plan): Writing
  /** Advances the result by all the changes since its last state. Returns false if it must be loaded instead. */
  apply?(changes: readonly RowChange[]): Writing<boolean>
  /** Whether `apply` reads tables, at the snapshot that its changes lead to. */
  readonly probes?: boolean
  /** Without `apply`, a row is only its text. */
  readonly rows: readonly ResultRow[] | readonly string[]
  /** The memory that it keeps. */
  readonly bytes: number
}

export function requireWithinLimits(rows: number, bytes: number): void {
  if (rows <= maxRows && bytes <= maxBytes) return
  const limit = rows > maxRows ? `${maxRows} rows` : `${maxBytes >> 20} MiB`
  throw new DbError('program_limit_exceeded', `the result of a live query exceeds ${limit}`, {
    hint: 'Add a condition or a LIMIT, or follow the table with changes().',
  })
}

export class RerunView implements ResultView {
  readonly plan: () => Plan
  /** Teammates may share the array. */
  rows: readonly string[] = []
  bytes = 0
  readonly #bound: BoundQuery

  /** @param former the view that it replaces */
  constructor(bound: BoundQuery, former?: ResultView) {
    if (former instanceof RerunView) this.rows = former.rows
    this.#bound = bound
    this.plan = bound.planner('rerun', bound.query)
  }

  *load(plan: Plan): Writing {
    let count = 0
    this.bytes = 0
    const rows = yield* readOrShare(this.#bound, plan, (text) => {
      this.bytes += overheadBytes + text.length
      requireWithinLimits(++count, this.bytes)
    })
    // An unchanged result leaves nothing for the old generation's collector.
    if (rows.length !== this.rows.length || rows.some((text, i) => text !== this.rows[i])) this.rows = rows
  }
}
