/** The functions and operators of the ltree extension. */

import { charge, DbError } from '../../../base/index.ts'
import { cachedParser } from '../../regexp/parse-cache.ts'
import type { SqlArray } from '../../types/container/array.ts'
import {
  checkedPath,
  comparePaths,
  type LabelPattern,
  type LabelSearch,
  labelsOf,
  type PathItem,
  parseLabelSearch,
  parsePathPattern,
} from '../../types/extensions/ltree.ts'
import type { Value } from '../../types/type.ts'
import { family } from '../comparisons.ts'
import type { FunctionCode } from '../function.ts'

const patternOf = cachedParser<readonly PathItem[]>(parsePathPattern)
const searchOf = cachedParser(parseLabelSearch)

function matchesLabel({ text, flags }: LabelPattern, label: string): boolean {
  charge(1)
  if (flags === '') return text === label
  if (flags.includes('%')) charge(text.length * label.length)
  const [wanted, found] = flags.includes('@') ? [text.toLowerCase(), label.toLowerCase()] : [text, label]
  const fits = (word: string, part: string): boolean => (flags.includes('*') ? word.startsWith(part) : word === part)
  if (!flags.includes('%')) return fits(found, wanted)
  return wanted.split('_').every((part) => part === '' || found.split('_').some((word) => fits(word, part)))
}

/** Tracks every position that the items so far can reach, so no pattern backtracks. */
function matchesPattern(path: string, pattern: string): boolean {
  charge(path.length + pattern.length)
  const labels = labelsOf(path)
  /** Ascending. */
  let reached = [0]
  for (const item of patternOf(pattern)) {
    const next: number[] = []
    for (const start of reached)
      for (let at = start; at - start <= item.most; at++) {
        if (at - start >= item.least && (next.length === 0 || at > next[next.length - 1])) next.push(at)
        if (at === labels.length || !accepts(item, labels[at])) break
      }
    if (next.length === 0) return false
    reached = next
  }
  return reached[reached.length - 1] === labels.length
}

function accepts({ alternatives, negated }: PathItem, label: string): boolean {
  charge(1)
  for (const one of alternatives) if (matchesLabel(one, label)) return !negated
  return negated || alternatives.length === 0
}

function holds(search: LabelSearch, labels: readonly string[]): boolean {
  if (!('operator' in search)) {
    for (const label of labels) if (matchesLabel(search, label)) return true
    return false
  }
  const { operator, operands } = search
  if (operator === '!') return !holds(operands[0], labels)
  for (const operand of operands) if (holds(operand, labels) === (operator === '|')) return operator === '|'
  return operator === '&'
}

function matchesSearch(path: string, text: string): boolean {
  charge(path.length + text.length)
  return holds(searchOf(text), labelsOf(path))
}

function itemsOf({ items, dimensions }: SqlArray): readonly string[] {
  if (dimensions.length > 1) throw new DbError('array_subscript_error', 'array must be one-dimensional')
  if (items.includes(null)) throw new DbError('null_value_not_allowed', 'array must not contain nulls')
  return items
}

const isAncestor = (a: string, b: string): boolean => a === '' || a === b || (b.startsWith(a) && b[a.length] === '.')
const isDescendant = (a: string, b: string): boolean => isAncestor(b, a)
const matchesAny = (path: string, patterns: SqlArray): boolean =>
  itemsOf(patterns).some((one) => matchesPattern(path, one))
const join = (a: string, b: string): string => checkedPath(a === '' || b === '' ? a + b : `${a}.${b}`)

function labelCount(path: string): number {
  let count = path === '' ? 0 : 1
  for (let at = 0; at < path.length; at++) if (path.charCodeAt(at) === 0x2e) count++
  return count
}

/** Returns the position after so many labels from `from` on, each with its separator. */
function skipLabels(path: string, from: number, count: number): number {
  let at = from
  for (let left = count; left > 0 && at <= path.length; at++)
    if (at === path.length || path.charCodeAt(at) === 0x2e) left--
  return at
}

