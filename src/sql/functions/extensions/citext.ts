/**
 * What the extension citext adds to its type: comparisons, and functions of text that pass over case.
 *
 * Not here: LIKE and regular expressions, whose operators are those of text that pass over case (like.ts, regexp.ts).
 */

import { cachedParser, lastParsed } from '../../regexp/parse-cache.ts'
import { foldCitext } from '../../types/extensions/citext.ts'
import { citextOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { splitAt } from '../../types/string/code-points.ts'
import { lowerCase, upperCase } from '../../types/string/letter-case.ts'
import type { FunctionCode, FunctionMaker } from '../function.ts'
import { hashCode } from '../hash.ts'
import { regexpCode, regexpSetMakers } from '../string/regexp.ts'
import { textCode } from '../string/text.ts'

const compare = (a: string, b: string): number => builtinType(citextOid).compare(a, b)

/** Flags of a regular expression that passes over case unless they say otherwise. */
const flagsOf = (flags = ''): string => (flags.includes('c') ? flags : `${flags}i`)

/** A text as a regular expression that finds it. */
const literal = cachedParser((text) => text.replace(/[^a-zA-Z_0-9]/gu, '\\$&'))

/** Whether a text is one ASCII character other than a letter. */
const isCaseless = lastParsed((text) => /^[ -@[-`{-~]$/.test(text))

const comparisons: Record<string, FunctionCode> = {
  citext_eq: (a: string, b: string) => a === b || foldCitext(a) === foldCitext(b),
  citext_ne: (a: string, b: string) => a !== b && foldCitext(a) !== foldCitext(b),
  citext_cmp: (a: string, b: string) => Math.sign(compare(a, b)),
  citext_smaller: (a: string, b: string) => (compare(a, b) < 0 ? a : b),
  citext_larger: (a: string, b: string) => (compare(a, b) > 0 ? a : b),
  citext_hash: (a: string) => hashCode.hashtext(foldCitext(a)),
  citext_hash_extended: (a: string, seed: number | bigint) => hashCode.hashtextextended(foldCitext(a), seed),
}
for (const pattern of ['', 'pattern_']) {
  comparisons[`citext_${pattern}lt`] = (a, b) => compare(a, b) < 0
  comparisons[`citext_${pattern}le`] = (a, b) => compare(a, b) <= 0
  comparisons[`citext_${pattern}gt`] = (a, b) => compare(a, b) > 0
  comparisons[`citext_${pattern}ge`] = (a, b) => compare(a, b) >= 0
}
comparisons.citext_pattern_cmp = comparisons.citext_cmp

export const citextCode: Record<string, FunctionCode> = {
  ...comparisons,
  'regexp_match(citext,citext)': (a, p) => regexpCode.regexp_match(a, p, 'i'),
  'regexp_match(citext,citext,text)': (a, p, f) => regexpCode.regexp_match(a, p, flagsOf(f)),
  'regexp_replace(citext,citext,text)': (a, p, r) => regexpCode.textregexreplace(a, p, r, 'i'),
  'regexp_replace(citext,citext,text,text)': (a, p, r, f) => regexpCode.textregexreplace(a, p, r, flagsOf(f)),
  'regexp_split_to_array(citext,citext)': (a, p) => regexpCode.regexp_split_to_array(a, p, 'i'),
  'regexp_split_to_array(citext,citext,text)': (a, p, f) => regexpCode.regexp_split_to_array(a, p, flagsOf(f)),
  'strpos(citext,citext)': (a, part) => textCode.textpos(lowerCase(a), lowerCase(part)),
  'replace(citext,citext,citext)': (a, from, to) => regexpCode.textregexreplace(a, literal(from), to, 'gi'),
  'split_part(citext,citext,int4)': (a, delimiter, n) =>
    (isCaseless(delimiter)
      ? splitAt(a, delimiter)
      : regexpCode.regexp_split_to_array(a, literal(delimiter), 'i').items)[n - 1] ?? null,
  'translate(citext,citext,text)': (a, from, to) =>
    textCode.translate(textCode.translate(a, lowerCase(from), to), upperCase(from), to),
}

const { regexp_matches: matches, regexp_split_to_table: split } = regexpSetMakers

/** The same of a set-returning function of texts. */
const passingOverCase =
  (maker: FunctionMaker): FunctionMaker =>
  (site, context) => {
    const code = maker(site, context)
    return site.argTypes.length < 3 ? (a, p) => code(a, p, 'i') : (a, p, f) => code(a, p, flagsOf(f))
  }

export const citextSetMakers: Record<string, FunctionMaker> = {
  'regexp_matches(citext,citext)': passingOverCase(matches),
  'regexp_matches(citext,citext,text)': passingOverCase(matches),
  'regexp_split_to_table(citext,citext)': passingOverCase(split),
  'regexp_split_to_table(citext,citext,text)': passingOverCase(split),
}
