/**
 * Conditions for a compound index: equalities on its first paths, then a condition or a sort on the next one.
 * A document with an array on one of the first paths lies elsewhere in the index, so each such path adds exceptions.
 */
import { type Conjunct, type IndexConditions, indexedId, isEquality } from './collection-conditions.ts'
import type { PathIndex } from './collection-indexes.ts'

export interface CompoundUse {
  readonly equalities: readonly Conjunct[]
  readonly next: string
}

export const pathInIndex = (path: string): string => (path === '_id' ? indexedId : path)

/** Prefers an index that gives the order, and then the most equalities. */
export function chooseCompound(
  indexes: readonly PathIndex[],
  conjuncts: readonly Conjunct[],
  sortPath: string | undefined,
): CompoundUse | undefined {
  const uses: CompoundUse[] = []
  for (const { path, following } of indexes) {
    const equalities: Conjunct[] = []
    for (const [i, next] of following.entries()) {
      const fixed = conjuncts.find(([own, operand]) => own === (following[i - 1] ?? path) && isEquality(operand))
      if (fixed === undefined || fixed[0] === '_id') break
      equalities.push(fixed)
      if (next === sortPath || conjuncts.some(([own]) => own === next)) uses.push({ equalities: [...equalities], next })
    }
  }
  const sorts = ({ next }: CompoundUse): number => Number(next === sortPath)
  return uses.sort((a, b) => sorts(b) - sorts(a) || b.equalities.length - a.equalities.length)[0]
}

/** Every matching document meets either `prefix` or one of the `exceptions`. */
export function compoundPrefix(
  derived: IndexConditions,
  { equalities }: CompoundUse,
): { prefix: string; exceptions: string[] } {
  const tests: string[] = []
  const exceptions: string[] = []
  for (const [path, operand] of equalities) {
    const [test, ...others] = derived.ofPath(path, operand, tests.length === 0)
    exceptions.push(...others.map((other) => [...tests, other].join(' and ')))
    tests.push(test)
  }
  return { prefix: tests.join(' and '), exceptions }
}
