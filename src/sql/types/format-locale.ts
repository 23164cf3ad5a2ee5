/** lc_monetary, lc_numeric and lc_time. Only the formats of C and en_US exist, so a conversion that needs another is refused. */
import { DbError } from '../../base/index.ts'
import type { TypeContext } from './type.ts'

export type LocaleSetting = 'lc_monetary' | 'lc_numeric' | 'lc_time'

export function isKnownLocale(name: string): boolean {
  return /^(c|posix|en[-_]us|english_united states|)(\.|$)/i.test(name)
}

export function requireKnownLocale(context: TypeContext | undefined, setting: LocaleSetting): void {
  const name = context?.otherLocales?.[setting]
  if (name === undefined) return
  throw new DbError('feature_not_supported', `the formats of ${setting} = "${name}" are not supported`, {
    hint: `SET ${setting} = 'C', and convert in the application.`,
  })
}
