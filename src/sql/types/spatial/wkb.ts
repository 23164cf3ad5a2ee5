/**
 * Well-known binary, with PostGIS's SRID extension (EWKB). Rows store the little-endian form.
 *
 *   geometry   byte order u8 │ type u32 │ SRID u32, if the type has bit 29 │ body
 *   body       point: x f64 │ y f64, both NaN if empty          line string: count u32 │ points
 *              polygon: count u32 │ line string bodies          collection: count u32 │ geometries
 *
 * Bits 31 and 30 of the type add z and m to each point. ISO WKB adds 1000 and 2000 to the type instead.
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { readI32 } from '../base-type.ts'
import { scratch, takeBytes } from '../scratch.ts'
import {
  checkedSrid,
  extraCount,
  fromCoordinates,
  fromParts,
  Geometry,
  GeometryBudget,
  hasM,
  hasZ,
  Kind,
  none,
} from './geometry.ts'

const sridFlag = 0x2000_0000
const dimensionShift = 30
/** By the thousands of an ISO type code. The mapping is its own inverse. */
const isoDimensions = [0, hasZ, hasM, hasZ | hasM]
const pointBytes = 16

function malformed(cause: string): DbError {
  return new DbError('invalid_binary_representation', `invalid WKB: ${cause}`, {
    hint: 'Pass the bytes that ST_AsBinary or ST_AsEWKB returns.',
  })
}

class WkbReader {
  readonly #bytes: Uint8Array
  readonly #start: number
  readonly #length: number
  readonly #budget = new GeometryBudget()
  #at = 0
  #little = true

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#bytes = bytes
    this.#start = start
    this.#length = end - start
  }

  read(): Geometry {
    const geometry = this.#geometry(0)
    const extra = this.#length - this.#at
    if (extra > 0) throw malformed(`${extra} bytes follow the geometry`)
    return geometry
  }

  /** @param multi the parent is a multi-geometry, whose members cannot nest further */
  #geometry(depth: number, multi = false): Geometry {
    this.#budget.addPart(depth)
    const order = this.#bytes[this.#advance(1)]
    if (order > 1) throw malformed(`the byte order mark is ${order}`)
    this.#little = order === 1
    const type = this.#u32()
    const code = type & 0x1fff_ffff
    const kind = code < 4000 ? code % 1000 : code
    const dimensions = (type >>> dimensionShift) | isoDimensions[Math.floor(code / 1000)]
    if (kind < Kind.point || kind > Kind.collection) throw malformed(`geometry type ${kind} is not supported`)
    if (multi && kind > Kind.polygon) throw malformed('a multi-geometry contains a collection')
    const srid = (type & sridFlag) === 0 ? 0 : checkedSrid(this.#u32() | 0)
    if (kind < Kind.polygon) return this.#path(kind, srid, dimensions)
    const parts: Geometry[] = []
    for (let count = this.#u32(); count > 0; count--) {
      if (kind === Kind.polygon) {
        this.#budget.addPart(depth)
        parts.push(this.#path(Kind.lineString, 0, dimensions))
      } else parts.push(kind === Kind.collection ? this.#geometry(depth + 1) : this.#geometry(depth, true))
    }
    return fromParts(kind, parts, srid, dimensions)
  }

  #path(kind: number, srid: number, dimensions: number): Geometry {
    const count = kind === Kind.point ? 1 : this.#u32()
    const width = 2 + extraCount(dimensions)
    const start = this.#advance(count * 8 * width)
    this.#budget.addPoints(count)
    const xy: number[] = []
    const zm: number[] = []
    for (let i = 0; i < count * width; i++)
      (i % width < 2 ? xy : zm).push(doubleAt(this.#bytes, start + 8 * i, this.#little))
    const isEmpty = kind === Kind.point && xy.every(Number.isNaN)
    return fromCoordinates(kind, isEmpty ? none : xy, srid, dimensions, isEmpty ? none : zm)
  }

  #u32(): number {
    word.setInt32(0, readI32(this.#bytes, this.#advance(4)))
    return word.getUint32(0, this.#little)
  }

  #advance(count: number): number {
    const start = this.#at
    if (start + count > this.#length) throw malformed(`the data ends after ${this.#length} bytes`)
    this.#at += count
    return this.#start + start
  }
}

export function readWkb(bytes: Uint8Array, start = 0, end = bytes.length): Geometry {
  return new WkbReader(bytes, start, end).read()
}

const word = new DataView(new ArrayBuffer(8))

/** Reads a copy. A view of the array itself would move a small one out of the JavaScript heap, which is slow. */
function doubleAt(bytes: Uint8Array, at: number, isLittle: boolean): number {
  word.setInt32(0, readI32(bytes, at))
  word.setInt32(4, readI32(bytes, at + 4))
  return word.getFloat64(0, isLittle)
}

/** Reads the output of `writeWkb`. Two-dimensional points, which most rows hold, skip the reader. */
export function readStoredWkb(bytes: Uint8Array, start: number, end: number): Geometry {
  if (bytes[start + 1] !== Kind.point || bytes[start + 4] >= 0x40) return readWkb(bytes, start, end)
  const srid = bytes[start + 4] === 0 ? 0 : bytes[start + 5] | (bytes[start + 6] << 8) | (bytes[start + 7] << 16)
  const x = doubleAt(bytes, end - pointBytes, true)
  return new Geometry(Kind.point, srid, Number.isNaN(x) ? none : [x, doubleAt(bytes, end - 8, true)], none)
}

function writeU32(value: number, out: ByteWriter): void {
  word.setUint32(0, value, true)
  out.u32(word.getInt32(0))
}

function writeDouble(value: number, out: ByteWriter): void {
  word.setFloat64(0, value, true)
  out.u32(word.getInt32(0))
  out.u32(word.getInt32(4))
}

function writePositions({ xy, zm }: Pick<Geometry, 'xy' | 'zm'>, out: ByteWriter): void {
  const count = (2 * zm.length) / xy.length
  for (let i = 0, k = 0; i < xy.length; i++) {
    writeDouble(xy[i], out)
    if (i % 2 === 1) for (const end = k + count; k < end; k++) writeDouble(zm[k], out)
  }
}

function writeLine(line: Geometry, out: ByteWriter): void {
  writeU32(line.xy.length / 2, out)
  writePositions(line, out)
}

const emptyPoints = [0, 1, 2].map((length) => ({
  xy: [Number.NaN, Number.NaN],
  zm: new Array(length).fill(Number.NaN),
}))

/** An SRID of 0 is left out. `iso` marks Z and M as ISO WKB does. */
export function writeWkb(geometry: Geometry, srid: number, out: ByteWriter, iso = false): void {
  const { kind, xy, parts, dimensions } = geometry
  out.u8(1)
  const type = iso ? kind + 1000 * isoDimensions[dimensions] : kind | (dimensions << dimensionShift)
  writeU32((srid === 0 ? type : type | sridFlag) >>> 0, out)
  if (srid !== 0) writeU32(srid, out)
  if (kind === Kind.point) writePositions(xy.length === 0 ? emptyPoints[extraCount(dimensions)] : geometry, out)
  else if (kind === Kind.lineString) writeLine(geometry, out)
  else writeU32(parts.length, out)
  for (const part of parts) {
    if (kind === Kind.polygon) writeLine(part, out)
    else writeWkb(part, 0, out, iso)
  }
}

export function wkbOf(geometry: Geometry, srid = geometry.srid, iso = false): Uint8Array {
  const out = scratch()
  writeWkb(geometry, srid, out, iso)
  return takeBytes(out)
}
