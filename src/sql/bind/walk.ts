/**
 * SEARCH and CYCLE of recursive common tables: columns that say how a row was come to.
 *
 * Not here: what is in them (execute/scan/walk.ts).
 */
import type { CommonTableExpr } from '@pgsql/types'
import { DbError, type ErrorCode } from '../../base/index.ts'
import type { EntryColumn, Expr, Query, Walk } from '../query.ts'
import { recordArrayOid, recordOid } from '../types/oids.ts'
import { unify } from './coerce.ts'
import { errorAt, typeOf } from './context.ts'
import { bindExpr } from './expression.ts'
import type { QueryScope } from './scope.ts'
import { formatType } from './type-name.ts'

/** What the clauses add to a table, before the columns of its query are known. */
export interface Added {
  readonly columns: readonly EntryColumn[]
  readonly value?: Expr
  readonly otherwise?: Expr
}

const column = (name: string, type: number): EntryColumn => ({ name, type, typmod: -1 })

/** Undefined without either clause. */
export function addedColumns(scope: QueryScope, node: CommonTableExpr): Added | undefined {
  const { search_clause: search, cycle_clause: cycle } = node
  if (search === undefined && cycle === undefined) return undefined
  const columns: EntryColumn[] = []
  if (search !== undefined)
    columns.push(column(search.search_seq_column!, search.search_breadth_first ? recordOid : recordArrayOid))
  if (cycle === undefined) return { columns }
  const given = [cycle.cycle_mark_value!, cycle.cycle_mark_default!].map((e) => bindExpr(scope, e))
  const { exprs, type } = unify(scope.context, given, 'CYCLE', cycle.location)
  if (!typeOf(scope.context, type).hashable)
    throw new DbError(
      'undefined_function',
      `could not identify an equality operator for type ${formatType(scope.context, type, -1)}`,
    )
  columns.push(column(cycle.cycle_mark_column!, type), column(cycle.cycle_path_column!, recordArrayOid))
  return { columns, value: exprs[0], otherwise: exprs[1] }
}

/** Both terms must be plain SELECTs: a row of the second one comes from one row of the table. */
export function checkTerms(scope: QueryScope, node: CommonTableExpr, second: Query): void {
  const { larg, rarg } = (node.ctequery as any).SelectStmt
  const refuse = (what: string) => new DbError('feature_not_supported', `with a SEARCH or CYCLE clause, ${what}`)
  if (larg.op !== 'SETOP_NONE') throw refuse('the left side of the UNION must be a SELECT')
  if (rarg.op !== 'SETOP_NONE') throw refuse('the right side of the UNION must be a SELECT')
  if (!second.entries.some((e) => e.kind === 'cte' && e.self))
    throw errorAt(
      scope.context,
      node.location,
      refuse(
        `the recursive reference to WITH query "${node.ctename}" must be at the top level of its right-hand SELECT`,
      ),
    )
}

/** The clauses, over the columns of the table's query. */
export function bindWalk(
  scope: QueryScope,
  node: CommonTableExpr,
  added: Added,
  columns: readonly EntryColumn[],
): Walk {
  const { search_clause: search, cycle_clause: cycle } = node
  const fail = (at: number | undefined, code: ErrorCode, message: string) =>
    errorAt(scope.context, at, new DbError(code, message))
  const positions = (list: readonly any[], what: string, at: number | undefined): number[] => {
    const names = list.map((n) => n.String.sval as string)
    return names.map((name, i) => {
      const found = columns.findIndex((c) => c.name === name)
      if (found < 0) throw fail(at, 'syntax_error', `${what} column "${name}" not in WITH query column list`)
      if (names.indexOf(name) < i)
        throw fail(at, 'duplicate_column', `${what} column "${name}" specified more than once`)
      return found
    })
  }
  const requireNew = (name: string, what: string, at: number | undefined) => {
    if (columns.some((c) => c.name === name))
      throw fail(at, 'syntax_error', `${what} column name "${name}" already used in WITH query column list`)
  }
  const same = (a: string, b: string) => fail(cycle?.location, 'syntax_error', `${a} and ${b} are the same`)
  const out: { -readonly [K in keyof Walk]: Walk[K] } = {}
  if (search !== undefined) {
    const sequence = search.search_seq_column!
    const by = positions(search.search_col_list!, 'search', search.location)
    requireNew(sequence, 'search sequence', search.location)
    out.search = { breadthFirst: search.search_breadth_first === true, by, sequence }
  }
  if (cycle !== undefined) {
    const [mark, path] = [cycle.cycle_mark_column!, cycle.cycle_path_column!]
    const by = positions(cycle.cycle_col_list!, 'cycle', cycle.location)
    requireNew(mark, 'cycle mark', cycle.location)
    requireNew(path, 'cycle path', cycle.location)
    if (mark === path) throw same('cycle mark column name', 'cycle path column name')
    if (out.search?.sequence === mark) throw same('search sequence column name', 'cycle mark column name')
    if (out.search?.sequence === path) throw same('search sequence column name', 'cycle path column name')
    out.cycle = { by, mark, path, value: added.value!, otherwise: added.otherwise! }
  }
  return out
}
