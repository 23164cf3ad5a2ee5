/** RETURNING, with the OLD and NEW rows and MERGE_ACTION(). Each gets a range table entry only if the list names it. */

import type { MergeSupportFunc, Node, ReturningClause } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import type { Expr, Target } from '../../query.ts'
import { textOid } from '../../types/oids.ts'
import { errorAt } from '../context.ts'
import { relationColumns } from '../from.ts'
import type { Written } from '../modify.ts'
import { columnVar, findAlias, ifPresent, type QueryScope } from '../scope.ts'
import { bindTargets } from '../target.ts'
import { substitute, viewEntry } from '../view-target.ts'

type Version = 'old' | 'new'

/** Collects the first names of all column references, which may be table aliases. */
function qualifiersIn(clause: ReturningClause): Set<string | undefined> {
  const names = new Set<string | undefined>()
  const pending: (Node | ReturningClause)[] = [clause]
  for (let node = pending.pop(); node !== undefined; node = pending.pop())
    if ('ColumnRef' in node) {
      const [first] = node.ColumnRef.fields!
      if ('String' in first) names.add(first.String.sval)
    } else for (const part of Object.values(node)) if (typeof part === 'object' && part !== null) pending.push(part)
  return names
}

function aliasesOf(scope: QueryScope, { options = [] }: ReturningClause): Map<Version, string> {
  const aliases = new Map<Version, string>()
  const isUsed = (name: string): boolean =>
    [...aliases.values()].includes(name) || findAlias(scope, undefined, name) !== undefined
  for (const { option, value, location } of options.flatMap((node) =>
    'ReturningOption' in node ? node.ReturningOption : [],
  )) {
    const version = option === 'RETURNING_OPTION_OLD' ? 'old' : 'new'
    if (aliases.has(version))
      throw errorAt(
        scope.context,
        location,
        new DbError('syntax_error', `${version.toUpperCase()} cannot be specified multiple times`),
      )
    if (isUsed(value!))
      throw errorAt(
        scope.context,
        location,
        new DbError('duplicate_alias', `table name "${value}" specified more than once`),
      )
    aliases.set(version, value!)
  }
  // A trigger's variables keep their meaning of PostgreSQL 15.
  for (const version of ['old', 'new'] as const)
    if (!aliases.has(version) && !isUsed(version) && !scope.context.parameters.names.includes(version))
      aliases.set(version, version)
  return aliases
}

function addVersion(scope: QueryScope, { named, relation, view }: Written, holds: Version, alias: string): number {
  const entry = scope.addEntry({
    kind: 'returned',
    holds,
    type: named.rowType,
    alias,
    explicitAlias: true,
    columns: relationColumns(relation),
  })
  if (view === undefined) return entry
  const row = relation.columns.map((c) => columnVar(scope, entry, c.number, 0))
  const columns = substitute(view.columns, 0, row, relation).map((e) => (e.kind === 'var' ? e : ifPresent(e, entry)))
  return scope.addEntry({ ...viewEntry(named, alias, columns), view: { relation: named.oid, read: [] } })
}

export function bindReturning(
  scope: QueryScope,
  written: Written,
  clause: ReturningClause | undefined,
): Target[] | undefined {
  if (clause?.exprs === undefined) return undefined
  const qualifiers = qualifiersIn(clause)
  for (const [version, alias] of aliasesOf(scope, clause)) {
    if (!qualifiers.has(alias)) continue
    const entry = addVersion(scope, written, version, alias)
    scope.namespace = [...scope.namespace, { entry, byAlias: true, byColumn: false, lateralOnly: false, usable: true }]
  }
  scope.clause = 'returning'
  const targets = bindTargets(scope, clause.exprs, true)
  scope.clause = 'select'
  return targets
}

export function bindMergeAction(scope: QueryScope, { location }: MergeSupportFunc): Expr {
  for (let up = 0, owner: QueryScope | undefined = scope; owner !== undefined; owner = owner.parent, up++) {
    if (!owner.isMerge || owner.clause !== 'returning') continue
    const known = owner.entries.findIndex((e) => e.kind === 'returned' && e.holds === 'action')
    const columns = [{ name: 'merge_action', type: textOid, typmod: -1 }]
    const entry =
      known >= 0
        ? known
        : owner.addEntry({ kind: 'returned', holds: 'action', type: textOid, alias: '', explicitAlias: false, columns })
    return columnVar(owner, entry, 1, up)
  }
  throw errorAt(
    scope.context,
    location,
    new DbError('syntax_error', 'MERGE_ACTION() can only be used in the RETURNING list of a MERGE command'),
  )
}
