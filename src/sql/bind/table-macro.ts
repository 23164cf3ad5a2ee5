/** Table macros: calls in FROM that expand to a lateral subquery while the statement is bound. */
import type { FuncCall, Node, RangeFunction } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type { QueryScope } from './scope.ts'

export interface Expansion {
  readonly select: Node
  readonly columns: readonly string[]
}

type TableMacro = (scope: QueryScope, call: FuncCall) => Expansion

const macros = new Map<string, TableMacro>()

export function registerTableMacro(name: string, macro: TableMacro): void {
  macros.set(name, macro)
}

/** Returns undefined for an ordinary function. A user's function of the same name hides a macro, except in pg_catalog. */
export function expandTableMacro(scope: QueryScope, node: RangeFunction): (Expansion & { name: string }) | undefined {
  const [first] = node.functions as { List: { items: { FuncCall?: FuncCall }[] } }[]
  const call = first.List.items[0].FuncCall
  const [name, schema] = (call?.funcname ?? [])
    .map((part) => (part as { String: { sval: string } }).String.sval)
    .reverse()
  const macro = macros.get(name)
  if (macro === undefined) return undefined
  if (schema === undefined ? scope.context.names.catalog.functionsNamed(name).length > 0 : schema !== 'pg_catalog')
    return undefined
  if (node.ordinality || node.is_rowsfrom || node.coldeflist)
    throw new DbError(
      'feature_not_supported',
      `${name}() takes no WITH ORDINALITY, ROWS FROM or column definition list`,
    )
  return { ...macro(scope, call!), name }
}
