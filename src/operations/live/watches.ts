/** Evaluates a live query's guards, under its identity, to the keys by which the router selects its changes. */
import { DbError } from '../../base/index.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { compile } from '../../sql/plan/expressions/compile.ts'
import { type BoundQuery, evaluateAll } from './bound-query.ts'
import { keyPart, type Watch } from './change-router.ts'
import type { Guard } from './dependencies.ts'

export function* watchesOf(bound: BoundQuery): Writing<readonly Watch[] | 'all'> {
  const { reads, readsAnyTable } = bound.dependencies
  if (readsAnyTable) return 'all'
  const watches: Watch[] = []
  for (const { table, guards } of reads)
    for (const guard of guards) watches.push({ table, ...(yield* keyOf(bound, guard)) })
  return watches
}

function* keyOf(bound: BoundQuery, guard: Guard): Writing<Omit<Watch, 'table'>> {
  try {
    const scope = bound.scope()
    const compiled = guard.map(({ value }) => compile(scope, value))
    const values = yield* evaluateAll(bound.execution(scope), compiled)
    const key = guard.map(({ value }, i) => keyPart(bound.typeOf(value.type), values[i])).join('')
    return { columns: guard.map(({ column }) => column), key }
  } catch (error) {
    if (!(error instanceof DbError) || error.retryable || error.code === 'query_canceled') throw error
    // The query itself may never evaluate the expression, so it follows every change instead.
    bound.session.procedures.abandon()
    return { columns: [], key: '' }
  }
}
