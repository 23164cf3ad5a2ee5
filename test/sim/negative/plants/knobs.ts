/** Planted bugs that only a run with other knobs or a cached plan shows. */
import type { Plant } from '../plant.ts'
import { plantOf } from './repair.ts'

export const knobPlants: readonly Plant[] = [
  plantOf('test/knobs/knobs.test.ts')(
    'switch-is-ignored',
    'a fast path runs although its knob is off',
    /each fast path/,
    'sql/plan/clauses/min-max.ts',
    'if (!knobs.minMaxByIndex) return undefined',
    '',
  ),
  plantOf('test/knobs/fuzzer.test.ts')(
    'sort-skips-keys',
    'a sort packs only every other slice of its keys',
    /fuzzer standalone tiny/,
    'sql/execute/operators/sort-keys.ts',
    'from += knobs.sortKeysPerClockCheck',
    'from += 2 * knobs.sortKeysPerClockCheck',
  ),
  plantOf('test/knobs/cached-plans.test.ts')(
    'cached-plan-fits-all',
    'a cached plan is reused although its assumptions fail',
    /assumes a parameter/,
    'sql/plan/plan-cache.ts',
    '!holds(values)',
    'false',
  ),
]
