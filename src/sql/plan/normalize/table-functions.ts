/** Inlining of set-returning SQL functions in FROM, under PostgreSQL's conditions, so that filters and orders reach their tables. */
import { knobs, probe } from '../../../base/index.ts'
import { outputsOf } from '../../bind/collation.ts'
import { raise, repeated } from '../../bind/scope.ts'
import { mapTree } from '../../catalog/tree.ts'
import type { Entry, Expr, Query, SetReturning } from '../../query.ts'
import { ownCollationOf } from '../expressions/collation.ts'
import { sameCatalog } from '../expressions/compile.ts'
import { noteRoutine } from '../expressions/routine.ts'
import { acts } from '../expressions/volatility.ts'
import { containsSublink } from '../joins/rel.ts'
import { requireExecute } from '../query-privileges.ts'
import { PlanScope } from '../scope.ts'
import { columnsRead } from '../unread-columns.ts'
import { collatesAlike } from './operands.ts'

/** Returns the call, if the entry is nothing but one call of a set-returning function. */
export function tableCall(entry: Entry): SetReturning | undefined {
  if (entry.kind !== 'function' || entry.ordinality || entry.functions.length !== 1) return undefined
  const [{ call }] = entry.functions
  return call.kind === 'srf' ? call : undefined
}

/** A polymorphic function has a body for each list of argument types. */
export function signatureOf({ func, args }: SetReturning): string {
  return `${func} ${args.map(({ type }) => type)}`
}

export function inlinableBody({ builder }: PlanScope, entry: Entry): Query | undefined {
  const call = tableCall(entry)
  return call && builder.functionBodies.get(signatureOf(call))
}

/** `FROM f(x)` becomes `FROM LATERAL (the body of f)`. */
export function inlineTableFunctions(scope: PlanScope, query: Query): Query | undefined {
  if (scope.builder.functionBodies.size === 0) return undefined
  for (const [index, entry] of query.entries.entries()) {
    const inlined = inlinedEntry(scope, index, entry)
    if (inlined !== undefined) return { ...query, entries: query.entries.with(index, inlined) }
  }
  return undefined
}

function inlinedEntry(scope: PlanScope, index: number, entry: Entry): Entry | undefined {
  const { builder } = scope
  const body = inlinableBody(scope, entry)
  if (body === undefined || !knobs.inlinedFunctions) return undefined
  const { args, func } = tableCall(entry)!
  if (args.some((arg) => containsSublink(arg) || acts(scope, arg)) || ownCollationOf(scope, args)) return undefined
  // A locking clause does not reach into a function. The whole row of a scalar function is no record.
  if (scope.query.marks.length > 0 || (entry.columns.length === 1 && columnsRead(scope.query)[index].has(0)))
    return undefined
  const query = mapTree(body, (node, depth) => {
    const e = node as Expr
    return e.kind === 'param' ? raise(repeated(args[e.number - 1]), depth) : e
  })
  const inner = new PlanScope(builder, query, scope)
  const outputs = outputsOf(query)
  const fits = entry.columns.every(({ type, typmod }, i) => {
    const column: Expr = { kind: 'var', up: 0, entry: index, column: i + 1, type, typmod }
    return outputs[i]?.expr.type === type && collatesAlike(inner, outputs[i].expr, scope, column)
  })
  if (!fits || outputs.length !== entry.columns.length) return undefined
  const f = builder.context.names.catalog.function(func)!
  requireExecute(builder.context.names.rights, f)
  noteRoutine(scope, f)
  sameCatalog(scope)
  probe('inlinedFunctions')
  const { alias, explicitAlias, columns } = entry
  return { kind: 'subquery', query, lateral: true, reader: 0, alias, explicitAlias, columns }
}
