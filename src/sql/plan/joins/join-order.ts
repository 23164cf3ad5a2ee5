/**
 * Join order: dynamic programming over sets of relations while they are few (Selinger et al., 1979), a greedy choice of
 * the cheapest next join when they are many. Each join is a hash join on equalities or a nested loop, whose inner side
 * may look its rows up by index.
 */

import { getOrInsert, knobs } from '../../../base/index.ts'
import { spend } from '../../bind/effort.ts'
import type { Operator } from '../../execute/execution.ts'
import { firstUserOid } from '../../types/oids.ts'
import { columnOf, selectivity } from '../cost/estimate.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import { signatureOf } from '../cost/observed-rows.ts'
import { built, cheapest, decodeCost, type Order, type Path, rowCost, sortCost } from '../paths/access-path.ts'
import { planSort } from '../plan-query.ts'
import type { PlanBuilder } from '../scope.ts'
import {
  builderOf,
  cheapLookupCost,
  firstRowCost,
  type HashKeys,
  hashKeys,
  inputCost,
  isRescan,
  joinWays,
  lookupJoin,
  loopCost,
  withFilter,
} from './join-methods.ts'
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
  /** Of a semi join: returns the rows without which it has none, if they are cheap to find (empty-check.ts). */
  readonly required?: (budget: number) => Path | undefined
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

/** Of plans whose costs differ only by rounding, the first stays, which has the written order. */
const tolerance = 1e-14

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
    ...joinPair(left, right, right.rels, linkOf([], left.rels, right.rels, outer)),
    rels: new Set([...left.rels, ...right.rels]),
  }))
}

/**
 * A plan that needs no sort after its joins: one item is read in order, and the others are looked up for each of its rows. For an
 * order without keys, the cheapest such plan, which returns its first rows early.
 */
export function joinInOrder(
  items: readonly Item[],
  conditions: readonly Condition[],
  outer: ReadonlySet<Rel>,
  order: Order,
): Joined | undefined {
  const own = ownConditions(items, conditions, outer)
  let graph: Graph | undefined
  const startingWith = (first: number, path: Path): Joined => {
    const start = { ...path, rels: items[first].rels }
    if (items.length === 1) return start
    // Its filter may reject most rows before the first that the joins multiply.
    start.startup = firstRowCost(path)
    const all = new Set([...outer, ...items.flatMap((item) => [...item.rels])])
    graph ??= new Graph(
      items,
      conditions.filter((c) => subset(c.rels, all)),
      outer,
      true,
    )
    return greedy(graph, first, start)
  }
  if (order.keys.length === 0) {
    const starts = [...items.keys()].filter((i) => subset(items[i].needs, outer)).slice(0, knobs.maxExhaustiveJoinItems)
    const plans = starts.map((i) => {
      const streaming = items[i].isTable ? [] : items[i].paths(outer, own[i], order)
      return startingWith(i, cheapest(streaming.length > 0 ? streaming : items[i].paths(outer, own[i])))
    })
    return plans.sort((a, b) => a.cost - b.cost)[0]
  }
  // The first item is read before the others have a row, so it must have every key.
  const sorted = new Set(order.keys.flatMap(({ expr }) => [...relsOf(order.scope, expr)]))
  const first = items.findIndex((item) => subset(sorted, item.rels) && subset(item.needs, outer))
  if (first < 0) return undefined
  const item = items[first]
  const paths = item.paths(outer, own[first], order).filter((p) => p.ordered)
  const best = paths.length === 0 ? undefined : cheapest(paths)
  const early = items.length > 1 ? sortedEarly(item, () => cheapest(item.paths(outer, own[first])), order) : undefined
  const costOfShare = ({ startup, cost }: Path): number => startup + (cost - startup) * order.share
  const path = early && (!best || early.cost < costOfShare(best)) ? early : best
  return path && startingWith(first, path)
}

/** A few rows are sorted before the joins, so that only those of the page are joined. */
function sortedEarly(item: Item, read: () => Path, { scope, keys, goal }: Order): Path | undefined {
  const isOwn = keys.every(({ expr }) => columnOf(scope, expr) !== undefined && subset(relsOf(scope, expr), item.rels))
  const input = isOwn && goal !== undefined && item.joinTo === undefined && knobs.limitPushdown ? read() : undefined
  if (input === undefined || input.rows <= goal! || input.rows > knobs.largeFromItemRows) return undefined
  const cost = item.builder.penalty('sort') + input.cost + sortCost(input.rows)
  const build = (): Operator => planSort(scope, built(input), keys, undefined)
  return { rows: input.rows, startup: cost, cost, ordered: true, build }
}

