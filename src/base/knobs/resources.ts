/** The knobs and probes of the scheduler, the memory accounts and the plan cache. */
import { fastPath, threshold } from './knob.ts'

export const resourceKnobs = {
  /** The time slice of a short statement. */
  shortSliceMicros: threshold(1_000, 50),
  /**
   * The slice that all long work shares in one turn while there is short work. Operators check the clock before they work,
   * so a slice must last longer than the descent through a plan.
   */
  contendedSliceMicros: threshold(250, 50),
  /** The same on an otherwise idle thread. */
  idleSliceMicros: threshold(2_000, 50, 500),
  /** A statement that has run for this long is demoted. */
  longStatementMicros: threshold(10_000, 0, 500),
  /** New transactions queue once short statements have taken this much of a turn. */
  turnBudgetMicros: threshold(5_000, 0, 500),
  /** The statements of open transactions wait for a later turn once a turn has taken this long. */
  maxTurnMicros: threshold(20_000, 100),
  /** Long work that has had its share leaves the thread idle for a moment, expecting a client's next statement. */
  anticipation: fastPath(),
  /** Sessions with equal roles and settings share bound statements and plans. */
  sharedPlans: fastPath(),
  /** Caps a thread's plan cache, whatever the memory budget. */
  maxPlanCacheBytes: threshold(96 * 1024 * 1024, 64 * 1024, 1024 * 1024),
  /** Further plans that a statement keeps for concurrent executions. */
  maxPlanCopies: threshold(256, 0, 1),
  /** A session that has called a routine this often keeps its copy. */
  sharedRoutineCalls: threshold(256, 0, 2),
  /** A statement reserves memory in steps of this size, and gets the first without asking. */
  memoryQuantumBytes: threshold(64 * 1024, 16),
  /** A process collects garbage when it is within this fraction of its memory budget. */
  memoryHeadroomShare: threshold(1 / 12, 1 / 6),
  /** A server's CPU worker collects its young generation once its buffers have grown by this much. */
  workerMinorGarbageBytes: threshold(2 * 1024 * 1024, 0),
  /** The same, for its whole heap. */
  workerMajorGarbageBytes: threshold(24 * 1024 * 1024, 1024 * 1024),
  /** A longer message or row is charged to its session, and an idle session keeps no copy of it. */
  largeMessageBytes: threshold(256 * 1024, 64),
  /** Sessions that keep the rows of system views between statements. */
  maxSystemRowSessions: threshold(4, 1),
  /** Combinations of plan settings that a thread recognizes. */
  maxSettingsVersions: threshold(4096, 4),
  /** A longer unnamed statement is not cached. */
  maxCachedPreparedLength: threshold(62_500, 1_000),
  /** A long query that competes for the main thread moves to a worker thread. */
  movedQueries: fastPath(),
  /** The running time after which it moves, unless its last execution took as long. */
  minMovedMicros: threshold(20_000, 0),
  /** A move starts the query again, so one that has run for this long stays. */
  maxMovedMicros: threshold(2_000_000, 50_000),
  /** A query that returns rows early moves at its next execution if each row took this long. */
  movedRowMicros: threshold(10, 0),
  /** Rows that a worker thread returns at once. */
  movedBatchBytes: threshold(128 * 1024, 64),
  /** A moved query that calls routines holds its rows back. With more, it returns to the main thread. */
  maxHeldMovedBytes: threshold(16 * 1024 * 1024, 4096),
  /** An automatic worker thread ends after this long without work. */
  idleThreadMs: threshold(300_000, 2_000),
  /** Sessions spread to worker threads only if so many cores are idle. */
  minSpreadCores: threshold(2, 0),
  /** And only if short statements take this fraction of the main thread. */
  saturatedShare: threshold(0.6, 0),
  /** A spread session returns if most of so many requests needed the main thread. */
  relayWindowRequests: threshold(200, 4),
  /** A round sends the responses so far after this much work, so that clients work beside it. */
  roundFlushMicros: threshold(250, 0),
  /** Long queries must have run for this long within a few seconds before a thread starts for them. */
  threadDemandMicros: threshold(200_000, 0),
  /** The size at which the stored server log is rotated. One older file is kept. */
  serverLogFileBytes: threshold(2 * 1024 * 1024, 64 * 1024),
  /** Entries in one step of a background scan. */
  pacedScanEntries: threshold(256, 3),
}

export const resourceProbes = [
  'sharedRoutines',
  'rowBatchSplit',
  'movedQueries',
  'movedQueryReturned',
  'sessionSpread',
  'sessionGathered',
  'collectionForced',
  'sharedPlans',
  'planEvicted',
  'largestStatementFailed',
  'anticipation',
  'taskPromoted',
  'transactionQueued',
  'statementDeferred',
  'queuedForMemory',
] as const
