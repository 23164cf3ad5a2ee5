/**
 * What information_schema says of types, as the functions that its views are written with: tools that read the catalogs copy
 * those views. Sizes are in a type's modifier.
 */
import { ParameterTypes } from '../../bind/context.ts'
import { formatType } from '../../bind/type-name.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { registerCode } from '../../functions/registry.ts'
import type { SqlRecord } from '../../types/container/record.ts'
import * as oid from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { sessionFunction } from './session-functions.ts'

const attributes = 1249
const types = 1247
const bits = [1560, 1562]
const texts: readonly number[] = [oid.bpcharOid, oid.varcharOid]
const times: readonly number[] = [oid.timeOid, oid.timestampOid, oid.timestamptzOid, oid.timetzOid]
/** Bits of the numbers that have a fixed size. */
const sizes: Readonly<Record<number, number>> = { 20: 64, 21: 16, 23: 32, 700: 24, 701: 53 }

/** A column of a row of a system relation. */
function cell(relation: number, name: string): (row: SqlRecord) => Value {
  let at = -1
  return (row) => {
    if (at < 0) at = systemRelation(relation)!.descriptor.columns.findIndex((c) => c.name === name)
    return row.values[at]
  }
}

function register(name: string, code: (type: number, typmod: number) => Value): void {
  registerCode(`${name}(oid,int4)`, () => code)
}

function maxLength(type: number, typmod: number): number | null {
  if (typmod === -1) return null
  return texts.includes(type) ? typmod - 4 : bits.includes(type) ? typmod : null
}

export function registerTypeFacts(): void {
  const isDomain = cell(types, 'typtype')
  for (const [name, own, base] of [
    ['_pg_truetypid', 'atttypid', 'typbasetype'],
    ['_pg_truetypmod', 'atttypmod', 'typtypmod'],
  ]) {
    const ofColumn = cell(attributes, own)
    const ofDomain = cell(types, base)
    registerCode(
      `${name}(pg_attribute,pg_type)`,
      () => (attribute: SqlRecord, type: SqlRecord) => (isDomain(type) === 'd' ? ofDomain(type) : ofColumn(attribute)),
    )
  }
  register('_pg_char_max_length', maxLength)
  register('_pg_char_octet_length', (type, typmod) => {
    if (type !== oid.textOid && !texts.includes(type)) return null
    return typmod === -1 ? 2 ** 30 : maxLength(type, typmod)! * 4
  })
  register('_pg_numeric_precision', (type, typmod) =>
    type === oid.numericOid ? (typmod === -1 ? null : ((typmod - 4) >> 16) & 0xffff) : (sizes[type] ?? null),
  )
  register('_pg_numeric_precision_radix', (type) => (type === oid.numericOid ? 10 : type in sizes ? 2 : null))
  register('_pg_numeric_scale', (type, typmod) => {
    if (type !== oid.numericOid) return sizes[type] !== undefined && type < oid.float4Oid ? 0 : null
    return typmod === -1 ? null : (typmod - 4) & 0xffff
  })
  register('_pg_datetime_precision', (type, typmod) => {
    if (type === oid.dateOid) return 0
    if (times.includes(type)) return typmod < 0 ? 6 : typmod
    if (type !== oid.intervalOid) return null
    return typmod < 0 || (typmod & 0xffff) === 0xffff ? 6 : typmod & 0xffff
  })
  sessionFunction('_pg_interval_type(oid,int4)', (s, type: number, typmod: number) => {
    const text = formatType(s.bindContext('', new ParameterTypes([], false)), type, typmod)
    return /^interval[()0-9]* (.*)$/.exec(text)?.[1].toUpperCase() ?? null
  })
  sessionFunction('_pg_index_position(oid,int2)', (s, index: number, column: number) => {
    const at = s.catalog.relation(index)?.index?.columns.findIndex((c) => c.column === column) ?? -1
    return at < 0 ? null : at + 1
  })
}
