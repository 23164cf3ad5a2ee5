/** Date and time input and output, compared with the results of PostgreSQL 15. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { builtinType, builtinTypeNamed } from '../registry.ts'
import type { TypeContext } from '../type.ts'
import { isoStyle } from './date-styles.ts'

/** Type, input, date order, and the output or error condition. */
const cases: readonly (readonly [string, string, TypeContext['dateOrder'], string])[] = [
  ['timetz', '122001utc121', 'MDY', '12:20:01-121'],
  ['timetz', '12:00 utc99', 'MDY', '12:00:00-99'],
  ['timetz', '12:00 utc-100', 'MDY', '12:00:00+100'],
  ['timetz', '12:00 utc-167', 'MDY', '12:00:00+167'],
  ['timetz', '12:00 utc100:30:15', 'MDY', '12:00:00-100:30:15'],
  ['timetz', '040506-08', 'MDY', '04:05:06-08'],
  ['time', '040506-08', 'MDY', '04:05:06'],
  ['timestamptz', 'J2451187-08', 'MDY', '1999-01-08 08:00:00+00'],
  ['timestamptz', 'J2451187.5', 'MDY', '1999-01-08 12:00:00+00'],
  ['timestamptz', '19990108T040506-08', 'MDY', '1999-01-08 12:05:06+00'],
  ['timestamptz', 'Jul 11 10:51 Europe/Rome 2001', 'MDY', '2001-07-11 08:51:00+00'],
  ['timestamptz', '1999.008 12:30 am', 'MDY', '1999-01-08 00:30:00+00'],
  ['timestamptz', 'j 1/8/99', 'MDY', 'invalid_datetime_format'],
  ['date', '01/02/03', 'MDY', '2003-01-02'],
  ['date', '01/02/03', 'DMY', '2003-02-01'],
  ['date', '01/02/03', 'YMD', '2001-02-03'],
  ['date', '08-Jan-99', 'MDY', '1999-01-08'],
  ['date', '08-Jan-99', 'DMY', '1999-01-08'],
  ['date', '08-Jan-99', 'YMD', 'datetime_field_overflow'],
  ['date', '99 Jan 08', 'MDY', 'invalid_datetime_format'],
  ['date', '99 Jan 08', 'DMY', 'datetime_field_overflow'],
  ['date', '99 Jan 08', 'YMD', '1999-01-08'],
  ['date', '8 Jan 1999', 'MDY', '1999-01-08'],
  ['date', '8 Jan 1999', 'DMY', '1999-01-08'],
  ['date', '8 Jan 1999', 'YMD', '1999-01-08'],
  ['date', '1999 8 Jan', 'MDY', '1999-01-08'],
  ['date', '1999 8 Jan', 'DMY', '1999-01-08'],
  ['date', '1999 8 Jan', 'YMD', '1999-01-08'],
]

function contextOf(timeZone: string, dateOrder: TypeContext['dateOrder']): TypeContext {
  return { timeZone, dateOrder, dates: isoStyle, transactionMicros: 0, clockMicros: () => 0 } as TypeContext
}

function roundTrip(name: string, text: string, context: TypeContext): string {
  const type = builtinType(builtinTypeNamed(name)!)
  try {
    return type.format(type.parse(text, -1, context), context)
  } catch (error) {
    if (error instanceof DbError) return error.code
    throw error
  }
}

for (const [name, text, order, expected] of cases) {
  test(`'${text}'::${name} under ${order}`, () => {
    assert.equal(roundTrip(name, text, contextOf('UTC', order)), expected)
  })
}

test('timestamptz prints an offset of 100 hours or more', () => {
  const context = contextOf('utc121', 'MDY')
  const type = builtinType(builtinTypeNamed('timestamptz')!)
  const value = type.parse('2020-01-01 12:00', -1, context)
  const out = new ByteWriter()
  type.writeText(value, out, context)
  assert.equal(type.format(value, context), '2020-01-01 12:00:00-121')
  assert.equal(new TextDecoder().decode(out.buffer.subarray(0, out.length)), '2020-01-01 12:00:00-121')
})
