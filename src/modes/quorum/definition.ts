/** DDL for quorum tables. It allows only what stays true when replicas merge cells independently. */
import type { AlterTableCmd } from '@pgsql/types'
import { DbError, since } from '../../base/index.ts'
import { ttlMicros } from '../../models/ttl/time-to-live.ts'
import type { IndexInfo, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf } from '../../sql/catalog/table-traits.ts'
import { saved } from '../../sql/ddl/table/constraints.ts'
import {
  declaresKey,
  dropsKeyInRestore,
  keyConstraint,
  pendingKey,
  settleKey,
  withKeyOption,
} from '../../sql/ddl/table/pending-key.ts'
import type { TableDefiner } from '../../sql/ddl/table-hooks.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { int8Oid, isCoreOid } from '../../sql/types/oids.ts'
import { quorumSession } from './quorum-session.ts'
import { invalidOption, quorumTable, replicasOfTable } from './quorum-table.ts'
import { unsupported } from './statement-rules.ts'

const alterations = new Set([
  'AT_AddColumn',
  'AT_DropColumn',
  'AT_ColumnDefault',
  'AT_DropNotNull',
  'AT_ChangeOwner',
  'AT_SetRelOptions',
  'AT_ResetRelOptions',
  'AT_AddIdentity',
  'AT_SetIdentity',
  'AT_DropIdentity',
  'AT_DisableTrigAll',
  'AT_EnableTrigAll',
  'AT_EnableRowSecurity',
  'AT_DisableRowSecurity',
  'AT_ForceRowSecurity',
  'AT_NoForceRowSecurity',
])
const layoutOption = /^(replicas|partition_key|clustering_order|merge\..*)$/
const recreate = 'Create another table and fill it with INSERT … SELECT.'

export const quorumDefinition = {
  acceptsOption: (name) => layoutOption.test(name) || name === 'ttl' || name === 'primary_key',
  draft(_session, draft) {
    replicasOfTable(draft)
    const key = pendingKey(draft)
    const hasLike = draft.elements.some((element) => 'TableLikeClause' in (element as object))
    return key === undefined || hasLike || declaresKey(draft.elements)
      ? draft
      : { ...draft, elements: [...draft.elements, keyConstraint(key.split(','))] }
  },
  *created(session, table) {
    checkTable(session, table)
    yield* awaited(session, quorumSession(session).quorum.loadRing(replicasOfTable(table)))
  },
  checkIndex,
  alter(session, table, action) {
    if (settleKey(session, table, action)) return true
    if (dropsKeyInRestore(session, table, action)) return saved(session, withKeyOption(table)) !== undefined
    checkAlteration(table, action)
    if (action.subtype === 'AT_EnableRowSecurity')
      session.database.store.versionGate.check('row-level security on a quorum table', since.leaderlessPolicies)
    return false
  },
  droppingColumn(_session, table, { number }) {
    if (!quorumTable(table).key.includes(number)) return table.options
    throw unsupported(`dropping a key column is not supported on quorum table "${table.name}"`, recreate)
  },
  *convertingValues(_session, table, { kind, columns }) {
    const key = columns.find(({ number }) => quorumTable(table).key.includes(number))
    if (key === undefined || kind === 'field renamed') return table.options
    throw unsupported(
      `changing the type of key column "${key.name}" is not supported on quorum table "${table.name}"`,
      recreate,
    )
  },
  /** A node that missed the TRUNCATE would go on acknowledging writes to the discarded rows. */
  truncating(session, table) {
    const { peers, replica } = quorumSession(session).quorum.node
    const down = replica.ring(replicasOfTable(table))?.state.nodes.filter(({ id, lost }) => !lost && !peers.isUp(id))
    if (!down?.length) return false
    throw new DbError(
      'connection_failure',
      `TRUNCATE of quorum table "${table.name}" needs all nodes (down: ${down.map(({ id }) => id).join(', ')})`,
      { detail: 'Nothing was deleted.', hint: 'Use DELETE, or retry when the nodes are back or decommissioned.' },
    )
  },
  *optionsSet(session, table) {
    ttlMicros(table, session.types)
  },
  /** A dump has no dropped columns, so it must not have their options. */
  dumpedOptions: (table) =>
    withKeyOption(table).options!.filter(
      (option) => !option.startsWith('merge.') || mergedColumn(table, option) !== undefined,
    ),
} satisfies Partial<TableDefiner>

