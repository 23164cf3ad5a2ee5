/**
 * Join order: dynamic programming over sets of relations while they are few (Selinger et al., 1979), a greedy choice of
 * the cheapest next join when they are many. Each join is a hash join on equalities or a nested loop, whose inner side
 * may look its rows up by index.
 */

import { getOrInsert, knobs } from '../../../base/index.ts'
import { spend } from '../../bind/effort.ts'
import { firstUserOid } from '../../types/oids.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import { signatureOf } from '../cost/observed-rows.ts'
import { built, cheapest, type Order, type Path, rowCost } from '../paths/access-path.ts'
import type { PlanBuilder } from '../scope.ts'
import { onePerClass } from './equivalence.ts'
import { builderOf, type HashKeys, hashKeys, joinWays, lookupJoin, loopCost, withFilter } from './join-methods.ts'
import { type Condition, type Rel, relsOf, subset } from './rel.ts'

/** Something to be joined: a relation, or a join that is planned by itself. */
export interface Item {
  readonly rels: ReadonlySet<Rel>
  /** Ways to read it when the registers of `available` are set; conditions are those it may apply. Some may have the `order`. */
  paths(available: ReadonlySet<Rel>, conditions: readonly Condition[], order?: Order): Path[]
  /** Relations that must be to its left. */
  readonly needs: ReadonlySet<Rel>
  readonly builder: PlanBuilder
  /** One table, whose scans are cheap to build. */
  readonly isTable?: boolean
  /** Tables that can be divided: the item's rows are then the union of its rows for each part. */
  readonly tables?: readonly Rel[]
  /**
   * Replaces `paths` in a dependent item: the inner side of a LEFT, semi or anti join. Joins it to an input that has its `needs`.
   * @param streams the first rows must come early, and in the input's order if that has one
   */
  readonly joinTo?: (input: Path, outer: ReadonlySet<Rel>, streams: boolean) => Path
}

export function isOneTable(items: readonly Item[]): boolean {
  return items.length === 1 && readsOneTable(items[0])
}

/** Estimate: a lookup of about ten rows. An ordered plan does not compare a cheaper one with reading the item once. */
const cheapLookupCost = 0.5

interface Joined extends Path {
  readonly rels: ReadonlySet<Rel>
}

/** The best plan that joins all items under all conditions that need no more than their relations. */
export function joinAll(items: readonly Item[], conditions: readonly Condition[], outer: ReadonlySet<Rel>): Joined {
  const all = new Set(outer)
  for (const item of items) for (const r of item.rels) all.add(r)
  const usable = conditions.filter((c) => subset(c.rels, all))
  spend(50 + all.size + conditions.length)
  if (items.length === 1) return single(items[0], ownConditions(items, usable, outer)[0], outer)
  // Relations without a condition between them are only multiplied: each connected group is ordered by itself.
  const groups = connected(items, usable).map((members) => joinGroup(members, usable, outer))
  groups.sort((a, b) => a.rows - b.rows)
  return groups.reduce((left, right) => ({
    ...joinPair(left, right, right.rels, linkOf([], left.rels, right.rels)),
    rels: new Set([...left.rels, ...right.rels]),
  }))
}

/**
 * A plan that has the order without sorting: one item is read in it, and the others are looked up for each of its rows. For an
 * order without keys, the cheapest such plan, which returns its first rows early.
 */
export function joinInOrder(
  items: readonly Item[],
  conditions: readonly Condition[],
  outer: ReadonlySet<Rel>,
  order: Order,
): Joined | undefined {
  const own = ownConditions(items, conditions, outer)
  const all = new Set([...outer, ...items.flatMap((item) => [...item.rels])])
  const edges = edgesBetween(
    items,
    conditions.filter((c) => subset(c.rels, all)),
  )
  const startingWith = (first: number, path: Path): Joined =>
    greedy(
      items,
      edges,
      own,
      items.map(({ rels }, i) => (i === first ? { ...path, rels } : undefined)),
      outer,
      true,
    )
  if (order.keys.length === 0) {
    const starts = [...items.keys()].filter((i) => subset(items[i].needs, outer)).slice(0, knobs.maxExhaustiveJoinItems)
    const plans = starts.map((i) => {
      const streaming = items[i].isTable ? [] : items[i].paths(outer, own[i], order)
      return startingWith(i, cheapest(streaming.length > 0 ? streaming : items[i].paths(outer, own[i])))
    })
    return plans.sort((a, b) => a.cost - b.cost)[0]
  }
  const sorted = relsOf(order.scope, order.keys[0].expr)
  const first = items.findIndex((item) => subset(sorted, item.rels) && subset(item.needs, outer))
  const paths = first < 0 ? [] : items[first].paths(outer, own[first], order).filter((p) => p.ordered)
  return paths.length === 0 ? undefined : startingWith(first, cheapest(paths))
}

