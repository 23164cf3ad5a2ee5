/**
 * The hash index method. An entry holds a 32-bit hash of the value's key encoding, so values of any length fit. Rows are
 * rechecked, because hashes collide.
 *
 *   storage id │ hash │ row key suffix  →  row key suffix
 */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Eval } from '../../execute/execution.ts'
import { TermWriter } from '../../execute/modify/index-writer.ts'
import { type IndexRange, IndexScan } from '../../execute/scan/index-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { hashBytes } from '../../functions/hash.ts'
import type { IndexMethod } from '../../methods/index-method.ts'
import { remoteCost } from '../../plan/cluster-planning.ts'
import { listLength, selectivity } from '../../plan/cost/estimate.ts'
import { typeOf } from '../../plan/expressions/compile.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { isRepeated, lookupCost, type Path, scanOptions, withReadsAbove } from '../../plan/paths/access-path.ts'
import { keyedRowCost, rangeKeyScan } from '../../plan/paths/intersection-path.ts'
import { type Bound, boundsOf, boundText, compileBound, equal } from '../../plan/paths/key-bounds.ts'
import type { PlanScope } from '../../plan/scope.ts'
import { arrayOf } from '../../types/container/array.ts'
import { int4Oid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'

function hasherOf({ info }: IndexAccess, scope: PlanScope): (value: Value) => number | null {
  const type = typeOf(scope, info.columns[0].type, info.columns[0].collation)
  const key = new ByteWriter(64)
  return (value) => {
    if (value === null) return null
    key.reset()
    type.encodeKey(value, key)
    return hashBytes(key.bytes) | 0
  }
}

function rangeOf(index: IndexAccess, bound: Bound): IndexRange {
  const hash = hasherOf(index, bound.condition.scope)
  const { eval: read, uses } = compileBound(bound)
  const hashed: Eval = (x) => {
    const value = read(x)
    return bound.list && value !== null ? arrayOf(int4Oid, value.items.map(hash)) : hash(value)
  }
  const list = bound.list ? 0 : -1
  return { equals: [hashed], list, lower: undefined, upper: undefined, notNull: false, text: boundText(bound), uses }
}

function hashPath(index: IndexAccess, request: IndexRequest, bound: Bound): Path {
  const { rel, access, conditions, total, rows } = request
  const { builder } = rel.scope
  const lookups = bound.list ? listLength(bound.condition.scope, bound.value) : 1
  const count = Math.max(1, total * selectivity(bound.condition))
  const reads = { rounds: 2, keys: count, spans: lookups, rows: count }
  const startup = builder.penalty('indexscan')
  const scan = { index, unique: false, reverse: false }
  return {
    rows: Math.min(rows, count),
    startup,
    cost:
      startup +
      lookups * lookupCost +
      count * keyedRowCost * (0.75 + 0.25 * conditions.length) +
      remoteCost(builder, reads, isRepeated(rel, conditions)),
    ordered: false,
    keys: {
      served: [bound.condition],
      count,
      build: () => rangeKeyScan(request, index, [rangeOf(index, bound)]),
    },
    build: () =>
      withReadsAbove(
        conditions,
        (own) => new IndexScan({ ...scanOptions(rel, access, own), ...scan, range: rangeOf(index, bound) }),
      ),
  }
}

export const hashMethod: IndexMethod = {
  name: 'hash',
  keyTypes: [int4Oid],
  owns: ({ method, version }) => method === 'hash' && version === 2,
  paths: (index, request) =>
    request.conditions
      .flatMap((condition) => boundsOf(request.rel, condition, index.info.columns[0]))
      .filter(({ strategy }) => strategy === equal)
      .map((bound) => hashPath(index, request, bound)),
  writer(index, scope) {
    const hash = hasherOf(index.access, scope)
    return new TermWriter(index, (value) => [hash(value)])
  },
}
