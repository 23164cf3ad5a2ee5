/** The geometry libraries, each loaded on first use, and the time limit of calls into them. */

import { createRequire } from 'node:module'
import type * as GeographicLib from 'geographiclib-geodesic'
import type * as S2 from 's2js'
import { knobs } from '../../../base/index.ts'
import { loadUmdBundle } from '../../../io/node/umd-bundle.ts'
import { limited } from '../../regexp/time-limit.ts'
import type { Jsts } from './jsts-types.ts'

let planar: Jsts | undefined
let spherical: typeof S2.s2 | undefined
let ellipsoidal: typeof GeographicLib.Geodesic | undefined

export function jsts(): Jsts {
  planar ??= loadUmdBundle(createRequire(import.meta.url).resolve('jsts/dist/jsts.min.js')) as Jsts
  return planar
}

export function s2(): typeof S2.s2 {
  spherical ??= (createRequire(import.meta.url)('s2js') as typeof S2).s2
  return spherical
}

export function geodesic(): typeof GeographicLib.Geodesic {
  ellipsoidal ??= (createRequire(import.meta.url)('geographiclib-geodesic') as typeof GeographicLib).Geodesic
  return ellipsoidal
}

/**
 * The libraries block the event loop and count no steps, so large calls get a time limit.
 * @param pairs the pairs of edges that the call may compare
 */
export function timeLimited<T>(pairs: number, run: () => T): T {
  return pairs < knobs.minWatchedGeometryPairs ? run() : limited(run)
}
