/**
 * Collations: names, oids and order. "default", "C" and "POSIX" order by code point; the others use the runtime's ICU.
 *
 * All are deterministic: texts are equal only if their bytes are. Hashing, grouping, unique constraints and index lookups
 * by equality therefore ignore collations.
 */
import { DbError } from '../../base/index.ts'
import { icuLocales } from './icu-locales.ts'

export const defaultCollation = 100
const firstIcuCollation = 14_000

export const icuCollations = icuLocales.map((locale, i) => ({
  oid: firstIcuCollation + i,
  name: `${locale}-x-icu`,
  locale,
}))

const names = new Map<number, string>([
  [defaultCollation, 'default'],
  [950, 'C'],
  [951, 'POSIX'],
  ...icuCollations.map(({ oid, name }) => [oid, name] as const),
])
const oids = new Map([...names].map(([oid, name]) => [name, oid]))

/** Maps the standard and libc names, such as "unicode" and "de_DE.utf8", to the collation that serves them. */
function canonicalName(name: string): string {
  if (/^(ucs_basic|pg_c_utf8|pg_unicode_fast|C\.(utf8|UTF-8))$/.test(name)) return 'C'
  if (name === 'unicode') return 'und-x-icu'
  const libc = /^([a-z]{2,3})_([A-Z]{2})(\.utf8|\.UTF-8)?$/.exec(name)
  if (libc === null) return name
  const [, language, region] = libc
  const regional = icuCollations.find(
    ({ locale }) => locale.startsWith(`${language}-`) && locale.endsWith(`-${region}`),
  )
  return regional?.name ?? name
}

/** Returns the oid of a collation. Throws undefined_object. */
export function collationNamed(name: string): number {
  const oid = oids.get(canonicalName(name))
  if (oid === undefined) throw new DbError('undefined_object', `collation "${name}" for encoding "UTF8" does not exist`)
  return oid
}

export function collationName(oid: number): string | undefined {
  return names.get(oid)
}

export function isIcu(collation: number): boolean {
  return collation >= firstIcuCollation
}

/** Whether two collations order texts alike. */
export function sameOrder(a: number, b: number): boolean {
  return a === b || !(isIcu(a) || isIcu(b))
}

const collators = new Map<number, Intl.Collator>()

/** Returns ICU's comparison, which may report different texts as equal. */
export function icuCompare(collation: number): (a: string, b: string) => number {
  let collator = collators.get(collation)
  if (collator === undefined) {
    // English has the root order. Without it, Intl falls back to the locale of the environment.
    collator = new Intl.Collator([icuLocales[collation - firstIcuCollation], 'en'])
    collators.set(collation, collator)
  }
  return collator.compare
}
