/** The notations of numbers, times and booleans in users' files, and their conversion to PostgreSQL's input syntax. */

export interface Notation {
  readonly type: string
  /** The option value that selects it where another notation reads the same text differently. */
  readonly style?: 'point' | 'comma' | 'dmy' | 'mdy'
  /** Returns undefined if the text is not in this notation. */
  read(text: string): string | undefined
  /** Texts in this notation that may as well be codes, lists or versions, unless the column also has a text of `proof`. */
  readonly doubt?: RegExp
  readonly proof?: RegExp
}

/** Texts that stand for NULL in a column of numbers, times or booleans. */
export const missingValue = /^(?:|null|\\N|na|n\/a|#n\/a|nan|none|-|–|—)$/i

function decimal(style: 'point' | 'comma'): Notation {
  const [mark, group] = style === 'point' ? ['\\.', ','] : [',', '\\.']
  const groups = [group, ...` \u00a0\u202f'’`].map((separator) => `(?:${separator}\\d{3})+`).join('|')
  // A leading zero or plus sign marks an identifier, such as a postal code or a phone number.
  const whole = `0|[1-9]\\d*|[1-9]\\d{0,2}(?:${groups})`
  const pattern = new RegExp(
    `^([-−]|\\+(?=\\d+${mark}))?(${whole}|(?=${mark}\\d))(?:${mark}(\\d+))?([eE][-+]?\\d{1,3})?$`,
  )
  const read = (text: string): string | undefined => {
    const [, sign, digits, fraction, exponent = ''] = pattern.exec(text) ?? []
    if (digits === undefined) return undefined
    const minus = sign === undefined || sign === '+' ? '' : '-'
    return `${minus}${digits.replace(/\D/g, '') || '0'}${fraction === undefined ? '' : `.${fraction}`}${exponent}`
  }
  // 192.168.100.101, 555 123 456, 101,102,103 and 12E3.
  const doubt = new RegExp(`^\\d+(?:(?:[${group} ]\\d{3})+|[eE]\\d+)$`)
  const proof = new RegExp(
    `^[-−]|^\\d\\d?(?:[${group} ]\\d{3}$|,)|[eE][-+]|[${group} ]000$|,0\\d\\d|\\d[${group} ]\\d{3}${mark}|${mark}\\d+[eE]`,
  )
  return { type: 'numeric', style, read, doubt, proof }
}

function integer(of: Notation): Notation {
  const read = (text: string): string | undefined => {
    const value = of.read(text)
    if (value === undefined || !/^-?\d+$/.test(value)) return undefined
    return value.length < 19 || BigInt.asIntN(64, BigInt(value)) === BigInt(value) ? value : undefined
  }
  return { ...of, type: 'bigint', read }
}

const monthNames = 'january february march april may june july august september october november december'.split(' ')

function isoDate(year: string, month: string, day: string): string | undefined {
  const name = month.toLowerCase()
  const m = Number(month) || monthNames.findIndex((known) => known.startsWith(name)) + 1
  const y = Number(year)
  const isLeap = y % 4 === 0 && (y % 100 !== 0 || y % 400 === 0)
  const days = m === 2 ? 28 + Number(isLeap) : 30 + ((m + (m >> 3)) & 1)
  if (y < 1 || m < 1 || m > 12 || Number(day) < 1 || Number(day) > days) return undefined
  return `${year}-${String(m).padStart(2, '0')}-${day.padStart(2, '0')}`
}

const clock = String.raw`(?:[01]?\d|2[0-3]):[0-5]\d(?::[0-5]\d(?:[.,]\d{1,6}0*)?)?(?:\s?[ap]m)?`
const zone = String.raw`\s?(?:Z|UTC|GMT|[-+]\d\d(?::?\d\d)?)`
const timeOfDay = new RegExp(`^${clock}$`, 'i')
const suffixes = {
  date: /^$/,
  timestamp: new RegExp(`^(?:(?:T|,?\\s+)(${clock}))?$`, 'i'),
  timestamptz: new RegExp(`^(?:T|,?\\s+)(${clock}${zone})$`, 'i'),
}
const unambiguousDates = [
  /^(?<y>\d{4})([-/.])(?<m>\d\d?)\2(?<d>\d\d?)/,
  /^(?<d>\d\d?)\.?[- ](?<m>[a-z]{3,9})\.?[- ](?<y>\d{4})/i,
  /^(?<m>[a-z]{3,9})\.? (?<d>\d\d?),? (?<y>\d{4})/i,
]
const orderedDates = {
  dmy: /^(?<d>\d\d?)([-/.])(?<m>\d\d?)\2(?<y>\d{4})/,
  mdy: /^(?<m>\d\d?)([-/])(?<d>\d\d?)\2(?<y>\d{4})/,
}

function dated(type: keyof typeof suffixes, style: 'dmy' | 'mdy'): Notation {
  const patterns = [...unambiguousDates, orderedDates[style]]
  const read = (text: string): string | undefined => {
    for (const pattern of patterns) {
      const match = pattern.exec(text)
      if (match === null) continue
      const date = isoDate(match.groups!.y, match.groups!.m, match.groups!.d)
      const time = suffixes[type].exec(text.slice(match[0].length))
      if (date === undefined || time === null) return undefined
      return time[1] === undefined ? date : `${date} ${time[1].replace(',', '.').replace(/\s/g, ' ')}`
    }
    return undefined
  }
  return { type, style, read, doubt: /^(\d{4}\.\d+\.\d+|\d\d?\.\d\d?\.(?!1[89]|2[01])\d{4})$/, proof: /:/ }
}

const matching = (type: string, pattern: RegExp): Notation => ({
  type,
  read: (text) => (pattern.test(text) ? text : undefined),
})

const decimals = [decimal('point'), decimal('comma')]

/** The narrowest type comes first. */
export const notations: readonly Notation[] = [
  matching('boolean', /^(true|false)$/i),
  ...decimals.map(integer),
  ...decimals,
  ...(['date', 'timestamp', 'timestamptz'] as const).flatMap((type) => [dated(type, 'dmy'), dated(type, 'mdy')]),
  {
    type: 'time',
    read: (text) => (timeOfDay.test(text) ? text.replace(',', '.') : undefined),
    doubt: /^\d\d?:\d\d$/,
    proof: /^0\d|:00$|:.*:|m$/i,
  },
  matching('uuid', /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i),
]

export function looksLikeValue(text: string): boolean {
  return notations.some((notation) => notation.read(text) !== undefined)
}
