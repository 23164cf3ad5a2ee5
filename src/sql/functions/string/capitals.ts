/** lower, upper and initcap. A word is a run of letters and digits, or under an ICU collation lies between Unicode's word boundaries. */

import { charge } from '../../../base/index.ts'
import { release, scratch } from '../../types/scratch.ts'
import { decodeLatin1 } from '../../types/string/code-points.ts'
import { type CaseRules, caseRules, upperCase } from '../../types/string/letter-case.ts'
import type { FunctionMaker } from '../function.ts'
import { TextBuilder } from './text-builder.ts'

let words: Intl.Segmenter | undefined

/** Each of these digraphs has three forms: capital, title and small. */
const digraphs = 'ǄǅǆǇǈǉǊǋǌǱǲǳ'

function titleCase(letter: string, rules: CaseRules): string {
  const digraph = digraphs.indexOf(letter)
  if (digraph >= 0) return digraphs[digraph - (digraph % 3) + 1]
  if (/\p{Script=Georgian}/u.test(letter)) return letter
  // Greek capitals lose their accents only in a word of capitals.
  if (/\p{Script=Greek}/u.test(letter)) return upperCase(letter)
  const [first, ...others] = rules.upper(letter)
  return first + others.join('').toLowerCase()
}

function titledWord(word: string, rules: CaseRules): string {
  const [, before, first, rest] = /^(.*?)([\p{L}\p{N}\p{S}]|$)(.*)$/su.exec(word)!
  if (first === '') return word
  if (rules.language === 'nl' && /^ij/i.test(first + rest)) return `${before}IJ${rules.lower(rest.slice(1))}`
  // A final sigma depends on the letter before it.
  return before + titleCase(first, rules) + rules.lower(first + rest).slice(rules.lower(first).length)
}

const alphanumeric = /[\p{L}\p{N}]/u

/** By Latin-1 code, plus 256 inside a word: the resulting code, plus 256 if the word goes on. -1 if it is beyond Latin-1. */
const latinSteps = Int16Array.from({ length: 512 }, (_, i) => {
  const letter = String.fromCharCode(i & 0xff)
  const code = caseRules.unicode[i < 256 ? 'upper' : 'lower'](letter).charCodeAt(0)
  return code > 0xff ? -1 : code + (alphanumeric.test(letter) ? 256 : 0)
})

/** Under the default rules. Returns undefined unless the text and the result are Latin-1. */
function latinCapitals(text: string): string | undefined {
  const out = scratch()
  out.reserve(text.length)
  const { buffer } = out
  let step = 0
  for (let at = 0; at < text.length && step >= 0; at++) {
    const code = text.charCodeAt(at)
    buffer[at] = step = code > 0xff ? -1 : latinSteps[(step & 256) | code]
  }
  const result = step < 0 ? undefined : decodeLatin1(buffer, 0, text.length)
  release(out)
  return result
}

function initialCapitals(text: string, rules: CaseRules): string {
  const out = new TextBuilder()
  if (rules.language !== undefined) {
    words ??= new Intl.Segmenter('en', { granularity: 'word' })
    for (const { segment } of words.segment(text)) {
      charge(100)
      out.add(titledWord(segment, rules))
    }
    return out.finish()
  }
  // These rules map one letter to one letter of the same length.
  const lower = rules.lower(text)
  let copied = 0
  let inside = false
  for (let at = 0, end = 0; at < text.length; at = end) {
    const code = text.codePointAt(at)!
    end = at + (code > 0xffff ? 2 : 1)
    const isAsciiLetter = (code | 0x20) >= 0x61 && (code | 0x20) <= 0x7a
    if (!inside && (isAsciiLetter || code > 0x7f)) {
      const isPlain = isAsciiLetter && rules.alphabet !== 'turkic'
      out.add(
        lower.slice(copied, at) + (isPlain ? String.fromCharCode(code & ~0x20) : rules.upper(text.slice(at, end))),
      )
      copied = end
    }
    if (code <= 0x7f) inside = isAsciiLetter || (code >= 0x30 && code <= 0x39)
    else inside = rules.alphabet !== 'ascii' && alphanumeric.test(text.slice(at, end))
  }
  return out.finish() + lower.slice(copied)
}

export const caseMakers: Record<string, FunctionMaker> = {
  lower: ({ caseRules: rules = caseRules.unicode }) => rules.lower,
  upper: ({ caseRules: rules = caseRules.unicode }) => rules.upper,
  initcap:
    ({ caseRules: rules = caseRules.unicode }) =>
    (text: string) =>
      (rules === caseRules.unicode ? latinCapitals(text) : undefined) ?? initialCapitals(text, rules),
}
