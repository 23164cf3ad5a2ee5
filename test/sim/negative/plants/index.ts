/**
 * All planted bugs.
 */

import type { Plant } from '../plant.ts'
import { accessPlants } from './access.ts'
import { feedPlants } from './feed.ts'
import { historyPlants } from './history.ts'
import { leasePlants } from './leases.ts'
import { operationPlants } from './operations.ts'
import { partitionPlants } from './partitions.ts'
import { poolPlants } from './pool.ts'
import { queryPlants } from './queries.ts'
import { quorumPlants } from './quorum.ts'
import { raftPlants } from './raft.ts'
import { repairPlants } from './repair.ts'
import { sqlPlants } from './sql.ts'
import { storagePlants } from './storage.ts'
import { streamPlants } from './stream.ts'
import { timeSeriesPlants } from './time-series.ts'
import { toolPlants } from './tools.ts'
import { transactionPlants } from './transactions.ts'

export const plants: readonly Plant[] = [
  ...storagePlants,
  ...raftPlants,
  ...leasePlants,
  ...transactionPlants,
  ...partitionPlants,
  ...poolPlants,
  ...sqlPlants,
  ...quorumPlants,
  ...feedPlants,
  ...streamPlants,
  ...operationPlants,
  ...historyPlants,
  ...repairPlants,
  ...accessPlants,
  ...toolPlants,
  ...timeSeriesPlants,
  ...queryPlants,
]
