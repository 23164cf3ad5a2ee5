/**
 * Join order: dynamic programming over sets of relations while they are few (Selinger et al., 1979), a greedy choice of
 * the cheapest next join when they are many. Each join is a hash join on equalities or a nested loop, whose inner side
 * may look its rows up by index.
 */

import { spend } from '../../bind/effort.ts'
import type { Operator } from '../../execute/execution.ts'
import { HashJoin } from '../../execute/join/hash-join.ts'
import { type JoinType, type KeyPart, NestedLoop } from '../../execute/join/join.ts'
import { MergeJoin } from '../../execute/join/merge-join.ts'
import { Lookahead } from '../../execute/lookahead.ts'
import { type Computation, Materialize, Project } from '../../execute/operators/basic.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { drain } from '../../execute/prefetch.ts'
import type { Type } from '../../types/type.ts'
import { unbatchedCost } from '../cluster-planning.ts'
import { selectivity } from '../cost/estimate.ts'
import { compile, computeBelow, typeOf } from '../expressions/compile.ts'
import { conjunctionText, exprText } from '../expressions/expr-text.ts'
import { built, cheapest, compileAll, type Order, type Path, rowCost, withReadsAbove } from '../paths/access-path.ts'
import type { PlanBuilder } from '../scope.ts'
import { type Condition, type EquiKey, equiKey, type Rel, relsOf, subset } from './rel.ts'

const exhaustiveUpTo = 9

