/** The tests of data models, table modes and backups again, with the tiny values of their knobs. */
import { after, before, describe } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { scaled } from '../scale.ts'
import { featureKnobs, tinyKnobs } from './configurations.ts'

const inRelease = [
  'models/documents',
  'models/time-series',
  'sql/local/transactions',
  'sql/local/bridge',
  'recovery/table-modes',
]
const files = ['models/graph', 'models/kv', ...scaled([], inRelease)]

before(() => setKnobs(featureKnobs(tinyKnobs)))
after(() => setKnobs())

for (const file of files) {
  const declared = Promise.withResolvers<unknown>()
  // The query string makes a second instance of the module. Its tests must be declared before this file has loaded.
  describe(file, () => import(`../${file}.test.ts?tiny`).finally(() => declared.resolve(undefined)))
  await declared.promise
}
