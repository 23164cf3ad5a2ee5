/** PostGIS's `box2d`: a `box` with the text `BOX(minX minY,maxX maxY)`. */
import { invalidSyntax } from '../base-type.ts'
import { formatCoordinate } from './coordinate-text.ts'
import type { Box } from './geometry.ts'
import { boxOf, PointOrBoxType } from './point-box.ts'

export class Box2dType extends PointOrBoxType {
  override parse(text: string): Box {
    const numbers = /^box\(\s*([^\s,]+)\s+([^\s,]+)\s*,\s*([^\s,]+)\s+([^\s)]+)\s*\)$/i
      .exec(text.trim())
      ?.slice(1)
      .map(Number)
    if (!numbers?.every(Number.isFinite)) throw invalidSyntax(this.name, text)
    return boxOf(numbers[0], numbers[1], numbers[2], numbers[3])
  }

  override format({ minX, minY, maxX, maxY }: Box): string {
    const [x1, y1, x2, y2] = [minX, minY, maxX, maxY].map((n) => formatCoordinate(n, 15))
    return `BOX(${x1} ${y1},${x2} ${y2})`
  }
}
