/** Events name a row by the text of its key, but equal keys can have different texts, as 1.0 and 1.00 do. */
import { knobs } from '../../base/index.ts'
import type { Column } from '../../sql/catalog/descriptors.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { CompositeType } from '../../sql/types/container/record.ts'
import { portableContext, type Type, type TypeLookup } from '../../sql/types/type.ts'
import { withoutDomains } from './exact-json.ts'
import { requireLocal } from './local-session.ts'
import { mergedPages } from './row-source.ts'

/** Whether a table can hold equal keys with different texts. A scale or a length fixes the text. */
export function hasSpellings({ type: oid, typmod }: Pick<Column, 'type' | 'typmod'>, types: TypeLookup): boolean {
  const type = withoutDomains(types.type(oid))
  if (type instanceof CompositeType)
    return type.fields.some((f) => hasSpellings({ type: f.type.oid, typmod: -1 }, types))
  if (type.category === 'A') return hasSpellings({ type: type.element, typmod: -1 }, types)
  if (type.name === 'numeric' || type.name === 'bpchar') return typmod < 0
  return type.category === 'R' || /^(citext|interval|jsonb|float[48])$/.test(type.name)
}

/** Returns the texts of a merging table's keys by their values. A statement reads them once, and adds its own. */
export function* keySpellings(x: Execution, store: string, type: Type, owner: object): Writing<Map<unknown, string>> {
  if (x.shared.has(owner)) return x.shared.get(owner) as Map<unknown, string>
  const { tables, writes } = requireLocal(x)
  const context = portableContext(x.types)
  const texts = new Map<unknown, string>()
  const add = (text: string): void => {
    x.grow(96 + 4 * text.length)
    texts.set(type.key(type.parse(text, -1, context)), text)
  }
  const pages = mergedPages(yield* awaited(x, tables.open(store, true)), ({ key }) => key)
  for (let page = yield* awaited(x, pages()); page !== undefined; page = yield* awaited(x, pages()))
    for (const key of page) add(key)
  for (const keys = yield* awaited(x, writes.keys(store, Number.POSITIVE_INFINITY)); keys.length > 0;) {
    const own = yield* awaited(x, writes.load(store, keys.splice(0, knobs.localPageRows), Number.POSITIVE_INFINITY))
    for (const [key, list] of own) if (list.at(-1)!.values !== undefined) add(key)
  }
  x.shared.set(owner, texts)
  return texts
}
