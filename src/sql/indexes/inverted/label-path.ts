/**
 * GiST indexes on ltree and ltree[]. A path has a token for each label with its position, and one for its checksum.
 * The searches are lossy, and their rows are rechecked.
 *
 *   top.science     top.0  science.1  =1b0c7e5a
 */
import { crc32 } from 'node:zlib'
import { knobs } from '../../../base/index.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import type { Path } from '../../plan/paths/access-path.ts'
import { type OperatorRules, operandOf } from '../../plan/paths/operands.ts'
import type { SqlArray } from '../../types/container/array.ts'
import {
  type LabelPattern,
  type LabelSearch,
  labelsOf,
  parseLabelSearch,
  parsePathPattern,
} from '../../types/extensions/ltree.ts'
import type { Value } from '../../types/type.ts'
import { orWholeScan, tokenPath } from './token-path.ts'
import { allOf, anyOf, everyRow, isEveryRow, lossy, type TokenSearch, withToken } from './token-query.ts'

const pathToken = (path: string): string => `=${crc32(path).toString(16)}`
const labelToken = (label: string, position: number): string => `${label}.${position}`

export function labelTokens(value: string | SqlArray): string[] {
  const paths: string[] = typeof value === 'string' ? [value] : value.items.filter((item) => item !== null)
  return paths.flatMap((path) => [pathToken(path), ...labelsOf(path).map(labelToken)])
}

const equal = (path: string): TokenSearch => withToken(pathToken(path), 0)

/** The first and the last labels, which tend to be rarest. */
function descendants(path: string): TokenSearch {
  const all = labelsOf(path).map((label, i) => withToken(labelToken(label, i), 0))
  return allOf([...all.slice(0, 1), ...all.slice(1).reverse()], 0)
}

function ancestors(path: string): TokenSearch {
  const labels = labelsOf(path)
  if (labels.length >= knobs.maxTokenAlternatives) return everyRow(0)
  return anyOf(['', ...labels.map((_, i) => labels.slice(0, i + 1).join('.'))].map(equal), 0)
}

/** @param position undefined if the label may stand anywhere */
function withLabel({ text, flags }: LabelPattern, position?: number): TokenSearch {
  if (flags !== '') return flags === '*' ? withToken(text, 0, 'prefix') : everyRow(0)
  return position === undefined ? withToken(`${text}.`, 0, 'prefix') : withToken(labelToken(text, position), 0)
}

function matching(pattern: string): TokenSearch {
  const required: TokenSearch[] = []
  let position: number | undefined = 0
  for (const { alternatives, negated, least, most } of parsePathPattern(pattern)) {
    if (alternatives.length > 0 && !negated && least > 0)
      required.push(
        anyOf(
          alternatives.map((label) => withLabel(label, position)),
          0,
        ),
      )
    position = position === undefined || least !== most ? undefined : position + least
  }
  return allOf(required, 0)
}

/** A NULL pattern is an error, which the recheck raises. */
function matchingAny({ items }: SqlArray): TokenSearch {
  return anyOf(
    items.map((item) => (item === null ? everyRow(0) : matching(item))),
    0,
  )
}

function satisfying(search: LabelSearch): TokenSearch {
  if (!('operator' in search)) return withLabel(search)
  if (search.operator === '!') return everyRow(0)
  return (search.operator === '&' ? allOf : anyOf)(search.operands.map(satisfying), 0)
}

const searched = (text: string): TokenSearch => satisfying(parseLabelSearch(text))

const rules: OperatorRules<(value: Value) => TokenSearch> = {
  ltree_eq: [equal, equal],
  ltree_isparent: [ancestors, descendants],
  ltree_risparent: [descendants, ancestors],
  ltq_regex: [matching],
  ltq_rregex: [undefined, matching],
  lt_q_regex: [matchingAny],
  lt_q_rregex: [undefined, matchingAny],
  ltxtq_exec: [searched],
  ltxtq_rexec: [undefined, searched],
  _ltree_isparent: [ancestors],
  _ltree_r_isparent: [undefined, ancestors],
  _ltree_risparent: [descendants],
  _ltree_r_risparent: [undefined, descendants],
  _ltq_regex: [matching],
  _ltq_rregex: [undefined, matching],
  _lt_q_regex: [matchingAny],
  _lt_q_rregex: [undefined, matchingAny],
  _ltxtq_exec: [searched],
  _ltxtq_rexec: [undefined, searched],
}

export function labelPaths(index: IndexAccess, request: IndexRequest): (Path | undefined)[] {
  return request.conditions.map((condition) => {
    const operand = operandOf(request.rel, condition, index.info.columns[0], rules)
    if (operand === undefined) return undefined
    const path = tokenPath(index, request, 0, operand, 2, (value) => lossy(operand.rule(value)))
    return orWholeScan(path, request, operand, (value) => !isEveryRow(operand.rule(value)))
  })
}
