/** money: a 64-bit count of cents, read and written as in the locales C and en_US. */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { canonical, invalidSyntax } from '../base-type.ts'
import { requireKnownLocale } from '../format-locale.ts'
import type { StorageKind, TypeContext } from '../type.ts'
import { Int8Type } from './integers.ts'

const moneyText = /^\s*(?:\$\s*)?(?:([-(+])\s*)?(?:\$\s*)?([\d,]*)(?:\.(\d*))?([\s)$+-]*)/

/** Call it wherever a value originates. */
export function requireMoney(context: TypeContext | undefined): void {
  requireKnownLocale(context, 'lc_monetary')
}

export class MoneyType extends Int8Type {
  /** Format: the rows that earlier releases wrote have no fixed slot for it. */
  override readonly storage: StorageKind = 'bytes'

  override decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): number | bigint {
    requireMoney(client)
    return super.decode(bytes, start, end)
  }

  override parse(text: string, _typmod?: number, context?: TypeContext): number | bigint {
    requireMoney(context)
    const [all, sign = '+', whole, fraction = '', suffix] = moneyText.exec(text)!
    if (all.length < text.length) throw invalidSyntax('money', text)
    // Twenty digits are out of range, so no more are converted.
    const digits = whole.replaceAll(',', '').replace(/^0+/, '').slice(0, 20)
    const size = (BigInt(digits + fraction.padEnd(3, '0').slice(0, 3)) + 5n) / 10n
    const cents = sign !== '+' || suffix.includes('-') ? -size : size
    if (BigInt.asIntN(64, cents) === cents) return canonical(cents)
    throw new DbError('numeric_value_out_of_range', `value "${text}" is out of range for type money`)
  }

  override format(cents: number | bigint, context?: TypeContext): string {
    requireKnownLocale(context, 'lc_monetary')
    const digits = String(cents < 0 ? -cents : cents).padStart(3, '0')
    return `${cents < 0 ? '-' : ''}$${digits.slice(0, -2).replace(/\B(?=(\d{3})+$)/g, ',')}.${digits.slice(-2)}`
  }

  override writeText(cents: number | bigint, out: ByteWriter, context?: TypeContext): void {
    out.utf8(this.format(cents, context))
  }
}
