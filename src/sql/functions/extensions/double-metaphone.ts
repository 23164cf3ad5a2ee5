/**
 * Double Metaphone: how a name sounds, in up to four letters, and how else it may sound.
 *
 *   'Schmidt'  XMT  SMT        'Thumb'  0M  TM        X is sh, 0 is th
 *
 * Source: Lawrence Philips, The Double Metaphone Search Algorithm, C/C++ Users Journal, June 2000. Letters are bytes of
 * UTF-8, as in PostgreSQL's fuzzystrmatch.
 */
import { utf8Bytes } from '../../types/scratch.ts'
import { decodeLatin1, isAscii } from '../../types/string/code-points.ts'
import { caseRules } from '../../types/string/letter-case.ts'

export type Codes = readonly [primary: string, secondary: string]

const longest = 4
const vowels = 'AEIOUY'
const blanks = '     '

/** By letter: adds its sounds, and returns how many letters they stand for. */
const rules: Readonly<Record<string, (w: Word) => number>> = {
  B: (w) => w.double('P'),
  C: soundC,
  '\xc7': (w) => w.add('S', 1),
  D: soundD,
  F: (w) => w.double('F'),
  G: soundG,
  H: (w) => ((w.at === 0 || w.vowel(-1)) && w.vowel(1) ? w.add('H', 2) : 1),
  J: soundJ,
  K: (w) => w.double('K'),
  L: soundL,
  M: (w) => w.add('M', (w.has(-1, 'UMB') && (w.at + 1 === w.last || w.has(2, 'ER'))) || w.has(1, 'M') ? 2 : 1),
  N: (w) => w.double('N'),
  '\xd1': (w) => w.add('N', 1),
  P: (w) => (w.has(1, 'H') ? w.add('F', 2) : w.add('P', w.has(1, 'P', 'B') ? 2 : 1)),
  Q: (w) => w.double('K'),
  // French "Rogier", but not "Hochmeier".
  R: (w) => w.double(w.isLast && !w.slavic && w.has(-2, 'IE') && !w.has(-4, 'ME', 'MA') ? '' : 'R', 'R'),
  S: soundS,
  T: soundT,
  V: (w) => w.double('F'),
  W: soundW,
  X: (w) => {
    const isFrench = w.isLast && (w.has(-3, 'IAU', 'EAU') || w.has(-2, 'AU', 'OU'))
    return w.add(isFrench ? '' : 'KS', w.has(1, 'C', 'X') ? 2 : 1)
  },
  Z: soundZ,
}
for (const vowel of vowels)
  (rules as Record<string, (w: Word) => number>)[vowel] = (w) => w.add(w.at === 0 ? 'A' : '', 1)

class Word {
  /** With blanks behind its end. */
  readonly #text: string
  readonly last: number
  /** Slavic or Germanic. */
  readonly slavic: boolean
  at = 0
  primary = ''
  secondary = ''

  constructor(text: string) {
    this.#text = text + blanks
    this.last = text.length - 1
    this.slavic = /W|K|CZ|WITZ/.test(text)
  }

  get isLast(): boolean {
    return this.at === this.last
  }

  get letter(): string {
    return this.#text[this.at]
  }

  /** Whether one of the texts stands `offset` letters from here. Behind the end are blanks. */
  has(offset: number, ...texts: readonly string[]): boolean {
    return this.#isAt(this.at + offset, texts)
  }

  begins(...texts: readonly string[]): boolean {
    return this.#isAt(0, texts)
  }

  ends(back: number, ...texts: readonly string[]): boolean {
    return this.#isAt(this.last - back, texts)
  }

