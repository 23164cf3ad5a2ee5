/** The Finnish stemming algorithm of Snowball 2 (snowballstem.org). */
import { StemWord } from './stem-word.ts'

const longVowel = /([aeiouäö])\1$/

/** The text that must precede a suffix. */
type Contexts = Readonly<Record<string, RegExp>>

const possessives: Contexts = {
  si: /[^k]$/,
  an: /(t|ss|st|ll|lt|n)a$/,
  än: /(t|ss|st|ll|lt|n)ä$/,
  en: /(lle|ine)$/,
}
const partitive = /[b-df-hj-np-tv-xz][aeiouyäö]$/
const cases: Contexts = {
  ...Object.fromEntries([...'aeioäö'].map((vowel) => [`h${vowel}n`, new RegExp(`${vowel}$`)])),
  a: partitive,
  ä: partitive,
  tta: /e$/,
  ttä: /e$/,
}
const caseEndings =
  /(?:h[aeioäö]n|(?<=[aeiouäö]i)(?:siin|den|tten)|(?<=aa|ee|ii|oo|uu|ää|öö)seen|n|(?:tt|t|ss|st|ll|lt|n)?[aä]|lle|ksi|ine)$/

/** Returns the suffix that it has removed from R1, or ''. */
function stripEnding(word: StemWord, endings: RegExp, contexts: Contexts): string {
  const suffix = word.suffix(endings, word.r1)
  return (!(suffix in contexts) || word.follows(suffix, contexts[suffix])) && word.strip(suffix) ? suffix : ''
}

function stripComparative(word: StemWord, endings: RegExp): void {
  const suffix = word.suffix(endings, word.r2)
  if (!suffix.startsWith('m') || !word.follows(suffix, /po$/)) word.strip(suffix)
}

export function stemFinnish(text: string): string {
  const word = new StemWord(text, /[aeiouyäö][^aeiouyäö]/gu)
  const { r1, r2 } = word
  const particle = word.suffix(/(kin|kaan|kään|k[oö]|h[aä]n|p[aä])$/, r1)
  if (particle === '') word.strip('sti', r2)
  else if (word.follows(particle, /[aeiouyäönt]$/)) word.strip(particle)
  if (stripEnding(word, /(si|ni|ns[aä]|mme|nne|[aäe]n)$/, possessives) === 'ni') word.strip('kse', 0, 'ksi')
  const ending = stripEnding(word, caseEndings, cases)
  if (ending === 'n' && (longVowel.test(word.text) || word.text.endsWith('ie'))) word.text = word.text.slice(0, -1)
  stripComparative(word, /(i?m[pm][iaä]|ej[aä])$/)
  if (ending !== '') word.strip(word.suffix(/[ij]$/, r1))
  else if (word.strip(word.suffix(/(?<=[aeiouyäö])t$/, r1))) stripComparative(word, /i?mma$/)
  if (word.text.length < r1) return word.text
  for (const last of [longVowel, /[b-df-hj-np-tv-xz][aäei]$/, /[ou]j$/, /jo$/])
    word.strip(word.suffix(last, r1).slice(1))
  return word.text.replace(/([b-df-hj-np-tv-xz])\1(?=[aeiouyäö]*$)/, '$1')
}
