/** The ways to join two inputs, with their costs: hash join, merge join, and nested loops with or without lookups. */

import { knobs, probe } from '../../../base/index.ts'
import type { Operator } from '../../execute/execution.ts'
import { AdaptiveLoop, type HashFallback } from '../../execute/join/adaptive-loop.ts'
import { BatchLoop, type BatchLoopOptions } from '../../execute/join/batch-loop.ts'
import { HashJoin } from '../../execute/join/hash-join.ts'
import type { JoinType, KeyPart, LoopType } from '../../execute/join/join.ts'
import { MergeJoin } from '../../execute/join/merge-join.ts'
import { Lookahead } from '../../execute/lookahead.ts'
import { type Computation, Filter, Project } from '../../execute/operators/basic.ts'
import { Materialize } from '../../execute/operators/materialize.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { drain } from '../../execute/prefetch.ts'
import { addJoinFilter } from '../../execute/scan/runtime-filter.ts'
import type { Type } from '../../types/type.ts'
import { unbatchedCost } from '../cluster-planning.ts'
import { selectivity } from '../cost/estimate.ts'
import { equalityType } from '../expressions/collation.ts'
import { compile, computeBelow } from '../expressions/compile.ts'
import { conjunctionText, exprText } from '../expressions/expr-text.ts'
import { built, compileAll, decodeCost, lookupCost, type Path, rowCost, withReadsAbove } from '../paths/access-path.ts'
import { withRecordedKeys } from '../reads/recorded-paths.ts'
import type { PlanBuilder } from '../scope.ts'
import { type Condition, type EquiKey, equiKey, type Rel } from './rel.ts'

/** The cost of putting a row into a hash table. */
const buildCost = 0.018
/** Estimate: the cost of a row that comes in a batch, for the table and for the search in it. */
const batchBuildCost = 0.004
const batchProbeCost = 0.0004
/** About what a row takes in a hash table. */
const hashedBytes = 100
/** Estimate: a lookup of about ten rows. It may be repeated, even if it reads a whole table. */
export const cheapLookupCost = 0.5
/** Enough for a rescan to lose against hashing or keeping the rows. */
const assumedRescans = 20

/** Returns the cost of hashing a path's rows, less that of decoding them if they come in batches. */
export function hashingCost({ rows, batched }: Path): number {
  return rows * (batched ? batchBuildCost - decodeCost : buildCost)
}

/** Returns the same for searching a table for each of them. */
export function probingCost({ rows, batched }: Path): number {
  return rows * (batched ? batchProbeCost - decodeCost : rowCost)
}

/** The least that a path adds to a join's cost. */
export function inputCost({ cost, rows, batched }: Path): number {
  return batched ? cost - rows * decodeCost : cost
}

export function firstRowCost({ startup, cost, rows }: Path): number {
  return startup + (cost - startup) / Math.max(1, rows)
}

export interface HashKeys {
  readonly keys: readonly EquiKey[]
  /** The conditions that are no keys. */
  readonly rest: readonly Condition[]
}

export function hashKeys(conditions: readonly Condition[], left: ReadonlySet<Rel>, right: ReadonlySet<Rel>): HashKeys {
  const keys = conditions.flatMap((c) => equiKey(c, left, right) ?? [])
  return { keys, rest: conditions.filter((c) => !keys.some((k) => k.condition === c)) }
}

/** Estimate: hashing so many rows is cheap, whichever side would have been better. */
const fewHashedRows = 1000
/** More than any such join costs. */
const endlessCost = 1e8

