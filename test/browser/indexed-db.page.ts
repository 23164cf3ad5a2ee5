/** In a page: what every ordered map must do, of IndexedDB. */
import { test } from 'node:test'
import { openIndexedDbMap } from '../../src/events/store/indexed-db-map.ts'
import { orderedMapConformance } from '../../src/events/store/ordered-map.conformance.ts'
import { indexedFactory } from '../../src/io/browser/index.ts'

const run = crypto.randomUUID()
orderedMapConformance(test, 'IndexedDB', (name) => openIndexedDbMap(indexedFactory(), `${run}/${name}`), true)
