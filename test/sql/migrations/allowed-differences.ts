/**
 * All that may differ from PostgreSQL in a migration history. COMPAT.md describes each entry.
 * Besides, a statement with several mistakes may report another of them, sequences may skip values, and default names may differ.
 */
import type { Outcome } from './connections.ts'

/** PostgreSQL reports a broken function body when it plans a call, and LatticeDB when a row reaches the call. */
export const failsEarlier = ({ error }: Outcome): boolean => error?.where?.includes('during inlining') === true

/** PostgreSQL's errors for statements that earlier releases accepted, and whose results are right. The step is skipped. */
export const acceptedHere: readonly RegExp[] = [
  /^cannot alter (table|type) .* because column .* uses (it|its row type)$/,
  /^cannot use a deferrable .* for referenced table|^ON CONFLICT does not support deferrable|^permission denied: "(PK|Unique)_ConstraintTrigger/,
  /is not a foreign key or check constraint$|^cannot mark index clustered in partitioned table|^cannot cluster on/,
  /has no default operator class for access method|^cannot recursively add identity column/,
  /^unrecognized parameter "fillfactor"|^multiple assignments to same column|^sequence must (be in same schema|have same owner)/,
  /^INSERT with ON CONFLICT clause cannot be used with table that has/,
]

/** LatticeDB's refusals. The step is rolled back on PostgreSQL, and the comparison then shows that it changed nothing. */
export const refusedHere: readonly RegExp[] = [
  /^cannot alter table .* uses its row type$/,
  /^cannot execute MERGE on relation/,
  /^data type \S*(\[\]|[ty]\d+) has no default operator class/,
  /has rules, and cannot be changed through another view/,
]

/** Steps whose meaning release 0.2.0 does not store (docs/operating/upgrading.md). They are drawn only after the upgrade. */
export const lostByRelease: readonly RegExp[] = [
  /(begin atomic|create rule) .*([ (,]default\b(?! values)| set \w+\.|(into|update|delete from) \w+\.v\d)/,
  /^create or replace function|^(create|alter) .*\bf\d*[02468]\(.*(, |=> )\d\)|primary key( \(\w+\))? deferrable/,
]
