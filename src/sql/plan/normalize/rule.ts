/** Rewrite rules, and the loop that applies them. */
import { spend } from '../../bind/effort.ts'
import type { PlanScope } from '../scope.ts'

/** Returns an equivalent node that is nearer to the normal form, or undefined if the rule does not apply. */
export type Rule<Node> = (scope: PlanScope, node: Node) => Node | undefined

/** Returns the result of the first rule that applies. */
export function rewrite<Node>(rules: readonly Rule<Node>[], scope: PlanScope, node: Node): Node | undefined {
  spend(rules.length)
  for (const rule of rules) {
    const rewritten = rule(scope, node)
    if (rewritten !== undefined) return rewritten
  }
  return undefined
}
