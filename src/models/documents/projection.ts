/** Compiles MongoDB's projections, which either include or exclude paths. */
import { type Jsonb, JsonObject } from '../../sql/types/json/jsonb.ts'
import { flagOf, isOperatorObject } from './filter.ts'
import { entriesOf, invalid, parsePath, requireDisjoint, unsupported } from './paths.ts'
import { isDocument, isNested } from './typed-values.ts'

/** A trie of field names. A path ends at an empty one. */
type Fields = Map<string, Fields>

function project(value: Jsonb, fields: Fields, includes: boolean): Jsonb {
  if (Array.isArray(value))
    return value.filter((item) => !includes || isNested(item)).map((item) => project(item, fields, includes))
  if (!isDocument(value)) return value
  const keys: string[] = []
  const values: Jsonb[] = []
  value.keys.forEach((key, i) => {
    const [inner, field] = [fields.get(key), value.values[i]]
    const descends = inner !== undefined && inner.size > 0
    if (descends ? includes && !isNested(field) : includes === (inner === undefined)) return
    keys.push(key)
    values.push(descends ? project(field, inner, includes) : field)
  })
  return new JsonObject(keys, values)
}

export function compileProjection(projection: Jsonb): (document: Jsonb) => Jsonb {
  const flags = new Map<string, boolean>()
  for (const [path, flag] of entriesOf(projection, 'a projection')) {
    if (isOperatorObject(flag)) throw unsupported('projection operator', flag.keys[0], ['1 or 0'])
    flags.set(path, flagOf(flag, `the projection of "${path}"`))
  }
  requireDisjoint([...flags.keys()])
  const keepsId = flags.get('_id')
  flags.delete('_id')
  const modes = new Set(flags.values())
  if (modes.size > 1) throw invalid('a projection cannot both include and exclude fields other than "_id"')
  const includes = modes.size === 0 ? keepsId === true : modes.has(true)
  const root: Fields = new Map()
  for (const path of flags.keys()) {
    let fields = root
    for (const part of parsePath(path)) fields = fields.get(part) ?? fields.set(part, new Map()).get(part)!
  }
  if ((keepsId ?? true) === includes && !root.has('_id')) root.set('_id', new Map())
  return (document) => project(document, root, includes)
}
