/** The simulations that `--workload` runs instead of the swarm. */
import { runQuorumLossSeed } from './operations/quorum-loss.ts'
import { runVersionGateSeed } from './operations/version-gate.ts'
import { runQuorumSeed } from './quorum/run.ts'
import { runStreamSeed } from './stream/run.ts'

export const simulations = {
  quorum: runQuorumSeed,
  stream: runStreamSeed,
  'quorum-loss': runQuorumLossSeed,
  'version-gate': runVersionGateSeed,
}

export type SimulationName = keyof typeof simulations
