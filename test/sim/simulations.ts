/** The simulations that `--workload` runs instead of the swarm. */
import { runBackupSeed } from './backup/run.ts'
import { runGeneratedLiveSeed } from './live/generated.ts'
import { runLiveSeed } from './live/run.ts'
import { runEverythingSeed } from './operations/everything.ts'
import { runQuorumLossSeed } from './operations/quorum-loss.ts'
import { runVersionGateSeed } from './operations/version-gate.ts'
import { runQuorumSeed } from './quorum/run.ts'
import { runStandbySeed } from './standby/run.ts'
import { runStreamSeed } from './stream/run.ts'
import { runLargeTransactionSeed } from './swarm/large-transactions.ts'

export const simulations = {
  everything: runEverythingSeed,
  'large-transactions': runLargeTransactionSeed,
  live: runLiveSeed,
  'live-generated': runGeneratedLiveSeed,
  quorum: runQuorumSeed,
  stream: runStreamSeed,
  backup: runBackupSeed,
  standby: runStandbySeed,
  'quorum-loss': runQuorumLossSeed,
  'version-gate': runVersionGateSeed,
}

export type SimulationName = keyof typeof simulations

/** The simulations that `--full` adds to the swarm, each with its share of the swarm's seeds. */
export const fullRunShares = new Map<SimulationName, number>([
  ['everything', 0.2],
  ['large-transactions', 0.04],
])
