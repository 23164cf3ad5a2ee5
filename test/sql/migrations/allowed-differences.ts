/**
 * All that may differ from PostgreSQL in a migration history. COMPAT.md describes each entry.
 * Besides, sequences may skip values, and default names may differ.
 */
import type { Outcome } from './connections.ts'
import type { Schema, SchemaObject } from './schema.ts'

/** PostgreSQL reports a broken function body when it plans a call, and a literal outside its domain when it parses. LatticeDB does when they run. */
export const failsEarlier = ({ error }: Outcome): boolean =>
  error?.where?.includes('during inlining') === true || (error?.dataType !== undefined && error.position !== undefined)

/**
 * The SQLSTATEs must agree, but a statement with several mistakes may report another of them. That excuses only a different
 * message about the statement or its data, never a missing feature, a limit, a conflict or an internal error.
 */
export function isSameFailure({ error: ours }: Outcome, { error: theirs }: Outcome): boolean {
  if (ours?.code === theirs?.code) return ours?.code !== 'XX000'
  const { code, message } = ours!
  if (message === theirs!.message) return false
  return code === '0A000' ? !message.includes('not supported') : /^(2[1237B]|4[24]|55000)/.test(code!)
}

/** A column that JOIN … USING has merged may have another type modifier, which its values fit. Generated joins use `id`. */
export const comparedType = (schema: Schema, { name, parent, type }: SchemaObject): string =>
  name === 'id' && /^[vm]$/.test(schema.named(parent)?.kind ?? '') ? type.replace(/\(.*\)/, '') : type

/** PostgreSQL 15's errors for statements that earlier releases accepted, and whose results are right. The step is skipped. */
const acceptedHere: readonly RegExp[] = [
  // Limits of its implementation, some of which later versions lift.
  /^cannot alter (table|type) .* because column .* uses (it|its row type)$/,
  /^cannot (recursively add identity column|add NOT VALID foreign key on partitioned)|used by active queries|pending trigger events$/,
  /has no default operator class for access method|^could not (determine which collation|identify a comparison function)/,
  /^INSERT with ON CONFLICT clause cannot be used with table that has|^sequence must (be in same schema|have same owner)/,
  // A deferrable key is still enforced.
  /^cannot use a deferrable .* for referenced table|^ON CONFLICT does not support deferrable|^permission denied: "(PK|Unique)_ConstraintTrigger/,
  // Clauses without effect, and a view's default that yields to a written value.
  /is not a foreign key or check constraint$|^cannot (mark index clustered|cluster on)|^unrecognized parameter "fillfactor"/,
  /^multiple assignments to same column/,
]

/** The same, for errors that other statements must raise here too. */
const acceptedIn: readonly (readonly [step: RegExp, message: RegExp])[] = [
  [/rename constraint/, /^cannot rename column of typed table/],
  [/update \S+\.v\d+ x set \w+ = default/, /can only be updated to DEFAULT$/],
]

export const isAcceptedHere = (step: string, { error }: Outcome): boolean =>
  error !== undefined &&
  [...acceptedHere, ...acceptedIn.flatMap(([form, message]) => (form.test(step) ? message : []))].some((message) =>
    message.test(error.message),
  )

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
