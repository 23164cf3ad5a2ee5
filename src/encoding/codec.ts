/**
 * Binary codecs built from parts, so that one declaration gives a layout's writer and reader. A loop over rows should use a
 * hand-written codec instead: the calls within `struct` are shared by all layouts and are not inlined.
 */
import { ByteReader } from './byte-reader.ts'
import { ByteWriter } from './byte-writer.ts'

export interface Codec<T> {
  write(out: ByteWriter, value: T): void
  read(from: ByteReader): T
}

export const u8: Codec<number> = { write: (out, value) => out.u8(value), read: (from) => from.u8() }
export const u16: Codec<number> = { write: (out, value) => out.u16(value), read: (from) => from.u16() }
export const u32: Codec<number> = { write: (out, value) => out.u32(value), read: (from) => from.u32() }
export const i64: Codec<number> = { write: (out, value) => out.i64(value), read: (from) => from.i64() }
export const varint: Codec<number> = { write: (out, value) => out.varint(value), read: (from) => from.varint() }
export const flag: Codec<boolean> = { write: (out, value) => out.u8(value ? 1 : 0), read: (from) => from.u8() === 1 }
export const text: Codec<string> = { write: (out, value) => out.text(value), read: (from) => from.text() }
export const nothing: Codec<void> = { write() {}, read() {} }
/** Bytes after their length. `block` reads a view of the input, and `ownBlock` a copy. */
export const block: Codec<Uint8Array> = { write: (out, bytes) => out.block(bytes), read: (from) => from.block() }
export const ownBlock: Codec<Uint8Array> = { write: block.write, read: (from) => from.block().slice() }
/** The bytes up to the end of the input, as a view. */
export const rest: Codec<Uint8Array> = { write: (out, bytes) => out.raw(bytes), read: (from) => from.rest() }

/** Bytes after their length plus one, or 0 for none. */
export const optionalBlock = {
  write(out: ByteWriter, value: Uint8Array | undefined): void {
    if (value === undefined) out.varint(0)
    else {
      out.varint(value.length + 1)
      out.raw(value)
    }
  },
  read(from: ByteReader): Uint8Array | undefined {
    const length = from.varint()
    return length === 0 ? undefined : from.raw(length - 1)
  },
}

/** A flag, and the value if there is one. */
export function maybe<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(out, value) {
      out.u8(value === undefined ? 0 : 1)
      if (value !== undefined) codec.write(out, value)
    },
    read: (from) => (from.u8() === 0 ? undefined : codec.read(from)),
  }
}

export function listOf<T>(codec: Codec<T>, count: Codec<number> = varint): Codec<readonly T[]> {
  return {
    write(out, items) {
      count.write(out, items.length)
      for (const item of items) codec.write(out, item)
    },
    read(from) {
      const items: T[] = []
      for (let n = count.read(from); n > 0; n--) items.push(codec.read(from))
      return items
    },
  }
}

/** The fields in the order of their declaration here, which is therefore part of the format. */
export function struct<T>(fields: { readonly [Name in keyof Required<T>]: Codec<T[Name]> }): Codec<T> {
  const names = Object.keys(fields) as (keyof T)[]
  const codecs = names.map((name) => fields[name])
  const blank = Object.fromEntries(names.map((name) => [name, undefined])) as T
  return {
    write(out, value) {
      for (let i = 0; i < names.length; i++) codecs[i].write(out, value[names[i]])
    },
    read(from) {
      const value = { ...blank }
      for (let i = 0; i < names.length; i++) value[names[i]] = codecs[i].read(from)
      return value
    },
  }
}

/** @param size the expected length in bytes */
export function encode<T>(codec: Codec<T>, value: T, size = 128): Uint8Array {
  const out = new ByteWriter(size)
  codec.write(out, value)
  return out.copy()
}

export function decode<T>(codec: Codec<T>, bytes: Uint8Array, offset = 0): T {
  return codec.read(new ByteReader(bytes, offset))
}

/** A last field that a later format version added. An earlier release neither writes nor reads it. */
export function trailing<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(out, value) {
      if (value !== undefined) codec.write(out, value)
    },
    read: (from) => (from.done ? undefined : codec.read(from)),
  }
}
