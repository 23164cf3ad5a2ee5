/**
 * What the extension uuid-ossp adds: uuids of time, of names, of nothing but chance (RFC 4122).
 *
 * Those of time name no network card: their node is random, as the RFC allows, and new with each.
 */
import { uuidOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { scratch, takeBytes } from '../../types/scratch.ts'
import { uuidOf } from '../../types/string/bytea.ts'
import type { TypeContext } from '../../types/type.ts'
import type { FunctionCode } from '../function.ts'
import { digestOf } from '../string/encoding.ts'

/** Of the first 16 bytes, which it changes. */
function uuid(out: Uint8Array, version: number): string {
  out[6] = (out[6] & 0x0f) | (version << 4)
  out[8] = (out[8] & 0x3f) | 0x80
  return uuidOf(out)
}

function ofName(algorithm: string, version: number): FunctionCode {
  return (space: string, name: string) => {
    const out = scratch()
    builtinType(uuidOid).encode(space, out)
    out.utf8(name)
    return uuid(digestOf(algorithm, takeBytes(out)), version)
  }
}

/** From 15 October 1582 to 2000, in the tenths of microseconds that such uuids count. */
const ticksTo2000 = 0x01b2_1dd2_1381_4000n + 946_684_800n * 10_000_000n

function ofTime(types: TypeContext): string {
  const bytes = Buffer.from(types.randomBytes(16))
  // Several may be made in a microsecond: chance says the last digit and the clock sequence.
  const ticks = ticksTo2000 + BigInt(types.clockMicros()) * 10n + BigInt(bytes[0] % 10)
  bytes.writeUInt32BE(Number(ticks & 0xffff_ffffn), 0)
  bytes.writeUInt16BE(Number((ticks >> 32n) & 0xffffn), 4)
  bytes.writeUInt16BE(Number(ticks >> 48n), 6)
  bytes[10] |= 1
  return uuid(bytes, 1)
}

const fixed =
  (text: string): FunctionCode =>
  () =>
    text

/** By the names of the functions in the extension's library. */
export const uuidCode: Readonly<Record<string, FunctionCode>> = {
  uuid_nil: fixed('00000000-0000-0000-0000-000000000000'),
  uuid_ns_dns: fixed('6ba7b810-9dad-11d1-80b4-00c04fd430c8'),
  uuid_ns_url: fixed('6ba7b811-9dad-11d1-80b4-00c04fd430c8'),
  uuid_ns_oid: fixed('6ba7b812-9dad-11d1-80b4-00c04fd430c8'),
  uuid_ns_x500: fixed('6ba7b814-9dad-11d1-80b4-00c04fd430c8'),
  uuid_generate_v1: ofTime,
  uuid_generate_v1mc: ofTime,
  uuid_generate_v3: ofName('md5', 3),
  uuid_generate_v4: (types: TypeContext) => uuid(new Uint8Array(types.randomBytes(16)), 4),
  uuid_generate_v5: ofName('sha1', 5),
}
