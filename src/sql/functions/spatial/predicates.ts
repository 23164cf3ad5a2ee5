/**
 * The predicates that are true only near their other operand, so that a spatial index can serve them. ST_Equals is not
 * among them: it holds for two empty geometries.
 */
import { functionByOid } from '../catalog-rows.ts'

const meeting =
  /^(geometry|geography)_(box_\w+|dwithin|intersects|contains|within|covers|coveredby|touches|crosses|overlaps)$/
const builtin = new Set('point_eq on_pb box_contain_pt box_overlap box_contain box_contained box_same'.split(' '))

/** A 'radius' predicate takes its distance as the third argument. */
export type SpatialPredicate = 'radius' | 'box' | 'topology'

export function spatialPredicateOf(func: number): SpatialPredicate | undefined {
  const source = functionByOid(func)?.source ?? ''
  if (builtin.has(source)) return 'box'
  if (!meeting.test(source)) return undefined
  return source.endsWith('_dwithin') ? 'radius' : source.includes('_box_') ? 'box' : 'topology'
}
