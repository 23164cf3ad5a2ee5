/** In a cluster, a batch must know its keys before it requests their locks. So an INSERT computes its volatile columns in its input. */
import { knobs } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { withParts } from '../../catalog/partitions.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import { readingExpressions } from '../../execute/lookahead.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { speculationOf } from '../../execute/speculation.ts'
import { type Compiled, movedBelow } from '../expressions/compile.ts'
import { acts } from '../expressions/volatility.ts'
import type { PlanScope } from '../scope.ts'

/** The input of an INSERT, and its expressions by attribute number − 1. */
export interface InsertedRows {
  readonly input: Operator
  readonly row: readonly (Compiled | undefined)[]
}

/** Lets a sequence reserve its values for a whole batch with one commit. */
function forWindow(compiled: Compiled): Compiled {
  const draw: Eval = (x) => {
    const speculation = speculationOf(x.session)
    speculation.rowsAhead = knobs.prefetchWindowRows
    try {
      return compiled.eval(x)
    } finally {
      speculation.rowsAhead = 0
    }
  }
  return readingExpressions.has(compiled.eval) ? compiled : { ...compiled, eval: draw }
}

/** Returns the rows unchanged if another part of the statement could see how far the values have run ahead. */
export function drawnAhead(scope: PlanScope, table: RelationDescriptor, rows: InsertedRows): InsertedRows {
  const { builder, query } = scope
  if (!builder.clustered || builder.callsCurrval) return rows
  const { returning = [], conflict } = query.modify!
  const later = [...returning.map(({ expr }) => expr), ...(conflict?.values ?? []), conflict?.where ?? []].flat()
  const { catalog } = builder.context.names
  const triggers = withParts(catalog, table.oid).flatMap(({ oid }) => catalog.triggersOf(oid))
  if (later.some((e) => acts(scope, e)) || triggers.some(({ timing }) => timing === 'before')) return rows
  const below: Computation[] = []
  const row = rows.row.map((one, i) =>
    one !== undefined && one.term === undefined ? movedBelow(scope, forWindow(one), table.columns[i].type, below) : one,
  )
  return below.length === 0 ? rows : { input: new Project(rows.input, below), row }
}
