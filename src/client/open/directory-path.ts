/** Rejects targets that were meant as something else, before they become a directory with a password in its name. */
import { DbError } from '../../base/index.ts'
import { pathExists } from '../../io/node/disk/real-path.ts'

const usage = "Pass a directory such as './data', ':memory:', or a postgres:// URL."

/** Each has a pattern, the problem and the remedy. No message quotes the target. */
const mistakes: readonly (readonly [RegExp, string, string])[] = [
  [/^\s*(undefined|null)?\s*$/, 'no database was named', `${usage} Is an environment variable unset?`],
  [/^\W*(:memory|memory:)/i, 'the in-memory database is misspelled', "Write exactly ':memory:'."],
  [/^\s*["'`]/, 'the database name is in quotes', 'Remove them. Some .env loaders and Docker keep quotes in values.'],
  [
    /(postgres(ql)?|lattice):\//i,
    'the connection string is malformed',
    'It must begin with postgres://, in lower case and with nothing before it.',
  ],
  [/:\/\/|^\s*(file|sqlite):/i, 'the URL scheme is not supported', usage],
  [
    /^[^/\\]*:[^/\\]*@|(^|[\s;])(host|server|dbname|password)\s*=/i,
    'the connection string is not a URL',
    'Write it as postgres://user:password@host:7432/database.',
  ],
]

export function requireTarget(target: unknown): asserts target is string {
  if (typeof target === 'string') return
  const problem =
    target === undefined || target === null ? 'no database was named' : 'the database name must be a string'
  throw new DbError('invalid_parameter_value', problem, { hint: `${usage} Is an environment variable unset?` })
}

/** A directory that exists is accepted under any name. */
export function checkDirectoryPath(path: string): void {
  const [, problem, hint] = mistakes.find(([pattern]) => pattern.test(path)) ?? []
  if (problem === undefined || pathExists(path === '' ? 'FORMAT' : path)) return
  throw new DbError('invalid_parameter_value', problem, { hint })
}
