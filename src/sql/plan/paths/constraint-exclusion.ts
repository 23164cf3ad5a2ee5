/** Constraint exclusion: a scan of an inheritance tree skips the tables whose CHECK constraints contradict its conditions. */
import { conjuncts, mapVars } from '../../bind/scope.ts'
import type { Execution } from '../../execute/execution.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Condition, condition, type Rel } from '../joins/rel.ts'
import { normalCondition } from '../normalize/conditions.ts'
import { atLeast, atMost, type Bound, boundsOf, compileBound, equal } from './key-bounds.ts'
import type { Member } from './members.ts'

/** A column is compared by `strategy` with one of the values. */
interface Comparison {
  readonly strategy: number
  readonly values: readonly Value[]
}

export interface Exclusion {
  /** Whether a run may exclude a table that planning could not. */
  readonly needsExecution: boolean
  /** @param x undefined while planning. Otherwise the call may suspend. */
  excludes(x: Execution | undefined): boolean
}

const valuesOf = ({ list }: Bound, value: Value): Value[] =>
  (value === null ? [] : list ? value.items : [value]).filter((item: Value) => item !== null)

/** Compiles the conditions' values. */
export function exclusionOf(rel: Rel, { access, numbers }: Member, conditions: readonly Condition[]): Exclusion {
  const { scope, entry } = rel
  const width = scope.entry(entry).columns.length
  const constraints = scope.builder.context.validates ? [] : access.descriptor.constraints
  const tests = constraints.flatMap(({ check, validated, columns }) => {
    const above = (column: number): number => numbers?.[column - 1] ?? column
    if (check === undefined || !validated || columns.some((column) => column <= 0 || above(column) > width)) return []
    return columns.flatMap((own) => {
      const key = { column: above(own) }
      const asked = conditions.flatMap((c) => boundsOf(rel, c, key))
      if (asked.length === 0) return []
      const seen = mapVars(check, (v) => ({ ...v, entry, column: above(v.column) }))
      const allowed = conjuncts(normalCondition(scope, seen))
        .flatMap((part) => boundsOf(rel, condition(scope, part), key))
        .flatMap((bound) => {
          const value = bound.convert === undefined ? compileBound(bound).constant?.value : undefined
          // A check that is NULL passes.
          const mayBeNull = value === undefined || value === null || (bound.list && value.items.includes(null))
          return mayBeNull ? [] : { strategy: bound.strategy, values: valuesOf(bound, value) }
        })
      if (allowed.length === 0) return []
      return asked.map((bound) => {
        const { eval: read, constant } = compileBound(bound)
        return { bound, read, allowed, type: access.types[own - 1], isKnown: constant && bound.convert === undefined }
      })
    })
  })
  return {
    needsExecution: tests.some(({ isKnown }) => !isKnown),
    excludes: (x) =>
      tests.some(({ bound, read, allowed, type, isKnown }) => {
        if (x === undefined && !isKnown) return false
        const asked = { strategy: bound.strategy, values: valuesOf(bound, read(x!)) }
        return allowed.some((one) => !overlaps(type, asked, one))
      }),
  }
}

/** Whether a value may pass both comparisons. */
function overlaps(type: Type, a: Comparison, b: Comparison): boolean {
  /** `low` is a lower bound, and `high` an upper one. */
  const isOrdered = (low: Comparison, from: Value, high: Comparison, to: Value): boolean => {
    if (low.strategy < equal || high.strategy > equal) return true
    const order = type.compare(from, to)
    return order < 0 || (order === 0 && low.strategy <= atLeast && high.strategy >= atMost)
  }
  return a.values.some((v) => b.values.some((w) => isOrdered(a, v, b, w) && isOrdered(b, w, a, v)))
}
