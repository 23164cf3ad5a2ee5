/** Well-known text (OGC Simple Features), with PostGIS's `SRID=4326;` prefix. */
import { DbError } from '../../../base/index.ts'
import { formatPositions } from './coordinate-text.ts'
import {
  checkedSrid,
  dimensionSuffixes,
  extraCount,
  fromCoordinates,
  fromParts,
  type Geometry,
  GeometryBudget,
  hasM,
  hasZ,
  Kind,
  kindNames,
  mixedDimensions,
  multiOffset,
} from './geometry.ts'

const tags = kindNames.map((name) => name.toUpperCase())
const space = /\s*/y
const word = /[a-z]+/iy
const decimal = /[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?(?=[\s,)]|$)/iy
const sridPrefix = /SRID\s*=\s*(-?\d+)\s*;/iy

class WktReader {
  readonly #text: string
  readonly #budget = new GeometryBudget()
  #at = 0
  /** Set by the first Z or M after a tag, or else by the first position. */
  #dimensions: number | undefined

  constructor(text: string) {
    this.#text = text
  }

  read(): Geometry {
    const srid = checkedSrid(Number(this.#match(sridPrefix)?.[1] ?? 0))
    const geometry = this.#tagged(0)
    this.#skipSpace()
    if (this.#at < this.#text.length) throw this.#expected('the end of the text')
    return geometry.withSrid(srid)
  }

  #tagged(depth: number): Geometry {
    const tag = this.#peekWord()
    const kind = tags.indexOf(tag.replace(/Z?M?$/, ''))
    if (kind < Kind.point) throw this.#expected(`one of ${tags.slice(1).join(', ')}`)
    this.#at += tag.length
    const suffix =
      tag.slice(tags[kind].length) || (/^(Z|M|ZM)$/.test(this.#peekWord()) ? this.#match(word)![0].toUpperCase() : '')
    const dimensions = dimensionSuffixes.indexOf(suffix as never)
    if (dimensions > 0 && (this.#dimensions ??= dimensions) !== dimensions) throw mixedDimensions()
    return this.#body(kind, depth)
  }

  #body(kind: number, depth: number): Geometry {
    this.#budget.addPart(depth)
    if (this.#peekWord() === 'EMPTY') {
      this.#at += 'EMPTY'.length
      return kind < Kind.polygon ? this.#path(kind, [], []) : fromParts(kind, [], 0, this.#dimensions)
    }
    if (!this.#take('(')) throw this.#expected('"(" or EMPTY')
    const xy: number[] = []
    const zm: number[] = []
    const parts: Geometry[] = []
    do {
      if (kind < Kind.polygon) this.#position(xy, zm)
      else parts.push(this.#member(kind, depth))
    } while (this.#take(','))
    if (!this.#take(')')) throw this.#expected('"," or ")"')
    return kind < Kind.polygon ? this.#path(kind, xy, zm) : fromParts(kind, parts)
  }

  #path(kind: number, xy: number[], zm: number[]): Geometry {
    return fromCoordinates(kind, xy, 0, this.#dimensions, zm)
  }

  #member(parent: number, depth: number): Geometry {
    if (parent === Kind.collection) return this.#tagged(depth + 1)
    // The points of a MULTIPOINT may go without parentheses.
    if (parent === Kind.multiPoint && this.#peekWord() === '' && this.#text[this.#at] !== '(')
      return this.#path(Kind.point, ...this.#position([], []))
    return this.#body(parent === Kind.polygon ? Kind.lineString : parent - multiOffset, depth)
  }

  #position(xy: number[], zm: number[]): [xy: number[], zm: number[]] {
    this.#budget.addPoints(1)
    for (let axis = 0; axis < 2; axis++) {
      const number = this.#match(decimal)
      if (number === null) throw this.#expected('a number')
      xy.push(Number(number[0]))
    }
    let count = 0
    for (let number: RegExpExecArray | null; count < 2 && (number = this.#match(decimal)) !== null; count++)
      zm.push(Number(number[0]))
    this.#dimensions ??= [0, hasZ, hasZ | hasM][count]
    if (count !== extraCount(this.#dimensions)) throw mixedDimensions()
    return [xy, zm]
  }

  #skipSpace(): void {
    space.lastIndex = this.#at
    space.test(this.#text)
    this.#at = space.lastIndex
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    this.#skipSpace()
    pattern.lastIndex = this.#at
    const match = pattern.exec(this.#text)
    this.#at += match?.[0].length ?? 0
    return match
  }

  #peekWord(): string {
    const found = this.#match(word)?.[0] ?? ''
    this.#at -= found.length
    return found.toUpperCase()
  }

  #take(character: string): boolean {
    this.#skipSpace()
    if (this.#text[this.#at] !== character) return false
    this.#at++
    return true
  }

  #expected(what: string): DbError {
    const rest = this.#text.slice(this.#at, this.#at + 20).toWellFormed()
    const found = rest === '' ? 'the text ends' : `found "${rest}"`
    return new DbError('invalid_text_representation', `invalid WKT at position ${this.#at + 1}: expected ${what}`, {
      detail: `Instead, ${found}.`,
      hint: 'Separate coordinates with a space and points with a comma: LINESTRING(1.5 2, 3 4).',
    })
  }
}

export function parseWkt(text: string): Geometry {
  return new WktReader(text).read()
}

/** The extended form has the SRID, and no parentheses around the points of a MULTIPOINT. */
export function formatWkt(geometry: Geometry, digits: number, extended: boolean): string {
  const letters = extended && geometry.dimensions !== hasM ? '' : dimensionSuffixes[geometry.dimensions]
  const suffix = extended || letters === '' ? letters : ` ${letters} `
  const tagged = (g: Geometry): string => {
    const isBare = g.xy.length === 0 && g.parts.length === 0 && !suffix.endsWith(' ')
    return tags[g.kind] + suffix + (isBare ? ' EMPTY' : body(g))
  }
  const body = (g: Geometry): string => {
    const { kind, xy, parts } = g
    if (xy.length > 0) return `(${formatPositions(g, digits, ' ').join(',')})`
    if (parts.length === 0) return 'EMPTY'
    const members = parts.map(kind === Kind.collection ? tagged : body).join(',')
    return `(${extended && kind === Kind.multiPoint ? members.replace(/[()]/g, '') : members})`
  }
  return (extended && geometry.srid !== 0 ? `SRID=${geometry.srid};` : '') + tagged(geometry)
}
