/** Planted bugs of self-repair, the scrub, placement rules and the outboxes. */
import type { Plant } from '../plant.ts'

export const plantOf =
  (test: string) =>
  (name: string, breaks: string, guards: RegExp, file: string, find: string, replace: string): Plant => ({
    name,
    breaks,
    guards,
    edits: [{ file, find, replace }],
    wishes: {},
    test,
  })
const repairPlant = plantOf('test/sim/operations/self-repair.test.ts')
const lossPlant = plantOf('test/sim/operations/lost-nodes.test.ts')

export const repairPlants: readonly Plant[] = [
  repairPlant(
    'repair-keeps-lease',
    'a damaged leaseholder keeps its lease',
    /a reader finds/,
    'replication/partitions/replica-repair.ts',
    'replica.serving && heirs.length > 0',
    'false',
  ),
  repairPlant(
    'repair-drops-only-copy',
    'a damaged block is dropped although a replica owns it',
    /only copy/,
    'replication/partitions/replica-repair.ts',
    'difference(one, owned)',
    'one',
  ),
  repairPlant(
    'repair-skips-refill',
    'a quorum replica drops a block without restoring its rows',
    /damaged quorum/,
    'replication/quorum/refill.ts',
    'lost.push(entry)',
    ';',
  ),
  repairPlant(
    'scrub-ignores-digests',
    'the scrub misses a diverged replica',
    /rows differ/,
    'operations/placement/scrub.ts',
    'groups.length < 2',
    'true',
  ),
  repairPlant(
    'scrub-skips-metadata',
    'a damaged SSTable footer stays',
    /metadata/,
    'storage/lsm/table-file.ts',
    'this.needsRewrite = true',
    '',
  ),
  repairPlant(
    'scrub-skips-manifest',
    'a damaged manifest stays',
    /metadata/,
    'storage/lsm/table-integrity.ts',
    'await this.#set.repairManifest()',
    '',
  ),
  repairPlant(
    'scrub-skips-quorum',
    'the scrub misses a diverged quorum replica',
    /names a quorum/,
    'operations/placement/scrub.ts',
    'outliers.size > 0',
    'false',
  ),
  repairPlant(
    'repair-drops-index-entries',
    'a damaged quorum index is dropped but not rebuilt',
    /damaged index/,
    'replication/quorum/local-indexes.ts',
    'intersection(span, tableSpan(indexSpace, replicas, id))',
    'false',
  ),
  lossPlant(
    'placement-inherited',
    'new storage inherits replicas = 1',
    /inherit/,
    'cluster/span-rules.ts',
    '(replicas ?? regions) === undefined ||',
    'true ||',
  ),
  lossPlant(
    'placement-of-rewrite-late',
    'a rewrite fills its new storage before that is placed',
    /rewrite and TRUNCATE/,
    'operations/placement/table-rules.ts',
    '!store.versionGate.finalized ||',
    'true ||',
  ),
  lossPlant(
    'outbox-deleted-early',
    'an outbox entry is deleted while only its gateway has the events',
    /stays whole/,
    'node/events/sql-events.ts',
    'if (this.#cluster === undefined) done()',
    'if (true) done()',
  ),
  lossPlant(
    'outbox-renewed-twice',
    'each node gives a sealed outbox entry new timestamps',
    /below the seal/,
    'transaction/quorum/quorum-outbox.ts',
    'stored === undefined || Buffer.compare(stored, before) !== 0',
    'false',
  ),
  lossPlant(
    'stale-read-trusts-clock',
    'a stale read takes its snapshot from a wall clock that has stepped',
    /clock step/,
    'transaction/partitions/cluster-transaction.ts',
    '!store.host.clockGuard.trusted || sinceMicros > store.wallMicros()',
    'false',
  ),
  lossPlant(
    'dropped-quorum-table-discarded',
    'a dropped quorum table is discarded although a backup has yet to read it',
    /resumed backup/,
    'modes/quorum/quorum-service.ts',
    ' || needed < since.at',
    '',
  ),
  lossPlant(
    'lost-partition-stays',
    'the lost partition of a dropped table is never replaced',
    /a lost table can be dropped/,
    'node/pool/lost-partitions.ts',
    'await host.lifecycle.createPartition(span, generation)',
    '',
  ),
  {
    name: 'repair-never-starts',
    breaks: 'no replica is rebuilt after the scrub finds a damaged block',
    guards: /^not-repaired/,
    edits: [
      { file: 'replication/partitions/replica-repair.ts', find: 'replica.damage === undefined ||', replace: 'true ||' },
    ],
    wishes: {},
    simulation: 'everything',
  },
]
