/** The selectivity of searches in arrays, tsvectors, jsonb and hstore, from the frequencies of their elements (catalog/elements.ts). */
import { getOrInsert, knobs } from '../../../base/index.ts'
import type { ElementStatistics } from '../../catalog/descriptors.ts'
import { elementsOf, maxElementLength, memberElement, scalarElement } from '../../catalog/elements.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { AnyAll, Expr, Func } from '../../query.ts'
import type { JsonPath, Path } from '../../types/json/jsonpath.ts'
import { formatNumeric } from '../../types/number/numeric.ts'
import { firstUserOid, hstoreOid, jsonbOid, textOid, tsvectorOid } from '../../types/oids.ts'
import type { QueryNode, TsQuery } from '../../types/string/tsquery.ts'
import { plainContext, type Value } from '../../types/type.ts'
import { typeOf } from '../expressions/compile.ts'
import type { PlanScope } from '../scope.ts'
import { subjectOf } from './estimate.ts'
import { fractionByValues } from './foreseen-values.ts'

const indexes = new WeakMap<ElementStatistics, ReadonlyMap<string, number>>()

/** Elements count as independent of each other. */
class Elements {
  readonly #frequencies: ReadonlyMap<string, number>
  readonly #rare: number

  constructor(statistics: ElementStatistics, rows: number) {
    const { values, frequencies, rareFrequency } = statistics
    this.#frequencies = getOrInsert(indexes, statistics, () => new Map(values.map((text, i) => [text, frequencies[i]])))
    this.#rare = Math.max(rareFrequency, 1 / rows)
  }

  one(element: string): number {
    return this.#frequencies.get(element.slice(0, maxElementLength)) ?? this.#rare
  }

  all(elements: Iterable<string>): number {
    return [...new Set(elements)].reduce((fraction, element) => fraction * this.one(element), 1)
  }

  any(elements: Iterable<string>): number {
    return 1 - [...new Set(elements)].reduce((fraction, element) => fraction * (1 - this.one(element)), 1)
  }

  /** `?` also finds the strings of a top-level array. */
  key(key: string): number {
    return Math.max(this.one(memberElement('', key)), this.one(scalarElement('', key)))
  }

