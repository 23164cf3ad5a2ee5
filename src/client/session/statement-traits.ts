/**
 * Recognizes, from its text, SQL that concerns session state. A remote client has no parser, so these are patterns.
 * They guide routing and failover, but whether a transaction block is open is always taken from the session's status.
 */

/** White space and comments of up to `length` characters. */
const blank = (length: number) =>
  String.raw`\s*(?:(?:--[^\r\n]{0,${length}}[\r\n]|/\*(?:[^*]|\*(?!/)){0,${length}}\*/)\s*)*`
const first = `^${blank(100_000)}`
/** A semicolon may be inside a literal, such as ';--' in CSS. A short bound keeps the search linear. */
const start = `(?:${first}|;${blank(500)})`
const only = (statement: string) => new RegExp(`${first}(?:${statement})\\b[^;]*(?:;\\s*)?$`, 'i')
const anywhere = (statement: string, call: string) => new RegExp(`${start}(?:${statement})\\b|${call}`, 'i')

const begin = String.raw`begin|start\s+transaction`
const rollback = String.raw`(?:rollback|abort)(?!\s+(?:work\s+|transaction\s+)?to\b)`

/** A single statement that later calls must wait for, because it decides where or how they run. It never blocks. */
export const ordersLaterCalls = only(`${begin}|set|reset|discard`)

/** A single statement by which the caller gives up the current transaction. */
export const abandonsBlock = only(`${begin}|${rollback}`)

/** A single statement that undoes the latest settings of a transaction block. */
export const rollsBack = only('rollback|abort')

/** A single statement that controls the transaction or the settings, and uses no table. */
export const controlsSession = only(`${begin}|commit|end|rollback|abort|savepoint|release|set|reset|discard`)

export const resetsSettings = only('reset|discard')

/** Contains a statement that ends a transaction block. */
export const endsBlock = new RegExp(`${start}(?:commit|end|${rollback})\\b`, 'i')

/** A statement begins with a comment that `blank` cannot skip, because it is long or nested. */
const obscureStart = new RegExp(
  String.raw`${start}(?:--[^\r\n]{501}|/\*(?:[^*]|\*(?!/)){501}|/\*(?:[^*]|\*(?!/)){0,500}?/\*)`,
)

/** As `endsBlock`, but true in case of doubt. Exactly-once replay relies on it. */
export function mayEndBlock(text: string): boolean {
  return /\b(?:commit|end|rollback|abort)\b/i.test(text) && (endsBlock.test(text) || obscureStart.test(text))
}

export const startsWithBegin = new RegExp(`${first}(?:${begin})\\b`, 'i')
export const beginsOnly = only(begin)

/** A single statement that ends a block and does not chain another. */
const ending = (verbs: string) => new RegExp(`${first}(?:${verbs})(?:\\s+(?:work|transaction))?\\s*(?:;\\s*)?$`, 'i')
export const commitsOnly = ending('commit|end')
export const rollsBackOnly = ending('rollback|abort')

/** May have an effect that neither a rollback undoes nor a commit token records. Failover never repeats it. */
export const hasOutsideEffects = anywhere(
  String.raw`alter\s+system|(?:create|drop|alter)\s+(?:database|subscription)`,
  String.raw`\b(?:lattice_(?!id\b|document_|graph_|commit_|key_routes)\w+|setval|pg_(?:(?:terminate|cancel)_backend|promote|logical_\w+|\w*replication_slot\w*))"?\s*\(`,
)

/** May change a setting beyond the current transaction. */
export const changesSettings = anywhere(
  String.raw`set(?!\s+(?:local|transaction|constraints)\b)|reset|discard`,
  String.raw`\bset_config\s*\((?![^()]*,\s*true\s*\))`,
)

/** May create something that exists in one session only: a temporary table, prepared statement, cursor or lock. */
export const createsSessionObject = anywhere(
  String.raw`create\s+(?:\w+\s+){0,2}temp(?:orary)?|prepare|declare`,
  String.raw`\bpg_(?:try_)?advisory_lock`,
)

/** Custom settings (`app.tenant`) that a statement may name. pg_settings does not list them. */
export function customSettingNames(text: string, values: readonly unknown[]): string[] {
  const inText = [...text.matchAll(/(?:\bset\s+(?:session\s+)?|set_config\s*\(\s*')([\w."$]+)/gi)]
  const names = [...inText.map(([, name]) => name.replaceAll('"', '')), ...values]
  return names
    .filter((name): name is string => typeof name === 'string' && /^[a-z_][\w$]*(\.[\w$]+)+$/i.test(name))
    .map((name) => name.toLowerCase())
}
