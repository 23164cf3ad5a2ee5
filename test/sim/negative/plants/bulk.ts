/** Bugs of bulk loads, index builds and out-of-line values. */
import type { Plant } from '../plant.ts'

function plantsOf(test: string, guards: RegExp) {
  return (name: string, breaks: string, file: string, find: string, replace: string): Plant => ({
    name,
    breaks,
    edits: [{ file, find, replace }],
    wishes: {},
    test,
    guards,
  })
}

const ofValues = plantsOf('test/sql/large-values.test.ts', /values follow their rows|INCLUDE columns/)
const ofLoads = plantsOf('test/sql/bulk-load.test.ts', /staged rows are read/)
const ofIngestion = plantsOf('test/torture/load.test.ts', /full disk during loads/)
const ofSegments = plantsOf('test/sql/bulk-load.test.ts', /one node builds the blocks/)
const ofFlushes = plantsOf('src/storage/lsm/faults.test.ts', /a flush needs no space/)
const ofChanges = plantsOf('test/sql/set-writes.test.ts', /sorted index changes/)
const ofBlocking = plantsOf('test/sql/set-writes.test.ts', /large statements block/)
const ofBatches = plantsOf('test/sql/key-batches.test.ts', /batches give the rows|a batch /)
const ofPrefetches = plantsOf('test/sql/gateway/prefetch-limits.test.ts', /few dry runs/)
const ofRuns = plantsOf('test/sql/key-batches.test.ts', /a lock run stops/)
const ofMerges = plantsOf('test/sql/set-writes.test.ts', /workers merge the entries/)
const ofRanges = plantsOf('src/storage/sort/run-ranges.test.ts', /ranges of any size/)
const ofOverlying = plantsOf('test/sql/set-writes.test.ts', /goes to level 0/)
const ofIndexOnly = plantsOf('test/sql/key-batches.test.ts', /a cascade reads its rows/)
const ofDeleteRuns = plantsOf('test/sql/delete-runs.test.ts', /runs and stored keys|a run stops|rows with children/)
const ofCrashes = plantsOf('test/sim/transactions/direct-commits.test.ts', /a crash at any/)
const ofFullDisks = plantsOf('test/sim/transactions/direct-commits.test.ts', /find no space/)
const ofPages = plantsOf('test/sql/paged-transactions.test.ts', /a full disk/)