function joinGroup(items: readonly Item[], conditions: readonly Condition[], outer: ReadonlySet<Rel>): Joined {
  if (items.length === 1) return single(items[0], ownConditions(items, conditions, outer)[0], outer)
  const edges = edgesBetween(items, conditions)
  const own = ownConditions(items, conditions, outer)
  const alone = items.map((item, i) => (subset(item.needs, outer) ? single(item, own[i], outer) : undefined))
  const best = items.length <= knobs.maxExhaustiveJoinItems ? exhaustive(items, edges, own, alone, outer) : undefined
  return best ?? greedy(items, edges, own, alone, outer)
}

/** The items in groups that conditions and lateral references hold together. */
function connected(items: readonly Item[], conditions: readonly Condition[]): Item[][] {
  const parent = items.map((_, i) => i)
  const root = (i: number): number => (parent[i] === i ? i : (parent[i] = root(parent[i])))
  const owner = ownersOf(items)
  const unite = (rels: Iterable<Rel>, start: number) => {
    let first = start
    for (const r of rels) {
      const i = owner.get(r)
      if (i === undefined) continue
      if (first < 0) first = i
      else parent[root(i)] = root(first)
    }
  }
  for (const c of conditions) unite(c.rels, -1)
  items.forEach((item, i) => {
    unite(item.needs, i)
  })
  const groups = Map.groupBy(items, (_, i) => root(i))
  return [...groups.values()]
}

/** Which item a relation belongs to. */
function ownersOf(items: readonly Item[]): Map<Rel, number> {
  const out = new Map<Rel, number>()
  items.forEach((item, i) => {
    for (const r of item.rels) out.set(r, i)
  })
  return out
}

/** A condition between several of the items, which are given by their numbers. */
interface Edge {
  readonly condition: Condition
  readonly items: readonly number[]
  /** The same as bits, for the first 32 items. */
  readonly mask: number
}

function edgesBetween(items: readonly Item[], conditions: readonly Condition[]): Edge[] {
  const owner = ownersOf(items)
  const out: Edge[] = []
  for (const c of conditions) {
    const touched = new Set<number>()
    for (const r of c.rels) {
      const i = owner.get(r)
      if (i !== undefined) touched.add(i)
    }
    if (touched.size > 1)
      out.push({ condition: c, items: [...touched], mask: [...touched].reduce((m, i) => m | (1 << i), 0) })
  }
  return out
}

function single(item: Item, own: readonly Condition[], outer: ReadonlySet<Rel>): Joined {
  const path = cheapest(item.paths(outer, own))
  const rels = [...item.rels]
  // A path that runs again for each outer row has no single row count.
  const isRepeated = outer.size > 0 || rels.length === 0 || rels.some((rel) => rel.scope.correlated)
  // A count does not correct the plans for parameters with another estimate.
  const variant = signatureOf(
    own.length,
    Math.round(Math.log(Math.max(1, path.rows)) / Math.log(knobs.planRowTolerance)),
  )
  const signature = isRepeated ? undefined : rels.reduce((sum, rel) => sum + signatureOf(rel.signature, variant), 0)
  return { ...path, rows: item.builder.observed.rows(signature, path.rows), signature, rels: item.rels }
}

/** For each item the conditions on its relations alone, and on what is known from outside. */
function ownConditions(
  items: readonly Item[],
  conditions: readonly Condition[],
  outer: ReadonlySet<Rel>,
): readonly (readonly Condition[])[] {
  const owner = ownersOf(items)
  const out: Condition[][] = items.map(() => [])
  for (const c of conditions) {
    const touched = new Set<number | undefined>()
    for (const r of c.rels) if (!outer.has(r)) touched.add(owner.get(r))
    const [only] = touched
    if (touched.size === 0) for (const own of out) own.push(c)
    else if (touched.size === 1 && only !== undefined) out[only].push(c)
  }
  return out
}

/** The conditions between two inputs. Many pairs of inputs have the same. */
interface Link {
  readonly conditions: readonly Condition[]
  readonly selectivity: number
  readonly keys: HashKeys
  /** If the right input is one item: joins it to a left input. Null if that lacks the item's `needs`. */
  join: ((left: Joined) => Path) | null | undefined
}

function linkOf(connecting: readonly Condition[], left: ReadonlySet<Rel>, right: ReadonlySet<Rel>): Link {
  const conditions = onePerClass(connecting)
  const keys = hashKeys(conditions, left, right)
  return { conditions, selectivity: combinedSelectivity(conditions), keys, join: undefined }
}

