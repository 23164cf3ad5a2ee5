/**
 * Join order: dynamic programming over sets of relations while they are few (Selinger et al., 1979), a greedy choice of
 * the cheapest next join when they are many. Each join is a hash join on equalities or a nested loop, whose inner side
 * may look its rows up by index.
 */

import { getOrInsert, knobs } from '../../../base/index.ts'
import { spend } from '../../bind/effort.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import { signatureOf } from '../cost/observed-rows.ts'
import { built, cheapest, type Order, type Path, rowCost } from '../paths/access-path.ts'
import type { PlanBuilder } from '../scope.ts'
import { onePerClass } from './equivalence.ts'
import { builderOf, hashKeys, joinWays, lookupJoin } from './join-methods.ts'
import { type Condition, type Rel, relsOf, subset } from './rel.ts'

/** Something to be joined: a relation, or an outer join already planned. */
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
}

export function isOneTable(items: readonly Item[]): boolean {
  return items.length === 1 && items[0].isTable === true
}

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
    ...joinPair(left, right, undefined, left.rels, right.rels, [])!,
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
  const best = items.length <= knobs.maxExhaustiveJoinItems ? exhaustive(items, edges, conditions, outer) : undefined
  if (best !== undefined) return best
  const own = ownConditions(items, conditions, outer)
  const alone = items.map((item, i) => (subset(item.needs, outer) ? single(item, own[i], outer) : undefined))
  return greedy(items, edges, own, alone, outer)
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
  const signature = isRepeated ? undefined : rels.reduce((sum, rel) => sum + signatureOf(rel.signature, own.length), 0)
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

/** Every set of items from its best splits in two, small sets first; a cross product only where nothing connects. */
function exhaustive(
  items: readonly Item[],
  edges: readonly Edge[],
  conditions: readonly Condition[],
  outer: ReadonlySet<Rel>,
): Joined | undefined {
  const n = items.length
  const full = (1 << n) - 1
  const best: (Joined | undefined)[] = new Array(full + 1).fill(undefined)
  const own = ownConditions(items, conditions, outer)
  items.forEach((item, i) => {
    if (subset(item.needs, outer)) best[1 << i] = single(item, own[i], outer)
  })
  const rels: ReadonlySet<Rel>[] = Array.from({ length: full + 1 }, () => new Set<Rel>())
  for (let mask = 1; mask <= full; mask++)
    rels[mask] = new Set(items.flatMap((item, i) => (mask & (1 << i) ? [...item.rels] : [])))
  const masks = Array.from({ length: full }, (_, i) => i + 1).sort((a, b) => bits(a) - bits(b))
  for (const mask of masks) {
    if (bits(mask) < 2) continue
    const inside = edges.filter((e) => (e.mask & ~mask) === 0)
    for (const crossProducts of [false, true]) {
      if (best[mask] !== undefined) break
      for (let right = (mask - 1) & mask; right > 0; right = (right - 1) & mask) {
        const left = mask ^ right
        const l = best[left]
        const only = (right & (right - 1)) === 0 ? 31 - Math.clz32(right) : -1
        const item = only < 0 ? undefined : items[only]
        if (l === undefined || (item === undefined && best[right] === undefined)) continue
        const between = onePerClass(
          inside.filter((e) => (e.mask & left) !== 0 && (e.mask & right) !== 0).map((e) => e.condition),
        )
        // A lateral item must have what it refers to on its left.
        const available = item === undefined ? noRels : new Set([...rels[left], ...outer])
        if (item !== undefined && !subset(item.needs, available)) continue
        if (between.length === 0 && !crossProducts && !(item !== undefined && item.needs.size > 0)) continue
        const inner = item && { item, path: cheapest(item.paths(available, [...own[only], ...between])) }
        const joined = joinPair(l, best[right], inner, rels[left], rels[right], between)
        if (joined === undefined) continue
        const known: Joined | undefined = best[mask]
        if (known === undefined || joined.cost < known.cost) best[mask] = { ...joined, rels: rels[mask] }
      }
    }
  }
  return best[full]
}

function bits(mask: number): number {
  let n = 0
  for (let m = mask; m > 0; m &= m - 1) n++
  return n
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
  const lookups: { readonly by: number; readonly path: Path }[] = []
  while (left.size > 0) {
    const reachable = neighbours(edges, left)
    let next: { joined: Path; item: number } | undefined
    let tried = 0
    for (const connectedOnly of [true, false]) {
      for (const i of connectedOnly ? reachable.keys() : left) {
        const item = items[i]
        if (!subset(item.needs, available)) continue
        const connecting = reachable.get(i) ?? []
        const between = onePerClass(connecting)
        if (lookups[i]?.by !== connecting.length)
          lookups[i] = { by: connecting.length, path: cheapest(item.paths(available, [...own[i], ...between])) }
        const joined = joinPair(current, alone[i], { item, path: lookups[i].path }, rels, item.rels, between)
        if (joined === undefined) continue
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

const noRels: ReadonlySet<Rel> = new Set()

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
  lookup: { readonly item: Item; readonly path: Path } | undefined,
  leftRels: ReadonlySet<Rel>,
  rightRels: ReadonlySet<Rel>,
  between: readonly Condition[],
): Path | undefined {
  spend(10 + between.length)
  if (rightAlone === undefined && lookup === undefined) return undefined
  const builder = lookup?.item.builder ?? builderOf(leftRels)
  const signature = left.signature && rightAlone?.signature && left.signature + rightAlone.signature
  const perLeftRow = rightAlone === undefined ? lookup!.path.rows : rightAlone.rows * combinedSelectivity(between)
  const factor = between.length === 0 ? 1 : (builder.fragmentInputs?.joinFactor(leftRels, rightRels) ?? 1)
  const rows = builder.observed.rows(signature, Math.max(1e-6, left.rows * perLeftRow * factor))
  const ways = rightAlone === undefined ? [] : joinWays('inner', left, rightAlone, leftRels, rightRels, between, rows)
  if (lookup !== undefined) {
    const inner = lookup.path
    const whole = lookup.item.isTable ? rightAlone : undefined
    const keys = whole && hashKeys(between, leftRels, rightRels)
    ways.push({
      rows,
      startup: left.startup,
      ordered: left.ordered,
      cost: builder.penalty('nestloop') + left.cost + left.rows * inner.cost + rows * rowCost,
      build: () => lookupJoin('inner', built(left), { left, inner, whole, keys, builder }),
    })
  }
  return { ...cheapest(ways), signature }
}
