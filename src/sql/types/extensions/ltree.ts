/**
 * The ltree extension's types: label paths (ltree), path patterns (lquery) and label searches (ltxtquery).
 *
 * A value is its canonical text. The stored and binary form is the version byte 1, then that text in UTF-8.
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, invalidBinary } from '../base-type.ts'
import { keyBytes, skipKeyBytes } from '../key-encoding.ts'
import { utf8Bytes } from '../scratch.ts'
import { decodeText } from '../string/client-text.ts'
import { compareText, decodeUtf8, splitAt } from '../string/code-points.ts'
import type { TypeContext } from '../type.ts'

export const maxLabels = 65_535
const maxLabelLength = 1000
const maxDepth = 200
const label = String.raw`[\p{L}\p{N}_-]+`
const wholeLabel = new RegExp(`^${label}$`, 'u')
const wholePath = new RegExp(`^${label}(?:[.]${label})*$`, 'u')
const flaggedLabel = new RegExp(`^(${label})([@*%]*)$`, 'u')

/** A label with its modifiers: @ ignores case, * matches a prefix, and % matches words between underscores. */
export interface LabelPattern {
  readonly text: string
  readonly flags: string
}

/** Matches from `least` to `most` labels. Without alternatives it matches any label. */
export interface PathItem {
  readonly alternatives: readonly LabelPattern[]
  readonly negated: boolean
  readonly least: number
  readonly most: number
}

export type LabelSearch =
  LabelPattern | { readonly operator: '&' | '|' | '!'; readonly operands: readonly LabelSearch[] }

function syntaxError(type: string, near: string): DbError {
  return new DbError(
    'syntax_error',
    `${type} syntax error ${near === '' ? 'at an empty label' : `near "${near.slice(0, 40).toWellFormed()}"`}`,
    {
      hint: 'Labels consist of letters, digits, underscores and hyphens.',
    },
  )
}

export const labelsOf = (path: string): string[] => (path === '' ? [] : splitAt(path, '.'))

export function checkedPath(text: string): string {
  if (text.length <= maxLabelLength && wholePath.test(text)) return text
  const labels = labelsOf(text)
  if (labels.length > maxLabels)
    throw new DbError(
      'program_limit_exceeded',
      `number of ltree labels (${labels.length}) exceeds the maximum allowed (${maxLabels})`,
    )
  for (const one of labels) {
    if (one.length > maxLabelLength) throw new DbError('name_too_long', 'label string is too long')
    if (!wholeLabel.test(one)) throw syntaxError('ltree', one)
  }
  return text
}

function parseLabel(type: string, text: string): LabelPattern {
  const [, name, flags] = flaggedLabel.exec(text) ?? []
  if (name === undefined) throw syntaxError(type, text)
  return { text: name, flags: [...'%@*'].filter((flag) => flags.includes(flag)).join('') }
}

export function parsePathPattern(text: string): (PathItem & { readonly canonical: string })[] {
  return text.split('.').map((item) => {
    const [quantifier, low, comma, high] = /\{(\d*)(,?)(\d*)\}$/.exec(item) ?? ['']
    const body = item.slice(0, item.length - quantifier.length)
    const negated = body.startsWith('!')
    const alternatives =
      body === '*'
        ? []
        : body
            .slice(Number(negated))
            .split('|')
            .map((one) => parseLabel('lquery', one))
    const unquantified = body === '*' ? [0, maxLabels] : [1, 1]
    const [least, most] =
      quantifier === '' ? unquantified : [Number(low), comma ? Number(high || maxLabels) : Number(low)]
    if (quantifier === '{}' || least > most || most > maxLabels) throw syntaxError('lquery', item)
    const range = least === most ? `{${least}}` : `{${least || ''},${most === maxLabels ? '' : most}}`
    const head = body === '*' ? '*' : (negated ? '!' : '') + alternatives.map((one) => one.text + one.flags).join('|')
    const canonical = quantifier === '' || `${head}${range}` === '*{,}' ? head : head + range
    return { alternatives, negated, least, most, canonical }
  })
}

export function parseLabelSearch(text: string): LabelSearch {
  const tokens = text.match(/[&|!()]|[^\s&|!()]+/g) ?? []
  let at = 0
  const take = (token: string): boolean => tokens[at] === token && ++at > 0
  const series = (operator: '&' | '|', operand: () => LabelSearch): LabelSearch => {
    const operands = [operand()]
    while (take(operator)) operands.push(operand())
    return operands.length === 1 ? operands[0] : { operator, operands }
  }
  const either = (depth: number): LabelSearch => series('|', () => series('&', () => single(depth)))
  const single = (depth: number): LabelSearch => {
    if (depth > maxDepth) throw new DbError('statement_too_complex', `ltxtquery is nested more than ${maxDepth} deep`)
    if (take('!')) return { operator: '!', operands: [single(depth + 1)] }
    if (!take('(')) return parseLabel('ltxtquery', tokens[at++] ?? '')
    const inner = either(depth + 1)
    if (!take(')')) throw syntaxError('ltxtquery', tokens[at] ?? text)
    return inner
  }
  const search = either(0)
  if (at < tokens.length) throw syntaxError('ltxtquery', tokens[at])
  return search
}

function formatSearch(search: LabelSearch, isOutermost = true): string {
  if (!('operator' in search)) return search.text + search.flags
  const [first, ...others] = search.operands
  if (search.operator === '!') return 'operator' in first ? `!( ${formatSearch(first)} )` : `!${formatSearch(first)}`
  if (search.operator === '&') return search.operands.map((one) => formatSearch(one, false)).join(' & ')
  const text = others.reduce(
    (left, one, i) => `${i > 0 ? `( ${left} )` : left} | ${formatSearch(one, false)}`,
    formatSearch(first, false),
  )
  return isOutermost ? text : `( ${text} )`
}

const canonicalForms: Readonly<Record<string, (text: string) => string>> = {
  ltree: checkedPath,
  lquery: (text) =>
    parsePathPattern(text)
      .map(({ canonical }) => canonical)
      .join('.'),
  ltxtquery: (text) => formatSearch(parseLabelSearch(text)),
}

/** Paths compare label by label, so the separator must sort before every character. */
const sortable = (path: string): string => path.replaceAll('.', '\x01')

export function comparePaths(a: string, b: string): number {
  let at = 0
  while (at < a.length && at < b.length && a.charCodeAt(at) === b.charCodeAt(at)) at++
  if (at === a.length || at === b.length) return a.length - b.length
  return a[at] === '.' ? -1 : b[at] === '.' ? 1 : compareText(a, b)
}

export class LtreeType extends BaseType {
  override get ordered(): boolean {
    return this.name === 'ltree'
  }

  parse(text: string): string {
    return canonicalForms[this.name](text)
  }

  format(value: string): string {
    return value
  }

  encode(value: string, out: ByteWriter): void {
    out.u8(1)
    out.utf8(value)
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): string {
    if (start === end || bytes[start] !== 1) throw invalidBinary(this.name)
    return client === undefined ? decodeUtf8(bytes, start + 1, end) : this.parse(decodeText(bytes, start + 1, end))
  }

  override compare(a: string, b: string): number {
    return comparePaths(a, b)
  }

  override key(value: string): string {
    return value
  }

  override encodeKey(value: string, out: ByteWriter): void {
    keyBytes(utf8Bytes(sortable(value)), out)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    return skipKeyBytes(bytes, start)
  }
}
