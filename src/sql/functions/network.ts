/**
 * Functions and operators of inet, cidr and the MAC address types.
 *
 * Not here: their texts and order (types/network.ts).
 */
import { DbError } from '../../base/index.ts'
import {
  type Address,
  addressOf,
  combineMacs,
  commonBits,
  formatAddress,
  formatHost,
  maskedBytes,
  rightAddress,
  widenedMac,
} from '../types/network.ts'
import type { Value } from '../types/type.ts'
import type { FunctionCode } from './function.ts'
import { type Int8, toInt8 } from './number/integer.ts'

/** A result of type inet: the mask is not shown when it is whole. */
function inet(bytes: readonly number[], bits: number): string {
  return formatAddress({ bytes, bits }, false)
}

function cidr(bytes: readonly number[], bits: number): string {
  return formatAddress({ bytes, bits }, true)
}

/** Whether `inner` lies in `outer`'s network. */
function within(inner: Address, outer: Address, strict: boolean): boolean {
  if (inner.bytes.length !== outer.bytes.length) return false
  if (strict ? inner.bits <= outer.bits : inner.bits < outer.bits) return false
  return commonBits(inner.bytes, outer.bytes) >= outer.bits
}

function overlaps(a: Address, b: Address): boolean {
  return a.bits >= b.bits ? within(a, b, false) : within(b, a, false)
}

function checkMask(bits: number, address: Address): number {
  const whole = address.bytes.length * 8
  if (bits === -1) return whole
  if (bits < 0 || bits > whole) throw new DbError('invalid_parameter_value', `invalid mask length: ${bits}`)
  return bits
}

function outOfRange(): DbError {
  return new DbError('numeric_value_out_of_range', 'result is out of range')
}

/** Adds byte by byte, from the last one. */
function offset(a: Address, by: Int8): string {
  const bytes = a.bytes.slice()
  let carry = by
  for (let i = bytes.length - 1; i >= 0; i--) {
    const sum = bytes[i] + (typeof carry === 'number' ? carry & 0xff : Number(carry & 0xffn))
    carry = typeof carry === 'number' ? Math.floor(carry / 256) + (sum >> 8) : toInt8((carry >> 8n) + BigInt(sum >> 8))
    bytes[i] = sum & 0xff
  }
  if (carry !== 0) throw outOfRange()
  return inet(bytes, a.bits)
}

function difference(a: readonly number[], b: readonly number[]): Int8 {
  const rough = a.reduce((sum, byte, i) => sum * 256 + (byte - b[i]), 0)
  if (Math.abs(rough) < 2 ** 52) return rough
  // The difference wraps around the address space, as in PostgreSQL.
  const exact = BigInt.asIntN(
    128,
    a.reduce((sum, byte, i) => sum * 256n + BigInt(byte - b[i]), 0n),
  )
  if (BigInt.asIntN(64, exact) !== exact) throw outOfRange()
  return toInt8(exact)
}

/** Returns the code of a function whose first argument is an address. */
function ofAddress(code: (a: Address, other: Value) => Value): FunctionCode {
  return (a: string, other: Value) => code(addressOf(a), other)
}

const network = ofAddress(({ bytes, bits }) => cidr(maskedBytes(bytes, bits), bits))

function bitwise(name: string, operation: (a: number, b: number) => number): FunctionCode {
  return (left: string, right: string) => {
    const a = addressOf(left)
    const b = rightAddress(right)
    if (a.bytes.length !== b.bytes.length) {
      throw new DbError('invalid_parameter_value', `cannot ${name} inet values of different sizes`)
    }
    return inet(
      a.bytes.map((byte, i) => operation(byte, b.bytes[i])),
      Math.max(a.bits, b.bits),
    )
  }
}

function merge(left: string, right: string): string {
  const a = addressOf(left)
  const b = rightAddress(right)
  if (a.bytes.length !== b.bytes.length) {
    throw new DbError('invalid_parameter_value', 'cannot merge addresses from different families')
  }
  const bits = Math.min(a.bits, b.bits, commonBits(a.bytes, b.bytes))
  return cidr(maskedBytes(a.bytes, bits), bits)
}

/** 10.1.0.0/16 as 10.1/16: octets that the mask leaves out are not written. */
function abbreviateCidr(text: string): string {
  const { bytes, bits } = addressOf(text)
  if (bytes.length !== 4) return text.replace(/(?<=[0-9a-f])::(?=\/)/, '')
  const kept = Math.max(Math.ceil(bits / 8), 1)
  return `${bytes.slice(0, kept).join('.')}/${bits}`
}

