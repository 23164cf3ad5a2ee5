/**
 * Well-known binary, with PostGIS's SRID extension (EWKB). Rows store the little-endian form.
 *
 *   geometry   byte order u8 │ type u32 │ SRID u32, if the type has bit 29 │ body
 *   body       point: x f64 │ y f64, both NaN if empty          line string: count u32 │ points
 *              polygon: count u32 │ line string bodies          collection: count u32 │ geometries
 */
import { DbError } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import {
  checkedSrid,
  extraDimensions,
  fromCoordinates,
  fromParts,
  Geometry,
  GeometryBudget,
  Kind,
  none,
} from './geometry.ts'

const sridFlag = 0x2000_0000
const dimensionFlags = 0xc000_0000
const pointBytes = 16

function malformed(cause: string): DbError {
  return new DbError('invalid_binary_representation', `invalid WKB: ${cause}`, {
    hint: 'Pass the bytes that ST_AsBinary or ST_AsEWKB returns.',
  })
}

class WkbReader {
  readonly #view: DataView
  readonly #budget = new GeometryBudget()
  #at = 0
  #little = true

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset + start, end - start)
  }

  read(): Geometry {
    const geometry = this.#geometry(0)
    const extra = this.#view.byteLength - this.#at
    if (extra > 0) throw malformed(`${extra} bytes follow the geometry`)
    return geometry
  }

  /** @param multi the parent is a multi-geometry, whose members cannot nest further */
  #geometry(depth: number, multi = false): Geometry {
    this.#budget.addPart(depth)
    const order = this.#view.getUint8(this.#advance(1))
    if (order > 1) throw malformed(`the byte order mark is ${order}`)
    this.#little = order === 1
    const type = this.#u32()
    const kind = type & 0x1fff_ffff
    // ISO WKB adds 1000, 2000 or 3000 for Z and M.
    if ((type & dimensionFlags) !== 0 || (kind > 1000 && kind < 4000)) throw extraDimensions()
    if (kind < Kind.point || kind > Kind.collection) throw malformed(`geometry type ${kind} is not supported`)
    if (multi && kind > Kind.polygon) throw malformed('a multi-geometry contains a collection')
    const srid = (type & sridFlag) === 0 ? 0 : checkedSrid(this.#u32() | 0)
    if (kind === Kind.point) {
      const xy = this.#positions(1)
      return fromCoordinates(kind, xy.every(Number.isNaN) ? none : xy, srid)
    }
    if (kind === Kind.lineString) return this.#line(srid)
    const parts: Geometry[] = []
    for (let count = this.#u32(); count > 0; count--) {
      if (kind === Kind.polygon) {
        this.#budget.addPart(depth)
        parts.push(this.#line(0))
      } else parts.push(kind === Kind.collection ? this.#geometry(depth + 1) : this.#geometry(depth, true))
    }
    return fromParts(kind, parts, srid)
  }

  #line(srid: number): Geometry {
    return fromCoordinates(Kind.lineString, this.#positions(this.#u32()), srid)
  }

  #positions(count: number): number[] {
    const start = this.#advance(count * pointBytes)
    this.#budget.addPoints(count)
    const xy: number[] = []
    for (let at = start; at < this.#at; at += 8) xy.push(this.#view.getFloat64(at, this.#little))
    return xy
  }

  #u32(): number {
    return this.#view.getUint32(this.#advance(4), this.#little)
  }

  #advance(count: number): number {
    const start = this.#at
    if (start + count > this.#view.byteLength) throw malformed(`the data ends after ${this.#view.byteLength} bytes`)
    this.#at += count
    return start
  }
}

export function readWkb(bytes: Uint8Array, start = 0, end = bytes.length): Geometry {
  return new WkbReader(bytes, start, end).read()
}

const scratch = new Uint8Array(pointBytes)
const scratchView = new DataView(scratch.buffer)

/** Reads the output of `writeWkb`. Points, which most rows hold, skip the reader. */
export function readStoredWkb(bytes: Uint8Array, start: number, end: number): Geometry {
  if (bytes[start + 1] !== Kind.point) return readWkb(bytes, start, end)
  const srid = bytes[start + 4] === 0 ? 0 : bytes[start + 5] | (bytes[start + 6] << 8) | (bytes[start + 7] << 16)
  for (let i = 0; i < pointBytes; i++) scratch[i] = bytes[end - pointBytes + i]
  const x = scratchView.getFloat64(0, true)
  return new Geometry(Kind.point, srid, Number.isNaN(x) ? none : [x, scratchView.getFloat64(8, true)], none)
}

function writeU32(value: number, out: ByteWriter): void {
  out.reserve(4)
  out.length = out.buffer.writeUInt32LE(value, out.length)
}

function writePositions(xy: readonly number[], out: ByteWriter): void {
  out.reserve(8 * xy.length)
  for (let i = 0; i < xy.length; i++) out.length = out.buffer.writeDoubleLE(xy[i], out.length)
}

function writeLine({ xy }: Geometry, out: ByteWriter): void {
  writeU32(xy.length / 2, out)
  writePositions(xy, out)
}

const emptyPoint = [Number.NaN, Number.NaN]

/** An SRID of 0 gives plain WKB. */
export function writeWkb(geometry: Geometry, srid: number, out: ByteWriter): void {
  const { kind, xy, parts } = geometry
  out.u8(1)
  writeU32(srid === 0 ? kind : kind | sridFlag, out)
  if (srid !== 0) writeU32(srid, out)
  if (kind === Kind.point) writePositions(xy.length === 0 ? emptyPoint : xy, out)
  else if (kind === Kind.lineString) writeLine(geometry, out)
  else writeU32(parts.length, out)
  for (const part of parts) {
    if (kind === Kind.polygon) writeLine(part, out)
    else writeWkb(part, 0, out)
  }
}

export function wkbOf(geometry: Geometry, srid = geometry.srid): Buffer {
  const out = new ByteWriter(32)
  writeWkb(geometry, srid, out)
  return out.bytes
}
