/**
 * Collations: names, oids and order. "C" and "POSIX" order by code point, "default" by the database's locale, and the others by the runtime's ICU.
 *
 * Under a deterministic collation, texts are equal only if their bytes are. For the others, see collation-folding.ts.
 */

import { DbError } from '../../base/index.ts'
import { type CaseRules, caseRules, localeCaseRules } from '../types/string/letter-case.ts'
import type { Catalog } from './catalog.ts'
import { icuLocales } from './collation/icu-locales.ts'

export const defaultCollation = 100
const firstIcuCollation = 14_000

export const icuCollations = icuLocales.map((locale, i) => ({
  oid: firstIcuCollation + i,
  name: `${locale}-x-icu`,
  locale,
}))

/** They order by code point, like "C", but map the cases of all letters. */
export const unicodeCollations = [
  { oid: 811, name: 'C.utf8', locale: 'C.utf8' },
  { oid: 6411, name: 'pg_unicode_fast', locale: 'C.utf8' },
]

const names = new Map<number, string>([
  [defaultCollation, 'default'],
  [950, 'C'],
  [951, 'POSIX'],
  ...[...unicodeCollations, ...icuCollations].map(({ oid, name }) => [oid, name] as const),
])
const oids = new Map([...names].map(([oid, name]) => [name, oid]))

/** Maps the standard and libc names, such as "unicode" and "de_DE.utf8", to the collation that serves them. */
function canonicalName(name: string): string {
  if (name === 'ucs_basic') return 'C'
  if (name === 'pg_c_utf8' || name === 'C.UTF-8') return 'C.utf8'
  if (name === 'unicode') return 'und-x-icu'
  const libc = /^([a-z]{2,3})_([A-Z]{2})(\.utf8|\.UTF-8)?$/.exec(name)
  if (libc === null) return name
  const [, language, region] = libc
  const regional = icuCollations.find(
    ({ locale }) => locale.startsWith(`${language}-`) && locale.endsWith(`-${region}`),
  )
  return regional?.name ?? name
}

export function findCollation(catalog: Catalog, name: string): number | undefined {
  return [...catalog.collations()].find((collation) => collation.name === name)?.oid ?? oids.get(canonicalName(name))
}

/** Returns the oid of a collation. Throws undefined_object. */
export function collationNamed(catalog: Catalog, name: string): number {
  const oid = findCollation(catalog, name)
  if (oid === undefined) throw new DbError('undefined_object', `collation "${name}" for encoding "UTF8" does not exist`)
  return oid
}

export function collationName(catalog: Catalog, oid: number): string | undefined {
  return names.get(oid) ?? catalog.collation(oid)?.name
}

/** Replaces "default" with the collation of the database's locale, if that is not C. */
export function effectiveCollation(catalog: Catalog, collation: number): number {
  return collation === defaultCollation
    ? (catalog.database(catalog.databaseOid)?.locale?.collation ?? collation)
    : collation
}

/** The keywords of ICU's older notation, such as de@collation=phonebook, and the keys and values of BCP 47. */
const keywords: Readonly<Record<string, string>> = {
  collation: 'co',
  colnumeric: 'kn',
  colcasefirst: 'kf',
  colstrength: 'ks',
  colalternate: 'ka',
  yes: 'true',
  no: 'false',
  phonebook: 'phonebk',
  traditional: 'trad',
  primary: 'level1',
  secondary: 'level2',
  tertiary: 'level3',
}

