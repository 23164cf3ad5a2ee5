/**
 * The tokens that a document must have for a jsonpath to match: the keys on its way, and the constants that it compares by `==`.
 *
 *   $.a[*] ? (@.b == 5 || @.c == "x")     jsonb_ops        k:a, and k:b and v:5, or k:c and x as a value or an element
 *                                         jsonb_path_ops   a.b=5, or a.c=x
 *
 * Tokens ignore arrays, so lax and strict paths ask for the same ones.
 */
import { type Jsonb, jsonNull } from '../../types/json/jsonb.ts'
import type { Path } from '../../types/json/jsonpath.ts'
import { allOf, anyOf, everyRow, lossy, type TokenSearch, withToken } from './token-query.ts'
import { keyToken, pathToken, scalarTokens } from './tokens.ts'

/** Where a path has arrived: under these keys of the document, somewhere in it, or at a computed value. */
type Place = readonly string[] | 'anywhere' | 'computed'

/** @param isPredicate the path must return true (`@@`), and not just any item (`@?`) */
export function jsonPathSearch(root: Path, isPredicate: boolean, byPaths: boolean, column: number): TokenSearch {
  /** Adds to `required` the searches without which the path returns no item. */
  const follow = ({ head, steps }: Path, current: Place, required: TokenSearch[]): Place => {
    let place = head.kind === 'root' ? [] : head.kind === 'current' ? current : 'computed'
    for (const step of steps) {
      if (place === 'computed') break
      if (step.kind === 'filter') required.unshift(holds(step.condition, place))
      else if (step.kind === 'key') {
        if (!byPaths) required.push(withToken(keyToken(step.name), column))
        if (place !== 'anywhere') place = [...place, step.name]
      } else if (step.kind === 'anyKey' || step.kind === 'descendants') place = 'anywhere'
      else if (step.kind !== 'anyElement' && step.kind !== 'elements') place = 'computed'
    }
    return place
  }
  const hasValue = (value: Jsonb | undefined, place: Place): TokenSearch => {
    if (value === undefined || place === 'computed' || (byPaths && place === 'anywhere')) return everyRow(column)
    const tokens = byPaths ? [pathToken(value, place as readonly string[])] : scalarTokens(value)
    return anyOf(
      tokens.map((token) => withToken(token, column)),
      column,
    )
  }
  const exists = (paths: readonly Path[], current: Place, isEquality = false): TokenSearch => {
    const required: TokenSearch[] = []
    for (const [i, path] of paths.entries()) {
      const place = follow(path, current, required)
      if (isEquality) required.unshift(hasValue(constantOf(paths[1 - i]), place))
    }
    return allOf(required, column)
  }
  const holds = (path: Path, current: Place): TokenSearch => {
    const { head } = path
    if (path.steps.length > 0) return exists([path], current)
    switch (head.kind) {
      case 'and':
      case 'or':
        return (head.kind === 'and' ? allOf : anyOf)([holds(head.left, current), holds(head.right, current)], column)
      case 'compare':
      case 'starts':
        return exists([head.left, head.right], current, head.kind === 'compare' && head.operator === '==')
      case 'exists':
      case 'regex':
        return exists([head.argument], current)
      default:
        return everyRow(column)
    }
  }
  return lossy(isPredicate ? holds(root, 'computed') : exists([root], 'computed'))
}

function constantOf({ head, steps }: Path): Jsonb | undefined {
  if (steps.length > 0) return undefined
  if (head.kind === 'string') return head.text
  if (head.kind === 'number') return head.value
  return head.kind === 'null' ? jsonNull : head.kind === 'true' ? true : head.kind === 'false' ? false : undefined
}
