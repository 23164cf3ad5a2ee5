/** The simulations that `--workload` runs instead of the swarm. */
import { runQuorumSeed } from './quorum/run.ts'
import { runStreamSeed } from './stream/run.ts'

export const simulations = { quorum: runQuorumSeed, stream: runStreamSeed }

export type SimulationName = keyof typeof simulations