/** @param own the conditions on the item alone */
function itemJoin(
  item: Item,
  own: readonly Condition[],
  alone: Joined | undefined,
  link: Link,
  { left, outer, streams }: { left: ReadonlySet<Rel>; outer: ReadonlySet<Rel>; streams: boolean },
): Link['join'] {
  const available = new Set([...left, ...outer])
  if (!subset(item.needs, available)) return null
  const conditions = [...own, ...link.conditions]
  const { joinTo, builder } = item
  if (joinTo === undefined) {
    const path = cheapest(item.paths(available, conditions))
    const mayRescan = path.cost > cheapLookupCost && subset(item.needs, outer)
    const once = alone ?? (mayRescan ? cheapest(item.paths(outer, own)) : undefined)
    const lookup = { path, once, whole: readsOneTable(item) ? once : undefined }
    return (input) => joinPair(input, alone, item.rels, link, lookup)
  }
  const id = [...item.rels, ...item.needs].reduce(
    (sum, rel) => sum + signatureOf(rel.signature, -2 - item.rels.size),
    0,
  )
  return (input) => {
    spend(10)
    const path = withFilter(joinTo(input, outer, streams), conditions)
    const signature = input.signature && input.signature + id
    return Object.assign(path, { signature, rows: builder.observed.rows(signature, path.rows) })
  }
}

/** Every connected set of items from its best split in two. A set is a bit mask, so its subsets come before it. */
function exhaustive(
  items: readonly Item[],
  edges: readonly Edge[],
  own: readonly (readonly Condition[])[],
  alone: readonly (Joined | undefined)[],
  outer: ReadonlySet<Rel>,
): Joined | undefined {
  const full = (1 << items.length) - 1
  const best: (Joined | undefined)[] = new Array(full + 1).fill(undefined)
  /** By set: the items that share a condition or a lateral reference with it. */
  const near: number[] = new Array(full + 1).fill(0)
  const references = items.map(({ needs }, i) =>
    items.reduce((mask, { rels }, k) => ([...needs].some((rel) => rels.has(rel)) ? mask | (1 << k) : mask), 1 << i),
  )
  for (const mask of [...edges.map((e) => e.mask), ...references])
    for (let bit = 1; bit <= mask; bit *= 2) if (mask & bit) near[bit] |= mask
  for (const [i, path] of alone.entries()) best[1 << i] = path
  const links = new Map<number, Link>()
  spend((3 ** items.length) >> 2)
  for (let mask = 3; mask <= full; mask++) {
    const lowest = mask & -mask
    if (mask === lowest) continue
    near[mask] = near[lowest] | near[mask ^ lowest]
    let chosen: Path | undefined
    for (let right = (mask - 1) & mask; right > 0; right = (right - 1) & mask) {
      const left = mask ^ right
      const [l, r] = [best[left], best[right]]
      if (l === undefined || (chosen !== undefined && l.cost >= chosen.cost)) continue
      const only = (right & (right - 1)) === 0 ? 31 - Math.clz32(right) : -1
      if (only < 0 && (r === undefined || (chosen !== undefined && l.cost + r.cost >= chosen.cost))) continue
      const [from, to] = [left & near[right], only < 0 ? right & near[left] : right]
      // A product of a few rows pays if they are the key of a third relation.
      if (from === 0 && (only < 0 || !r || l.rows * r.rows > knobs.maxEarlyProductRows || !(near[left] & near[right])))
        continue
      const rightRels = r?.rels ?? items[only].rels
      let link = links.get(from * (full + 1) + to)
      if (link === undefined) {
        const crossing = edges.filter((e) => (e.mask & ~mask) === 0 && e.mask & left && e.mask & right)
        link = linkOf(
          crossing.map((e) => e.condition),
          l.rels,
          rightRels,
        )
        links.set(from * (full + 1) + to, link)
      }
      if (only >= 0 && link.join === undefined)
        link.join = itemJoin(items[only], own[only], r, link, { left: l.rels, outer, streams: false })
      const joined = only < 0 ? joinPair(l, r, rightRels, link) : link.join?.(l)
      // Of equal plans, the one in the written order stays.
      if (joined !== undefined && (chosen === undefined || joined.cost < chosen.cost * (1 - 1e-12))) chosen = joined
    }
    if (chosen === undefined) continue
    const rels = new Set<Rel>()
    for (const [i, item] of items.entries()) if (mask & (1 << i)) for (const rel of item.rels) rels.add(rel)
    best[mask] = Object.assign(chosen, { rels })
  }
  return best[full]
}

/**
 * Starts with the smallest relation and adds whichever costs least; joins without a condition come last.
 *
 * @param alone how each item is read by itself; without that it is looked up
 */
