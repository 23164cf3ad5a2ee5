/** The indexed columns of system relations. */
import type { SearchKeys } from '../../catalog/system-schema.ts'

const table: SearchKeys = { table_schema: 'schemaName', table_name: 'relationName' }
const constraint: SearchKeys = { constraint_schema: 'schemaName', constraint_name: 'relationName' }
const named = (column: string): SearchKeys => ({ schemaname: 'schemaName', [column]: 'relationName' })

export const searchKeys: Readonly<Record<string, SearchKeys | undefined>> = {
  pg_class: { oid: 'oid', relname: 'relationName', relnamespace: 'schema', reltype: 'reference' },
  pg_attribute: { attrelid: 'oid' },
  pg_attrdef: { adrelid: 'oid' },
  pg_index: { indexrelid: 'oid', indrelid: 'table' },
  pg_constraint: {
    oid: 'part',
    conrelid: 'table',
    confrelid: 'reference',
    contypid: 'reference',
    conindid: 'reference',
    conname: 'relationName',
    connamespace: 'schema',
  },
  pg_trigger: { oid: 'part', tgrelid: 'table' },
  pg_rewrite: { ev_class: 'oid' },
  pg_policy: { oid: 'part', polrelid: 'oid' },
  pg_inherits: { inhrelid: 'oid', inhparent: 'reference' },
  pg_partitioned_table: { partrelid: 'oid' },
  pg_sequence: { seqrelid: 'oid' },
  pg_statistic: { starelid: 'oid' },
  pg_type: { oid: 'oid', typname: 'name', typnamespace: 'schema', typrelid: 'reference' },
  pg_enum: { enumtypid: 'oid' },
  pg_range: { rngtypid: 'oid' },
  pg_proc: { oid: 'oid', proname: 'name', pronamespace: 'schema' },
  pg_aggregate: { aggfnoid: 'oid' },
  pg_namespace: { oid: 'oid', nspname: 'uniqueName' },
  pg_description: { objoid: 'oid' },
  pg_depend: { objid: 'reference', refobjid: 'reference' },
  pg_tables: named('tablename'),
  pg_indexes: { ...named('indexname'), tablename: 'tableName' },
  pg_stats: named('tablename'),
  pg_policies: named('tablename'),
  pg_rules: named('tablename'),
  pg_views: named('viewname'),
  pg_matviews: named('matviewname'),
  'information_schema.schemata': { schema_name: 'uniqueName' },
  'information_schema.tables': table,
  'information_schema.columns': table,
  'information_schema.views': table,
  'information_schema.sequences': { sequence_schema: 'schemaName', sequence_name: 'relationName' },
  // The generated names of NOT NULL checks are in no index.
  'information_schema.table_constraints': { ...table, constraint_schema: 'schemaName' },
  'information_schema.key_column_usage': { ...table, ...constraint },
  'information_schema.constraint_column_usage': constraint,
  'information_schema.constraint_table_usage': constraint,
  'information_schema.referential_constraints': constraint,
}
