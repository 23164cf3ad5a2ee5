/** `ctid = value` and `ctid = ANY (array)` as lookups of row keys. */
import { compareBytes } from '../../../base/index.ts'
import { rowCtid, rowKey } from '../../bind/scope.ts'
import { supports } from '../../catalog/table-traits.ts'
import type { Execution } from '../../execute/execution.ts'
import { TidScan } from '../../execute/scan/tid-scan.ts'
import { rowSpan } from '../../execute/tables.ts'
import type { Expr } from '../../query.ts'
import { keyOfTid } from '../../types/catalog-types.ts'
import { compile } from '../expressions/compile.ts'
import { exprText } from '../expressions/expr-text.ts'
import type { IndexRequest } from '../index-planner.ts'
import type { Path } from './access-path.ts'
import type { KeyColumn } from './key-bounds.ts'
import { keyedPath } from './keyed-path.ts'
import { itemCount, itemsOf, operandOf } from './operands.ts'

const tidEqual = 387
const storedKey: Expr = { kind: 'var', up: 0, entry: 0, column: rowKey, type: 17, typmod: -1 }
const ctid: KeyColumn = { column: 0, expr: { kind: 'func', func: rowCtid, args: [storedKey], type: 27, typmod: -1 } }

export function tidPaths(request: IndexRequest): Path[] {
  const { rel, access, conditions } = request
  return conditions.flatMap((c) => {
    const operand = 'operator' in c.expr && c.expr.operator === tidEqual && operandOf(rel, c, ctid, () => [true, true])
    if (!operand || !supports(access.descriptor, 'xmin')) return []
    const scan = (): TidScan => {
      const read = compile(c.scope, operand.value).eval
      const { start, end } = rowSpan(access.descriptor)
      // A client can write any tid, and the storage also holds keys that are not rows.
      const keys = (x: Execution): Uint8Array[] =>
        [...new Set<string>(itemsOf(operand, read(x)))]
          .flatMap((tid) => keyOfTid(access.descriptor.storage, tid) ?? [])
          .filter((key) => compareBytes(start, key) <= 0 && compareBytes(key, end!) < 0)
          .sort(compareBytes)
      return new TidScan(access.descriptor, keys, exprText(c.scope, c.expr))
    }
    return { ...keyedPath(request, [c], 0, scan, itemCount(operand)), keys: undefined }
  })
}
