/** The ways to join two inputs, with their costs: hash join, merge join, and nested loops with or without lookups. */

import { knobs, probe } from '../../../base/index.ts'
import type { Operator } from '../../execute/execution.ts'
import { AdaptiveLoop } from '../../execute/join/adaptive-loop.ts'
import { HashJoin } from '../../execute/join/hash-join.ts'
import { type JoinType, type KeyPart, type LoopType, NestedLoop } from '../../execute/join/join.ts'
import { LateralLoop } from '../../execute/join/lateral-loop.ts'
import { MergeJoin } from '../../execute/join/merge-join.ts'
import { Lookahead } from '../../execute/lookahead.ts'
import { type Computation, Materialize, Project } from '../../execute/operators/basic.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { drain } from '../../execute/prefetch.ts'
import { addJoinFilter } from '../../execute/scan/runtime-filter.ts'
import type { Type } from '../../types/type.ts'
import { unbatchedCost } from '../cluster-planning.ts'
import { equalityType } from '../expressions/collation.ts'
import { compile, computeBelow } from '../expressions/compile.ts'
import { conjunctionText, exprText } from '../expressions/expr-text.ts'
import { built, compileAll, decodeCost, type Path, rowCost, withReadsAbove } from '../paths/access-path.ts'
import { withRecordedKeys } from '../reads/recorded-paths.ts'
import type { PlanBuilder } from '../scope.ts'
import { type Condition, type EquiKey, equiKey, type Rel } from './rel.ts'

/** The cost of putting a row into a hash table. */
const buildCost = 0.018
/** Estimate: the cost of a row that comes in a batch, for the table and for the search in it. */
const batchBuildCost = 0.004
const batchProbeCost = 0.0004

/** Returns the cost of hashing a path's rows, less that of decoding them if they come in batches. */
export function hashingCost({ rows, batched }: Path): number {
  return rows * (batched ? batchBuildCost - decodeCost : buildCost)
}

/** Returns the same for searching a table for each of them. */
export function probingCost({ rows, batched }: Path): number {
  return rows * (batched ? batchProbeCost - decodeCost : rowCost)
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
  const { keys, rest } = hashKeys(conditions, leftRels, rightRels)
  if (keys.length > 0) {
    const probesBatches = left.batched && (type === 'inner' || rest.length === 0)
    out.push({
      batched: probesBatches,
      rows,
      startup: left.startup + right.cost,
      ordered: false,
      cost:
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
          if (rows < left.rows * knobs.runtimeFilterShare) addJoinFilter(operator)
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
      startup: left.startup + right.cost,
      ordered: left.ordered,
      cost:
        builder.penalty('nestloop') +
        left.cost +
        right.cost +
        unbatchedCost(conditions, rows) +
        left.rows * right.rows * rowCost * (0.3 + 0.25 * conditions.length) +
        rows * rowCost,
      build: () => pairLoop(type, built(left), built(right), conditions, builder),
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
): Operator {
  const kept = new Materialize(right, (r) => builder.typeOfRegister(r))
  return new NestedLoop(type, left, kept, conditions.length === 0 ? undefined : compileAll(conditions), new Set())
}

export interface Lookup {
  readonly builder: PlanBuilder
  readonly left: Pick<Path, 'rows' | 'ordered' | 'signature'>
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
  const threshold = switchThreshold(lookup)
  const loop =
    threshold === undefined
      ? new LateralLoop(type, outer, right, uses, builder.isOrderVisible)
      : new AdaptiveLoop(type, outer, right, uses, {
          threshold,
          right: built(whole!),
          join: (l, r) => hashJoin(type, l, r, keys!.keys, keys!.rest, builder),
        })
  loop.observeLeft = builder.observed.observer(left.signature, left.rows)
  return loop
}

/** Switches once the lookups have cost as much as building the hash table will, which at most doubles the best cost. */
function switchThreshold({ builder, left, inner, whole, keys }: Lookup): number | undefined {
  if (!knobs.adaptiveJoins) return undefined
  if (whole === undefined || !keys?.keys.length || left.ordered || builder.disabled('hashjoin')) return undefined
  if (keys.rest.some((c) => c.hasSublink || c.volatile) || unbatchedCost(keys.rest, 1) > 0) return undefined
  const given = builder.context.planning?.adaptiveJoinRows ?? -1
  if (given >= 0) return given
  const breakEven = (whole.cost + hashingCost(whole)) / inner.cost
  probe('adaptiveJoins')
  return Math.ceil(Math.max(knobs.minJoinSwitchRows, knobs.joinSwitchFactor * left.rows, breakEven))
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
    existence,
  })
}
