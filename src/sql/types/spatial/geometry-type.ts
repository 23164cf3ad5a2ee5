/**
 * The types `geometry` and `geography`. Their text output is EWKB in hexadecimal, and their binary form is EWKB.
 *
 *   typmod   SRID << 8 │ type code << 2 │ Z << 1 │ M, as PostGIS's clients expect; an SRID or type code of 0 means any
 */

import { compareBytes, DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType } from '../base-type.ts'
import { keyBytes, skipKeyBytes } from '../key-encoding.ts'
import { geographyOid } from '../oids.ts'
import { formatHex, parseHex } from '../string/bytea.ts'
import { decodeLatin1 } from '../string/code-points.ts'
import type { TypeContext } from '../type.ts'
import { parseGeoJson } from './geojson.ts'
import { checkedSrid, dimensionSuffixes, type Geometry, invalidGeometry, kindNames, wgs84 } from './geometry.ts'
import { readStoredWkb, readWkb, wkbOf, writeWkb } from './wkb.ts'
import { parseWkt } from './wkt.ts'

export const sridOfTypmod = (typmod: number): number => (typmod < 0 ? 0 : typmod >> 8)
export const kindOfTypmod = (typmod: number): number => (typmod < 0 ? 0 : (typmod & 0xff) >> 2)

/** Returns the typmod of `geometry(Point, 4326)`, given the words in the parentheses. */
export function geometryTypmod(type: number, modifiers: readonly string[]): number {
  const [name, sridText = '0'] = modifiers
  const kind = kindNames.findIndex((known) => known.toLowerCase() === name.toLowerCase().replace(/z?m?$/, ''))
  if (kind < 0 || modifiers.length > 2 || !/^-?\d+$/.test(sridText))
    throw new DbError('invalid_parameter_value', `invalid geometry type modifier: ${modifiers.join(', ')}`, {
      hint: `Name one of ${kindNames.join(', ')}, and optionally an SRID: (Point, 4326).`,
    })
  const dimensions = dimensionSuffixes.indexOf(name.slice(kindNames[kind].length).toUpperCase() as never)
  const srid = checkedSrid(Number(sridText))
  return ((type === geographyOid ? geographySrid(srid) : srid) << 8) | (kind << 2) | dimensions
}

export function formatGeometryTypmod(typmod: number): string {
  const srid = sridOfTypmod(typmod)
  return typmod <= 0
    ? ''
    : `(${kindNames[kindOfTypmod(typmod)]}${dimensionSuffixes[typmod & 3]}${srid === 0 ? '' : `,${srid}`})`
}

function geographySrid(srid: number): number {
  if (srid === 0 || srid === wgs84) return wgs84
  throw new DbError('invalid_parameter_value', `geography does not support SRID ${srid}`, {
    hint: 'Convert the geometry with ST_Transform(…, 4326).',
  })
}

export function wrapLongitude(degrees: number): number {
  return Math.abs(degrees) <= 180 ? degrees : degrees - 360 * Math.round(degrees / 360)
}

/** Checks latitudes and edges, and wraps longitudes into ±180. */
export function toGeography(geometry: Geometry): Geometry {
  const srid = geographySrid(geometry.srid)
  let wraps = false
  for (const { xy } of geometry.paths())
    for (let i = 0; i < xy.length; i += 2) {
      const latitude = xy[i + 1]
      if (Math.abs(latitude) > 90)
        throw invalidGeometry(`latitude ${latitude} is outside -90 to 90`, 'Write the longitude first.')
      wraps ||= Math.abs(xy[i]) > 180
      const opposite = i > 0 && latitude === -xy[i - 1]
      if (opposite && (Math.abs(latitude) === 90 || Math.abs(wrapLongitude(xy[i] - xy[i - 2])) === 180))
        throw invalidGeometry('an edge joins antipodal points', 'Add a point between them.')
    }
  return wraps ? geometry.mapped(srid, (x, y) => [wrapLongitude(x), y]) : geometry.withSrid(srid)
}

/** Reads WKT, GeoJSON, or WKB in hexadecimal. */
export function parseGeometry(text: string): Geometry {
  const trimmed = text.trim()
  if (trimmed.startsWith('{')) return parseGeoJson(trimmed)
  const hex = /^(?:SRID=(\d+);|\\x)?(?=0[01])/i.exec(trimmed)
  if (hex === null) return parseWkt(text)
  const geometry = readWkb(parseHex(trimmed.slice(hex[0].length)))
  return hex[1] === undefined ? geometry : geometry.withSrid(checkedSrid(Number(hex[1])))
}

export class GeometryType extends BaseType {
  parse(text: string, typmod: number): Geometry {
    return this.coerce(this.#checked(parseGeometry(text)), typmod)
  }

  format(value: Geometry): string {
    return formatHex(wkbOf(value)).toUpperCase()
  }

  encode(value: Geometry, out: ByteWriter): void {
    writeWkb(value, value.srid, out)
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): Geometry {
    return client === undefined ? readStoredWkb(bytes, start, end) : this.#checked(readWkb(bytes, start, end))
  }

  #checked(value: Geometry): Geometry {
    return this.oid === geographyOid ? toGeography(value) : value
  }

  /** A value without an SRID takes the column's. */
  override coerce(value: Geometry, typmod: number): Geometry {
    const srid = sridOfTypmod(typmod)
    const kind = kindOfTypmod(typmod)
    if (srid !== 0 && value.srid !== 0 && value.srid !== srid)
      throw new DbError(
        'invalid_parameter_value',
        `Geometry SRID (${value.srid}) does not match column SRID (${srid})`,
        {
          hint: 'Convert the geometry with ST_Transform.',
        },
      )
    if (kind !== 0 && kind !== value.kind)
      throw new DbError(
        'invalid_parameter_value',
        `Geometry type (${kindNames[value.kind]}) does not match column type (${kindNames[kind]})`,
      )
    const differing = typmod > 0 ? (typmod & 3) ^ value.dimensions : 0
    if (differing !== 0) {
      const axis = differing === 1 ? 1 : 2
      const [has, lacks] = value.dimensions & axis ? ['Geometry', 'column'] : ['Column', 'geometry']
      throw new DbError(
        'invalid_parameter_value',
        `${has} has ${dimensionSuffixes[axis]} dimension but ${lacks} does not`,
        {
          hint: 'Declare the column as in geometry(PointZ), or use ST_Force2D.',
        },
      )
    }
    return srid === 0 ? value : value.withSrid(srid)
  }

  override compare(a: Geometry, b: Geometry): number {
    return compareBytes(wkbOf(a), wkbOf(b))
  }

  override key(value: Geometry): string {
    return decodeLatin1(wkbOf(value))
  }

  override encodeKey(value: Geometry, out: ByteWriter): void {
    keyBytes(wkbOf(value), out)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    return skipKeyBytes(bytes, start)
  }
}
