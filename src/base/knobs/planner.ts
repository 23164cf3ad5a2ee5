/** The knobs and probes of the planner. */
import { fastPath, threshold } from './knob.ts'

export const plannerKnobs = {
  /** Filters and simple aggregates run at the leaseholder. */
  scanPushdown: fastPath(),
  /** Heavy queries are planned again, for local replicas or for several nodes or threads. */
  heavyReads: fastPath(),
  /** Heavy queries are divided into fragments. */
  distributedPlans: fastPath(),
  /** A query on another region's rows runs there whole. */
  remoteQueries: fastPath(),
  /** A regional table checks a foreign key to a reference table in its own region. */
  referenceGuards: fastPath(),
  /** A smaller partition of a reference table has a copy on every node of its regions. */
  copiedReferenceBytes: threshold(16 * 1024 * 1024, 1024),
  /** AND intersects the row keys of several indexes. */
  indexIntersection: fastPath(),
  /** OR reads each alternative by its own index. */
  indexUnion: fastPath(),
  /** The fixed prefix of a pattern bounds an index scan. */
  prefixRanges: fastPath(),
  /** A small IN subquery becomes a list of index keys. */
  listLookup: fastPath(),
  /** Table partitions that cannot match are not read. */
  partitionPruning: fastPath(),
  /** Wide columns are fetched after a sort and its limit, and decoded after a scan's filter. */
  lateColumns: fastPath(),
  /** A row goal reaches the scans below window functions, subqueries and UNION ALL. */
  limitPushdown: fastPath(),
  /** min and max read one end of an index. */
  minMaxByIndex: fastPath(),
  /** Long scans read vectors, and other operators' rows are collected into batches. */
  batchExecution: fastPath(),
  /** Equalities are derived from equivalence classes. */
  impliedEqualities: fastPath(),
  /** Common conditions and single-table filters are extracted from OR. */
  orRewrites: fastPath(),
  /** Filters are also tested below the UNION or GROUP BY of a subquery. */
  subqueryPushdown: fastPath(),
  /** EXISTS and IN become semi-joins and anti-joins. */
  semiJoins: fastPath(),
  /** A nested loop with many outer rows switches to a hash join. */
  adaptiveJoins: fastPath(),
  /** A statement is planned again with the row counts that it observed. */
  cardinalityFeedback: fastPath(),
  /** UPDATE and DELETE do not load the large values that they leave unread. */
  carriedColumns: fastPath(),
  /** A correlated subquery builds a hash index on its table. */
  automaticIndex: fastPath(),
  /** A SQL function whose body is one expression is compiled as that expression. */
  inlinedFunctions: fastPath(),
  /** Subexpressions that do not depend on the row are computed once. */
  steadyExpressions: fastPath(),
  /** Longer lists of arguments or branches stay closures. */
  maxGeneratedBranches: threshold(50, 1),
  /** V8 does not optimize much larger functions. Further nodes are called as closures. */
  maxGeneratedNodes: threshold(400, 6, 1),
  /** A plan with a larger folded constant is not cached, because no limit counts the memory of cached plans. */
  maxCachedConstantBytes: threshold(256 * 1024, 64),
  /** Shorter literals are parsed again instead of cached. */
  minCachedLiteralLength: threshold(16, 0),
  /** `= ANY` indexes an array of at least this many items. */
  minSearchedListItems: threshold(8, 1, 1e9),
  /** Nesting of inlined SQL functions. Each level may double the size of the expression. */
  maxInlineDepth: threshold(6, 1),
  /** Cost from which a read barrier pays for its two round trips: about 10,000 rows. */
  heavyReadCost: threshold(200, 0.01, 5),
  /** A statement that is too light to be planned twice is reconsidered once its runs add up to so many heavy ones. */
  heavyReadRepeatFactor: threshold(4, 1),
  /** A cached plan is kept while a row count stays within this factor of its estimate. */
  planRowTolerance: threshold(8, 1.1, 1e9),
  /** Smaller row counts are alike to a cached plan. */
  planRowFloor: threshold(10, 1),
  /** A smaller table gains little from batches. */
  minBatchedRows: threshold(10_000, 0),
  /** Estimated rows of a subquery that becomes an in-memory list of index keys. */
  maxLookupListItems: threshold(10_000, 2),
  /** With this many plans, a statement gets another only if none returns the right rows. The oldest then goes. */
  maxPlansPerStatement: threshold(16, 1, 2),
  /** With this many partitions for each thread, whole ones make even shares. */
  wholePartitionsPerThread: threshold(8, 1),
  /** A query over fewer rows is over before its fragments have started. */
  minDistributedRows: threshold(20_000, 0),
  /** A smaller table cannot be divided evenly among fragments. */
  minDriverRows: threshold(5_000, 0),
  /** A column is nearly unique from this many distinct values per row on. */
  nearlyUniqueShare: threshold(0.9, 0),
  /** Late materialization: reading a row again costs as much as carrying this many through a sort. */
  lateColumnRowsPerFetch: threshold(10, 0),
  /** Smaller sorts carry all their columns. */
  minLateColumnRows: threshold(200, 0),
  /** Fewer bytes of variable length are cheaper to carry than a row's key. */
  minLateColumnBytes: threshold(24, 1),
  /** An INSERT that expects this many rows tries to avoid row locks. */
  minBulkInsertRows: threshold(1000, 2, 0),
  /** Lifetime of a plan that depends on the placement of partitions. */
  distributedPlanMicros: threshold(10_000_000, 1_000),
  /** Outer rows before a nested loop of index lookups may switch to a hash join. */
  minJoinSwitchRows: threshold(256, 1),
  /** Multiple of the loop's estimated cost before that switch, unless hashing was estimated to cost less. */
  joinSwitchFactor: threshold(2, 0),
  /** An inner side that costs more than this share of reading all its rows is a rescan, not a lookup. */
  maxLookupCostShare: threshold(0.5, 0, 1e9),
  /** A runtime filter looks each key up twice, which pays only if it keeps less than this share of the rows. */
  runtimeFilterShare: threshold(0.5, 1e9, 0),
  /** From this size, constant VALUES are evaluated lazily, an outer join may swap its sides, and a page is sorted after its joins. */
  largeFromItemRows: threshold(1000, 1),
  /** Subqueries of one plan that are costed again with a join condition or an order inside them. */
  maxSubqueryVariants: threshold(200, 1),
  /** Larger joins are ordered greedily. */
  maxExhaustiveJoinItems: threshold(10, 1, 3),
  /** Smaller joins are searched without the bound of a greedy plan. */
  minBoundedJoinItems: threshold(6, 2),
  /** The cost of the exhaustive search, for each set of items. */
  joinSearchCost: threshold(0.5, 0, 1e9),
  /** Inputs without a condition between them are joined early only if that gives at most so many rows. */
  maxEarlyProductRows: threshold(10, 0, 1e9),
  /** Candidates that a greedy join search costs, over all its steps. */
  greedyJoinCandidates: threshold(6000, 1),
  /** Longer disjunctions are not searched for common conditions. */
  maxFactoredOrArms: threshold(100, 2),
  /** A derived filter that keeps more than this is not worth testing twice. */
  maxDerivedFilterSelectivity: threshold(0.9, 1, 0),
  /** A class of n members has n² pairs. Larger classes keep only the conditions that were written. */
  maxEquivalenceMembers: threshold(8, 2),
  /** In a smaller table, evaluating a condition on the sample costs about as much as a poor plan. */
  minSampledRows: threshold(1000, 1),
  /** The first items of a longer list stand for the others in an estimate. */
  maxEstimatedListItems: threshold(32, 1),
  /** Deeper parts of a tsquery or a jsonpath are not estimated. */
  maxEstimatedSearchDepth: threshold(32, 1),
  /** Elements of a column that ANALYZE counts at once. It then drops the rarest half. */
  maxCountedElements: threshold(20_000, 20),
  /** A row count that misses its estimate by this factor makes the statement plan again. */
  feedbackErrorFactor: threshold(10, 2),
  /** Below this, a wrong estimate costs less than planning again. */
  minFeedbackRows: threshold(1000, 1),
  /** For each FROM item: the counted work of a plan's runs from which planning it again may pay. */
  minFeedbackWork: threshold(25, 0),
  /** Rows that a query holds back at least, so that it can still start again with another plan. */
  minReplanHeldRows: threshold(128, 1, 3),
  /** It holds further rows while each has cost more counted work than this, which is that of ten rows. */
  maxFinalWorkPerRow: threshold(0.1, 0, 1e9),
  /** For so many rows that a hash join expects to hash, it first reads one of the other side. */
  hashedRowsPerPeekedRow: threshold(64, 0.1),
  /** A join first probes a small table if that costs at most this much, and this share of the join. */
  maxEmptyCheckCost: threshold(5, 0, 1e9),
  /** See `maxEmptyCheckCost`. */
  emptyCheckCostShare: threshold(0.02, 1e9),
  /** Bounds the planning work that feedback causes for one statement. */
  maxFeedbackCorrections: threshold(8, 1),
  /** A plan that feedback has made is compared with its predecessor for so many runs. */
  replacementTrialRuns: threshold(16, 1),
  /** It is rejected above this multiple of the predecessor's work. The margin keeps a plan that has not changed. */
  replacementWorkFactor: threshold(1.05, 0.5),
  /** A plan watches the growth of smaller tables. Automatic ANALYZE follows the others soon enough. */
  maxWatchedTableRows: threshold(10_000, 100),
  /** Growth of a watched table that outdates a plan. */
  replanGrowthFactor: threshold(4, 1),
  /** Table sizes are compared once in so many uses of a plan. */
  planUsesPerSizeCheck: threshold(16, 1),
  /** Entries that a scan in ICU order is expected to sort in memory at once, at most. */
  maxCollatedGroupEntries: threshold(10_000, 2),
  /** Required tokens of one value that an inverted index looks up. */
  maxLookupTokens: threshold(4, 1),
  /** Each token of a union costs a cursor, and a comparison for every row. A longer search reads the whole index. */
  maxTokenAlternatives: threshold(1000, 2),
  /** Tokens of a conjunction that an inverted index intersects. A recheck covers the rest. */
  maxRequiredTokens: threshold(16, 1),
  /** Alternatives of a pattern from which trigrams are extracted. */
  maxTrigramForms: threshold(16, 1),
  /** Multiplies lattice.compile_threshold. */
  compileThresholdScale: threshold(1, 0, 0.004),
  /** Multiplies lattice.batch_rows. */
  batchRowsScale: threshold(1, 0),
}

export const plannerProbes = [
  'scanPushdown',
  'heavyReads',
  'distributedPlans',
  'remoteQueries',
  'referenceGuards',
  'referenceTableCopied',
  'indexIntersection',
  'indexUnion',
  'prefixRanges',
  'listLookup',
  'partitionPruning',
  'lateColumns',
  'testedColumnsFirst',
  'limitPushdown',
  'minMaxByIndex',
  'batchExecution',
  'impliedEqualities',
  'orRewrites',
  'subqueryPushdown',
  'semiJoins',
  'adaptiveJoins',
  'cardinalityFeedback',
  'replanning',
  'emptyCheck',
  'replacementPlanRejected',
  'estimatesByValue',
  'rareElementsDropped',
  'carriedColumns',
  'automaticIndex',
  'inlinedFunctions',
  'steadyExpressions',
] as const
