/**
 * concat, concat_ws, format and the operators || of text with other types: what turns any value into text.
 *
 * Not here: to_char (to-char*.ts).
 */

import { DbError, reserve } from '../../../base/index.ts'
import { cachedParser } from '../../regexp/parse-cache.ts'
import type { SqlArray } from '../../types/container/array.ts'
import { codePointLength } from '../../types/string/code-points.ts'
import { trimBlanks } from '../../types/string/text.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import type { FunctionMaker } from '../function.ts'
import { networkCode } from '../network.ts'
import { quoteIdentifier, quoteLiteral, withQuoting } from './quote.ts'
import { pieceBytes, TextBuilder } from './text-builder.ts'

type Formatter = (value: Value) => string

const boolOid = 16
const inetOid = 869
const bpcharOid = 1042

function formatterOf(oid: number, context: TypeContext): Formatter {
  const type = context.types.type(oid)
  return (value) => type.format(value, context)
}

/** The values are `values[from]` to `values[shows.length - 1]`. Booleans show as t and f: only a cast says true and false. */
type Variadic = (first: Value, values: readonly Value[] | null, shows: readonly Formatter[], from: number) => Value

/** Passes the arguments from position `from` on, or the items of an array given with VARIADIC, or null for a NULL array. */
function variadic(from: 0 | 1, code: Variadic): FunctionMaker {
  return (site, context) => {
    const shows = site.argTypes.map((oid) => formatterOf(oid, context))
    return (...args) => {
      if (from === 1 && args[0] === null) return null
      if (site.variadicArray !== true) return code(args[0], args, shows, from)
      const array: SqlArray | null = args[from]
      if (array === null) return code(args[0], null, [], 0)
      const show = formatterOf(array.elementOid, context)
      return code(
        args[0],
        array.items,
        array.items.map(() => show),
        0,
      )
    }
  }
}

const joinTexts: Variadic = (separator: string, values, shows, from) => {
  if (values === null) return null
  let out: string | undefined
  for (let i = from; i < shows.length; i++)
    if (values[i] !== null) out = out === undefined ? shows[i](values[i]) : out + separator + shows[i](values[i])
  return out ?? ''
}

const format: FunctionMaker = (site, context) =>
  variadic(1, (template, values, shows, from) => fill(template, values ?? [], shows, from, context))(site, context)

function invalid(message: string, hint?: string): DbError {
  return new DbError('invalid_parameter_value', message, hint === undefined ? undefined : { hint })
}

const specifier = /%(?:(\d+)\$)?(-*)(?:(\d+)|\*(?:(\d+)\$)?)?(.?)/gs

/** %[n$][-][width]{s,I,L}, where a width may be * or *n$. */
interface Specifier {
  readonly position: number | undefined
  readonly left: boolean
  readonly width: number | '*'
  readonly widthPosition: number | undefined
  readonly letter: string
}

/** A bad specifier is reported by `fill`, after the errors of those before it. */
const templateOf = cachedParser(
  (template) => {
    const parts: (string | Specifier)[] = []
    const number = (digits: string | undefined): number | undefined =>
      digits === undefined ? undefined : Number(digits)
    let copied = 0
    for (const match of template.matchAll(specifier)) {
      const [all, position, minus, width, widthPosition, letter] = match
      reserve(4 * pieceBytes)
      parts.push(template.slice(copied, match.index + Number(all === '%%')))
      copied = match.index + all.length
      if (all === '%%') continue
      parts.push({
        position: number(position),
        left: minus !== '',
        width: all.includes('*') ? '*' : Number(width ?? 0),
        widthPosition: number(widthPosition),
        letter,
      })
    }
    parts.push(template.slice(copied))
    return parts
  },
  (parts) => 8 * parts.length,
)

/** Returns the number of the argument at a position, or of the one after `last`. */
function argumentNumber(position: number | undefined, last: number, count: number): number {
  if (position === 0) throw invalid('format specifies argument 0, but arguments are numbered from 1')
  if ((position ?? last + 1) > count) throw invalid('too few arguments for format()')
  return position ?? last + 1
}

function fill(
  template: string,
  values: readonly Value[],
  shows: readonly Formatter[],
  from: number,
  context: TypeContext,
): string {
  if (!template.includes('%')) return template
  const out = new TextBuilder()
  let n = 0
  for (const part of templateOf(template)) {
    if (typeof part === 'string') {
      if (part !== '') out.add(part)
      continue
    }
    let { letter, width } = part
    if (letter === '') throw invalid('unterminated format() type specifier', 'For a single "%" use "%%".')
    if (width === '*') {
      n = argumentNumber(part.widthPosition, n, shows.length - from)
      width = widthOf(values[from + n - 1], shows[from + n - 1])
    }
    if (letter !== 's' && letter !== 'I' && letter !== 'L')
      throw invalid(`unrecognized format() type specifier "${letter}"`, 'For a single "%" use "%%".')
    n = argumentNumber(part.position, n, shows.length - from)
    const text = shown(letter, values[from + n - 1], shows[from + n - 1], context)
    const missing = width === 0 ? '' : ' '.repeat(Math.max(Math.abs(width) - codePointLength(text), 0))
    out.add(part.left || width < 0 ? text + missing : missing + text)
  }
  return out.finish()
}

function widthOf(value: Value, show: Formatter): number {
  if (value === null) return 0
  const width = Number(show(value))
  if (!Number.isInteger(width)) throw new DbError('numeric_value_out_of_range', 'number is out of range')
  return width
}

function shown(letter: string, value: Value, show: Formatter, context: TypeContext): string {
  if (value === null) {
    if (letter === 'I')
      throw new DbError('null_value_not_allowed', 'null values cannot be formatted as an SQL identifier')
    return letter === 'L' ? 'NULL' : ''
  }
  const text = show(value)
  return letter === 's' ? text : letter === 'L' ? quoteLiteral(text) : withQuoting(context, () => quoteIdentifier(text))
}

/** x || text and text || x: x is cast to text, so that booleans are words and addresses have their masks. */
function castText(oid: number, context: TypeContext): Formatter {
  const type = context.types.type(oid)
  if (type.kind === 'd') return castText(type.base, context)
  if (oid === inetOid) return networkCode.network_show
  if (oid === bpcharOid) return trimBlanks
  if (oid === boolOid) return (value) => (value ? 'true' : 'false')
  return formatterOf(oid, context)
}

export const formatMakers: Record<string, FunctionMaker> = {
  text_concat: variadic(0, (_first, values, shows, from) => joinTexts('', values, shows, from)),
  text_concat_ws: variadic(1, joinTexts),
  text_format: format,
  text_format_nv: format,
  'textanycat(text,anynonarray)': (site, context) => {
    const show = castText(site.argTypes[1], context)
    return (a, b) => a + show(b)
  },
  'anytextcat(anynonarray,text)': (site, context) => {
    const show = castText(site.argTypes[0], context)
    return (a, b) => show(a) + b
  },
  'quote_literal(anyelement)': (site, context) => {
    const show = castText(site.argTypes[0], context)
    return (a) => quoteLiteral(show(a))
  },
  'quote_nullable(anyelement)': (site, context) => {
    const show = castText(site.argTypes[0], context)
    return (a) => (a === null ? 'NULL' : quoteLiteral(show(a)))
  },
}
