/**
 * Bugs of disks and of the commit log.
 */
import type { Plant } from '../plant.ts'

const power = ['crash', 'outage', 'storm'] as const

/** Segments go and are used again: the log's budget is small, and idle partitions, which pin them, are copied forward. */
const recycling = {
  segmentBytes: 64 * 1024,
  logBudgetBytes: 128 * 1024,
  memtableBytes: 64 * 1024,
  keptEntries: 20,
  bulkBytes: 120,
  pauseMs: 60,
} as const

export const storagePlants: readonly Plant[] = [
  {
    name: 'last-write-set-torn',
    breaks: "A crash keeps only some deletions of a large commit's chunks.",
    edits: [{ file: 'storage/lsm/lsm-engine.ts', find: 'queued.length === 0 && count > 0', replace: 'false' }],
    wishes: {},
    test: 'src/storage/lsm/slices.test.ts',
    guards: /no flush divides/,
  },
  {
    name: 'excised-bytes-kept',
    breaks: 'An idle store never rewrites the SSTables that a discard has narrowed.',
    edits: [{ file: 'storage/lsm/compactor.ts', find: 'pickExcised(this.#set.version.levels) ??', replace: '' }],
    wishes: {},
    test: 'src/storage/lsm/compaction/pick-excised.test.ts',
    guards: /frees the space of discarded spans/,
  },
  {
    name: 'learned-index-unbounded',
    breaks: 'A segment of the learned index takes words that its line does not fit.',
    edits: [{ file: 'storage/lsm/sstable/learned-index.ts', find: 'if (low > high) break', replace: '' }],
    wishes: {},
    test: 'src/storage/lsm/sstable/learned-index.test.ts',
    guards: /window around a prediction/,
  },
  {
    name: 'recycled-source-keeps-snapshot',
    breaks: "A recycled iterator reads at its previous cursor's timestamp.",
    edits: [
      {
        file: 'storage/lsm/source.ts',
        find: 'this.priority = priority\n    this.#at = at\n    this.#deletions = deletions\n    this.#until',
        replace: 'this.priority = priority\n    this.#at ||= at\n    this.#deletions = deletions\n    this.#until',
      },
    ],
    wishes: {},
    test: 'src/storage/lsm/dead-spans.test.ts',
    guards: /scans equal the model/,
  },
  {
    name: 'dead-span-hides-write',
    breaks: 'A write into a dead span does not split it.',
    edits: [{ file: 'storage/lsm/lsm-engine.ts', find: 'this.#dead.noteWrites(reader, count)', replace: '' }],
    wishes: {},
    test: 'src/storage/lsm/dead-spans.test.ts',
    guards: /scans equal the model/,
  },
  {
    name: 'dead-span-hides-ingestion',
    breaks: 'Ingested keys stay inside a dead span.',
    edits: [{ file: 'storage/lsm/lsm-engine.ts', find: '[...metas, ...excised]', replace: 'excised' }],
    wishes: {},
    test: 'src/storage/lsm/dead-spans.test.ts',
    guards: /scans equal the model/,
  },
  {
    name: 'dead-span-for-old-snapshot',
    breaks: 'A snapshot seeks past keys that were deleted after it.',
    edits: [{ file: 'storage/lsm/dead-spans.ts', find: 'span.since > at || ', replace: '' }],
    wishes: {},
    test: 'src/storage/lsm/dead-spans.test.ts',
    guards: /scans equal the model/,
  },
  {
    name: 'dead-span-after-excision',
    breaks: 'An open cursor seeks past keys that were excised after it opened.',
    edits: [{ file: 'storage/lsm/dead-spans.ts', find: 'this.generation++', replace: '' }],
    wishes: {},
    test: 'src/storage/lsm/dead-spans.test.ts',
    guards: /scans equal the model/,
  },
  {
    name: 'dead-spans-unused',
    breaks: 'Scans step through every tombstone.',
    edits: [
      { file: 'storage/lsm/lsm-engine.ts', find: 'options?.deletions ? undefined : this.#dead', replace: 'undefined' },
    ],
    wishes: {},
    test: 'src/storage/lsm/dead-spans.test.ts',
    guards: /purged range.*forwards/,
  },
  {
    name: 'forgotten-fsync',
    breaks: 'groups of the commit log are written and never synced: what was acknowledged goes with the power',
    edits: [
      {
        file: 'storage/commit-log/segments.ts',
        find: 'const file = await disk.open(path, { durable: true })',
        replace: 'const file = await disk.open(path)',
      },
      {
        file: 'storage/commit-log/segments.ts',
        find: 'file: await this.#io.disk.open(path, { durable: true })',
        replace: 'file: await this.#io.disk.open(path)',
      },
    ],
    wishes: { faults: ['brownout'], workloads: ['bank', 'registers', 'sessions'], pauseMs: 30 },
    guards: /commit log corrupted|^(lost-write|not-linearizable|own-write-not-read)/,
  },
  {
    name: 'acknowledged-before-durable',
    breaks: 'who waits for a group is told before it is durable',
    edits: [
      {
        file: 'storage/commit-log/segmented-commit-log.ts',
        find: 'await segment.file.write(bytes',
        replace: `const early = group.durables.splice(0)
    for (let i = 0; i < early.length; i++) early[i]()
    await segment.file.write(bytes`,
      },
    ],
    wishes: { faults: ['brownout'], workloads: ['bank', 'registers', 'sessions'], pauseMs: 30 },
    guards: /^(lost-write|not-linearizable|own-write-not-read|entries-differ|incomplete-leader)/,
  },
  {
    name: 'dropped-checkpoint',
    breaks: 'segments begin without the streams’ terms and votes: they go with the segment that held them',
    edits: [
      {
        file: 'storage/commit-log/segmented-commit-log.ts',
        find: 'for (const [stream, state] of this.#streams) group.checkpoint(stream, state)',
        replace: '',
      },
    ],
    wishes: { ...recycling, nodes: 3, faults: power, workloads: ['large', 'bank', 'lists'] },
    guards: /no entry is of a later term than the hard state|^forgotten-vote/,
  },
  {
    name: 'recycled-ghost',
    breaks: 'checksums do not cover the segment’s number: groups of a segment’s former life look sound',
    edits: [
      {
        file: 'storage/commit-log/layout.ts',
        find: 'putSafe(seedView, 16, segment)',
        replace: 'putSafe(seedView, 16, 0)',
      },
    ],
    wishes: { ...recycling, faults: power, workloads: ['large', 'bank', 'lists'] },
    guards: /commit log corrupted/,
  },
  {
    name: 'hard-state-not-persisted',
    breaks: 'terms and votes are never written: a replica forgets whom it voted for',
    edits: [
      {
        file: 'replication/partitions/partition-replica.ts',
        find: 'this.#persist(ready.mustSync ? ready.hardState : undefined,',
        replace: 'this.#persist(undefined,',
      },
    ],
    wishes: { faults: power, workloads: ['bank', 'lists'] },
    guards: /no entry is of a later term than the hard state|^forgotten-vote/,
  },
  {
    name: 'checkpoint-without-vote',
    breaks: 'a restart finds the term without the vote that was given in it, and every commit index is void',
    edits: [
      {
        file: 'storage/commit-log/segmented-commit-log.ts',
        find: 'state.term = hardState.term',
        replace: 'state.term = Math.min(hardState.term, 6)',
      },
    ],
    wishes: { faults: power, workloads: ['bank', 'lists'] },
    guards: /no entry is of a later term than the hard state|^forgotten-vote/,
  },
  {
    name: 'vote-not-persisted',
    breaks: 'terms are kept and votes are not: who restarts votes for another in the same term',
    edits: [
      {
        file: 'storage/commit-log/segmented-commit-log.ts',
        find: 'state.vote = hardState.vote',
        replace: 'state.vote = hardState.vote * 0',
      },
    ],
    wishes: { faults: power, workloads: ['bank', 'lists'] },
    guards: /^forgotten-vote/,
  },
]
