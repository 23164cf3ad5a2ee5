/** The parser is that of a later PostgreSQL. What it takes beyond 15 in a table's definition must not be passed over in silence. */
import { DbError } from '../../base/index.ts'

/** Of CREATE TABLE and ALTER TABLE; other statements have none of it. Raises feature_not_supported. */
export function refuseLaterGrammar({ tableElts = [], cmds = [] }: any): void {
  const parts = [...tableElts, ...cmds.map((c: any) => c.AlterTableCmd.def ?? {})]
  for (const { Constraint: c, ATAlterConstraint: change } of parts.flatMap((p) => p.ColumnDef?.constraints ?? p)) {
    const what = change?.alterEnforceability ? 'ENFORCED' : c && laterPart(c)
    if (what) throw new DbError('feature_not_supported', `${what} is not supported`)
  }
}

function laterPart(c: any): string | undefined {
  if (c.without_overlaps) return 'WITHOUT OVERLAPS'
  if (c.fk_with_period || c.pk_with_period) return 'PERIOD'
  if (c.generated_kind === 'v') return 'a generated column that is not STORED'
  if (c.contype === 'CONSTR_NOTNULL' && c.keys) return 'NOT NULL as a constraint of the table'
  const mayBeLax = c.contype === 'CONSTR_CHECK' || c.contype === 'CONSTR_FOREIGN'
  return (mayBeLax && !c.is_enforced) || c.contype === 'CONSTR_ATTR_NOT_ENFORCED' ? 'NOT ENFORCED' : undefined
}