/** Something to be joined: a relation, or an outer join already planned. */
export interface Item {
  readonly rels: ReadonlySet<Rel>
  /** Ways to read it when the registers of `available` are set; conditions are those it may apply. Some may have the `order`. */
  paths(available: ReadonlySet<Rel>, conditions: readonly Condition[], order?: Order): Path[]
  /** Relations that must be to its left. */
  readonly needs: ReadonlySet<Rel>
  readonly builder: PlanBuilder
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

/** A plan that has the order without sorting: one item is read in it, and the others are looked up for each of its rows. */
export function joinInOrder(
  items: readonly Item[],
  conditions: readonly Condition[],
  outer: ReadonlySet<Rel>,
  order: Order,
): Joined | undefined {
  const own = ownConditions(items, conditions, outer)
  const sorted = relsOf(order.scope, order.keys[0].expr)
  const first = items.findIndex((item) => subset(sorted, item.rels) && subset(item.needs, outer))
  const paths = first < 0 ? [] : items[first].paths(outer, own[first], order).filter((p) => p.ordered)
  if (paths.length === 0) return undefined
  const all = new Set([...outer, ...items.flatMap((item) => [...item.rels])])
  const edges = edgesBetween(
    items,
    conditions.filter((c) => subset(c.rels, all)),
  )
  const alone = items.map(({ rels }, i) => (i === first ? { ...cheapest(paths), rels } : undefined))
  return greedy(items, edges, own, alone, outer)
}

function joinGroup(items: readonly Item[], conditions: readonly Condition[], outer: ReadonlySet<Rel>): Joined {
  if (items.length === 1) return single(items[0], ownConditions(items, conditions, outer)[0], outer)
  const edges = edgesBetween(items, conditions)
  const best = items.length <= exhaustiveUpTo ? exhaustive(items, edges, conditions, outer) : undefined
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
  const groups = new Map<number, Item[]>()
  items.forEach((item, i) => {
    const group = groups.get(root(i))
    if (group === undefined) groups.set(root(i), [item])
    else group.push(item)
  })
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
  return { ...cheapest(item.paths(outer, own)), rels: item.rels }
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
        const between = inside.filter((e) => (e.mask & left) !== 0 && (e.mask & right) !== 0).map((e) => e.condition)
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
 * How many joins are weighed for one plan. Of hundreds of relations each step looks at the first so many that conditions
 * connect, in the order in which they are written: the loop stands still meanwhile.
 */
const weighed = 6000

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
  const most = Math.max(4, Math.floor(weighed / items.length))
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
        const between = reachable.get(i) ?? []
        if (lookups[i]?.by !== between.length)
          lookups[i] = { by: between.length, path: cheapest(item.paths(available, [...own[i], ...between])) }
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
    const known = out.get(missing)
    if (known === undefined) out.set(missing, [edge.condition])
    else known.push(edge.condition)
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
  const ways: Path[] = []
  if (rightAlone !== undefined) {
    const rows = Math.max(
      1e-6,
      between.reduce((n, c) => n * selectivity(c), left.rows * rightAlone.rows),
    )
    ways.push(...joinWays('inner', left, rightAlone, leftRels, rightRels, between, rows))
  }
  if (lookup !== undefined) {
    const inner = lookup.path
    const { builder } = lookup.item
    const rows = Math.max(1e-6, left.rows * inner.rows)
    ways.push({
      rows,
      startup: left.startup,
      ordered: left.ordered,
      cost: builder.penalty('nestloop') + left.cost + left.rows * inner.cost + rows * rowCost,
      build: () => nestedLoop('inner', built(left), () => built(inner), [], builder),
    })
  }
  if (ways.length === 0) return undefined
  return cheapest(ways)
}

/** A join of two finished sides by hash or by comparing all pairs. */
export function joinWays(
  type: JoinType,
  left: Path,
  right: Path,
  leftRels: ReadonlySet<Rel>,
  rightRels: ReadonlySet<Rel>,
  conditions: readonly Condition[],
  rows: number,
): Path[] {
  const out: Path[] = []
  const builder = builderOf(leftRels)
  const keys = conditions.map((c) => equiKey(c, leftRels, rightRels)).filter((k): k is EquiKey => k !== undefined)
  const rest = conditions.filter((c) => !keys.some((k) => k.condition === c))
  if (keys.length > 0) {
    out.push({
      rows,
      startup: left.startup + right.cost,
      ordered: false,
      cost:
        builder.penalty('hashjoin') +
        (type === 'inner' ? 0 : unbatchedCost(rest, rows)) +
        left.cost +
        right.cost +
        right.rows * rowCost * 1.8 +
        left.rows * rowCost +
        rows * rowCost,
      build: () => {
        const join = (own: readonly Condition[]) => hashJoin(type, built(left), built(right), keys, own, builder)
        return type === 'inner' ? withReadsAbove(rest, join) : join(rest)
      },
    })
  }
  if (keys.length > 0 && (type === 'inner' || type === 'left') && builder.disabled('hashjoin')) {
    const merged = mergeWay(type, left, right, keys, rest, rows)
    if (merged !== undefined) out.push(merged)
  }
  if (type === 'inner' || type === 'left' || type === 'semi' || type === 'anti') {
    out.push({
      rows,
      startup: left.startup + right.cost,
      ordered: left.ordered,
      cost:
        builder.penalty('nestloop') +
        left.cost +
        right.cost +
        unbatchedCost(conditions, rows) +
        left.rows * right.rows * rowCost * (0.3 + 0.25 * conditions.length) +
        rows * rowCost,
      build: () => nestedLoop(type, built(left), () => kept(built(right), builder), conditions, undefined),
    })
  } else if (keys.length === 0) {
    out.push({
      rows,
      startup: left.startup + right.cost,
      ordered: false,
      cost: left.cost + right.cost + left.rows * right.rows * rowCost,
      build: () => hashJoin(type, built(left), built(right), [], rest, builder),
    })
  }
  return out
}

function builderOf(rels: ReadonlySet<Rel>): PlanBuilder {
  for (const rel of rels) return rel.scope.builder
  throw new Error('a side of a join has no relation')
}

/** The rows of a side that does not depend on the other one, to be read again and again. */
export function kept(input: Operator, builder: PlanBuilder): Operator {
  return new Materialize(input, (r) => builder.typeOfRegister(r))
}

/** @param builder set when the right side reads registers of the left one: which ones is found while it is built. */
export function nestedLoop(
  type: 'inner' | 'left' | 'semi' | 'anti',
  left: Operator,
  right: () => Operator,
  conditions: readonly Condition[],
  builder: PlanBuilder | undefined,
): Operator {
  const uses = new Set<number>()
  const inner = builder === undefined ? right() : builder.recording(uses, right)
  const condition = conditions.length === 0 ? undefined : compileAll(conditions)
  const outer = builder?.clustered ? new Lookahead(left, { kind: 'read', work: [(x) => drain(x, inner)] }) : left
  return new NestedLoop(type, outer, inner, condition, uses)
}

function mergeWay(
  type: 'inner' | 'left',
  left: Path,
  right: Path,
  keys: readonly EquiKey[],
  rest: readonly Condition[],
  rows: number,
): Path | undefined {
  // Merging needs one order for both sides.
  if (keys.some((k) => k.left.type !== k.right.type)) return undefined
  const { builder } = keys[0].condition.scope
  const sort = (p: Path) => builder.penalty('sort') + p.cost + p.rows * Math.log2(Math.max(2, p.rows)) * rowCost
  return {
    rows,
    startup: left.cost + right.cost,
    ordered: false,
    cost: builder.penalty('mergejoin') + sort(left) + sort(right) + (left.rows + right.rows + rows) * rowCost,
    build: () => {
      const parts = keys.map((k) => {
        const { scope } = k.condition
        return {
          scope,
          left: compile(scope, k.left),
          right: compile(scope, k.right),
          type: typeOf(scope, k.left.type),
          text: exprText(scope, k.left),
        }
      })
      const sorted = (input: Operator, side: 'left' | 'right'): { operator: Operator; registers: number[] } => {
        const registers = parts.map((p) => p[side].register ?? builder.allocate())
        const computed = parts.flatMap((p, i) =>
          p[side].register === undefined
            ? [{ eval: p[side].eval, register: registers[i], uses: p[side].uses, suspends: p[side].suspends }]
            : [],
        )
        for (let i = 0; i < parts.length; i++) builder.noteType(registers[i], parts[i].type)
        const below = computed.length === 0 ? input : new Project(input, computed)
        const sortKeys = parts.map((p, i) => ({
          register: registers[i],
          type: p.type,
          descending: false,
          nullsFirst: false,
          text: p.text,
        }))
        return { operator: new Sort(below, sortKeys, (r) => builder.typeOfRegister(r)), registers }
      }
      const l = sorted(built(left), 'left')
      const r = sorted(built(right), 'right')
      const keyPart = (register: number, type: Type): KeyPart => ({
        eval: (x) => x.r[register],
        register,
        type,
        uses: new Set([register]),
      })
      const joinKeys = parts.map((p, i) => ({
        left: keyPart(l.registers[i], p.type),
        right: keyPart(r.registers[i], p.type),
      }))
      const text = conjunctionText(keys.map((k) => exprText(k.condition.scope, k.condition.expr)))
      return new MergeJoin(
        type,
        l.operator,
        r.operator,
        joinKeys,
        rest.length === 0 ? undefined : compileAll(rest),
        text,
        (r) => builder.typeOfRegister(r),
      )
    },
  }
}

export function hashJoin(
  type: JoinType,
  left: Operator,
  right: Operator,
  keys: readonly EquiKey[],
  rest: readonly Condition[],
  builder: PlanBuilder,
): HashJoin {
  const leftBelow: Computation[] = []
  const rightBelow: Computation[] = []
  const joinKeys = keys.map((k) => {
    const { scope } = k.condition
    return {
      left: { ...computeBelow(scope, k.left, leftBelow), type: typeOf(scope, k.left.type) },
      right: { ...computeBelow(scope, k.right, rightBelow), type: typeOf(scope, k.right.type) },
    }
  })
  const text = conjunctionText(keys.map((k) => exprText(k.condition.scope, k.condition.expr)))
  const condition = rest.length === 0 ? undefined : compileAll(rest)
  const below = (input: Operator, computed: Computation[]) =>
    computed.length === 0 ? input : new Project(input, computed)
  const inputs = [below(left, leftBelow), below(right, rightBelow)] as const
  return new HashJoin(type, ...inputs, joinKeys, condition, text, (r) => builder.typeOfRegister(r))
}
