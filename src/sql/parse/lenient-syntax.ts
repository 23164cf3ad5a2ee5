/** Clauses that PostgreSQL rejects. Earlier releases accepted them and they change no result, so they only draw a warning. */
import type { Node } from '@pgsql/types'
import { all, anyOf, option, otherThan, type Restrictions } from './syntax-restrictions.ts'

/** Returns the text of the warning. */
export const leniency = (what: string): string => `${what} is accepted here, but PostgreSQL rejects it`

const analyzeOptions = ['verbose', 'skip_locked', 'buffer_usage_limit']
const vacuumOptions = [
  ...analyzeOptions,
  ...['analyze', 'freeze', 'full', 'disable_page_skipping', 'index_cleanup', 'process_main', 'process_toast'],
  ...['truncate', 'parallel', 'skip_database_stats', 'only_database_stats'],
]

const identityOption = (options: readonly Node[] | undefined): string | undefined =>
  anyOf(options, ['logged', 'unlogged', 'sequence_name'])

export const lenientSyntax: Restrictions = {
  AlterSeqStmt: ({ options }) => identityOption(options),
  AlterTableCmd: ({ subtype, def }) => subtype === 'AT_SetIdentity' && identityOption(all('List', [def])[0]?.items),
  CallStmt: ({ funccall }) => funccall?.agg_order && 'ORDER BY in CALL',
  ColumnDef: ({ typeName }) => typeName?.setof && "SETOF in a column's type",
  CopyStmt: ({ options }) =>
    option(options, (name, { arg }) => name !== 'force_quote' && all('A_Star', [arg]).length > 0)?.concat(' with *'),
  CreateDomainStmt: ({ constraints }) =>
    all('Constraint', constraints).some((c) => c.is_no_inherit || c.contype!.startsWith('CONSTR_ATTR')) &&
    'an attribute of a domain constraint',
  CreateFunctionStmt: ({ options }) => anyOf(options, ['transform']),
  CreateSeqStmt: ({ options }) => identityOption(options),
  CreateStmt: ({ partspec, options }) => partspec && anyOf(options, ['fillfactor'])?.concat(' of a partitioned table'),
  DefineStmt: ({ kind, definition }) => kind === 'OBJECT_AGGREGATE' && anyOf(definition, ['hypothetical']),
  ReindexStmt: ({ params }) => otherThan(params, ['verbose', 'concurrently', 'tablespace']),
  VacuumStmt: ({ options, is_vacuumcmd }) => otherThan(options, is_vacuumcmd ? vacuumOptions : analyzeOptions),
}