function mergedColumn(table: RelationDescriptor, option: string): RelationDescriptor['columns'][number] | undefined {
  return table.columns.find(({ name, dropped }) => !dropped && option.startsWith(`merge.${name}=`))
}

function checkTable(session: DdlContext, table: RelationDescriptor): void {
  const primary = table.constraints.find(({ type }) => type === 'p')
  if (primary === undefined)
    throw new DbError('invalid_table_definition', `quorum table "${table.name}" needs a primary key`, {
      hint: 'Its first column, or the option partition_key, places each row on the ring.',
    })
  const { key, counters } = quorumTable(table)
  ttlMicros(table, session.types)
  for (const { name } of key.map((number) => table.columns[number - 1]))
    if (name.includes(',') || name !== name.trim())
      throw unsupported(
        `key column "${name}" of a quorum table cannot have a comma or outer spaces in its name`,
        'Rename the column.',
      )
  for (const option of table.options!.filter((text) => text.startsWith('merge.'))) {
    const column = mergedColumn(table, option)
    if (column === undefined || key.includes(column.number))
      throw invalidOption(
        `option "${option}" does not name a column outside the primary key`,
        'Write "merge.COLUMN" = \'counter\'.',
      )
    if (!/=(counter|lww)$/.test(option))
      throw invalidOption(`invalid merge strategy in "${option}"`, 'Quorum tables support lww and counter.')
    if (counters.has(column.number) && column.type !== int8Oid)
      throw invalidOption(
        `counter "${column.name}" must have the type bigint`,
        'Concurrent increments cannot be checked for overflow.',
      )
  }
  const generated = table.columns.find((column) => column.generated !== undefined)
  if (generated !== undefined)
    throw unsupported(`column "${generated.name}" of a quorum table cannot be generated`, 'Compute it in a view.')
  for (const { type, name, columns } of table.constraints) {
    const cells = type === 'c' ? columns.filter((column) => !key.includes(column)) : []
    if (cells.length > 1 || cells.some((column) => counters.has(column)))
      throw unsupported(
        `check constraint "${name}" cannot be enforced on a quorum table`,
        'Cells merge separately, so a check may read the key and one other column, not a counter. Or use a consensus table.',
      )
  }
  for (const oid of table.indexes) if (oid !== primary.index) checkIndex(table, session.catalog.relationOf(oid).index!)
}

function checkIndex(table: RelationDescriptor, { unique, method, predicate, columns }: IndexInfo): void {
  if (unique)
    throw unsupported(
      `a unique index is not supported on quorum table "${table.name}"`,
      'Uniqueness needs coordination. Use a consensus table.',
    )
  const [{ column, type }] = columns
  if (
    (method === 'btree' || method === 'hash') &&
    predicate === undefined &&
    column > 0 &&
    isCoreOid(type) &&
    !quorumTable(table).counters.has(column)
  )
    return
  throw unsupported(
    `this index is not supported on quorum table "${table.name}"`,
    'Use a B-tree index without WHERE that starts with a plain column of a built-in type, not a counter. Or use a consensus table.',
  )
}

function checkAlteration(table: RelationDescriptor, { subtype, def }: AlterTableCmd): void {
  const refuse = (what: string, hint: string): DbError =>
    unsupported(`${what} is not supported on quorum table "${table.name}"`, hint)
  if (!alterations.has(subtype!))
    throw refuse(
      'this form of ALTER TABLE',
      `You can add and drop columns, and change defaults and ttl. Constraints that need coordination require a consensus table. ${recreate}`,
    )
  if (def !== undefined && 'ColumnDef' in def) {
    const kinds = (def.ColumnDef.constraints ?? []).map((node) =>
      'Constraint' in node ? node.Constraint.contype : undefined,
    )
    if (kinds.some((kind) => kind !== 'CONSTR_NULL' && kind !== 'CONSTR_NOTNULL' && kind !== 'CONSTR_DEFAULT'))
      throw refuse('adding a column with this constraint', 'A new column may have NOT NULL and a constant default.')
    if (optionOf(table, `merge.${def.ColumnDef.colname}`) !== undefined)
      throw refuse("reusing a merged column's name", 'Choose another name.')
  }
  for (const item of def !== undefined && 'List' in def ? (def.List.items ?? []) : []) {
    const option = 'DefElem' in item ? [item.DefElem.defnamespace, item.DefElem.defname].filter(Boolean).join('.') : ''
    if (subtype!.endsWith('RelOptions') && layoutOption.test(option)) throw refuse(`changing "${option}"`, recreate)
  }
}