export const bulkPlants: readonly Plant[] = [
  ofPages(
    'page-write-error-ignored',
    'A large transaction outgrows its memory when the disk is full.',
    'transaction/buffer/pager.ts',
    '    throw failure\n',
    '',
  ),
  ofPages(
    'page-file-kept',
    'A failed transaction leaves its page file behind.',
    'transaction/buffer/pager.ts',
    'this.#file && this.#space',
    'false && this.#space',
  ),
  ofDeleteRuns(
    'run-deletes-changed-row',
    'A large DELETE removes a row that no longer satisfies its condition.',
    'sql/execute/modify/delete-run.ts',
    '!tx.store.isLatest(tx.snapshot, storage) || ',
    '',
  ),
  ofDeleteRuns(
    'run-ignores-children',
    'A large DELETE removes a row that a foreign key refers to.',
    'sql/execute/modify/delete-run.ts',
    'access.descriptor).length > 0',
    'access.descriptor).length < 0',
  ),
  ofDeleteRuns(
    'run-reads-old-layout',
    "A large DELETE reads a row of an older layout at the current layout's offsets, and leaves its index entries.",
    'sql/execute/modify/delete-run.ts',
    'if (view.getUint16(valueStart[i]) !== id) break',
    '',
  ),
  ofIndexOnly(
    'cascade-deletes-moved-child',
    'An index-only cascade deletes a child that left its parent before it was locked.',
    'sql/execute/constraints/index-only-cascade.ts',
    '!x.tx.store.isLatest(x.tx.snapshot, storage) || ',
    '',
  ),
  ofIndexOnly(
    'cascade-leaves-large-values',
    'An index-only cascade deletes rows that have out-of-line values.',
    'sql/execute/constraints/index-only-cascade.ts',
    'return step !== END',
    'return false',
  ),
  ofCrashes(
    'direct-commit-skips-flush',
    "A direct commit's position covers earlier entries that are only in a memtable.",
    'storage/lsm/lsm-engine.ts',
    'this.#flushAll().then(() => true)',
    'true',
  ),
  ofFullDisks(
    'failed-direct-commit-acknowledged',
    'A direct commit is acknowledged although its SSTables were not written.',
    'transaction/sliced-apply.ts',
    'parts.failure = error as DbError',
    ';',
  ),
  ofMerges(
    'duplicate-between-ranges',
    'A build accepts a duplicate whose entries two workers have read.',
    'sql/ddl/index/sorted-build.ts',
    'previous = last.prefix',
    '',
  ),
  ofRanges(
    'staged-key-not-hidden',
    'A commit writes a staged key after the later write that hides it.',
    'storage/sort/range-jobs.ts',
    'if (!hides) order[count++]',
    'order[count++]',
  ),
  ofPrefetches(
    'prefetch-outgrows-its-locks',
    'A prefetch takes so many locks that they are released before their items run.',
    'transaction/prefetcher.ts',
    '>= maxLocks) break',
    '< 0) break',
  ),
  ofPrefetches(
    'prefetch-never-backs-off',
    'A prefetch that serves few items is repeated every four.',
    'transaction/prefetcher.ts',
    '4 * this.#patience',
    '4',
  ),
  ofBatches(
    'batch-keeps-later-locks',
    'A cascade waits for a child while it holds the locks of later ones.',
    'sql/execute/constraints/key-batch.ts',
    'x.tx.unlockSince(locks)',
    '',
  ),
  ofBatches(
    'batch-misses-absent-parent',
    'A batch accepts a key whose parent lies between two others and is gone.',
    'sql/execute/scan/merge-lookup.ts',
    'this.hasMisses ||= !this.#hadEntry(record)',
    '',
  ),
  ofBatches(
    'batch-reorders-checks',
    'The checks of deleted children run in the order of their keys.',
    'sql/execute/constraints/sorted-cascade.ts',
    'a.position - b.position || a.rank - b.rank',
    '0',
  ),
  ofBatches(
    'batch-deletes-unseen-child',
    'A cascade under REPEATABLE READ deletes a row that is newer than its snapshot.',
    'sql/execute/constraints/sorted-cascade.ts',
    '? maxTimestamp : tx.snapshot',
    '? maxTimestamp : maxTimestamp',
  ),
  ofRuns(
    'lock-run-passes-changed-row',
    'A lock run reports a row as unchanged that a commit has changed.',
    'transaction/partitions/locks/lock-runs.ts',
    'const areUnchanged = unchangedSince === 0',
    'const areUnchanged = unchangedSince >= 0',
  ),
  ofOverlying(
    'overlying-load-below-flush',
    'The SSTable of a large commit is ordered below the flush that preceded it.',
    'storage/lsm/lsm-engine.ts',
    '({ level: 0, meta: { ...meta, age } })',
    '({ level: 0, meta })',
  ),
  ofChanges(
    'second-change-staged',
    'The index entries of a row that the transaction has changed before are staged again.',
    'sql/execute/modify/row-writer.ts',
    'return overlay.find(key) < 0 && ',
    'return ',
  ),
  ofChanges(
    'staged-deletion-read-as-value',
    'A staged deletion of an index entry is read as an empty value.',
    'transaction/buffer/own-writes.ts',
    'isDeletion(record!) ? -1 : ',
    '',
  ),
  ofBlocking(
    'set-lock-ignores-entries',
    'A large statement locks a row that a small transaction holds.',
    'transaction/buffer/key-filter.ts',
    '& mask] > 0',
    '& mask] < 0',
  ),
  ofBlocking(
    'set-lock-ignores-sets',
    'Two large statements lock the same row.',
    'transaction/lock-table.ts',
    'locks.modeOfKey(key) >= 0',
    'false',
  ),
  ofBlocking(
    'last-write-not-noted',
    'A statement misses the commit that changed its row after the snapshot.',
    'storage/lsm/memtable/memtable.ts',
    'lastWrites?.note(storage, timestamp)',
    '',
  ),
  ofValues(
    'large-value-left-over',
    'A deleted row leaves its out-of-line values behind.',
    'sql/execute/modify/row-encoder.ts',
    'else x.tx.delete(valueKey(key, value.slot))',
    '',
  ),
  {
    name: 'large-value-kept-though-changed',
    breaks: 'An update keeps the old out-of-line value.',
    edits: [
      {
        file: 'sql/execute/modify/row-encoder.ts',
        find: '>= 0 && isUnchanged?.(column))',
        replace: '>= 0 && isUnchanged)',
      },
    ],
    wishes: {},
    simulation: 'everything',
    guards: /^torn-value|a large value of table "document" is missing/,
  },
  ofValues(
    'included-column-stale',
    'An update of an INCLUDE column leaves the index entry alone.',
    'sql/execute/modify/row-writer.ts',
    '(moved || keyChanged || includedChanged)',
    '(moved || keyChanged)',
  ),
  ofLoads(
    'staged-rows-survive-rollback',
    'A rollback to a savepoint keeps the rows that were staged after it.',
    'transaction/buffer/staged-writes.ts',
    'this.#batches.at(-1)!.version >= mark',
    'this.#batches.at(-1)!.version >= mark && mark === 0',
  ),
  ofLoads(
    'staged-duplicates-unchecked',
    'Staged keys are taken to be in order, so nobody looks for duplicates.',
    'transaction/buffer/staged-writes.ts',
    'return this.#filled().every(',
    'return true || this.#filled().every(',
  ),
  ofLoads(
    'built-index-not-unique',
    'An index build accepts duplicates.',
    'sql/ddl/index/sorted-build.ts',
    'if (unique > 0) this.#hasUniqueKeys = true',
    '',
  ),
  ofIngestion(
    'load-over-other-keys',
    'A load replaces the keys that lie between its own.',
    'storage/lsm/bulk-load.ts',
    'return step !== ROW',
    'return true',
  ),
  ofIngestion(
    'load-drops-unwritten-table',
    'The keys of an SSTable that could not be written are dropped.',
    'storage/lsm/bulk-load.ts',
    'this.#failed = true\n      this.#handBack(batch)',
    'this.#failed = true',
  ),
  ofSegments(
    'loaded-block-unstamped',
    'Loaded rows are visible in snapshots from before their commit.',
    'storage/lsm/codec.ts',
    'if (isStamped) stampBlock(out, view.getFloat64(at + sectionHeader, true))',
    'if (isStamped) stampBlock(out, 1)',
  ),
  ofFlushes(
    'flush-discards-neighbour',
    'A flush leaves out the key at the end of a discarded span.',
    'storage/lsm/compaction/flush.ts',
    'high, 0, high.byteLength) < 0',
    'high, 0, high.byteLength) <= 0',
  ),
  plantsOf('src/storage/lsm/bulk-load.test.ts', /take turns/)(
    'loads-unbounded',
    'All partitions of a commit hold their arenas at once.',
    'storage/lsm/lsm-engine.ts',
    'new Semaphore(knobs.maxConcurrentLoads)',
    'new Semaphore(1000)',
  ),
  plantsOf('src/storage/lsm/bulk-load.test.ts', /slow compaction/)(
    'load-stalls-writers',
    'A load fills level 0 until every writer stalls.',
    'storage/lsm/lsm-engine.ts',
    'knobs.loadStallShare * stallTables',
    'stallTables',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /one at a time/)(
    'prepares-decode-at-once',
    'The prepares of a large commit stall their node.',
    'transaction/partitions/commit/large-commits.ts',
    'this.#chunkReads.run(',
    'Promise.try(',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /slow disks/)(
    'chunk-not-resent',
    'One delayed chunk repeats the whole commit.',
    'transaction/partitions/commit/shares.ts',
    'resends === knobs.maxChunkResends',
    'true',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /gateway pauses/)(
    'long-commit-fenced-early',
    'A short pause of its gateway repeats a long commit.',
    'transaction/partitions/cluster-store.ts',
    'Math.max(leaseMicros, pauseMicros)',
    'leaseMicros',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /its lease lapses/)(
    'lapse-repeats-commit',
    'A lapsed lease repeats the whole commit.',
    'transaction/partitions/locks/validate-locks.ts',
    'leases?.whileHeld(check, ids) ?? ',
    '',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /a lapse late/)(
    'lapse-retakes-all-locks',
    'One missing lock makes a large commit retake all.',
    'transaction/partitions/locks/validate-locks.ts',
    'whileHeld(check, ids)',
    'whileHeld(check)',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /if it is alone/)(
    'lone-delete-needs-old-locks',
    'Two lapses fail a DELETE that nothing has disturbed.',
    'transaction/partitions/locks/lock-leases.ts',
    'this.#gapsStatement === this.#transaction.statement',
    'false',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /under a foreign key/)(
    'lock-gap-under-foreign-key',
    'A DELETE misses a child row that was inserted while its lock was lost.',
    'sql/session/portals/query-run.ts',
    ' && !operator.reliesOnLocks(this.x)',
    '',
  ),
  plantsOf('test/sim/transactions/large-changes.test.ts', /in a block/)(
    'lock-gap-in-block',
    'A block commits although others may have had its locks.',
    'transaction/partitions/locks/lock-leases.ts',
    'this.#gapsStatement === this.#transaction.statement',
    'true',
  ),
]
