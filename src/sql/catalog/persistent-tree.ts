/**
 * A persistent B+tree: a change copies one path, and shares all other nodes with the previous version.
 * Entries are ordered by key and then by serial number, so a key may have many. Nodes are removed when empty, and never merged.
 */
import { knobs } from '../../base/index.ts'

/** The keys of one tree have one type. */
export type Key = string | number

interface Position {
  readonly key: Key
  readonly serial: number
}

export interface Entry<T> extends Position {
  readonly value: T
}

/** Its position is that of its first entry. Only a root can be empty. */
export interface Tree<T> extends Position {
  /** At 0 the children are entries. */
  readonly height: number
  readonly children: readonly (Tree<T> | Entry<T>)[]
}

export const emptyTree: Tree<never> = { key: 0, serial: 0, height: 0, children: [] }

function nodeOf<T>(height: number, children: Tree<T>['children']): Tree<T> {
  return { key: children[0].key, serial: children[0].serial, height, children }
}

/** Returns the last child at or before a position, or -1. */
function floor({ children }: Tree<unknown>, key: Key, serial: number): number {
  let low = 0
  let high = children.length
  while (low < high) {
    const middle = (low + high) >> 1
    const child = children[middle]
    if (child.key === key ? child.serial <= serial : child.key < key) low = middle + 1
    else high = middle
  }
  return low - 1
}

/** Divides children evenly among as few nodes as possible. */
function pack<T>(height: number, children: Tree<T>['children']): Tree<T>[] {
  const count = Math.ceil(children.length / knobs.catalogTreeFanout)
  if (count === 1) return [nodeOf(height, children)]
  const start = (i: number): number => Math.floor((i * children.length) / count)
  return Array.from({ length: count }, (_, i) => nodeOf(height, children.slice(start(i), start(i + 1))))
}

function rootOf<T>(nodes: readonly Tree<T>[]): Tree<T> {
  if (nodes.length > 1) return rootOf(pack(nodes[0].height + 1, nodes))
  let root = nodes[0] ?? emptyTree
  while (root.height > 0 && root.children.length === 1) root = root.children[0] as Tree<T>
  return root
}

/** Takes over the array. */
export function treeOf<T>(entries: Entry<T>[]): Tree<T> {
  entries.sort((a, b) => (a.key === b.key ? a.serial - b.serial : a.key < b.key ? -1 : 1))
  return rootOf(pack(0, entries))
}

/** Inserts or replaces an entry. An undefined value deletes it. */
export function withEntry<T>(tree: Tree<T>, key: Key, serial: number, value: T | undefined): Tree<T> {
  const change = (node: Tree<T>): Tree<T>[] => {
    const { height, children } = node
    const at = floor(node, key, serial)
    if (height > 0) {
      const below = Math.max(0, at)
      return pack(height, children.toSpliced(below, 1, ...change(children[below] as Tree<T>)))
    }
    const replaced = at >= 0 && children[at].key === key && children[at].serial === serial ? 1 : 0
    const added = value === undefined ? [] : [{ key, serial, value }]
    return pack(0, children.toSpliced(at + 1 - replaced, replaced, ...added))
  }
  return rootOf(change(tree))
}

export function lastEntry<T>(tree: Tree<T>, key: Key): Entry<T> | undefined {
  for (let node = tree; ;) {
    const at = floor(node, key, Number.POSITIVE_INFINITY)
    if (at < 0) return undefined
    const child = node.children[at]
    if (node.height === 0) return child.key === key ? (child as Entry<T>) : undefined
    node = child as Tree<T>
  }
}

/** Appends the entries of a key, or all entries, to `out`. */
export function entriesOf<T>(tree: Tree<T>, key?: Key, out: Entry<T>[] = []): Entry<T>[] {
  const last = key === undefined ? tree.children.length - 1 : floor(tree, key, Number.POSITIVE_INFINITY)
  for (let at = key === undefined ? 0 : Math.max(0, floor(tree, key, -1)); at <= last; at++) {
    const child = tree.children[at]
    if (tree.height > 0) entriesOf(child as Tree<T>, key, out)
    else if (key === undefined || child.key === key) out.push(child as Entry<T>)
  }
  return out
}

/** Returns the entries that only one of the trees has. Shared subtrees are skipped. */
export function unsharedEntries<T>(a: Tree<T>, b: Tree<T>): Entry<T>[] {
  if (a === b) return []
  let level = new Set<Tree<T> | Entry<T>>([a, b])
  for (let height = Math.max(a.height, b.height); height >= 0; height--) {
    const next: typeof level = new Set()
    for (const node of level as Set<Tree<T>>)
      for (const child of node.height === height ? node.children : [node]) if (!next.delete(child)) next.add(child)
    level = next
  }
  return [...level] as Entry<T>[]
}