function joinGroup(items: readonly Item[], conditions: readonly Condition[], outer: ReadonlySet<Rel>): Joined {
  if (items.length === 1) return single(items[0], ownConditions(items, conditions, outer)[0], outer)
  const graph = new Graph(items, conditions, outer, false)
  const { alone } = graph
  const first = alone.reduce(
    (best, path, i) => (path && path.rows < (alone[best]?.rows ?? Infinity) ? i : best),
    alone.findIndex(Boolean),
  )
  if (first < 0) throw new Error('no relation can be read first')
  if (items.length > knobs.maxExhaustiveJoinItems) return greedy(graph, first, alone[first]!)
  // The cost of a greedy plan bounds the search. A plan that can save less than the search costs stays until it has run often.
  const known = items.length < knobs.minBoundedJoinItems ? undefined : greedy(graph, first, alone[first]!)
  const { observed } = items[0].builder
  const searchCost = 2 ** items.length * knobs.joinSearchCost
  if (known !== undefined && orderCost(known) < searchCost && !observed.isRepeated) {
    observed.reconsiderAfter(Math.max(knobs.replacementTrialRuns, searchCost / orderCost(known)))
    return known
  }
  return exhaustive(graph, known) ?? known ?? greedy(graph, first, alone[first]!)
}

/** The part of a join's cost that depends on its order: every order returns the same rows. */
function orderCost({ cost, rows }: Path): number {
  return cost - rows * rowCost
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

function single(item: Item, own: readonly Condition[], outer: ReadonlySet<Rel>): Joined {
  const path = cheapest(item.paths(outer, own))
  // A count does not correct the plans for parameters with another estimate.
  const variant = signatureOf(
    own.length,
    Math.round(Math.log(Math.max(1, path.rows)) / Math.log(knobs.planRowTolerance)),
  )
  const signature = isRepeated(item.rels, outer) ? undefined : edgeOf(item.rels, variant)
  // Fractions of a row, mostly from correlated conditions, would make every later join look free. The results of joins keep
  // theirs, or their estimates would depend on the join order.
  const rows = outer.size > 0 ? path.rows : Math.max(1, path.rows)
  const { observed } = item.builder
  const build = observed.joins.withCounted(signature, inputCost(path), () => path.build())
  return { ...path, rows: observed.rows(signature, rows), signature, rels: item.rels, build }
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

/** A condition between several of the items, which are given by their numbers. */
interface Edge {
  readonly condition: Condition
  readonly id: number
  readonly items: readonly number[]
  /** The same as bits, for the first 32 items. */
  readonly mask: number
  /** A join tests only the highest of a class's equalities (equivalence.ts). */
  rank: number
}

/** The conditions that a join of two inputs tests. Many pairs of inputs have the same. */
interface Link {
  readonly conditions: readonly Condition[]
  readonly selectivity: number
  readonly keys: HashKeys
  /** See cost/join-counts.ts. Undefined if the join runs again for each outer row. */
  readonly edges: readonly number[] | undefined
  /** The part of `selectivity` that a run has taught. */
  readonly factor: number
  /** If the right input is one item: joins it to a left input. */
  join: ((left: Joined) => Path) | undefined
}

function linkOf(
  conditions: readonly Condition[],
  left: ReadonlySet<Rel>,
  right: ReadonlySet<Rel>,
  outer: ReadonlySet<Rel>,
): Link {
  const keys = hashKeys(conditions, left, right)
  const edges = isRepeated(left, outer) ? undefined : [...new Set(conditions.map(({ rels }) => edgeOf(rels)))]
  const factor = edges === undefined ? 1 : builderOf(left).observed.factor(edges)
  return { conditions, selectivity: factor * combinedSelectivity(conditions), keys, edges, factor, join: undefined }
}

function edgeOf(rels: Iterable<Rel>, variant = -1): number {
  let sum = 0
  for (const rel of rels) sum += signatureOf(rel.signature, variant)
  return sum
}

/** A path that runs again for each outer row has no single row count. */
function isRepeated(rels: ReadonlySet<Rel>, outer: ReadonlySet<Rel>): boolean {
  for (const rel of rels) if (rel.scope.correlated) return true
  return outer.size > 0 || rels.size === 0
}

/** The path of a join, whose operator's counts can correct the plan while it runs. */
function watched(
  { observed }: PlanBuilder,
  path: Path,
  signature: number | undefined,
  rows: number,
  left: Path,
  right: Path | undefined,
  edges: readonly number[] | undefined,
): Path {
  const { startup, cost, ordered, batched, isSingleRow } = path
  const build = (): Operator =>
    edges === undefined || isSingleRow
      ? path.build()
      : observed.joins.watch(path.build(), { left, right, rows, cost: orderCost(path), edges })
  return { rows, startup, cost, ordered, batched, isSingleRow, signature, build }
}

/** The items of a search, and the conditions between them. */
class Graph {
  readonly items: readonly Item[]
  readonly outer: ReadonlySet<Rel>
  readonly edges: Edge[] = []
  /** How each item is read by itself. Without that it is looked up. */
  readonly alone: readonly (Joined | undefined)[]
  readonly #own: readonly (readonly Condition[])[]
  readonly #streams: boolean
  readonly #links = new Map<string, Link>()

  /** @param streams the first rows must come early, so items after the first are looked up if they can be */
  constructor(items: readonly Item[], conditions: readonly Condition[], outer: ReadonlySet<Rel>, streams: boolean) {
    this.items = items
    this.outer = outer
    this.#streams = streams
    const own = (this.#own = ownConditions(items, conditions, outer))
    this.alone = items.map((item, i) =>
      !streams && subset(item.needs, outer) ? single(item, own[i], outer) : undefined,
    )
    const owner = ownersOf(items)
    for (const [id, condition] of conditions.entries()) {
      const touched = [...new Set([...condition.rels].flatMap((rel) => owner.get(rel) ?? []))].sort()
      const mask = touched.reduce((bits, i) => bits | (1 << i), 0)
      if (touched.length > 1) this.edges.push({ condition, id, items: touched, mask, rank: 0 })
    }
    // Items that several conditions join come first, so that a composite key stays recognizable. Then comes the largest
    // selectivity, which makes an estimate independent of the join order (Swami and Schiefer, 1994).
    for (const same of Map.groupBy(this.edges, (edge) => `${edge.items}`).values())
      for (const edge of same) if (edge.condition.equivalence) edge.rank = same.length + selectivity(edge.condition)
  }

  /**
   * @param crossing the edges that have items in both inputs, and none outside them
   * @param item the right input, or -1 for the items of `rightMask`
   */
  link(crossing: readonly Edge[], left: ReadonlySet<Rel>, right: ReadonlySet<Rel>, item: number, rightMask = 0): Link {
    const tested = crossing.filter(
      ({ condition: { equivalence }, rank, id }) =>
        equivalence === undefined ||
        !crossing.some((e) => e.condition.equivalence === equivalence && (e.rank - rank || id - e.id) > 0),
    )
    const key = tested.reduce((text, { id, mask }) => `${text} ${id}.${item < 0 ? mask & rightMask : ''}`, `${item}`)
    return getOrInsert(this.#links, key, () =>
      linkOf(
        tested.map((edge) => edge.condition),
        left,
        right,
        this.outer,
      ),
    )
  }

  /** Joins an item to an input that has its `needs`. */
  joinItem(input: Joined, i: number, link: Link): Path {
    link.join ??= this.#joinerOf(i, link, input)
    return link.join(input)
  }

  #joinerOf(i: number, link: Link, first: Joined): (input: Joined) => Path {
    const { outer } = this
    const [item, own, alone] = [this.items[i], this.#own[i], this.alone[i]]
    const conditions = [...own, ...link.conditions]
    const { joinTo, builder, rels, needs } = item
    if (joinTo === undefined) {
      const path = cheapest(item.paths(new Set([...first.rels, ...outer]), conditions))
      const mayPay = (path.cost > cheapLookupCost || first.rows > knobs.minJoinSwitchRows) && subset(needs, outer)
      const once = alone ?? (mayPay ? cheapest(item.paths(outer, own)) : undefined)
      // A lookup that finds more rows costs more.
      const cost = Math.max(path.cost, Math.min(link.factor * path.cost, once?.cost ?? Number.POSITIVE_INFINITY))
      const lookup = {
        path: cost === path.cost ? path : { ...path, cost },
        once,
        whole: readsOneTable(item) ? once : undefined,
      }
      const kept = alone ?? (isRescan(path, once) ? once : undefined)
      return (input) => joinPair(input, kept, rels, link, lookup)
    }
    const id = edgeOf([...rels, ...needs], -2 - rels.size)
    const edges = link.edges && [id]
    const factor = builder.observed.factor(edges ?? [])
    const streams = this.#streams
    return (input) => {
      spend(10)
      const path = withFilter(joinTo(input, outer, streams), conditions)
      const signature = input.signature && input.signature + id
      const rows = builder.observed.rows(signature, factor * path.rows)
      return watched(builder, path, signature, rows, input, undefined, edges)
    }
  }
}

/**
 * Every connected set of items from its best split in two. A set is a bit mask, so its subsets come before it.
 * @param known the search drops what costs more
 */
function exhaustive(graph: Graph, known: Path | undefined): Joined | undefined {
  const { items, edges, alone } = graph
  const full = (1 << items.length) - 1
  const best: (Joined | undefined)[] = new Array(full + 1).fill(undefined)
  /** By set: the items that share a condition or a lateral reference with it. */
  const near: number[] = new Array(full + 1).fill(0)
  const needed = items.map(({ needs }) =>
    items.reduce((mask, { rels }, k) => ([...needs].some((rel) => rels.has(rel)) ? mask | (1 << k) : mask), 0),
  )
  for (const mask of [...edges.map((e) => e.mask), ...needed.map((others, i) => others | (1 << i))])
    for (let bit = 1; bit <= mask; bit *= 2) if (mask & bit) near[bit] |= mask
  const least = new Float64Array(full + 1).fill(Infinity)
  for (const [i, path] of alone.entries()) if (path) [best[1 << i], least[1 << i]] = [path, inputCost(path)]
  const links = new Map<number, Link>()
  spend((3 ** items.length) >> 2)
  for (let mask = 3; mask <= full; mask++) {
    const lowest = mask & -mask
    if (mask === lowest) continue
    near[mask] = near[lowest] | near[mask ^ lowest]
    let chosen: Path | undefined
    let rows = mask === full ? known?.rows : undefined
    const bound = known === undefined ? Number.MAX_VALUE : mask === full ? known.cost : orderCost(known)
    let limit = Math.min(Number.MAX_VALUE, bound + tolerance * (known?.cost ?? 0))
    for (let right = (mask - 1) & mask; right > 0; right = (right - 1) & mask) {
      const left = mask ^ right
      const forInputs = limit - (rows ?? 0) * (mask === full ? rowCost : rowCost - decodeCost)
      if (least[left] > forInputs) continue
      const only = (right & (right - 1)) === 0 ? 31 - Math.clz32(right) : -1
      if (only < 0 ? least[left] + least[right] > forInputs : (needed[only] & ~left) !== 0) continue
      const l = best[left]!
      const r = best[right]
      const from = left & near[right]
      // A product of a few rows pays if they are the key of a third relation.
      if (from === 0 && (only < 0 || !r || l.rows * r.rows > knobs.maxEarlyProductRows || !(near[left] & near[right])))
        continue
      const key = (from * (full + 1) + (only < 0 ? right & near[left] : right)) * (only < 0 ? -1 : 1)
      let link = links.get(key)
      if (link === undefined) {
        const crossing = edges.filter((e) => (e.mask & ~mask) === 0 && e.mask & left && e.mask & right)
        links.set(key, (link = graph.link(crossing, l.rels, r?.rels ?? items[only].rels, only, right)))
      }
      const joined = only < 0 ? joinPair(l, r, r!.rels, link) : graph.joinItem(l, only, link)
      // The last join's rows may be decoded. The others' mostly go to another join.
      const isDecoded = mask === full || !joined.batched
      const cost = isDecoded ? joined.cost : inputCost(joined)
      // All splits return the same rows. The one that underestimates them most must not win for that.
      const unbiased = cost + ((rows ?? joined.rows) - joined.rows) * (isDecoded ? rowCost : rowCost - decodeCost)
      if (unbiased > limit) continue
      chosen = joined
      rows ??= joined.rows
      limit = unbiased * (1 - tolerance)
    }
    if (chosen === undefined) continue
    const rels = new Set<Rel>()
    for (let i = 0; i < items.length; i++) if (mask & (1 << i)) for (const rel of items[i].rels) rels.add(rel)
    best[mask] = Object.assign(chosen, { rels })
    least[mask] = inputCost(chosen)
  }
  return best[full]
}

/** Starts with one item and adds whichever costs least; joins without a condition come last. */
function greedy(graph: Graph, first: number, start: Joined): Joined {
  const { items, edges, outer } = graph
  const left = new Set(items.keys())
  left.delete(first)
  const rels = new Set(start.rels)
  let current = start
  const available = new Set([...rels, ...outer])
  const most = Math.max(4, Math.floor(knobs.greedyJoinCandidates / items.length))
  while (left.size > 0) {
    const reachable = neighbours(edges, left)
    for (const i of left) if (items[i].joinTo !== undefined && !reachable.has(i)) reachable.set(i, [])
    let next: { joined: Path; item: number } | undefined
    let tried = 0
    for (const connectedOnly of [true, false]) {
      for (const i of connectedOnly ? reachable.keys() : left) {
        if (!subset(items[i].needs, available)) continue
        const joined = graph.joinItem(current, i, graph.link(reachable.get(i) ?? [], rels, items[i].rels, i))
        if (next === undefined || joined.cost + joined.rows * rowCost < next.joined.cost + next.joined.rows * rowCost)
          next = { joined, item: i }
        if (++tried === most) break
      }
      if (next !== undefined) break
    }
    if (next === undefined) throw new Error('a relation depends on one that cannot be read before it')
    current = Object.assign(next.joined, { rels })
    for (const r of items[next.item].rels) {
      rels.add(r)
      available.add(r)
    }
    left.delete(next.item)
  }
  return current
}

/** Items that a condition connects with what is joined already, with all such conditions. */
function neighbours(edges: readonly Edge[], left: ReadonlySet<number>): Map<number, Edge[]> {
  const out = new Map<number, Edge[]>()
  for (const edge of edges) {
    let missing = -1
    let count = 0
    for (const i of edge.items) {
      if (!left.has(i)) continue
      missing = i
      count++
    }
    if (count === 1) getOrInsert(out, missing, () => []).push(edge)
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
  rightAlone: Path | undefined,
  rightRels: ReadonlySet<Rel>,
  { conditions, selectivity: share, keys, edges, factor: taught }: Link,
  lookup?: { readonly path: Path; readonly once: Path | undefined; readonly whole: Path | undefined },
): Path {
  spend(10 + conditions.length)
  const builder = builderOf(left.rels)
  const signature = left.signature && rightAlone?.signature && left.signature + rightAlone.signature
  const perLeftRow = rightAlone === undefined ? taught * lookup!.path.rows : rightAlone.rows * share
  const factor = conditions.length === 0 ? 1 : (builder.fragmentInputs?.joinFactor(left.rels, rightRels) ?? 1)
  const rows = builder.observed.rows(signature, Math.max(1e-6, left.rows * perLeftRow * factor))
  const ways = rightAlone ? joinWays('inner', left, rightAlone, left.rels, rightRels, conditions, rows, keys) : []
  if (lookup !== undefined) {
    const loop = { left, inner: lookup.path, whole: lookup.whole, keys, builder }
    ways.push({
      rows,
      startup: left.startup,
      ordered: left.ordered,
      isSingleRow: left.isSingleRow && lookup.path.isSingleRow,
      cost: left.cost + loopCost(loop, lookup.once) + rows * rowCost,
      build: () => lookupJoin('inner', built(left), loop),
    })
  }
  return watched(builder, cheapest(ways), signature, rows, left, rightAlone, edges)
}

/** Whether it is a table, also with policies or table partitions. Its plan is then cheap enough to be built twice. */
function readsOneTable({ rels, isTable, builder }: Item): boolean {
  if (isTable) return true
  const [{ scope, entry }] = rels
  const read = scope.entry(entry)
  if (rels.size > 1 || read.kind !== 'relation' || read.sample !== undefined) return false
  return read.relation >= firstUserOid && builder.context.names.catalog.relationOf(read.relation).relkind === 'r'
}
