/** Planted bugs of online index builds. */
import type { Plant } from '../plant.ts'
import { plantOf } from './repair.ts'

const tested = plantOf('test/sim/index-builds.test.ts')
const file = 'sql/jobs/index-build.ts'

export const indexBuildPlants: readonly Plant[] = [
  tested(
    'loaded-entry-stays',
    'a row that changes during the load keeps its old entry',
    /passes to another row/,
    file,
    'load.removeEntries(session, rows)',
    'load.removeEntries(session, [])',
  ),
  tested(
    'changed-row-not-indexed',
    'a row that is written during the load gets no entry, so its duplicate is missed',
    /a duplicate in any phase/,
    file,
    'const batch = { ...done, skipped }',
    'const batch = done',
  ),
  tested(
    'earlier-load-trusted',
    'a resumed build keeps the stale entries of its first run',
    /loses its node/,
    'sql/jobs/snapshot-load.ts',
    'for (const key of keys) x.tx.delete(key)',
    'keys.length = 0',
  ),
]