const [and, or] = [(a: number, b: number) => a & b, (a: number, b: number) => a | b]
const not = (a: number): number => ~a

const macs: Record<string, FunctionCode> = {
  macaddr_not: (a: string) => combineMacs(a, a, not),
  macaddr_and: (a: string, b: string) => combineMacs(a, b, and),
  macaddr_or: (a: string, b: string) => combineMacs(a, b, or),
  macaddr_trunc: (a: string) => `${a.slice(0, 8)}:00:00:00`,
  macaddr8_trunc: (a: string) => `${a.slice(0, 8)}:00:00:00:00:00`,
  macaddrtomacaddr8: widenedMac,
  macaddr8tomacaddr(a: string) {
    if (a.slice(9, 14) === 'ff:fe') return `${a.slice(0, 8)}:${a.slice(15)}`
    throw new DbError('numeric_value_out_of_range', 'macaddr8 data out of range to convert to macaddr', {
      hint:
        'Only addresses that have FF and FE as values in the 4th and 5th bytes from the left, for example ' +
        'xx:xx:xx:ff:fe:xx:xx:xx, are eligible to be converted from macaddr8 to macaddr.',
    })
  },
  macaddr8_set7bit: (a: string) => combineMacs(a, '02:00:00:00:00:00:00:00', or),
}
for (const name of ['not', 'and', 'or']) macs[`macaddr8_${name}`] = macs[`macaddr_${name}`]

export const networkCode: Record<string, FunctionCode> = {
  ...macs,
  network_show: ofAddress(({ bytes, bits }) => cidr(bytes, bits)),
  network_host: (a: string) => (a.includes('/') ? a.slice(0, a.indexOf('/')) : a),
  network_family: (a: string) => (a.includes(':') ? 6 : 4),
  network_masklen: (a: string) => addressOf(a).bits,
  network_network: network,
  network_broadcast: ofAddress(({ bytes, bits }) => inet(maskedBytes(bytes, bits, true), bits)),
  network_netmask: ofAddress(({ bytes, bits }) => formatHost(maskedBytes(maskedBytes(bytes, 0, true), bits))),
  network_hostmask: ofAddress(({ bytes, bits }) => formatHost(maskedBytes(maskedBytes(bytes, 0), bits, true))),
  network_sub: (a: string, b: string) => within(addressOf(a), rightAddress(b), true),
  network_subeq: (a: string, b: string) => within(addressOf(a), rightAddress(b), false),
  network_sup: (a: string, b: string) => within(rightAddress(b), addressOf(a), true),
  network_supeq: (a: string, b: string) => within(rightAddress(b), addressOf(a), false),
  network_overlap: (a: string, b: string) => overlaps(addressOf(a), rightAddress(b)),
  inet_same_family: (a: string, b: string) => a.includes(':') === b.includes(':'),
  inet_merge: merge,
  inet_abbrev: (a: string) => a,
  cidr_abbrev: abbreviateCidr,
  inet_to_cidr: network,
  inet_set_masklen: ofAddress((a, bits: number) => inet(a.bytes, checkMask(bits, a))),
  cidr_set_masklen: ofAddress((a, bits: number) => {
    const checked = checkMask(bits, a)
    return cidr(maskedBytes(a.bytes, checked), checked)
  }),
  inetnot: ofAddress(({ bytes, bits }) =>
    inet(
      bytes.map((byte) => byte ^ 0xff),
      bits,
    ),
  ),
  inetand: bitwise('AND', and),
  inetor: bitwise('OR', or),
  inetpl: ofAddress(offset),
  inetmi_int8(a: string, by: Int8) {
    // PostgreSQL's negation overflows here, so its result is wrong.
    if (by === -(2n ** 63n)) throw outOfRange()
    return offset(addressOf(a), -by)
  },
  'int8pl_inet(int8,inet)': (by: Int8, a: string) => offset(addressOf(a), by),
  inetmi(left: string, right: string) {
    const a = addressOf(left)
    const b = rightAddress(right)
    if (a.bytes.length !== b.bytes.length) {
      throw new DbError('invalid_parameter_value', 'cannot subtract inet values of different sizes')
    }
    return difference(a.bytes, b.bytes)
  },
}
