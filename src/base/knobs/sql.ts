/** The knobs and probes of the SQL layer. */
import { fastPath, threshold } from './knob.ts'

export const sqlKnobs = {
  /** Statements that differ only in literals share a plan. */
  sharedLiteralPlans: fastPath(),
  /** After a slow execution, the next one gets a fresh plan that counts rows for the slow-query log. */
  slowStatementReplan: fastPath(),
  /** Hot PL/pgSQL functions and loops are compiled to JavaScript. */
  compiledRoutines: fastPath(),
  /** PL/pgSQL evaluates a plain expression without running a plan. */
  simpleExpressions: fastPath(),
  /** COPY parses common numbers and times without making a string. */
  copyCellParsers: fastPath(),
  /** Statements that differ in the length of a list share a plan. */
  listTemplates: fastPath(),
  /** A statement runs from the plan of an earlier execution. */
  planReuse: fastPath(),
  /** Lists from this length share a plan. The planner uses the single values of shorter ones. */
  minTemplateListItems: threshold(16, 2, 3),
  /** A statement that turns out not to fit its template is parsed on the event loop. */
  maxTemplateTextLength: threshold(1024 * 1024, 400),
  /** Longer texts are fingerprinted on each run. */
  maxFingerprintCacheLength: threshold(4096, 16),
  /** Texts above this many characters are parsed by a worker. */
  minWorkerParseLength: threshold(64 * 1024, 10_000),
  /** A worker sends longer lists of a parse tree in pieces. */
  minSplitParseList: threshold(256, 2),
  /** Characters of such a piece. */
  parsePieceLength: threshold(64 * 1024, 64),
  /** Operators that lean to the left this deep are bound, and kept, as a list. */
  minOperatorChain: threshold(500, 3),
  /** Changes to one kind of descriptor after which the plans that hold older catalogs are evicted. */
  catalogEpochChanges: threshold(512, 2),
  /** Children of a node in the catalog's trees. */
  catalogTreeFanout: threshold(32, 4),
  /** Equalities on system relations use the catalog's indexes. */
  catalogSearch: fastPath(),
  /** Keys of one such search, and searches that a session caches for a relation of an empty database. */
  maxCatalogSearches: threshold(1000, 2),
  /** Letters whose folded form a collation caches. */
  maxFoldedLetters: threshold(50_000, 2),
  /** Locales that have such a cache. */
  maxFoldedLocales: threshold(100, 1),
  /** OIDs that are reserved at once. */
  oidBlock: threshold(200, 2),
  /** Delay that lets dropped storages be reclaimed together. */
  reclaimDelayMs: threshold(5_000, 200),
  /** Interval between attempts to repair the stored definitions of earlier releases, while any is left. */
  definitionRepairMs: threshold(5_000, 200),
  /** How long a transaction block waits for the rebuild of an outdated index, and how often a waiting write looks. */
  rebuildWaitMs: threshold(30_000, 5_000),
  rebuildPollMs: threshold(20, 100),
  /** Wait for one background task before the next starts. */
  backgroundTurnMs: threshold(5_000, 100),
  /** Interval between renewals of the catalog lease. */
  catalogRenewMs: threshold(1_000, 300),
  /** Catalog changes within this time share one write of the node's copy. */
  catalogCopyDelayMs: threshold(20, 1),
  /** Delay after a failed write of that copy, and the longest after any. */
  catalogCopyRetryMs: threshold(5_000, 500),
  /** The event loop runs between chunks of this many characters. */
  catalogCopyChunkLength: threshold(256 * 1024, 4096),
  /** The longest time for which an estimate of a table's size is used again. */
  tableSizeCacheMicros: threshold(1_000_000, 0),
  /** A lower bound of the time that a load takes for each row. It limits the age of the estimates in a new plan. */
  minRowWriteMicros: threshold(1, 0),
  /** Interval between rounds of automatic ANALYZE. */
  autoAnalyzeMs: threshold(15_000, 2_000),
  /** Consecutive rounds that large changes may defer. The wait then equals PostgreSQL's `autovacuum_naptime`. */
  maxDeferredAnalyzeRounds: threshold(3, 0),
  /** Tables without a local write that such a round also checks. */
  sweptUnwrittenTables: threshold(200, 2),
  /** Values that ANALYZE decodes or groups without yielding. */
  analyzeSliceValues: threshold(256, 7),
  /** Rows in one transaction of an online index build or validation. */
  backfillBatchRows: threshold(512, 7),
  /** Size at which that transaction ends early. */
  backfillBatchBytes: threshold(1 << 20, 512),
  /** Bailouts before a routine's generated code is dropped, if it also fails one run in four. */
  minRoutineBailouts: threshold(16, 1, 1e9),
  /** Iterations of a compiled loop between two clock checks. Invariant: a power of two. */
  loopIterationsPerClockCheck: threshold(32, 1),
  /** Statements after these are left to the interpreter, which bounds the time that compiling takes. */
  maxCompiledStatements: threshold(500, 4),
  /** Worst-case steps up to which V8's backtracking engine matches a pattern. */
  maxRegexpBacktracking: threshold(1e9, 1),
  /** Text length up to which it matches nested quantifiers. */
  maxNestedRegexpLength: threshold(16, 0),
  /** Larger containers reserve memory before they are decoded. */
  maxUnmeteredJsonbMembers: threshold(4096, 1),
  /** Single lookups before a time zone builds its table of transitions. */
  zoneLookupsBeforeTable: threshold(200, 0, 1e9),
  /** jsonb containment builds a set for more items. */
  maxLinearContainmentItems: threshold(8, 0),
  /** Pieces that a text builder joins at once. */
  textPiecesPerChunk: threshold(4096, 2),
  /** Smaller geometry operations run without the watchdog, which would cost more than the call. */
  minWatchedGeometryPairs: threshold(4096, 16),
  /** Words whose lexemes are cached, for each language. */
  maxCachedLexemes: threshold(20_000, 2),
  /** COPY scans a cell byte by byte up to this length. */
  maxBytewiseCellBytes: threshold(16, 1),
  /** Shorter records are read as soon as they are complete. */
  longCopyRecordBytes: threshold(16 * 1024, 8),
  /** Tables whose size estimate is cached. */
  maxCachedTableSizes: threshold(1000, 2),
  /** Longer texts of the simple protocol are not cached. */
  maxCachedTextLength: threshold(10_000, 200),
  /** Longer statements do not share a plan with those that differ in literals. */
  maxSharedTextLength: threshold(2000, 150),
  /** Estimated rows up to which a write runs optimistically. */
  maxOptimisticRows: threshold(8, 1),
  /** Executions that run normally after repeated failures of optimistic runs. */
  maxOptimisticBackoff: threshold(64, 1),
  /** A longer statement yields before and after planning. */
  longStatementLength: threshold(10_000, 100),
  /** The first delay before an autocommit statement is retried. It doubles, with jitter. */
  firstStatementRetryMs: threshold(2, 1, 20),
  /** Expired commit records that one transaction deletes. */
  sweptCommitRecords: threshold(2000, 2),
  /** Partitions that a search for commit records asks at once. */
  tokenSearchRequests: threshold(32, 1),
  /** A commit that has not ended this long after its cancellation is fenced. */
  cancelledCommitMs: threshold(200, 20),
}

export const sqlProbes = [
  'sharedLiteralPlans',
  'slowStatementReplan',
  'indexSnapshotLoaded',
  'indexFilledByRows',
  'compiledRoutines',
  'simpleExpressions',
  'copyCellParsers',
  'listTemplates',
  'planReuse',
  'catalogSearch',
  'commitTokenFenced',
  'tokenFencesCopied',
  'commitInterrupted',
  'replayValuesKept',
  'autoAnalyzeCheck',
  'tableSizeRefreshed',
] as const