  words(node: QueryNode, depth = 0): number {
    if (depth > knobs.maxEstimatedSearchDepth) return this.#rare
    if (node.kind === 'not') return 1 - this.words(node.arg, depth + 1)
    if (node.kind === 'word') {
      if (!node.prefix) return this.one(node.text)
      return this.any([node.text, ...[...this.#frequencies.keys()].filter((word) => word.startsWith(node.text))])
    }
    const [left, right] = [this.words(node.left, depth + 1), this.words(node.right, depth + 1)]
    return node.kind === 'or' ? left + right - left * right : left * right
  }

  /**
   * The fraction of documents in which a jsonpath finds an item, or in which its predicate is true.
   * @param current the element that `@` stands for
   */
  path({ head, steps }: Path, current = '', depth = 0): number | undefined {
    if (depth > knobs.maxEstimatedSearchDepth) return undefined
    const within = (path: Path, at = current): number | undefined => this.path(path, at, depth + 1)
    if (head.kind === 'root' || head.kind === 'current') {
      const last = steps.at(-1)
      const element = elementOf({ head, steps: last?.kind === 'filter' ? steps.slice(0, -1) : steps }, current)
      if (element === undefined) return undefined
      return last?.kind === 'filter' ? within(last.condition, element) : element === '' ? 1 : this.one(element)
    }
    if (steps.length > 0) return undefined
    if (head.kind === 'exists') return within(head.argument)
    if (head.kind === 'and' || head.kind === 'or') {
      const [left, right] = [within(head.left), within(head.right)]
      if (left === undefined || right === undefined) return head.kind === 'and' ? (left ?? right) : undefined
      return head.kind === 'or' ? left + right - left * right : left * right
    }
    if (head.kind !== 'compare') return undefined
    const element = elementOf(head.left, current) ?? elementOf(head.right, current)
    const text = literalOf(head.right) ?? literalOf(head.left)
    if (element === undefined) return undefined
    return head.operator === '==' && text !== undefined ? this.one(scalarElement(element, text)) : this.one(element) / 3
  }
}

function elementOf({ head, steps }: Path, current: string): string | undefined {
  let element = head.kind === 'root' ? '' : head.kind === 'current' ? current : undefined
  for (const step of steps)
    if (step.kind === 'key' && element !== undefined) element = memberElement(element, step.name)
    else if (step.kind !== 'anyElement' && step.kind !== 'elements') return undefined
  return element
}

function literalOf({ head }: Path): string | undefined {
  if (head.kind === 'string') return head.text
  if (head.kind === 'number') return formatNumeric(head.value)
  return ['null', 'true', 'false'].includes(head.kind) ? head.kind : undefined
}

/** @param fractionOf gets the values of the operands */
function estimate(
  scope: PlanScope,
  container: Expr,
  search: string,
  operands: readonly Expr[],
  fractionOf: (elements: Elements, ...values: Value[]) => number | undefined,
): number | undefined {
  const column = subjectOf(scope, container)
  // These operators are not leakproof.
  if (column?.statistics?.elements === undefined || column.isHidden()) return undefined
  const elements = new Elements(column.statistics.elements, column.rows)
  const key = `${column.relation}.${column.column} ${search}`
  return fractionByValues(scope, key, column.rows, operands, (...values) => {
    const fraction = fractionOf(elements, ...values)
    return fraction === undefined ? undefined : Math.max(fraction, 1 / column.rows)
  })
}

const keysOf = ({ items }: { items: readonly (string | null)[] }): string[] => items.filter((key) => key !== null)

/** Returns undefined unless the call searches a column that has statistics of its elements. */
export function searchFraction(scope: PlanScope, call: Func, name: string): number | undefined {
  if (call.func >= firstUserOid) return undefined
  if (name === '=')
    return memberFraction(scope, call.args[0], call.args[1]) ?? memberFraction(scope, call.args[1], call.args[0])
  const isReversed = name === '<@' || (/^(&&|@@@?)$/.test(name) && subjectOf(scope, call.args[0]) === undefined)
  const [container, wanted] = isReversed ? call.args.toReversed() : call.args
  const by = (fractionOf: (elements: Elements, value: Value) => number | undefined): number | undefined =>
    estimate(scope, container, name, [wanted], fractionOf)
  switch (name) {
    case '@>':
    case '<@':
    case '&&': {
      const leaves = elementsOf(typeOf(scope, wanted.type), scope.builder.context.types, true)
      return leaves && by((elements, value) => elements[name === '&&' ? 'any' : 'all'](leaves(value)))
    }
    case '?':
      return wanted.type === textOid ? by((elements, key) => elements.key(key)) : undefined
    case '?|':
      return by((elements, keys) => 1 - keysOf(keys).reduce((fraction, key) => fraction * (1 - elements.key(key)), 1))
    case '?&':
      return by((elements, keys) => keysOf(keys).reduce((fraction, key) => fraction * elements.key(key), 1))
    case '@?':
    case '@@':
    case '@@@':
      if (container.type === jsonbOid) return by((elements, { path }: JsonPath) => elements.path(path))
      if (container.type !== tsvectorOid) return undefined
      return by((elements, { root }: TsQuery) => (root === undefined ? 0 : elements.words(root)))
    default:
      return undefined
  }
}

/** `document -> 'a' ->> 'b' = value`, also with a cast of the member. */
function memberFraction(scope: PlanScope, member: Expr, value: Expr): number | undefined {
  let container = member.kind === 'viatext' ? member.arg : member
  const keys: Expr[] = []
  while (container.kind === 'func' && /^->>?$/.test(operatorByOid(container.operator ?? 0)?.name ?? '')) {
    const [object, key]: readonly Expr[] = container.args
    if (key.type !== textOid || (object.type !== jsonbOid && object.type !== hstoreOid)) return undefined
    keys.unshift(key)
    container = object
  }
  if (keys.length === 0) return undefined
  const [type, plain] = [typeOf(scope, value.type), plainContext(scope.builder.context.types)]
  return estimate(scope, container, '=', [value, ...keys], (elements, wanted, ...names) => {
    const text =
      typeof wanted === 'string' ? wanted : typeof wanted === 'boolean' ? `${wanted}` : type.format(wanted, plain)
    return elements.one(scalarElement(names.reduce(memberElement, ''), text))
  })
}

/** `value = ANY (column)`. */
export function membershipFraction(scope: PlanScope, { left, right }: AnyAll): number | undefined {
  if (subjectOf(scope, right) === undefined) return undefined
  const [type, plain] = [typeOf(scope, left.type), plainContext(scope.builder.context.types)]
  return estimate(scope, right, 'any', [left], (elements, value) => elements.one(type.format(value, plain)))
}
