/**
 * MERGE: a join of the source with the target, and what becomes of its rows. The target is entry 0; rows of the source
 * that match none keep it empty.
 */
import type { MergeStmt, MergeWhenClause, Node } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { requireCapability } from '../catalog/table-traits.ts'
import type { Expr, FromNode, MergeClause, Query } from '../query.ts'
import type { BindContext } from './context.ts'
import { bindExpr } from './expression.ts'
import { bindFrom, relationEntry } from './from.ts'
import { assign, bindAssignments, checkAssignable, insertColumns, targetRelation } from './modify.ts'
import { bindReturning } from './returning.ts'
import { type NamespaceItem, QueryScope } from './scope.ts'
import { bindWhere, emptyQuery } from './select.ts'
import { spread } from './target.ts'
import { bindWith } from './with.ts'

export function bindMerge(context: BindContext, parent: QueryScope | undefined, stmt: MergeStmt): Query {
  const scope = new QueryScope(context, parent)
  scope.isMerge = true
  if (stmt.withClause?.recursive)
    throw new DbError('syntax_error', 'WITH RECURSIVE is not supported for MERGE statement')
  if (stmt.withClause) bindWith(scope, stmt.withClause)
  const relation = targetRelation(context, stmt.relation)
  if (relation.relkind === 'v')
    throw new DbError('feature_not_supported', `cannot execute MERGE on relation "${relation.name}"`, {
      detail: 'This operation is not supported for views.',
    })
  if (relation.rules !== undefined)
    throw new DbError('feature_not_supported', `cannot execute MERGE on relation "${relation.name}"`, {
      detail: 'MERGE is not supported for relations with rules.',
    })
  requireCapability(relation, 'merge', 'MERGE')
  const clauses = ((stmt.mergeWhenClauses ?? []) as any[]).map((c): MergeWhenClause => c.MergeWhenClause)

  checkReachable(clauses)
  const { alias: named, inh } = stmt.relation!
  const target = scope.addEntry(relationEntry(relation, named?.aliasname, [], inh !== true))
  const [source] = bindFrom(scope, [stmt.sourceRelation!])
  const ofSource = scope.namespace
  const { alias } = scope.entries[target]
  if (ofSource.some((i) => i.byAlias && scope.entries[i.entry].alias === alias))
    throw new DbError('duplicate_alias', `name "${alias}" specified more than once`, {
      detail: 'The name is used both as MERGE target table and data source.',
    })
  const both = [{ entry: target, byAlias: true, byColumn: true, lateralOnly: false, usable: true }, ...ofSource]
  scope.namespace = both
  const on = bindWhere(scope, stmt.joinCondition)
  const visible = {
    MERGE_WHEN_MATCHED: both,
    MERGE_WHEN_NOT_MATCHED_BY_TARGET: ofSource,
    MERGE_WHEN_NOT_MATCHED_BY_SOURCE: [both[0]],
  }
  const merge = clauses.map(
    (c): MergeClause => ({
      ...bindClause(scope, relation, c, visible[c.matchKind!]),
      withoutSource: c.matchKind === 'MERGE_WHEN_NOT_MATCHED_BY_SOURCE' || undefined,
    }),
  )
  const keepsSource = merge.some((c) => !c.matched)
  const join = merge.some((c) => c.withoutSource) ? (keepsSource ? 'full' : 'right') : keepsSource ? 'left' : 'inner'
  scope.namespace = [...ofSource, both[0]]
  const returning = bindReturning(
    scope,
    { named: relation, relation, view: undefined, entry: target },
    stmt.returningClause,
  )
  const entry = scope.addEntry({
    kind: 'join',
    join,
    vars: [],
    merged: 0,
    alias: '',
    explicitAlias: false,
    columns: [],
  })
  const right: FromNode = { kind: 'entry', entry: target }
  return {
    ...emptyQuery(),
    command: 'merge',
    ctes: scope.ctes,
    entries: scope.entries,
    from: [{ kind: 'join', join, left: source, right, on, entry }],
    modify: {
      target,
      relation: relation.oid,
      columns: [],
      overriding: undefined,
      conflict: undefined,
      returning,
      merge,
    },
  }
}

function checkReachable(clauses: readonly MergeWhenClause[]): void {
  const closed = new Set<string>()
  for (const { matchKind, condition } of clauses) {
    if (closed.has(matchKind!))
      throw new DbError('syntax_error', 'unreachable WHEN clause specified after unconditional WHEN clause')
    if (condition === undefined) closed.add(matchKind!)
  }
}

function bindClause(
  scope: QueryScope,
  relation: RelationDescriptor,
  clause: MergeWhenClause,
  visible: NamespaceItem[],
): MergeClause {
  scope.namespace = visible
  const matched = clause.matchKind !== 'MERGE_WHEN_NOT_MATCHED_BY_TARGET'
  const condition = bindWhere(scope, clause.condition)
  switch (clause.commandType) {
    case 'CMD_INSERT':
      return { matched, condition, command: 'insert', ...bindInserted(scope, relation, clause) }
    case 'CMD_UPDATE': {
      const written = { named: relation, relation, view: undefined, entry: 0 }
      return { matched, condition, command: 'update', ...bindAssignments(scope, written, clause.targetList as Node[]) }
    }
    default:
      return {
        matched,
        condition,
        command: clause.commandType === 'CMD_DELETE' ? 'delete' : 'nothing',
        columns: [],
        values: [],
      }
  }
}

function bindInserted(
  scope: QueryScope,
  relation: RelationDescriptor,
  clause: MergeWhenClause,
): { columns: number[]; values: Expr[] } {
  const overriding =
    clause.override === 'OVERRIDING_USER_VALUE'
      ? 'user'
      : clause.override === 'OVERRIDING_SYSTEM_VALUE'
        ? 'system'
        : undefined
  const named = insertColumns(scope.context, relation, clause.targetList)
  const given = spread(scope, clause.values)
  if (given.length > named.length) throw new DbError('syntax_error', 'INSERT has more expressions than target columns')
  if (clause.targetList !== undefined && given.length < named.length && given.length > 0)
    throw new DbError('syntax_error', 'INSERT has more target columns than expressions')
  const columns: number[] = []
  const values: Expr[] = []
  scope.clause = 'insert'
  given.forEach((node, i) => {
    const column = named[i]
    if (node.SetToDefault) return
    checkAssignable(column, overriding)
    if (column.identity !== undefined && overriding === 'user') return
    columns.push(column.number)
    values.push(assign(scope.context, column, bindExpr(scope, node)))
  })
  scope.clause = 'select'
  return { columns, values }
}
