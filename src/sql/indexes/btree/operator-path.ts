/**
 * Operators whose matches lie in a few ranges of an ordered index, which are computed from the other operand. Rows are rechecked.
 *
 *   address <<= '10.1.0.0/16'         one range
 *   network >>= '10.1.2.3'            one range for each mask length
 *   path <@ 'a.b', path ~ 'a.b.*'     one range
 *   name LIKE ANY ('{ab%,cd%}')       one range for each pattern
 */
import { compareBytes, knobs } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { prefixEnd, type Span } from '../../../storage/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { type IndexRange, IndexScan } from '../../execute/scan/index-scan.ts'
import { keyPrefix } from '../../execute/scan/skip-scan.ts'
import { type IndexAccess, type KeyCodec, present } from '../../execute/tables.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { conjunctionText, exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { decide } from '../../plan/parameter-values.ts'
import { type Path, scanOptions, withReadsAbove } from '../../plan/paths/access-path.ts'
import { rangeKeyScan } from '../../plan/paths/intersection-path.ts'
import { type Bound, compileBound } from '../../plan/paths/key-bounds.ts'
import { keyedPath } from '../../plan/paths/keyed-path.ts'
import { likeRange, prefixRange, regexRange, type TextRange } from '../../plan/paths/like-prefix.ts'
import { itemCount, itemsOf, type Operand, type OperatorRules, operandOf, rulesOf } from '../../plan/paths/operands.ts'
import { leadingEqualities } from '../../plan/paths/range-window.ts'
import type { SqlArray } from '../../types/container/array.ts'
import { labelsOf, parsePathPattern } from '../../types/extensions/ltree.ts'
import { formatAddress, maskedBytes, parseAddress } from '../../types/network.ts'
import type { Value } from '../../types/type.ts'

/** Both ends are included. An undefined end is open. */
type ValueRange = readonly [low: Value, high: Value]

interface Rule {
  /** Returns undefined if the value does not narrow the search. */
  readonly rangesOf: (value: Value) => readonly ValueRange[] | undefined
  /** Set if some values do not. */
  readonly isPattern?: true
  /** A single text pattern is a pair of ordinary bounds (key-bounds.ts). */
  readonly isText?: true
}

/** The addresses within the first `bits` of an address. With `isOne`, only those with that mask length. */
function network(bytes: readonly number[], bits: number, isOne: boolean): ValueRange {
  const low = { bytes: maskedBytes(bytes, bits), bits }
  const high = { bytes: maskedBytes(bytes, bits, true), bits: isOne ? bits : 8 * bytes.length }
  return [formatAddress(low, false), formatAddress(high, false)]
}

function networks(hasInner: boolean, hasOuter: boolean): Rule {
  return {
    rangesOf(text: string) {
      const { bytes, bits } = parseAddress(text)!
      const outer = Array.from({ length: hasOuter ? bits + 1 : 0 }, (_, length) => network(bytes, length, true))
      return hasInner ? [...outer, network(bytes, bits, false)] : outer
    },
  }
}

/** The separator sorts as 01, and no label has a 02. */
const subtree = (path: string): ValueRange => [path, path === '' ? undefined : `${path}\x02`]

/** Limit: deeper ancestors are searched as one range, since their keys would take quadratic space. */
const maxAncestors = 256

function ancestorRanges(path: string): ValueRange[] {
  const labels = labelsOf(path)
  const prefixes = ['', ...labels.slice(0, maxAncestors).map((_, i) => labels.slice(0, i + 1).join('.'))]
  return prefixes.map((prefix, i) => [prefix, i === maxAncestors ? path : prefix])
}

/** The paths that begin with the pattern's leading labels. */
function patternRanges(pattern: string): ValueRange[] | undefined {
  let paths = ['']
  for (const { alternatives, negated, least, most } of parsePathPattern(pattern)) {
    const isPlain =
      alternatives.length > 0 && !negated && least > 0 && alternatives.every(({ flags }) => /^\*?$/.test(flags))
    if (!isPlain || (alternatives.length > 1 && paths.length * alternatives.length > knobs.maxTokenAlternatives)) break
    paths = paths.flatMap((path) => alternatives.map(({ text }) => (path === '' ? text : `${path}.${text}`)))
    if (alternatives.some(({ flags }) => flags === '*')) return paths.map((path) => [path, `${path}\u{10ffff}`])
    if (most > 1) break
  }
  return paths[0] === '' ? undefined : paths.map(subtree)
}

function prefixes(rangeOf: (pattern: string) => TextRange | undefined): Rule {
  const rangesOf = (pattern: string): ValueRange[] | undefined => {
    const range = rangeOf(pattern)
    return range && [[range.from, range.to]]
  }
  return { rangesOf, isPattern: true, isText: true }
}

