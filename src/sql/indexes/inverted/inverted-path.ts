/**
 * Searches in inverted indexes (GIN): @>, ?, ?| and ?& of jsonb and hstore, @? and @@ of jsonb, @>, && and = of arrays, and @@ of
 * texts. Whole words and array elements are found exactly. Other searches are lossy, and their rows are rechecked.
 *
 * Not here: searches by trigrams (trigram-path.ts) and by labels (label-path.ts).
 */

import type { IndexColumn } from '../../catalog/descriptors.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { operatorByOid } from '../../functions/registry.ts'
import { typeOf } from '../../plan/expressions/compile.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import type { Condition } from '../../plan/joins/rel.ts'
import type { Path } from '../../plan/paths/access-path.ts'
import { operandOf } from '../../plan/paths/operands.ts'
import type { PlanScope } from '../../plan/scope.ts'
import type { TsQuery } from '../../types/string/tsquery.ts'
import type { Type, Value } from '../../types/type.ts'
import { jsonPathSearch } from './jsonpath-search.ts'
import { labelPaths } from './label-path.ts'
import { orWholeScan, tokenPath } from './token-path.ts'
import { allOf, anyOf, isEveryRow, lossy, noRows, type TokenSearch, textSearch, withToken } from './token-query.ts'
import { hasTrigrams, isScalarInGin, jsonbPathOps, keyToken, rarest, tokensOf } from './tokens.ts'
import { trigramPaths } from './trigram-path.ts'

/** The value's parts, all or one of them; its items as keys; a tsquery; or a jsonpath that must return an item, or true. */
type Search = 'all' | 'any' | 'equal' | 'all keys' | 'any key' | 'text' | 'path exists' | 'path holds'

/** By operator: the search if the column is its first argument, and if it is its second. */
const searches: Readonly<Record<number, readonly (Search | undefined)[]>> = {
  3246: ['all'],
  3250: [undefined, 'all'],
  3247: ['all keys'],
  3248: ['any key'],
  3249: ['all keys'],
  4012: ['path exists'],
  4013: ['path holds'],
  15863: ['all'],
  15862: [undefined, 'all'],
  15845: ['all keys'],
  15847: ['any key'],
  15849: ['all keys'],
  1070: ['equal', 'equal'],
  2751: ['all'],
  2752: [undefined, 'all'],
  2750: ['any', 'any'],
  3636: ['text'],
  3637: [undefined, 'text'],
  3660: ['text'],
  3661: [undefined, 'text'],
}

export function invertedPaths(index: IndexAccess, request: IndexRequest): Path[] {
  if (index.info.columns[0].byLabels) return labelPaths(index, request).filter((path) => path !== undefined)
  return index.info.columns
    .flatMap((key, column) =>
      hasTrigrams(key)
        ? trigramPaths(index, request, column)
        : request.conditions.map((c) => searchPath(index, request, column, c)),
    )
    .filter((path) => path !== undefined)
}

/** btree_gin serves `column = value` where both have one type. */
function equality(scope: PlanScope, operator: number): readonly Search[] {
  const row = operatorByOid(operator)
  return row?.name === '=' && row.left === row.right && isScalarInGin(typeOf(scope, row.left)) ? ['equal', 'equal'] : []
}

function searchPath(index: IndexAccess, request: IndexRequest, column: number, c: Condition): Path | undefined {
  const { scope } = c
  const key = index.info.columns[column]
  const operand = operandOf(request.rel, c, key, (_, operator = 0) => searches[operator] ?? equality(scope, operator))
  if (operand === undefined) return undefined
  const { rule, value, isList } = operand
  if (key.opclass === jsonbPathOps && (rule === 'all keys' || rule === 'any key')) return undefined
  const type = typeOf(scope, isList ? typeOf(scope, value.type).element : value.type)
  if (rule === 'equal' && type.oid !== operand.key.type) return undefined
  const searchFor = searchOf(rule, type, key, column, scope)
  const path = tokenPath(index, request, column, operand, 1, searchFor)
  return rule.startsWith('path') ? orWholeScan(path, request, operand, (one) => !isEveryRow(searchFor(one))) : path
}

function searchOf(
  search: Search,
  type: Type,
  { opclass }: IndexColumn,
  column: number,
  scope: PlanScope,
): (value: Value) => TokenSearch {
  if (search === 'text') return ({ root }: TsQuery) => (root === undefined ? noRows : textSearch(root, column))
  if (search === 'path exists' || search === 'path holds')
    return ({ path }) => jsonPathSearch(path, search === 'path holds', opclass === jsonbPathOps, column)
  const all = search !== 'any' && search !== 'any key'
  const combine = (tokens: Iterable<string>, isWhole: boolean): TokenSearch => {
    const distinct = [...new Set(tokens)]
    const parts = (all && !isWhole ? rarest(distinct) : distinct).map((token) => withToken(token, column))
    return (all ? allOf : anyOf)(parts, column)
  }
  if (search === 'all keys' || search === 'any key') {
    const keysOf = (value: Value): (string | null)[] => (typeof value === 'string' ? [value] : value.items)
    return (value) =>
      lossy(
        combine(
          keysOf(value).flatMap((key) => (key === null ? [] : keyToken(key))),
          false,
        ),
      )
  }
  const element = type.category !== 'A' ? undefined : typeOf(scope, type.element)
  const tokens = tokensOf(type, opclass, element)
  if (element === undefined || search === 'equal' || !exactElements.has(element.category))
    return (value) => lossy(combine(tokens(value), false))
  return (array) => (array.items.includes(null) ? lossy(combine(tokens(array), true)) : combine(tokens(array), true))
}

/** Categories of types whose values are equal if their tokens are: booleans, dates, enums, numbers and strings. */
const exactElements = new Set('BDENS')
