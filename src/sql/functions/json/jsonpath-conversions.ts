/** The path methods of PostgreSQL 17 that convert an item to another type, such as .integer() and .date(). */

import { DbError } from '../../../base/index.ts'
import type { DateTimeConversion, PathConversion } from '../../types/json/jsonpath.ts'
import { isFiniteNumeric, Numeric, round } from '../../types/number/numeric.ts'
import { packNumericTypmod } from '../../types/number/numeric-type.ts'
import { boolOid, int4Oid, int8Oid, numericOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import type { Item } from './jsonpath.ts'
import { convertDateTime, DateTimeItem, unlessInvalid } from './jsonpath-datetime.ts'

function inapplicable(method: string, kinds: string): DbError {
  return new DbError(
    'non_numeric_sql_json_item',
    `jsonpath item method .${method}() can only be applied to a ${kinds} value`,
  )
}

function convertScalar(
  item: string | Numeric,
  method: PathConversion,
  modifiers: readonly number[],
  context: TypeContext,
): Item {
  const numeric = builtinType(numericOid)
  const text = typeof item === 'string' ? item : numeric.format(item, context)
  const typeName = method === 'number' || method === 'decimal' ? 'numeric' : method
  const invalid = (): DbError =>
    new DbError(
      'non_numeric_sql_json_item',
      `argument "${text}" of jsonpath item method .${method}() is invalid for type ${typeName}`,
    )
  const parse = (type: number, input = text, typmod = -1): Value =>
    unlessInvalid(() => builtinType(type).parse(input, typmod, context), invalid)
  if (method === 'string') return text
  if (method === 'boolean') {
    if (text !== text.trim()) throw invalid()
    return typeof item === 'string' ? parse(boolOid) : parse(int4Oid) !== 0
  }
  if (typeName !== 'numeric') {
    const whole = typeof item === 'string' ? item : numeric.format(round(item, 0), context)
    return parse(numericOid, String(parse(method === 'integer' ? int4Oid : int8Oid, whole)))
  }
  const value = parse(numericOid)
  if (!isFiniteNumeric(value))
    throw new DbError(
      'non_numeric_sql_json_item',
      `NaN or Infinity is not allowed for jsonpath item method .${method}()`,
    )
  if (modifiers.length === 0) return value
  const typmod = packNumericTypmod(modifiers, (message) => new DbError('invalid_parameter_value', message))
  return parse(numericOid, text, typmod)
}

/** @param zoned whether the result may depend on the session's time zone */
export function convertItem(
  item: Item,
  method: PathConversion,
  modifiers: readonly number[],
  zoned: boolean,
  context: TypeContext,
): Item {
  if (isDateTimeConversion(method)) return convertDateTime(item, method, modifiers[0] ?? -1, zoned, context)
  if (typeof item === 'string' || item instanceof Numeric) return convertScalar(item, method, modifiers, context)
  if (method === 'boolean') {
    if (typeof item === 'boolean') return item
    throw inapplicable(method, 'boolean, string, or numeric')
  }
  if (method !== 'string') throw inapplicable(method, 'string or numeric')
  if (typeof item === 'boolean') return String(item)
  if (item instanceof DateTimeItem) return item.text
  throw inapplicable(method, 'boolean, string, numeric, or datetime')
}

function isDateTimeConversion(method: PathConversion): method is DateTimeConversion {
  return method === 'date' || method.startsWith('time')
}