/** Returns the BCP 47 tag of a libc or ICU locale name, or undefined for code point order. Throws invalid_parameter_value. */
export function orderingLocale(name: string): string | undefined {
  if (/^(C|POSIX)(\.utf-?8)?$/i.test(name)) return undefined
  const [base, options = ''] = name.split('@')
  const extension = options.includes('=')
    ? `-u-${options
        .toLowerCase()
        .split(/[;=]/)
        .map((word) => keywords[word] ?? word)
        .join('-')}`
    : ''
  const tag = (base.replace(/\.utf-?8$/i, '').replaceAll('_', '-') || 'und') + extension
  const invalid = (hint: string): DbError =>
    new DbError('invalid_parameter_value', `invalid or unsupported locale name: "${name}"`, { hint })
  try {
    Intl.getCanonicalLocales(tag)
  } catch {
    throw invalid('Use a name such as de_DE.UTF-8, de-DE or und-u-kn-true.')
  }
  if (!icuLocales.includes(tag.split('-')[0].toLowerCase())) throw invalid('pg_collation lists the languages.')
  if (/-u-(.*-)?k[bchkrv](-|$)/.test(tag)) throw invalid('The supported keys are co, ka, kf, kn and ks.')
  return tag
}

/** Returns the built-in collation of a database's locale, or undefined for code point order. */
export function collationOfLocale(name: string): number | undefined {
  const tag = orderingLocale(name)
  if (tag?.includes('-u-'))
    throw new DbError('feature_not_supported', `the locale of a database cannot have options: "${name}"`, {
      hint: 'Use CREATE COLLATION, and name it on the columns.',
    })
  return (
    (tag &&
      (oids.get(`${tag}-x-icu`) ??
        oids.get(canonicalName(tag.replace('-', '_'))) ??
        oids.get(`${tag.split('-')[0].toLowerCase()}-x-icu`))) ||
    undefined
  )
}

export const builtinLocale = (collation: number): string | undefined => icuLocales[collation - firstIcuCollation]

/** Returns the BCP 47 tag of a collation, or undefined for code point order. */
export function localeOf(catalog: Catalog, collation: number): string | undefined {
  const own = catalog.collation(collation)
  return own === undefined ? builtinLocale(collation) : orderingLocale(own.locale)
}

/** The default collation maps all letters, also in a database without a locale. */
export function caseRulesOf(catalog: Catalog, collation: number): CaseRules {
  const database = collation === defaultCollation ? catalog.database(catalog.databaseOid)?.locale : undefined
  if (database !== undefined) return localeCaseRules(builtinLocale(database.collation)!, database.provider)
  if (collation === defaultCollation) return caseRules.unicode
  const own = catalog.collation(collation)
  const name = own?.locale ?? names.get(collation) ?? ''
  const locale = name === 'pg_unicode_fast' ? 'und' : localeOf(catalog, collation)
  if (locale !== undefined) return localeCaseRules(locale, own?.provider ?? 'i')
  return /^(C|POSIX)$/i.test(name) ? caseRules.ascii : caseRules.unicode
}

/** True also for every collation of CREATE COLLATION. */
export function isIcu(collation: number): boolean {
  return collation >= firstIcuCollation
}

export function isNondeterministic(catalog: Catalog, collation: number): boolean {
  return catalog.collation(collation)?.nondeterministic === true
}

/** Whether two collations order texts alike. */
export function sameOrder(a: number, b: number): boolean {
  return a === b || !(isIcu(a) || isIcu(b))
}

const collators = new Map<string, Intl.Collator>()
const sensitivities: Readonly<Record<string, 'base' | 'accent'>> = { level1: 'base', level2: 'accent' }

/** Returns ICU's comparison, which may report different texts as equal. */
export function icuCompare(locale: string): (a: string, b: string) => number {
  let collator = collators.get(locale)
  if (collator === undefined) {
    // Intl reads only co, kf and kn from the tag.
    const options = {
      sensitivity: sensitivities[/-ks-(\w+)/.exec(locale)?.[1] ?? ''],
      ignorePunctuation: /-ka-shifted/.test(locale) || (/-ka-noignore/.test(locale) ? false : undefined),
    }
    // English has the root order. Without it, Intl falls back to the locale of the environment.
    collator = new Intl.Collator([locale, locale.replace(/^.*?(?=-u-|$)/, 'en')], options)
    if (collators.size < 1000) collators.set(locale, collator)
  }
  return collator.compare
}
