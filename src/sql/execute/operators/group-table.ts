/**
 * The hash table of an aggregation: a trie with one map for each key, so a lookup builds no composite key. A group stands at the
 * first level where no other group shares its keys so far, so keys that follow from earlier ones need no maps.
 */
import type { Type, Value } from '../../types/type.ts'
import { KeyMap } from '../key-map.ts'

type Level<Group> = KeyMap<Group | Level<Group>>

const keyOf = (type: Type, value: Value): unknown => (value === null ? null : type.key(value))

export class GroupTable<Group extends { readonly keys: readonly Value[] }> {
  /** In the order of their first rows. */
  readonly groups: Group[] = []
  readonly #types: readonly Type[]
  readonly #positions: readonly number[]
  readonly #root: Level<Group> | undefined

  /** @param positions where each of the table's keys stands among a group's */
  constructor(types: readonly Type[], positions: readonly number[]) {
    this.#positions = positions
    this.#types = types
    this.#root = types.length === 0 ? undefined : new KeyMap()
  }

  find(values: readonly Value[]): Group | undefined {
    const types = this.#types
    let found: Group | Level<Group> | undefined = this.#root ?? this.groups[0]
    let i = 0
    for (; found instanceof KeyMap; i++) found = found.get(keyOf(types[i], values[i]))
    for (; found !== undefined && i < types.length; i++) {
      const own = found.keys[this.#positions[i]]
      if (own !== values[i] && keyOf(types[i], own) !== keyOf(types[i], values[i])) return undefined
    }
    return found
  }

  /** The table must have no group with the same keys. */
  add(group: Group): void {
    this.groups.push(group)
    const types = this.#types
    let level = this.#root!
    for (let i = 0; i < types.length; i++) {
      const key = keyOf(types[i], group.keys[this.#positions[i]])
      const other = i === types.length - 1 ? undefined : level.get(key)
      if (other === undefined) return void level.set(key, group)
      if (other instanceof KeyMap) level = other
      else {
        const next: Level<Group> = new KeyMap()
        next.set(keyOf(types[i + 1], other.keys[this.#positions[i + 1]]), other)
        level.set(key, next)
        level = next
      }
    }
  }
}
