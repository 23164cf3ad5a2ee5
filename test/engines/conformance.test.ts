/** The engine conformance suites on each backend. */
import { engineConformance } from '../../src/storage/engine.conformance.ts'
import { streamsConformance } from '../../src/storage/streams.conformance.ts'
import { adapters } from './bindings.ts'
import { openAdapter } from './open-engine.ts'

for (const name of adapters) {
  engineConformance(name, () => openAdapter(name))
  streamsConformance(name, () => openAdapter(name))
}
