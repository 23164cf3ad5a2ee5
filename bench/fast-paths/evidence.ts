/**
 * For each fast path, a workload that shows its gain. A path is a switch of the knob registry, or a threshold with the value
 * that turns it off.
 */
import type { applications } from './applications.ts'
import type { Shape } from './deployment.ts'
import type { Scenario, Unit } from './simulated.ts'

/** Workload names, by application and path. */
type Timed = { readonly [Name in keyof typeof applications]?: Readonly<Record<string, string>> }

export const timed: readonly (readonly [Shape, Timed])[] = [
  [
    { system: 'standalone' },
    {
      tracker: { planReuse: 'requests' },
      forum: {
        sharedLiteralPlans: 'OFFSET page',
        listTemplates: 'long IN list',
        batchExecution: 'filtered count',
        compiledRoutines: 'PL/pgSQL arithmetic',
        carriedColumns: 'update beside a 90 KB jsonb',
        catalogSearch: 'columns after DDL',
        partitionPruning: 'one of 300 partitions',
      },
      shop: {
        indexOnlyScans: 'correlated count',
        lateColumns: 'sorted page of wide rows',
        inlinedFunctions: 'SQL function per row',
        listLookup: 'Prisma, relation filter',
        prefixRanges: 'prefix by a parameter',
        semiJoins: 'customers without purchases',
        indexIntersection: 'two weak indexes (directed)',
        limitPushdown: 'page of UNION ALL (directed)',
        minMaxByIndex: 'largest key (directed)',
        impliedEqualities: 'constant through a join (directed)',
        orRewrites: 'join key inside OR (directed)',
        subqueryPushdown: 'one group of a subquery (directed)',
        adaptiveJoins: 'underestimated join, first run (directed)',
        cardinalityFeedback: 'underestimated join (directed)',
        automaticIndex: 'subquery without an index (directed)',
        runtimeFilters: 'top ten of a join (directed)',
        deadSpans: 'head of a drained queue (directed)',
        postingLists: 'GIN build (directed)',
        keyBatches: 'cascading DELETE (directed)',
        overlyingLoads: 'UPDATE of all rows (directed)',
      },
      clinic: {
        steadyExpressions: 'count under row security',
        indexUnion: 'either of two keys',
        simpleExpressions: 'loop over a query',
      },
      samples: { copyCellParsers: 'COPY, for each row (directed)', incrementalLiveQueries: 'live sum (directed)' },
    },
  ],
  [{ system: 'standalone', cacheMiB: 16 }, { events: { sortedFetch: 'range of an index, small cache (directed)' } }],
  [{ system: 'three-nodes', threads: 2 }, { sysbench: { quietSnapshots: 'point_select' } }],
]

export const readLeases = 'lattice.read_leases'

export const counted: Readonly<Record<string, readonly [Unit, Scenario]>> = {
  [readLeases]: ['round trips', { request: 'show' }],
  dryRunPrefetch: ['round trips', { request: 'mine', readLeases: false }],
  scanPushdown: ['bytes', { request: 'filtered count', readLeases: false }],
  heavyReads: ['bytes', { request: 'remarks by person', projects: 50, readLeases: false }],
  distributedPlans: ['bytes', { request: 'remarks by person', projects: 120, nodes: 4 }],
  remoteQueries: ['round trips', { request: 'join in another region' }],
  referenceGuards: ['round trips', { request: 'regional insert' }],
  optimisticRuns: ['round trips', { request: 'show' }],
  lockingReads: ['round trips', { request: 'create', clients: 6 }],
  deferredClaims: ['round trips', { request: 'create', clients: 6 }],
  spanLocks: ['messages', { request: 'updates in a loop' }],
  onePhaseChecks: ['bytes', { request: 'show', isSplit: true }],
  parallelCommits: ['messages', { request: 'reply', isSplit: true }],
  earlyInstall: ['messages', { request: 'reply', isSplit: true }],
  sharedLogs: ['log entries', { request: 'reply', isSplit: true, clients: 6 }],
}
