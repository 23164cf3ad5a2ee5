/**
 * SQL's functions of paths: jsonb_path_query and its kin, the operators @? and @@.
 *
 * Not here: running a path (jsonpath.ts).
 */

import { DbError, reserve } from '../../../base/index.ts'
import { type Jsonb, JsonNull, JsonObject, objectOf } from '../../types/json/jsonb.ts'
import type { JsonPath, Path } from '../../types/json/jsonpath.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { FunctionMaker } from '../function.ts'
import { type Item, isSuppressed, PathRun, pathError } from './jsonpath.ts'
import { DateTimeItem } from './jsonpath-datetime.ts'

/** One call: the path, its document, and how errors of the data count. */
interface Search {
  readonly run: PathRun
  readonly path: Path
  readonly root: Jsonb
  /** Errors of the data give no answer instead of being raised. */
  readonly silent: boolean
}

const noVariables = objectOf([], [])

/** Variables and silence are optional arguments; the operators are silent and have no variables. */
function making(zoned: boolean, operator: boolean, answer: (search: Search) => unknown): FunctionMaker {
  return (site, context) => {
    const given = site.argTypes.length
    return (root: Jsonb, path: JsonPath, variables: any, silent: any) => {
      const own = operator ? undefined : given > 2 ? checkVariables(variables) : noVariables
      const run = new PathRun(path, root, own, context, zoned)
      return answer({ run, path: path.path, root, silent: operator || (given > 3 && silent === true) })
    }
  }
}

function checkVariables(variables: Jsonb): JsonObject {
  if (variables instanceof JsonObject) return variables
  throw new DbError('invalid_parameter_value', '"vars" argument is not an object', {
    detail: 'Jsonpath parameters should be encoded as key-value pairs of "vars" object.',
  })
}

function quietly<T>(silent: boolean, otherwise: T, body: () => T): T {
  if (!silent) return body()
  try {
    return body()
  } catch (error) {
    if (isSuppressed(error)) return otherwise
    throw error
  }
}

/** A result as jsonb: dates become their text. */
export function asJsonb(item: Item): Jsonb {
  return item instanceof DateTimeItem ? item.text : item
}

function exists({ run, path, root, silent }: Search): boolean | null {
  return quietly<boolean | null>(silent, null, () => run.exists(path, root))
}

/** All results. A suppressed error ends the search and keeps the results found before it. */
function results({ run, path, root, silent }: Search): Item[] {
  const found: Item[] = []
  return quietly(silent, found, () => run.collect(path, root, found))
}

function match(search: Search): boolean | null {
  const found = results(search)
  if (found.length === 1 && typeof found[0] === 'boolean') return found[0]
  if (search.silent || (found.length === 1 && found[0] instanceof JsonNull)) return null
  throw pathError('singleton_sql_json_item_required', 'single boolean result is expected')
}

function queryAll(search: Search): Jsonb[] {
  return results(search).map(asJsonb)
}

function queryArray(search: Search): Jsonb[] {
  const items = queryAll(search)
  for (const item of items) reserve(valueBytes(item))
  return items
}

export const jsonPathMakers: Record<string, FunctionMaker> = {
  jsonb_path_exists_opr: making(false, true, exists),
  jsonb_path_match_opr: making(false, true, match),
}
export const jsonPathSetMakers: Record<string, FunctionMaker> = {}
for (const [suffix, zoned] of [
  ['', false],
  ['_tz', true],
] as const) {
  jsonPathMakers[`jsonb_path_exists${suffix}`] = making(zoned, false, exists)
  jsonPathMakers[`jsonb_path_match${suffix}`] = making(zoned, false, match)
  jsonPathMakers[`jsonb_path_query_array${suffix}`] = making(zoned, false, queryArray)
  jsonPathMakers[`jsonb_path_query_first${suffix}`] = making(zoned, false, (search) => queryAll(search)[0] ?? null)
  jsonPathSetMakers[`jsonb_path_query${suffix}`] = making(zoned, false, queryAll)
}
