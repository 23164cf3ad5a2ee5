/** The positional operators in the paths of an update: `$`, `$[]` and `$[name]`. */
import { charge } from '../../base/index.ts'
import { type Jsonb, JsonObject } from '../../sql/types/json/jsonb.ts'
import { compileFilter, type Predicate } from './filter.ts'
import { arrayIndex, entriesOf, type Field, invalid, listOf, type Path, parsePath } from './paths.ts'

const operator = /^\$(?:\[([a-z][a-zA-Z0-9]*)?\])?$/
export const isPositional = (part: string): boolean => operator.test(part)

function namesIn(filter: Jsonb): string[] {
  return entriesOf(filter, 'an array filter').flatMap(([key, operand]) =>
    key.startsWith('$') ? listOf(operand, key).flatMap(namesIn) : key.split('.')[0],
  )
}

function conditionsOf(filter: Jsonb): Predicate[] {
  return entriesOf(filter, 'a filter').flatMap(([key, operand]) =>
    key === '$and' ? listOf(operand, key).flatMap(conditionsOf) : compileFilter(new JsonObject([key], [operand])),
  )
}

export class Positions {
  readonly #conditions: readonly Predicate[]
  readonly #arrayFilters = new Map<string, Predicate>()
  readonly #used = new Set<string>()

  /** @param filter the one that has found the document */
  constructor(filter: Field, arrayFilters: Field = []) {
    this.#conditions = filter === undefined ? [] : conditionsOf(filter)
    for (const one of listOf(arrayFilters, 'arrayFilters')) {
      const test = compileFilter(one)
      const [name, other] = new Set(namesIn(one))
      if (name === undefined || other !== undefined || this.#arrayFilters.has(`$[${name}]`))
        throw invalid('each array filter needs one identifier of its own', "Write { 'item.price': 5 } for $[item].")
      this.#arrayFilters.set(`$[${name}]`, (item) => test(new JsonObject([name], [item])))
    }
  }

  parse(text: string): Path {
    const path = text.split('.')
    parsePath(path.map((part, i) => (i > 0 && isPositional(part) ? '0' : part)).join('.'))
    if (path.indexOf('$') !== path.lastIndexOf('$'))
      throw invalid(`the path "${text}" has more than one $`, 'Use arrayFilters.')
    for (const part of path.filter((one) => operator.exec(one)?.[1])) {
      if (!this.#arrayFilters.has(part)) throw invalid(`no array filter is given for ${part} in "${text}"`)
      this.#used.add(part)
    }
    return path
  }

  /** Call it once all paths are parsed. */
  requireUsed(): void {
    for (const part of this.#arrayFilters.keys())
      if (!this.#used.has(part)) throw invalid(`the update does not use the array filter for ${part}`)
  }

  /**
   * Returns the paths with an index for each operator.
   * @param replaced returns the document with another array on a path
   */
  expand(document: Jsonb, path: Path, replaced: (path: Path, array: Jsonb[]) => Jsonb): Path[] {
    const at = path.findIndex(isPositional)
    if (at < 0) return [path]
    const prefix = path.slice(0, at)
    const array = prefix.reduce<Field>(
      (value, part) =>
        value instanceof JsonObject ? value.get(part) : Array.isArray(value) ? value[arrayIndex(part)] : undefined,
      document,
    )
    if (!Array.isArray(array)) throw invalid(`${path[at]} needs an array on the path "${prefix.join('.')}"`)
    charge(8 * array.length)
    const indexes =
      path[at] === '$'
        ? [this.#firstMatch(array, (items) => replaced(prefix, items))]
        : [...array.keys()].filter((i) => this.#arrayFilters.get(path[at])?.(array[i]) ?? true)
    return indexes.flatMap((i) => this.expand(document, path.with(at, String(i)), replaced))
  }

  /** A condition selects elements if one of them alone satisfies it, and an empty array does not. */
  #firstMatch(array: readonly Jsonb[], documentWith: (items: Jsonb[]) => Jsonb): number {
    const alone = array.map((item) => documentWith([item]))
    const selecting = this.#conditions.filter((test) => !test(documentWith([])) && alone.some((one) => test(one)))
    const index = alone.findIndex((one) => selecting.every((test) => test(one)))
    if (selecting.length > 0 && index >= 0) return index
    throw invalid(
      'the filter selects no array element for the positional operator',
      'Match one element, as with $elemMatch.',
    )
  }
}
