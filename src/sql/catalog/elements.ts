/**
 * The elements of a container, as the texts by which ANALYZE counts them and the planner looks them up.
 *
 *   {7,8}                     array      7  8
 *   'cat':2 'fat':1           tsvector   cat  fat
 *   {"a": {"b": [1, "x"]}}    jsonb      .a  .a.b  .a.b=1  .a.b=x
 *   a=>1, b=>NULL             hstore     .a  .a=1  .b
 *
 * Different elements may share a text, which only blurs an estimate.
 */
import { isTrueArray } from '../types/container/array.ts'
import type { Hstore } from '../types/extensions/hstore.ts'
import { formatJsonb, type Jsonb, JsonObject } from '../types/json/jsonb.ts'
import { hstoreOid, jsonbOid, tsvectorOid } from '../types/oids.ts'
import { plainContext, type Type, type TypeContext, type Value } from '../types/type.ts'

/** Limit: statistics keep only so many characters of an element. */
export const maxElementLength = 100
/** Limit: deeper members of a document are not counted. */
const maxDepth = 8

export const memberElement = (path: string, key: string): string => `${path}.${key}`
export const scalarElement = (path: string, text: string): string => `${path}=${text}`

/** @param onlyLeaves leaves out the paths that other elements imply */
export function jsonElements(value: Jsonb, onlyLeaves: boolean, root = ''): string[] {
  const out: string[] = []
  const visit = (item: Jsonb, path: string, depth: number): void => {
    if (depth > maxDepth) return
    if (Array.isArray(item)) for (const one of item) visit(one, path, depth + 1)
    else if (item instanceof JsonObject)
      for (const [i, key] of item.keys.entries()) {
        const { length } = out
        visit(item.values[i], memberElement(path, key), depth + 1)
        if (!onlyLeaves || out.length === length) out.push(memberElement(path, key))
      }
    else out.push(scalarElement(path, typeof item === 'string' ? item : formatJsonb(item)))
  }
  visit(value, root, 0)
  return out
}

/** Returns undefined for a type without elements. The function's result may have duplicates. */
export function elementsOf(
  type: Type,
  context: TypeContext,
  onlyLeaves = false,
): ((value: Value) => readonly string[]) | undefined {
  if (type.oid === tsvectorOid) return (value) => value.words
  if (type.oid === jsonbOid) return (value) => jsonElements(value, onlyLeaves)
  if (type.oid === hstoreOid)
    return ({ keys, values }: Hstore) =>
      keys.flatMap((key, i) => {
        const path = memberElement('', key)
        return values[i] === null ? [path] : [scalarElement(path, values[i]), ...(onlyLeaves ? [] : [path])]
      })
  if (!isTrueArray(type)) return undefined
  const [element, plain] = [context.types.type(type.element), plainContext(context)]
  return ({ items }) => items.flatMap((item: Value) => (item === null ? [] : element.format(item, plain)))
}
