/** Seeded random geometries as WKT. SEED chooses the run. */
export const seed = Number(process.env.SEED ?? 1)

export class Shapes {
  #state = seed

  unit(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
  between = (low: number, high: number) => low + this.unit() * (high - low)
  below = (n: number) => Math.floor(this.unit() * n)
  pick = <T>(...items: T[]): T => items[this.below(items.length)]

  /** `place` maps offsets between -1 and 1 to a vertex. Polygons are star-shaped around the origin, so they are valid. */
  shape(place: (x: number, y: number) => number[], kinds = 7): string {
    const at = (x: number, y: number) => place(x, y).join(' ')
    const vertex = () => at(this.between(-1, 1), this.between(-1, 1))
    const line = () => `(${Array.from({ length: 2 + this.below(3) }, vertex)})`
    const ring = (x: number, size: number) => {
      const count = 5 + this.below(4)
      const points = Array.from({ length: count }, (_, i) => {
        const [angle, radius] = [((i + this.unit() / 4) * 2 * Math.PI) / count, size * this.between(0.7, 1)]
        return at(x + radius * Math.cos(angle), radius * Math.sin(angle))
      })
      if (this.below(2) === 0) points.reverse()
      return `(${points},${points[0]})`
    }
    return [
      () => `POINT(${vertex()})`,
      () => `LINESTRING${line()}`,
      () => `POLYGON(${ring(0, 1)})`,
      () => `POLYGON(${ring(0, 1)},${ring(0, 0.3)})`,
      () => `MULTIPOINT(${vertex()},${vertex()})`,
      () => `MULTILINESTRING(${line()},${line()})`,
      () => `MULTIPOLYGON((${ring(-0.55, 0.45)}),(${ring(0.55, 0.45)}))`,
      () => `GEOMETRYCOLLECTION(POINT(${vertex()}),LINESTRING${line()})`,
      () => `${this.pick('POINT', 'LINESTRING', 'POLYGON', 'MULTIPOLYGON', 'GEOMETRYCOLLECTION')} EMPTY`,
    ][this.below(kinds)]()
  }

  planar(x: number, y: number, size: number, kinds?: number): string {
    return this.shape((dx, dy) => [x + dx * size, y + dy * size], kinds)
  }

  /** Shapes on a small grid, which often share edges and vertices. */
  onGrid(): string {
    const [x, y, w, h] = [this.below(4), this.below(4), 1 + this.below(3), 1 + this.below(3)]
    const corners = `${x} ${y},${x + w} ${y},${x + w} ${y + h}`
    return this.pick(`POINT(${x} ${y})`, `LINESTRING(${corners})`, `POLYGON((${corners},${x} ${y + h},${x} ${y}))`)
  }

  /** Places near the poles, the antimeridian and the equator. */
  landmark(): number[] {
    return this.pick([0, 90], [40, -89.5], [180, 10], [-179.5, -60], [0, 0], [2.35, 48.85])
  }

  /** Returns the position at an offset east and north, in degrees of arc. */
  moved([longitude, latitude]: number[], east: number, north: number): number[] {
    const toRadians = Math.PI / 180
    const [arc, bearing, from] = [Math.hypot(east, north) * toRadians, Math.atan2(east, north), latitude * toRadians]
    const up = Math.sin(from) * Math.cos(arc) + Math.cos(from) * Math.sin(arc) * Math.cos(bearing)
    const out = Math.cos(from) * Math.cos(arc) - Math.sin(from) * Math.sin(arc) * Math.cos(bearing)
    const side = Math.sin(arc) * Math.sin(bearing)
    const turned = longitude + Math.atan2(side, out) / toRadians
    return [((turned + 540) % 360) - 180, Math.atan2(up, Math.hypot(out, side)) / toRadians]
  }

  spherical(near: number[], spread: number, size: number, kinds?: number): string {
    const center = this.moved(near, this.between(-spread, spread), this.between(-spread, spread))
    return this.shape((dx, dy) => this.moved(center, dx * size, dy * size), kinds)
  }
}
