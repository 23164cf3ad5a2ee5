/**
 * Equivalence classes of columns. From `a = b AND b = c` follows `a = c`, which allows more join orders. From
 * `a = b AND a = 5` follows `b = 5`, which an index can serve.
 *
 * Every pair of a class has a condition. A join tests one per class, because its inputs have equated their own members.
 */
import { knobs, probe } from '../../../base/index.ts'
import { mapChildren } from '../../bind/scope.ts'
import { familiesOf, operatorByOid } from '../../functions/registry.ts'
import type { Expr, Func } from '../../query.ts'
import { icuCollationOf } from '../expressions/collation.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { bare, equal } from '../paths/key-bounds.ts'
import type { PlanScope } from '../scope.ts'
import { type Condition, condition, getRel, type Rel, relsOf } from './rel.ts'

interface Member {
  /** Identifies the column, whichever scope names it. */
  readonly id: string
  readonly rel: Rel
  readonly scope: PlanScope
  readonly expr: Expr
}

interface Equality {
  readonly condition: Condition
  readonly sides: readonly [Member, Member]
}

/** Returns the conditions and the equalities that they imply. */
export function withImpliedEqualities(conditions: readonly Condition[]): readonly Condition[] {
  if (!knobs.impliedEqualities) return conditions
  if (conditions.length < 2) return conditions
  const equalities = conditions.flatMap((c) => equalityOf(c) ?? [])
  const replaced = new Map<Condition, Condition>()
  const [filters, joins]: Condition[][] = [[], []]
  for (const written of classesOf(equalities)) {
    const members = [...new Map(written.flatMap((e) => e.sides).map((m) => [m.id, m])).values()]
    // Two columns of one relation keep their own conditions: an index may need both.
    if (members.length > knobs.maxEquivalenceMembers || new Set(members.map((m) => m.rel)).size < members.length)
      continue
    const constants = constantFilters(members, conditions)
    filters.push(...(constants ?? []))
    // With a constant on every member, the join removes no further rows.
    const marks = { equivalence: members, ...(constants === undefined ? {} : { selectivity: 1 }) }
    for (const e of written) replaced.set(e.condition, { ...e.condition, ...marks })
    for (const [i, a] of members.entries())
      for (const b of members.slice(i + 1)) {
        const isWritten = written.some(({ sides }) => sides.every((m) => m.id === a.id || m.id === b.id))
        if (!isWritten) joins.push({ ...equate(written[0].condition.expr as Func, a, b), ...marks })
      }
  }
  if (filters.length + joins.length > 0) probe('impliedEqualities')
  return [...filters, ...conditions.map((c) => replaced.get(c) ?? c), ...joins]
}

function isEquality({ expr, scope, volatile, hasSublink }: Condition): boolean {
  if (volatile || hasSublink || expr.kind !== 'func' || expr.operator === undefined) return false
  const inBtree = familiesOf(expr.operator).some((f) => f.method === 403 && f.strategy === equal)
  return inBtree && operatorByOid(expr.operator)!.canHash && icuCollationOf(scope, expr.args) === undefined
}

function equalityOf(c: Condition): Equality | undefined {
  if (c.rels.size !== 2 || !isEquality(c)) return undefined
  const [a, b] = (c.expr as Func).args.map((e) => memberOf(c.scope, e))
  return a !== undefined && b !== undefined && a.expr.type === b.expr.type ? { condition: c, sides: [a, b] } : undefined
}

function memberOf(scope: PlanScope, expr: Expr): Member | undefined {
  let [at, column] = [scope, bare(expr)]
  while (column.kind === 'var' && column.column > 0) {
    const owner: PlanScope = at.outer(column.up)
    const source = owner.sources[column.entry]
    if (source?.kind === 'inlined') {
      ;[at, column] = [source.scope, bare(source.exprs[column.column - 1])]
      continue
    }
    const rel = getRel(owner, column.entry)
    if (rel === undefined || rel.scope.problem !== scope.problem) return undefined
    return { id: `${rel.id}.${column.column} as ${expr.type}`, rel, scope, expr }
  }
  return undefined
}

/** Groups equalities that share a column. */
function classesOf(equalities: readonly Equality[]): Set<Equality[]> {
  const byMember = new Map<string, Equality[]>()
  for (const equality of equalities) {
    const [a, b] = equality.sides.map((m) => byMember.get(m.id) ?? [])
    const [larger, smaller] = a.length < b.length ? [b, a] : [a, b]
    const added = a === b ? [equality] : [...smaller, equality]
    for (const e of added) for (const m of e.sides) byMember.set(m.id, larger)
    larger.push(...added)
  }
  return new Set(byMember.values())
}

/** If a member equals a value that is the same for all rows, returns the same condition for the members that lack one. */
function constantFilters(members: readonly Member[], conditions: readonly Condition[]): Condition[] | undefined {
  const fixed = conditions.flatMap((c) => {
    if (c.rels.size !== 1 || !isEquality(c)) return []
    const { args } = c.expr as Func
    const side = args[1 - args.findIndex((e) => relsOf(c.scope, e).size === 0)]
    const id = side && memberOf(c.scope, side)?.id
    return members.some((m) => m.id === id) ? [{ id, side, scope: c.scope, expr: c.expr }] : []
  })
  if (fixed.length === 0) return undefined
  const [{ side, scope, expr }] = fixed
  return members
    .filter((m) => !fixed.some(({ id }) => id === m.id))
    .map((m) =>
      condition(
        m.scope,
        mapChildren(expr, (e) => (e === side ? m.expr : seenFrom(m.scope, scope, e))),
      ),
    )
}

function equate(template: Func, a: Member, b: Member): Condition {
  return condition(a.scope, { ...template, args: [a.expr, seenFrom(a.scope, b.scope, b.expr)] })
}

/** The members of a class may come from different merged subqueries. */
function seenFrom(scope: PlanScope, owner: PlanScope, expr: Expr): Expr {
  return scope === owner || isFixed(owner, expr) ? expr : scope.borrow(owner, expr)
}
