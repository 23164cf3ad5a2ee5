/** Unknown options. They are errors, except in the calls that release f3f60ba8 let them pass in, which warn. */
import { DbError } from '../base/index.ts'

const maxWarnings = 100
const warned = new Set<string>()

const remedy = (known: readonly string[]): string =>
  known.length === 0 ? 'It takes none.' : `Use ${known.join(', ')}.`

export function checkOptions(options: object, known: readonly string[], what: string): void {
  if (typeof options !== 'object' || options === null)
    throw new DbError('invalid_parameter_value', `the ${what} options must be an object`)
  const unknown = Object.keys(options).find((key) => !known.includes(key))
  if (unknown === undefined) return
  throw new DbError('feature_not_supported', `unsupported ${what} option "${unknown}"`, { hint: remedy(known) })
}

/** Emits one process warning for each call and option. */
export function warnOfOptions(options: object, known: readonly string[], call: string): void {
  for (const name in options) {
    if (known.includes(name) || (options as Record<string, unknown>)[name] === undefined) continue
    warnOnce('LATTICE_UNKNOWN_OPTION', `${call}() ignores the unknown option "${name}". ${remedy(known)}`)
  }
}

export function warnOnce(code: string, message: string): void {
  if (warned.has(message) || warned.size >= maxWarnings) return
  warned.add(message)
  process.emitWarning(message, { code })
}
