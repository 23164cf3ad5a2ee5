/** Finds the changes of a column's type that keep every value. PostgreSQL rewrites the table for all others. */

import type { Column } from '../../catalog/descriptors.ts'
import { isCoreOid } from '../../types/oids.ts'
import type { DdlContext } from '../context.ts'

type Declared = Pick<Column, 'type' | 'typmod'>

const binaryCasts = new Set([
  'text varchar',
  'varchar text',
  'text bpchar',
  'varchar bpchar',
  'xml text',
  'xml varchar',
  'xml bpchar',
  'cidr inet',
  'bit varbit',
  'varbit bit',
  'int4 oid',
  'citext text',
  'citext varchar',
  'text citext',
  'varchar citext',
])
const zoneCasts = new Set(['timestamp timestamptz', 'timestamptz timestamp'])
const fullPrecision = 6

export function keepsValues(session: DdlContext, before: Declared, after: Declared): boolean {
  const [from, to] = [before, after].map((declared) => withoutDomains(session, declared))
  const [source, target] = [from, to].map(({ type }) => session.types.types.type(type).name)
  const cast = `${source} ${target}`
  const isUtc = /^(etc\/)?(utc|uct|gmt|zulu|universal)0?$/i.test(session.types.timeZone)
  if (from.type === to.type || (isUtc && zoneCasts.has(cast))) return widens(target, from.typmod, to.typmod)
  return binaryCasts.has(cast) && to.typmod === -1
}

const integers = ['int2', 'int4', 'int8']

/** Whether a cast to a wider string or number keeps the text of every value. */
export function keepsText(session: DdlContext, before: Declared, after: Declared): boolean {
  const [source, target] = [before, after].map(({ type }) =>
    isCoreOid(type) ? session.types.types.type(type).name : '',
  )
  if (integers.includes(source))
    return integers.indexOf(target) >= integers.indexOf(source) || (target === 'numeric' && after.typmod === -1)
  const isString = [source, target].every((name) => name === 'text' || name === 'varchar')
  return (isString || (source !== '' && source === target)) && keepsValues(session, before, after)
}

function withoutDomains(session: DdlContext, declared: Declared): Declared {
  const domain = session.catalog.type(declared.type)
  return domain?.base === undefined
    ? declared
    : withoutDomains(session, { type: domain.base, typmod: domain.typmod ?? -1 })
}

function widens(type: string, from: number, to: number): boolean {
  if (to === -1 || to === from) return true
  if (type.startsWith('time')) return to >= (from === -1 ? fullPrecision : from)
  if (type === 'interval')
    return finestField(to) >= finestField(from) && (to & 0xffff) >= Math.min(fullPrecision, from & 0xffff)
  if (from === -1 || to < from) return false
  // The low half of a numeric's modifier is its scale.
  return type === 'numeric' ? (to & 0xffff) === (from & 0xffff) : type === 'varchar' || type === 'varbit'
}

/** The high half of an interval's modifier has a bit for each field, listed here from year to second. */
function finestField(typmod: number): number {
  return [2, 1, 3, 10, 11, 12].findLastIndex((bit) => (typmod >> (16 + bit)) & 1)
}
