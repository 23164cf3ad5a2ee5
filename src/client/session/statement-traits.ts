/**
 * Recognizes SQL that concerns session state, to route a client's calls among its pooled sessions. Whether a transaction
 * block is open is always taken from the session's status, and failover decides nothing from a text.
 */
import { outlineOf } from './statement-outline.ts'

export interface Trait {
  test(text: string): boolean
}

/** @param inside also matches anywhere in the text, such as in the body of a DO block */
function trait(pattern: string, inside?: string): Trait {
  const [inOutline, inText] = [new RegExp(pattern, 'i'), inside === undefined ? undefined : new RegExp(inside, 'i')]
  return { test: (text) => inOutline.test(outlineOf(text)) || inText?.test(text) === true }
}

const only = (statement: string): Trait => trait(String.raw`^\s*(?:${statement})\b[^;]*(?:;\s*)?$`)
const anywhere = (statement: string, call?: string): Trait =>
  trait(String.raw`(?:^|;)\s*(?:${statement})\b`, call && String.raw`;\s*(?:${statement})\b|${call}`)

const begin = String.raw`begin|start\s+transaction`
const rollback = String.raw`(?:rollback|abort)(?!\s+(?:work\s+|transaction\s+)?to\b)`

const dataStatement = /^\s*(?:select|insert|update|delete|with)\b/i
const sessionMarks = /;|set_config|advisory_lock/i

/** Whether the text is one statement with none of the traits below. It is much cheaper than testing each. */
export function isPlain(text: string): boolean {
  return dataStatement.test(text) && !sessionMarks.test(text)
}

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
export const endsBlock = anywhere(`commit|end|${rollback}`)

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
