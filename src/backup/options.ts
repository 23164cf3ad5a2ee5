/** The options of backups and restores, which arrive as JSON. */
import { DbError } from '../base/index.ts'
import type { RepositoryOptions } from './repository/repository.ts'

export interface BackupOptions extends RepositoryOptions {
  /** Takes a full backup even if an incremental one is possible. */
  readonly full?: boolean
  /** Takes a full backup when the last one and its incrementals number this many. Default 14. */
  readonly fullEvery?: number
  /** Deletes all but this many backups, the backups that they depend on, and the archive since. */
  readonly keep?: number
  /** Limits the rate of reading, before compression. */
  readonly bytesPerSecond?: number
  /** How long MVCC history is kept so that the next backup can be incremental. Default 25 hours. */
  readonly historySeconds?: number
}

export type OptionRule = readonly [expected: string, accepts: (value: unknown) => boolean]

const atLeast = (least: number): OptionRule => [
  `an integer of at least ${least}`,
  (value) => Number.isSafeInteger(value) && (value as number) >= least,
]
export const textRule: OptionRule = ['a string', (value) => typeof value === 'string' && value !== '']
export const booleanRule: OptionRule = ['true or false', (value) => typeof value === 'boolean']
export const keyFileRule: OptionRule = ['an absolute path', (value) => /^(\/|[A-Za-z]:\\)/.test(String(value))]

export const backupRules: Readonly<Record<keyof BackupOptions, OptionRule>> = {
  keyFile: keyFileRule,
  compression: ['"zstd" or "none"', (value) => value === 'zstd' || value === 'none'],
  compressionLevel: ['an integer from 1 to 19', (value) => atLeast(1)[1](value) && (value as number) <= 19],
  full: booleanRule,
  fullEvery: atLeast(1),
  keep: atLeast(1),
  bytesPerSecond: atLeast(1),
  historySeconds: atLeast(0),
}

/** Throws invalid_parameter_value. */
export function parseOptions<T>(json: string, rules: Readonly<Record<keyof T, OptionRule>>): T {
  const options: unknown = JSON.parse(json)
  const hint = `The options are ${Object.keys(rules).join(', ')}.`
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw new DbError('invalid_parameter_value', 'the options must be a JSON object', { hint })
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(rules, name)) throw new DbError('invalid_parameter_value', `unknown option "${name}"`, { hint })
    const [expected, accepts] = rules[name as keyof T]
    if (!accepts(value)) throw new DbError('invalid_parameter_value', `option "${name}" must be ${expected}`)
  }
  return options as T
}