const [subnets, supernets, overlapping] = [networks(true, false), networks(false, true), networks(true, true)]
const descendants: Rule = { rangesOf: (path) => [subtree(path)] }
const ancestors: Rule = { rangesOf: ancestorRanges }
const pathPattern: Rule = { rangesOf: patternRanges, isPattern: true }
const pathPatterns: Rule = {
  rangesOf({ items }: SqlArray) {
    const ranges = items.map((pattern) => (pattern === null ? undefined : patternRanges(pattern)))
    return ranges.every((some) => some !== undefined) ? ranges.flat() : undefined
  },
  isPattern: true,
}

const rules: OperatorRules<Rule> = {
  network_sub: [subnets, supernets],
  network_subeq: [subnets, supernets],
  network_sup: [supernets, subnets],
  network_supeq: [supernets, subnets],
  network_overlap: [overlapping, overlapping],
  ltree_isparent: [ancestors, descendants],
  ltree_risparent: [descendants, ancestors],
  ltq_regex: [pathPattern],
  ltq_rregex: [undefined, pathPattern],
  lt_q_regex: [pathPatterns],
  lt_q_rregex: [undefined, pathPatterns],
  textlike: [prefixes(likeRange)],
  textregexeq: [prefixes(regexRange)],
  text_starts_with: [prefixes(prefixRange)],
}

export function operatorPaths(index: IndexAccess, request: IndexRequest): Path[] {
  const { rel, conditions } = request
  const candidates = conditions.filter(
    ({ scope, expr }) => 'func' in expr && rulesOf(scope, expr.func, rules).length > 0,
  )
  if (candidates.length === 0) return []
  const { columns } = index.info
  const fixed = leadingEqualities(rel, conditions, columns)
  const key = columns[fixed.length]
  if (key === undefined || key.pivots !== undefined) return []
  return candidates.flatMap((c) => {
    const operand = operandOf(rel, c, key, rules)
    if (operand === undefined) return []
    const { rule, value, isList } = operand
    if (rule.isText && !(isList && isPlainText(index.codec, fixed.length))) return []
    const narrows = (known: Value): boolean =>
      itemsOf(operand, known).every((item) => rule.rangesOf(item) !== undefined)
    const isNarrow =
      !rule.isPattern || (decide(c.scope, value, `narrows ${'func' in c.expr && c.expr.func}`, narrows) ?? !rule.isText)
    return isNarrow ? rangesPath(index, request, fixed, operand) : []
  })
}

/** Whether a column's keys are in code point order. */
function isPlainText({ columns }: KeyCodec, column: number): boolean {
  const { name, fold } = columns[column].type
  return (name === 'text' || name === 'varchar') && fold === undefined
}

function rangesPath(index: IndexAccess, request: IndexRequest, fixed: readonly Bound[], operand: Operand<Rule>): Path {
  const { rel, access, conditions } = request
  const served = [...fixed, operand].map(({ condition }) => condition)
  const makeRange = (): IndexRange => {
    const leading = fixed.map((bound) => compileBound(bound))
    const value = compile(operand.condition.scope, operand.value)
    const spans = (x: Execution): Span[] => {
      const prefix = keyPrefix(
        index.codec,
        leading.map((one) => one.eval(x)),
      )
      const ranges = itemsOf(operand, value.eval(x)).flatMap((item) => operand.rule.rangesOf(item) ?? [everything])
      return prefix === undefined ? [] : merged(ranges.map((range) => spanOf(index.codec, prefix, fixed.length, range)))
    }
    const text = conjunctionText(served.map(({ scope, expr }) => exprText(scope, expr)))
    const uses = new Set([...leading, value].flatMap((one) => [...one.uses]))
    return { equals: [], list: -1, lower: undefined, upper: undefined, notNull: false, spans, text, uses }
  }
  const way = index.codec === access.key ? undefined : index
  const path = keyedPath(request, served, itemCount(operand), () => rangeKeyScan(request, index, [makeRange()]))
  const scan = { index: way, unique: false, reverse: false }
  return {
    ...path,
    keys: way && path.keys,
    build: () =>
      withReadsAbove(
        conditions,
        (own) => new IndexScan({ ...scanOptions(rel, access, own), ...scan, range: makeRange() }),
      ),
  }
}

const everything: ValueRange = [undefined, undefined]

function spanOf(codec: KeyCodec, prefix: Uint8Array, column: number, range: ValueRange): Span {
  const [first, last] = range.map((value) => {
    const key = new ByteWriter(64)
    key.raw(prefix)
    if (value === undefined) key.u8(present)
    else codec.write(column, value, key)
    return key.copy()
  })
  return codec.columns[column].descending
    ? { start: last, end: prefixEnd(first) }
    : { start: first, end: prefixEnd(last) }
}

/** Returns disjoint spans in order. */
function merged(spans: Span[]): Span[] {
  const out: Span[] = []
  for (const span of spans.sort((a, b) => compareBytes(a.start, b.start))) {
    const last = out.at(-1)
    if (last === undefined || compareBytes(last.end!, span.start) < 0) out.push(span)
    else if (compareBytes(last.end!, span.end!) < 0) out[out.length - 1] = { start: last.start, end: span.end }
  }
  return out
}