/** Whether one of the relations is a recursion that only the query's LIMIT may end. */
export function mayBeEndless(rels: ReadonlySet<Rel>): boolean {
  for (const { scope, entry } of rels) {
    const table = scope.entry(entry)
    const { limit, orderBy, hasAggregates } = scope.query
    if (table.kind !== 'cte' || table.self || limit === undefined || orderBy.length > 0 || hasAggregates) continue
    if (scope.outer(table.up).query.ctes.some(({ name, recursive }) => recursive && name === table.name)) return true
  }
  return false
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
  { keys, rest } = hashKeys(conditions, leftRels, rightRels),
): Path[] {
  const out: Path[] = []
  const builder = builderOf(leftRels)
  // The right side is read to its end, so an inner or left join takes such a recursion as its left one where that costs little.
  const isAvoidable =
    keys.length === 0 ? type === 'inner' : (type === 'inner' || type === 'left') && left.rows <= fewHashedRows
  const endless = isAvoidable && mayBeEndless(rightRels) && !mayBeEndless(leftRels) ? endlessCost : 0
  if (keys.length > 0) {
    const probesBatches = left.batched && (type === 'inner' || rest.length === 0)
    const ordered = left.ordered && type !== 'right' && type !== 'full' && fitsInMemory(builder, right)
    out.push({
      batched: probesBatches,
      rows,
      startup: endless + left.startup + right.cost + hashingCost(right),
      ordered,
      cost:
        endless +
        builder.penalty('hashjoin') +
        (type === 'inner' ? 0 : unbatchedCost(rest, rows)) +
        left.cost +
        right.cost +
        hashingCost(right) +
        probingCost({ ...left, batched: probesBatches }) +
        rows * rowCost,
      build: () => {
        const join = (own: readonly Condition[]): HashJoin => {
          const operator = hashJoin(type, built(left), built(right), keys, own, builder)
          operator.observeLeft = builder.observed.observer(left.signature, left.rows)
          operator.observeRight = builder.observed.observer(right.signature, right.rows)
          operator.expectedRight = right.rows
          operator.spills &&= !ordered
          operator.peeks = firstRowCost(left) < right.cost + hashingCost(right)
          // Where the joins below multiply the scan's rows, a filter that drops none costs little.
          const scanned = ({ estimate }: Operator): number => (typeof estimate === 'object' ? estimate.rows : left.rows)
          addJoinFilter(operator, (scan) => Math.min(rows, 2 * scanned(scan)) < left.rows * knobs.runtimeFilterShare)
          return operator
        }
        return type === 'inner' ? withReadsAbove(rest, join) : join(rest)
      },
    })
  }
  if (keys.length > 0 && (type === 'inner' || type === 'left') && builder.disabled('hashjoin')) {
    const merged = mergeWay(type, left, right, keys, rest, rows)
    if (merged !== undefined) out.push(merged)
  }
  // Comparing all pairs saves little on few rows, and is ruinous if the estimate was wrong.
  if (keys.length > 0 && !builder.disabled('hashjoin')) return out
  if (type === 'inner' || type === 'left' || type === 'semi' || type === 'anti') {
    out.push({
      rows,
      startup: endless + left.startup + right.cost,
      ordered: left.ordered,
      cost:
        endless +
        builder.penalty('nestloop') +
        left.cost +
        right.cost +
        unbatchedCost(conditions, rows) +
        left.rows * right.rows * rowCost * (0.3 + 0.25 * conditions.length) +
        rows * rowCost,
      build: () => pairLoop(type, built(left), built(right), conditions, builder, left.rows * right.rows),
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

/** The rows of a path that pass the conditions. */
export function withFilter(path: Path, conditions: readonly Condition[]): Path {
  if (conditions.length === 0) return path
  const rows = Math.max(
    1e-6,
    conditions.reduce((n, c) => n * selectivity(c), path.rows),
  )
  return { ...path, rows, build: () => new Filter(built(path), compileAll(conditions)) }
}

export function builderOf(rels: ReadonlySet<Rel>): PlanBuilder {
  for (const rel of rels) return rel.scope.builder
  throw new Error('a side of a join has no relation')
}

/** A nested loop over all pairs. The right side does not depend on the left one, and is read once. */
export function pairLoop(
  type: LoopType,
  left: Operator,
  right: Operator,
  conditions: readonly Condition[],
  builder: PlanBuilder,
  pairs = 0,
): Operator {
  const kept = new Materialize(right, (r) => builder.typeOfRegister(r))
  const condition = conditions.length === 0 ? undefined : compileAll(conditions)
  return new BatchLoop(type, left, kept, new Set(), { ...loopOptions(builder, pairs), condition })
}

function loopOptions(
  { clustered, readsLocally, batchRows, isOrderVisible }: PlanBuilder,
  rows: number,
): BatchLoopOptions {
  return { isOrderVisible, isLong: knobs.batchExecution && (!clustered || readsLocally) && rows >= batchRows }
}

export interface Lookup {
  readonly builder: PlanBuilder
  readonly left: Pick<Path, 'rows' | 'ordered' | 'signature' | 'isSingleRow'>
  /** Returns the matches of one left row. */
  readonly inner: Path
  /** Returns all right rows. With it and the keys, the loop can switch to a hash join. */
  readonly whole: Path | undefined
  readonly keys: HashKeys | undefined
}

/** A nested loop whose right side reads the left row's registers. */
export function lookupJoin(type: LoopType, input: Operator, lookup: Lookup): Operator {
  const { builder, left, inner, whole, keys } = lookup
  const uses = new Set<number>()
  const right = builder.recording(uses, () => built(inner))
  const outer = builder.clustered ? new Lookahead(input, { kind: 'read', work: [(x) => drain(x, right)] }) : input
  const options = loopOptions(builder, left.rows * Math.max(1, inner.rows))
  const loop =
    !left.isSingleRow && maySwitch(lookup)
      ? new AdaptiveLoop(type, outer, right, uses, {
          ...options,
          ...switchLimits(lookup),
          right: built(whole!),
          join: (l, r) => {
            const join = hashJoin(type, l, r, keys!.keys, keys!.rest, builder)
            join.spills &&= !left.ordered
            join.peeks = true
            return join
          },
        })
      : new BatchLoop(type, outer, right, uses, options)
  loop.observeLeft = builder.observed.observer(left.signature, left.rows)
  return loop
}

/**
 * The cost of a nested loop's inner side. One that reads about all its rows again for each left row, and cannot switch to hashing,
 * wins only on an estimate of one left row, and is ruinous if that is wrong. It costs too much to be chosen.
 *
 * @param once reads the right side without the left one, if that is possible
 */
export function loopCost(lookup: Lookup, once: Path | undefined): number {
  const { builder, left, inner } = lookup
  const rescans = isRescan(inner, once) && !maySwitch(lookup)
  // An estimate below one row is only half believed.
  return (
    builder.penalty('nestloop') +
    (Math.max(left.rows, (1 + left.rows) / 2) + (rescans ? assumedRescans : 0)) * inner.cost
  )
}

export function isRescan(inner: Path, once: Path | undefined): boolean {
  return once !== undefined && inner.cost > Math.max(cheapLookupCost, knobs.maxLookupCostShare * once.cost)
}

/** Whether a hash join of its rows need not spill, and so keeps the order of the other side. */
export function fitsInMemory({ workMemory }: PlanBuilder, { rows }: Path): boolean {
  return rows * hashedBytes <= workMemory
}

function maySwitch({ builder, left, whole, keys }: Lookup): boolean {
  if (!knobs.adaptiveJoins || whole === undefined || !keys?.keys.length) return false
  if ((left.ordered && !fitsInMemory(builder, whole)) || builder.disabled('hashjoin')) return false
  return keys.rest.every((c) => !c.hasSublink && !c.volatile) && unbatchedCost(keys.rest, 1) === 0
}

/** Switches once the lookups have cost as much as building the hash table will, which at most doubles the best cost. */
function switchLimits({ builder, left, inner, whole }: Lookup): Pick<HashFallback, 'threshold' | 'work'> {
  const given = builder.context.planning?.adaptiveJoinRows ?? -1
  if (given >= 0) return { threshold: given, work: Number.POSITIVE_INFINITY }
  probe('adaptiveJoins')
  const hashing = whole!.cost + hashingCost(whole!)
  // A loop that was expected to cost about as much goes on for a while, since it may be near its end.
  const budget = Math.max(hashing, knobs.joinSwitchFactor * Math.min(hashing, left.rows * inner.cost))
  const fewest = isRescan(inner, whole) ? 1 : knobs.minJoinSwitchRows
  return {
    threshold: Math.ceil(Math.max(fewest, budget / inner.cost)),
    work: Math.max(knobs.minJoinSwitchRows * lookupCost, budget),
  }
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
          type: equalityType(scope, k.left, k.right),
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
  existence?: 'semi' | 'anti',
): HashJoin {
  const leftBelow: Computation[] = []
  const rightBelow: Computation[] = []
  const joinKeys = keys.map((k) => {
    const { scope } = k.condition
    return {
      left: { ...computeBelow(scope, k.left, leftBelow), type: equalityType(scope, k.left, k.right) },
      right: { ...computeBelow(scope, k.right, rightBelow), type: equalityType(scope, k.right, k.left) },
    }
  })
  const text = conjunctionText(keys.map((k) => exprText(k.condition.scope, k.condition.expr)))
  const condition = rest.length === 0 ? undefined : compileAll(rest)
  const below = (input: Operator, computed: Computation[]) =>
    computed.length === 0 ? input : new Project(input, computed)
  const inputs = [below(left, leftBelow), below(right, rightBelow)]
  const [probed, hashed] = builder.context.reads ? withRecordedKeys(type, inputs, keys, joinKeys) : inputs
  return new HashJoin(type, probed, hashed, {
    keys: joinKeys,
    condition,
    keyText: text,
    typeOfRegister: (r) => builder.typeOfRegister(r),
    hasEffects: builder.isOrderVisible,
    readsBoth: builder.context.reads !== undefined || builder.fragmentInputs !== undefined,
    existence,
  })
}
