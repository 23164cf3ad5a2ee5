/** Comparison and sort order of jsonb values in graph queries. They differ from SQL's in nulls, lists and mixed types. */
import { compareJsonb, type Jsonb, JsonObject, jsonNull, kindOf } from '../../sql/types/json/jsonb.ts'

/** A nested null makes the result unknown, unless another member differs. */
function equal(a: Jsonb, b: Jsonb): boolean | null {
  if (a === jsonNull || b === jsonNull) return null
  if (Array.isArray(a) && Array.isArray(b)) {
    if (a.length !== b.length) return false
    const members = a.map((item, i) => equal(item, b[i]))
    return members.includes(false) ? false : members.includes(null) ? null : true
  }
  if (a instanceof JsonObject && b instanceof JsonObject)
    return equal([...a.keys, ...a.values], [...b.keys, ...b.values])
  return compareJsonb(a, b) === 0
}

/** Returns null for nulls, maps and values of different types. */
function order(a: Jsonb, b: Jsonb): number | null {
  if (kindOf(a) !== kindOf(b) || a === jsonNull || a instanceof JsonObject) return null
  if (!Array.isArray(a) || !Array.isArray(b)) return compareJsonb(a, b)
  for (let i = 0; i < a.length && i < b.length; i++) {
    const sign = order(a[i], b[i])
    if (sign !== 0) return sign
  }
  return a.length - b.length
}

/** @param operator =, <>, <, <=, > or >= */
export function compareValues(a: Jsonb, operator: string, b: Jsonb): boolean | null {
  if (operator === '=' || operator === '<>') {
    const same = equal(a, b)
    return same === null ? null : same === (operator === '=')
  }
  const sign = order(a, b)
  return sign === null ? null : operator.includes(sign < 0 ? '<' : sign > 0 ? '>' : '=')
}

const ranks = { object: 'b', array: 'c', string: 'd', boolean: 'e', number: 'f', null: 'g' }

/** Returns scalars that sort, one after another, as the value does: maps, lists, strings, booleans, numbers, null. */
export function sortKeyOf(value: Jsonb): Jsonb[] {
  const members = Array.isArray(value) ? value.flatMap(sortKeyOf) : [value]
  return [ranks[kindOf(value)], ...members, 'a']
}
