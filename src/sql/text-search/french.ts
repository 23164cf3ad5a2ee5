/**
 * The French stemming algorithm of Snowball 2 (snowballstem.org).
 * I, U and Y stand for those letters where they are consonants, and H marks a diaeresis on the next letter.
 */
import { StemWord } from './stem-word.ts'

const vowels = 'aeiouyâàëéêèïîôûù'
const syllable = new RegExp(`[${vowels}][^${vowels}]`, 'gu')
const beforeRv = new RegExp(`^(?:[${vowels}]{2}.|par|col|tap|.[^${vowels}]*[${vowels}])`, 'u')
const endsInVowel = new RegExp(`[${vowels}]$`)
const endsInConsonant = new RegExp(`[^${vowels}H]$`)
const lastAccent = new RegExp(`[éè](?=[^${vowels}]+$)`)

const standardSuffixes =
  /((ance|iqUe|isme|able|iste|atrice|ateur|ation|logie|u[st]ion|ence|(iss)?ement|ité|if|ive|euse|ment)s?|eux|e?aux|[ae]mment)$/
const secondConjugation =
  /(î(mes|t|tes)|i(es?|s|t)?|ir(a|aIent|ai[st]?|as|ent|i?ez|i?ons|ont)?|iss(aIent|ai[st]|ante?s?|e|ent|es|i?ez|i?ons))$/
const otherConjugations =
  /(ions|ée?s?|èrent|er(a|aIent|ai[st]?|as|i?ez|i?ons|ont)?|i?ez|â(mes|t|tes)|a(Ient|i[st]?|nte?s?|s|ss(e|ent|es|iez|ions))?)$/

function markConsonants(text: string): string {
  const letters = [...text]
  const isVowel = (at: number): boolean => at < letters.length && vowels.includes(letters[at])
  for (let i = 0; i < letters.length; i++) {
    const [letter, next] = [letters[i], letters[i + 1]]
    const isGlide = next === 'y' || ((next === 'u' || next === 'i') && isVowel(i + 2))
    if ((isVowel(i) && isGlide) || (letter === 'q' && next === 'u')) letters[i + 1] = next.toUpperCase()
    if (letter === 'ë' || letter === 'ï') letters[i] = letter === 'ë' ? 'He' : 'Hi'
    else if (letter === 'y' && isVowel(i + 1)) letters[i] = 'Y'
  }
  return letters.join('')
}

/** Returns false if the word may still end in a verb suffix. */
function stripStandard(word: StemWord, rv: number): boolean {
  const { r1, r2 } = word
  const suffix = word.suffix(standardSuffixes)
  const reduce = (ending: string, shorter: string, region = 0): boolean =>
    word.strip(ending, r2) || word.strip(ending, region, shorter)
  switch (suffix.replace(/s$/, '')) {
    case 'atrice':
    case 'ateur':
    case 'ation':
      if (!word.strip(suffix, r2)) return false
      reduce('ic', 'iqU')
      return true
    case 'logie':
      return word.strip(suffix, r2, 'log')
    case 'usion':
    case 'ution':
      return word.strip(suffix, r2, 'u')
    case 'ence':
      return word.strip(suffix, r2, 'ent')
    case 'ement':
      if (!word.strip(suffix, rv)) return false
      if (word.strip('iv', r2)) word.strip('at', r2)
      else if (!reduce('eus', 'eux', r1) && !word.strip(word.suffix(/(abl|iqU)$/), r2))
        word.strip(word.suffix(/[iI]èr$/), rv, 'i')
      return true
    case 'ité':
      if (!word.strip(suffix, r2)) return false
      if (!reduce('abil', 'abl') && !reduce('ic', 'iqU')) word.strip('iv', r2)
      return true
    case 'if':
    case 'ive':
      if (!word.strip(suffix, r2)) return false
      if (word.strip('at', r2)) reduce('ic', 'iqU')
      return true
    case 'eaux':
      return word.strip('x')
    case 'aux':
      return word.strip(suffix, r1, 'al')
    case 'euse':
      return reduce(suffix, 'eux', r1)
    case 'issement':
      return !word.follows(suffix, endsInVowel) && word.strip(suffix, r1)
    case 'amment':
    case 'emment':
      word.strip(suffix, rv, `${suffix[0]}nt`)
      return false
    case 'ment':
      if (word.follows(suffix, endsInVowel, rv)) word.strip(suffix)
      return false
    default:
      return word.strip(suffix, r2)
  }
}

function stripVerb(word: StemWord, rv: number): boolean {
  const second = word.suffix(secondConjugation, rv)
  if (word.follows(second, endsInConsonant, rv) && word.strip(second)) return true
  const suffix = word.suffix(otherConjugations, rv)
  if (!word.strip(suffix, suffix === 'ions' ? word.r2 : rv)) return false
  if (/^[aâ]/.test(suffix)) word.strip('e', rv)
  return true
}

function stripResidual(word: StemWord, rv: number): void {
  if (word.follows('s', /(Hi|[^aiouès])$/)) word.strip('s')
  const suffix = word.suffix(/((?<=[st])ion|[iI](er|ère)|e)$/, rv)
  if (suffix === 'ion') word.strip(suffix, word.r2)
  else word.strip(suffix, rv, suffix === 'e' ? '' : 'i')
}

export function stemFrench(text: string): string {
  const word = new StemWord(markConsonants(text), syllable)
  const rv = (beforeRv.exec(word.text)?.[0] ?? word.text).length
  if (!stripStandard(word, rv) && !stripVerb(word, rv)) stripResidual(word, rv)
  else if (!word.strip('Y', 0, 'i')) word.strip('ç', 0, 'c')
  word.strip(word.suffix(/([eo]nn|ett|ei?ll)$/).slice(-1))
  return word.text
    .replace(lastAccent, 'e')
    .replace(/H[ei]?|[IUY]/g, (mark) => ({ He: 'ë', Hi: 'ï', H: '' })[mark] ?? mark.toLowerCase())
}
