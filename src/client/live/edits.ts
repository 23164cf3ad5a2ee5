/** Delta encoding of a list: the new list as new items, and runs of the old one. Browsers load this module too. */

/** An item is never an array. */
export type Edit<Item> = Item | readonly [start: number, count: number]

export function applyEdits<Item, T>(old: readonly T[], edits: readonly Edit<Item>[], convert: (item: Item) => T): T[] {
  const list: T[] = []
  for (const edit of edits) {
    if (Array.isArray(edit)) for (let i = edit[0], end = i + edit[1]; i < end; i++) list.push(old[i])
    else list.push(convert(edit as Item))
  }
  return list
}
