/** Probes name rare branches, so that a test can assert that it reached them (FoundationDB's CODE_PROBE). */

import { executorProbes } from './executor.ts'
import { gatewayProbes } from './gateway.ts'
import { plannerProbes } from './planner.ts'
import { replicationProbes } from './replication.ts'
import { resourceProbes } from './resources.ts'
import { serviceProbes } from './service.ts'
import { sqlProbes } from './sql.ts'
import { storageProbes } from './storage.ts'
import { syncProbes } from './sync.ts'
import { transactionProbes } from './transaction.ts'

export const probesByLayer = {
  storage: storageProbes,
  replication: replicationProbes,
  sync: syncProbes,
  transaction: transactionProbes,
  gateway: gatewayProbes,
  sql: sqlProbes,
  planner: plannerProbes,
  executor: executorProbes,
  service: serviceProbes,
  resources: resourceProbes,
} as const

export type Probe = (typeof probesByLayer)[keyof typeof probesByLayer][number]

/** How often this thread has reached each probe. Tests read and clear it. */
export const probeCounts = new Map<Probe, number>()

/** Counts a visit. Call it at most once for a statement, request or batch, never for each row. */
export function probe(name: Probe): void {
  probeCounts.set(name, (probeCounts.get(name) ?? 0) + 1)
}
