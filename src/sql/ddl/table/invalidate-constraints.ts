/** `UPDATE pg_constraint SET convalidated = false`, the one write to a system catalog. Rails checks its fixtures with it. */
import type { Node, UpdateStmt } from '@pgsql/types'
import { DbError } from '../../../base/index.ts'
import { shareUpdateExclusive } from '../../../transaction/index.ts'
import { lockedPlan } from '../../session/portals/plan-locks.ts'
import { runPlan } from '../../session/portals/run-plan.ts'
import { type Command, type CommandTable, type DdlContext, lockRelation } from '../context.ts'

export const invalidationCommands: CommandTable = {
  InvalidateConstraintsStmt: { transactional: 'inside', writes: true, run: invalidate },
}

const column = (sval: string): Node => ({ ResTarget: { val: { ColumnRef: { fields: [{ String: { sval } }] } } } })

function* invalidate(session: DdlContext, { relation, whereClause }: UpdateStmt, text: string): Command {
  if (!session.rights.superuser)
    throw new DbError('insufficient_privilege', 'permission denied for table pg_constraint')
  const node: Node = {
    SelectStmt: {
      targetList: [column('oid'), column('conrelid')],
      fromClause: [{ RangeVar: { ...relation, schemaname: 'pg_catalog' } }],
      whereClause,
      limitOption: 'LIMIT_OPTION_DEFAULT',
      op: 'SETOP_NONE',
    },
  }
  const { statementCache } = session
  const plan = yield* lockedPlan(session, () => statementCache.planOf(statementCache.prepare(text, { node }, [])))
  const { rows } = yield* runPlan(session, plan, plan.fields!, [])
  for (const [oid, table] of rows) {
    const type = session.catalog.relation(table)?.constraints.find((c) => c.oid === oid)?.type
    if (type !== 'f' && type !== 'c')
      throw new DbError(
        'insufficient_privilege',
        'only foreign keys and CHECK constraints of tables can be marked as not validated',
      )
    yield* lockRelation(session, table, shareUpdateExclusive)
    const before = session.catalog.relationOf(table)
    const constraints = before.constraints.map((c) => (c.oid === oid ? { ...c, validated: false } : c))
    session.change('relation', table, { ...before, constraints })
  }
  return { tag: `UPDATE ${rows.length}` }
}
