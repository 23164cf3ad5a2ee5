/** The probes of SQL in a cluster: fragments, exclusion constraints and sessions on worker threads. */

export const gatewayProbes = [
  'fragmentStarted',
  'fragmentDelegated',
  'fragmentFallback',
  'exclusionConflict',
  'quietSnapshot',
  'relayedRequest',
  'relayedOptimisticCommit',
  'transactionLeftWorker',
  'workerReplaced',
] as const