  #isAt(place: number, texts: readonly string[]): boolean {
    if (place < 0 || place >= this.#text.length) return false
    const first = this.#text.charCodeAt(place)
    for (const text of texts) if (text.charCodeAt(0) === first && this.#text.startsWith(text, place)) return true
    return false
  }

  vowel(offset: number): boolean {
    const letter = this.#text[this.at + offset]
    return letter !== undefined && vowels.includes(letter)
  }

  /** Names that Dutch and Germans bear. */
  get germanic(): boolean {
    return this.begins('VAN ', 'VON ', 'SCH')
  }

  /** Adds a sound, which may be another, and returns the number of letters. */
  add(primary: string, letters: number, secondary = primary): number {
    this.primary += primary
    this.secondary += secondary
    return letters
  }

  /** A sound whose letter may be there twice. */
  double(primary: string, secondary = primary): number {
    return this.add(primary, this.has(1, this.letter) ? 2 : 1, secondary)
  }
}

function soundC(w: Word): number {
  const isAch = w.at > 1 && !w.vowel(-2) && w.has(-1, 'ACH')
  if (isAch && !w.has(2, 'I') && (!w.has(2, 'E') || w.has(-2, 'BACHER', 'MACHER'))) return w.add('K', 2)
  if (w.at === 0 && w.has(0, 'CAESAR')) return w.add('S', 2)
  if (w.has(0, 'CHIA')) return w.add('K', 2)
  if (w.has(0, 'CH')) return soundCh(w)
  if (w.has(0, 'CZ') && !w.has(-2, 'WICZ')) return w.add('S', 2, 'X')
  if (w.has(1, 'CIA')) return w.add('X', 3)
  if (w.has(0, 'CC') && !(w.at === 1 && w.begins('M'))) {
    // "Bellocchio", not "Bacchus".
    if (!w.has(2, 'I', 'E', 'H') || w.has(2, 'HU')) return w.add('K', 2)
    return w.add((w.at === 1 && w.has(-1, 'A')) || w.has(-1, 'UCCEE', 'UCCES') ? 'KS' : 'X', 3)
  }
  if (w.has(0, 'CK', 'CG', 'CQ')) return w.add('K', 2)
  if (w.has(0, 'CI', 'CE', 'CY')) return w.add('S', 2, w.has(0, 'CIO', 'CIE', 'CIA') ? 'X' : 'S')
  if (w.has(1, ' C', ' Q', ' G')) return w.add('K', 3)
  return w.add('K', w.has(1, 'C', 'K', 'Q') && !w.has(1, 'CE', 'CI') ? 2 : 1)
}

function soundCh(w: Word): number {
  if (w.at > 0 && w.has(0, 'CHAE')) return w.add('K', 2, 'X')
  const isGreek = w.at === 0 && w.has(1, 'HARAC', 'HARIS', 'HOR', 'HYM', 'HIA', 'HEM') && !w.begins('CHORE')
  const isHard =
    w.germanic ||
    w.has(-2, 'ORCHES', 'ARCHIT', 'ORCHID') ||
    w.has(2, 'T', 'S') ||
    ((w.at === 0 || w.has(-1, 'A', 'O', 'U', 'E')) && w.has(2, 'L', 'R', 'N', 'M', 'B', 'H', 'F', 'V', 'W', ' '))
  if (isGreek || isHard) return w.add('K', 2)
  if (w.at === 0) return w.add('X', 2)
  return w.begins('MC') ? w.add('K', 2) : w.add('X', 2, 'K')
}

function soundD(w: Word): number {
  if (w.has(0, 'DG')) return w.has(2, 'I', 'E', 'Y') ? w.add('J', 3) : w.add('TK', 2)
  return w.add('T', w.has(1, 'T', 'D') ? 2 : 1)
}

function soundG(w: Word): number {
  if (w.has(1, 'H')) return soundGh(w)
  if (w.has(1, 'N')) {
    if (w.at === 1 && w.vowel(-1) && !w.slavic) return w.add('KN', 2, 'N')
    return w.has(2, 'EY') || w.slavic ? w.add('KN', 2) : w.add('N', 2, 'KN')
  }
  if (w.has(1, 'LI') && !w.slavic) return w.add('KL', 2, 'L')
  if (w.at === 0 && w.has(1, 'Y', 'ES', 'EP', 'EB', 'EL', 'EY', 'IB', 'IL', 'IN', 'IE', 'EI', 'ER'))
    return w.add('K', 2, 'J')
  const isHard = w.begins('DANGER', 'RANGER', 'MANGER') || w.has(-1, 'E', 'I', 'RGY', 'OGY')
  if (w.has(1, 'ER', 'Y') && !isHard) return w.add('K', 2, 'J')
  if (w.has(1, 'E', 'I', 'Y') || w.has(-1, 'AGGI', 'OGGI')) {
    if (w.germanic || w.has(1, 'ET')) return w.add('K', 2)
    return w.add('J', 2, w.has(1, 'IER ') ? 'J' : 'K')
  }
  return w.double('K')
}

function soundGh(w: Word): number {
  if (w.at > 0 && !w.vowel(-1)) return w.add('K', 2)
  if (w.at === 0) return w.add(w.has(2, 'I') ? 'J' : 'K', 2)
  // "Hugh", "bough", "Broughton".
  if (w.has(-2, 'B', 'H', 'D') || w.has(-3, 'B', 'H', 'D') || w.has(-4, 'B', 'H')) return 2
  // "Laugh", "cough", "rough".
  if (w.at > 2 && w.has(-1, 'U') && w.has(-3, 'C', 'G', 'L', 'R', 'T')) return w.add('F', 2)
  return w.add(w.has(-1, 'I') ? '' : 'K', 2)
}

function soundJ(w: Word): number {
  if (w.has(0, 'JOSE') || w.begins('SAN '))
    return w.begins('SAN ') || (w.at === 0 && w.has(4, ' ')) ? w.add('H', 1) : w.add('J', 1, 'H')
  if (w.at === 0) return w.double('J', 'A')
  if (w.vowel(-1) && !w.slavic && w.has(1, 'A', 'O')) return w.double('J', 'H')
  if (w.isLast) return w.double('J', '')
  const isSilent = w.has(1, 'L', 'T', 'K', 'S', 'N', 'M', 'B', 'Z') || w.has(-1, 'S', 'K', 'L')
  return w.double(isSilent ? '' : 'J')
}

function soundL(w: Word): number {
  const isSpanish =
    (w.at === w.last - 2 && w.has(-1, 'ILLO', 'ILLA', 'ALLE')) ||
    ((w.ends(1, 'AS', 'OS') || w.ends(0, 'A', 'O')) && w.has(-1, 'ALLE'))
  return w.has(1, 'L') && isSpanish ? w.add('L', 2, '') : w.double('L')
}

function soundS(w: Word): number {
  if (w.has(-1, 'ISL', 'YSL')) return 1
  if (w.at === 0 && w.has(0, 'SUGAR')) return w.add('X', 1, 'S')
  if (w.has(0, 'SH')) return w.add(w.has(1, 'HEIM', 'HOEK', 'HOLM', 'HOLZ') ? 'S' : 'X', 2)
  if (w.has(0, 'SIO', 'SIA')) return w.add('S', 3, w.slavic ? 'S' : 'X')
  if (w.has(1, 'Z')) return w.add('S', 2, 'X')
  if (w.at === 0 && w.has(1, 'M', 'N', 'L', 'W')) return w.add('S', 1, 'X')
  if (w.has(0, 'SCH')) {
    if (w.has(3, 'ER', 'EN')) return w.add('X', 3, 'SK')
    if (w.has(3, 'OO', 'UY', 'ED', 'EM')) return w.add('SK', 3)
    return w.add('X', 3, w.at === 0 && !w.vowel(3) && !w.has(3, 'W') ? 'S' : 'X')
  }
  if (w.has(0, 'SC')) return w.add(w.has(2, 'I', 'E', 'Y') ? 'S' : 'SK', 3)
  // French "Resnais", "Artois".
  return w.add(w.isLast && w.has(-2, 'AI', 'OI') ? '' : 'S', w.has(1, 'S', 'Z') ? 2 : 1, 'S')
}

function soundT(w: Word): number {
  if (w.has(0, 'TION', 'TIA', 'TCH')) return w.add('X', 3)
  if (w.has(0, 'TH', 'TTH')) return w.has(2, 'OM', 'AM') || w.germanic ? w.add('T', 2) : w.add('0', 2, 'T')
  return w.add('T', w.has(1, 'T', 'D') ? 2 : 1)
}

function soundW(w: Word): number {
  if (w.has(0, 'WR')) return w.add('R', 2)
  // "Wasserman" is like "Vasserman", "Womo" like "Uomo".
  if (w.at === 0 && w.vowel(1)) w.add('A', 1, 'F')
  else if (w.at === 0 && w.has(1, 'H')) w.add('A', 1)
  // "Arnow" is like "Arnoff".
  if ((w.isLast && w.vowel(-1)) || w.has(-1, 'EWSKI', 'EWSKY', 'OWSKI', 'OWSKY') || w.begins('SCH'))
    return w.add('', 1, 'F')
  return w.has(0, 'WICZ', 'WITZ') ? w.add('TS', 4, 'FX') : 1
}

function soundZ(w: Word): number {
  if (w.has(1, 'H')) return w.add('J', 2)
  const isItalian = w.has(1, 'ZO', 'ZI', 'ZA') || (w.slavic && w.at > 0 && !w.has(-1, 'T'))
  return w.double('S', isItalian ? 'TS' : 'S')
}

export function doubleMetaphone(text: string): Codes {
  const upper = caseRules.ascii.upper(text)
  const w = new Word(isAscii(upper) ? upper : decodeLatin1(utf8Bytes(upper)))
  if (w.begins('GN', 'KN', 'PN', 'WR', 'PS')) w.at = 1
  if (w.begins('X')) w.at = w.add('S', 1)
  while (w.at <= w.last && (w.primary.length < longest || w.secondary.length < longest))
    w.at += rules[w.letter]?.(w) ?? 1
  return [w.primary.slice(0, longest), w.secondary.slice(0, longest)]
}
