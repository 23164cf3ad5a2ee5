/** Which commands and volatile built-in functions may run again after a failover. Whatever is not listed here may not. */

/**
 *   replayable     a transaction that has run it can be replayed
 *   restartable    it ends with its transaction or session, so a request in flight may be sent again, but a replay could differ unseen
 *   unrepeatable   it may have an effect that neither a rollback undoes nor a commit token records
 */
export type Repeatability = 'replayable' | 'restartable' | 'unrepeatable'

const words = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/))

const replayableFunctions = words(`
  nextval currval lastval random array_sample array_shuffle gen_random_uuid gen_random_bytes gen_salt uuid_generate_v1
  uuid_generate_v1mc uuid_generate_v4 uuidv7 ulid lattice_id lattice_document_id clock_timestamp timeofday
  set_config set_limit setseed pg_notify pg_sleep pg_sleep_for pg_sleep_until current_query
  pgp_sym_encrypt pgp_sym_encrypt_bytea ts_rewrite ts_stat lattice_document_require_bson lattice_key_routes lattice_chunks
  lattice_commit_outcome lattice_commit_result lattice_encryption_status lattice_stream_position lattice_stream_wait
  pg_database_size pg_indexes_size pg_relation_size pg_table_size pg_tablespace_size pg_total_relation_size
  pg_partition_ancestors pg_partition_tree pg_sequence_last_value pg_blocking_pids pg_lock_status pg_is_in_recovery
  pg_current_wal_lsn pg_current_wal_flush_lsn pg_current_wal_insert_lsn pg_last_wal_receive_lsn pg_last_wal_replay_lsn
  pg_last_xact_replay_timestamp pg_notification_queue_usage pg_stat_statements pg_stat_statements_info pg_xact_status txid_status`)

export const unlockFunctions = words('pg_advisory_unlock pg_advisory_unlock_shared pg_advisory_unlock_all')

const restartableFunctions = words(`
  pg_advisory_lock pg_advisory_lock_shared pg_advisory_xact_lock pg_advisory_xact_lock_shared pg_try_advisory_lock
  pg_try_advisory_lock_shared pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared pg_export_snapshot`)

export function repeatabilityOfFunction(name: string): Repeatability {
  if (replayableFunctions.has(name)) return 'replayable'
  return restartableFunctions.has(name) || unlockFunctions.has(name) ? 'restartable' : 'unrepeatable'
}

/** By parse node. They change only the session, and run no user's code. */
export const sessionCommands = words(`
  VariableSetStmt VariableShowStmt PrepareStmt DeallocateStmt ListenStmt UnlistenStmt ClosePortalStmt`)

/** The statements and functions that these run are judged by themselves. */
const replayableCommands = words(`
  TransactionStmt ConstraintsSetStmt NotifyStmt ExecuteStmt DeclareCursorStmt FetchStmt CopyStmt DoStmt CallStmt ExplainStmt`)

/** DDL holds exclusive locks, as LOCK TABLE does. */
const restartableCommands = words(`
  LockStmt DiscardStmt VacuumStmt CheckPointStmt ReindexStmt TruncateStmt RefreshMatViewStmt
  CreateStmt CreateTableAsStmt ViewStmt IndexStmt AlterTableStmt DropStmt RenameStmt AlterObjectSchemaStmt AlterOwnerStmt
  CreateSchemaStmt CommentStmt CreateSeqStmt AlterSeqStmt CreateFunctionStmt AlterFunctionStmt DefineStmt CreateTrigStmt RuleStmt
  CreateEnumStmt AlterEnumStmt CreateRangeStmt CompositeTypeStmt CreateDomainStmt AlterDomainStmt CreateCastStmt
  CreateStatsStmt AlterStatsStmt CreateExtensionStmt AlterExtensionStmt CreatePublicationStmt AlterPublicationStmt
  GrantStmt GrantRoleStmt AlterDefaultPrivilegesStmt CreatePolicyStmt AlterPolicyStmt ReassignOwnedStmt DropOwnedStmt
  CreateRoleStmt AlterRoleStmt AlterRoleSetStmt DropRoleStmt`)

export function repeatabilityOfCommand(kind: string): Repeatability {
  if (sessionCommands.has(kind) || replayableCommands.has(kind)) return 'replayable'
  return restartableCommands.has(kind) ? 'restartable' : 'unrepeatable'
}