function slice(path: string, start: number, end: number): string {
  const from = skipLabels(path, 0, start)
  if (start < 0 || from >= path.length || start > end) throw new DbError('invalid_parameter_value', 'invalid positions')
  return start === end ? '' : path.slice(from, skipLabels(path, from, end - start) - 1)
}

function subpath(path: string, offset: number, length: unknown): string {
  const count = labelCount(path)
  let start = offset < 0 ? count + offset : offset
  if (start < 0) start += count
  return slice(path, start, typeof length !== 'number' ? count : length < 0 ? count + length : start + length)
}

function indexOf(path: string, part: string, offset: unknown): number {
  const start = typeof offset !== 'number' ? 0 : Math.max(0, offset < 0 ? labelCount(path) + offset : offset)
  if (part === '') return -1
  for (let label = start, at = skipLabels(path, 0, start); at < path.length; label++, at = skipLabels(path, at, 1)) {
    charge(1 + (part.length >> 2))
    const end = at + part.length
    if ((end === path.length || path.charCodeAt(end) === 0x2e) && path.startsWith(part, at)) return label
  }
  return -1
}

/** The longest path that is a proper ancestor of all. */
function commonAncestor(paths: readonly string[]): string | null {
  if (paths.length === 0 || paths.includes('')) return null
  const [first] = paths
  let common = first.length
  for (const path of paths) {
    let at = 0
    while (at < common && at < path.length && path.charCodeAt(at) === first.charCodeAt(at)) at++
    common = at
  }
  // A proper ancestor ends at a separator that all paths have.
  return first.slice(0, Math.max(first.lastIndexOf('.', common - 1), 0))
}

type Test = (path: string, other: Value) => boolean
const inArray =
  (test: Test): FunctionCode =>
  (paths: SqlArray, other) =>
    itemsOf(paths).some((path) => test(path, other))
const anyMatchesAny = (paths: SqlArray, patterns: SqlArray): boolean =>
  itemsOf(patterns).some((pattern) => itemsOf(paths).some((path) => matchesPattern(path, pattern)))
const firstOf =
  (test: Test): FunctionCode =>
  (paths: SqlArray, other) =>
    itemsOf(paths).find((path) => test(path, other)) ?? null
const swapped =
  (code: FunctionCode): FunctionCode =>
  (a, b) =>
    code(b, a)

export const ltreeCode: Record<string, FunctionCode> = {
  ...family('ltree_', comparePaths),
  ltree_isparent: isAncestor,
  ltree_risparent: isDescendant,
  ltq_regex: matchesPattern,
  ltq_rregex: swapped(matchesPattern),
  lt_q_regex: matchesAny,
  lt_q_rregex: swapped(matchesAny),
  ltxtq_exec: matchesSearch,
  ltxtq_rexec: swapped(matchesSearch),
  _ltree_isparent: inArray(isAncestor),
  _ltree_r_isparent: swapped(inArray(isAncestor)),
  _ltree_risparent: inArray(isDescendant),
  _ltree_r_risparent: swapped(inArray(isDescendant)),
  _ltq_regex: inArray(matchesPattern),
  _ltq_rregex: swapped(inArray(matchesPattern)),
  _lt_q_regex: anyMatchesAny,
  _lt_q_rregex: swapped(anyMatchesAny),
  _ltxtq_exec: inArray(matchesSearch),
  _ltxtq_rexec: swapped(inArray(matchesSearch)),
  _ltree_extract_isparent: firstOf(isAncestor),
  _ltree_extract_risparent: firstOf(isDescendant),
  _ltq_extract_regex: firstOf(matchesPattern),
  _ltxtq_extract_exec: firstOf(matchesSearch),
  ltree_addltree: join,
  ltree_addtext: join,
  ltree_textadd: join,
  ltree_index: indexOf,
  ltree2text: (path: string) => path,
  text2ltree: checkedPath,
  nlevel: labelCount,
  subltree: slice,
  subpath,
  lca: (...args: unknown[]) => commonAncestor(args.slice(0, -1) as string[]),
  _lca: (paths: SqlArray) => commonAncestor(itemsOf(paths)),
}