function greedy(
  items: readonly Item[],
  edges: readonly Edge[],
  own: readonly (readonly Condition[])[],
  alone: readonly (Joined | undefined)[],
  outer: ReadonlySet<Rel>,
  streams = false,
): Joined {
  const left = new Set(items.keys())
  let current: Joined | undefined
  let first = -1
  alone.forEach((path, i) => {
    if (path === undefined || (current !== undefined && path.rows >= current.rows)) return
    current = path
    first = i
  })
  if (current === undefined) throw new Error('no relation can be read first')
  left.delete(first)
  const rels = new Set(current.rels)
  const available = new Set([...rels, ...outer])
  const most = Math.max(4, Math.floor(knobs.greedyJoinCandidates / items.length))
  /** How each item is best looked up; found anew when there are more conditions to do that by. */
  const lookups: { readonly by: number; readonly link: Link }[] = []
  while (left.size > 0) {
    const reachable = neighbours(edges, left)
    for (const i of left) if (items[i].joinTo !== undefined && !reachable.has(i)) reachable.set(i, [])
    let next: { joined: Path; item: number } | undefined
    let tried = 0
    for (const connectedOnly of [true, false]) {
      for (const i of connectedOnly ? reachable.keys() : left) {
        const item = items[i]
        if (!subset(item.needs, available)) continue
        const connecting = reachable.get(i) ?? []
        if (lookups[i]?.by !== connecting.length)
          lookups[i] = { by: connecting.length, link: linkOf(connecting, rels, item.rels) }
        const { link } = lookups[i]
        link.join ??= itemJoin(item, own[i], alone[i], link, { left: rels, outer, streams })
        const joined = link.join!(current)
        if (next === undefined || joined.cost + joined.rows * rowCost < next.joined.cost + next.joined.rows * rowCost)
          next = { joined, item: i }
        if (++tried === most) break
      }
      if (next !== undefined) break
    }
    if (next === undefined) throw new Error('a relation depends on one that cannot be read before it')
    current = { ...next.joined, rels }
    for (const r of items[next.item].rels) {
      rels.add(r)
      available.add(r)
    }
    left.delete(next.item)
  }
  return current
}

/** Items that a condition connects with what is joined already, with all such conditions. */
function neighbours(edges: readonly Edge[], left: ReadonlySet<number>): Map<number, Condition[]> {
  const out = new Map<number, Condition[]>()
  for (const edge of edges) {
    let missing = -1
    let count = 0
    for (const i of edge.items) {
      if (!left.has(i)) continue
      missing = i
      count++
    }
    if (count !== 1) continue
    getOrInsert(out, missing, () => []).push(edge.condition)
  }
  return out
}

/**
 * The best way to join two sides.
 *
 * @param lookup given when the right side is one item, which may then be read again for each row of the left one
 */
function joinPair(
  left: Joined,
  rightAlone: Joined | undefined,
  rightRels: ReadonlySet<Rel>,
  { conditions, selectivity, keys }: Link,
  lookup?: { readonly path: Path; readonly once: Path | undefined; readonly whole: Path | undefined },
): Path {
  spend(10 + conditions.length)
  const builder = builderOf(left.rels)
  const signature = left.signature && rightAlone?.signature && left.signature + rightAlone.signature
  const perLeftRow = rightAlone === undefined ? lookup!.path.rows : rightAlone.rows * selectivity
  const factor = conditions.length === 0 ? 1 : (builder.fragmentInputs?.joinFactor(left.rels, rightRels) ?? 1)
  const rows = builder.observed.rows(signature, Math.max(1e-6, left.rows * perLeftRow * factor))
  const ways = rightAlone ? joinWays('inner', left, rightAlone, left.rels, rightRels, conditions, rows, keys) : []
  if (lookup !== undefined) {
    const loop = { left, inner: lookup.path, whole: lookup.whole, keys, builder }
    ways.push({
      rows,
      startup: left.startup,
      ordered: left.ordered,
      cost: left.cost + loopCost(loop, lookup.once) + rows * rowCost,
      build: () => lookupJoin('inner', built(left), loop),
    })
  }
  return Object.assign(cheapest(ways), { signature })
}

/** Whether it is a table, also with policies or table partitions. Its plan is then cheap enough to be built twice. */
function readsOneTable({ rels, isTable, builder }: Item): boolean {
  if (isTable) return true
  const [{ scope, entry }] = rels
  const read = scope.entry(entry)
  if (rels.size > 1 || read.kind !== 'relation' || read.sample !== undefined) return false
  return read.relation >= firstUserOid && builder.context.names.catalog.relationOf(read.relation).relkind === 'r'
}
