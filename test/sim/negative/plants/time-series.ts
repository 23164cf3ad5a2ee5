/** Planted bugs in columnar blocks, retention and continuous views. Ordinary tests guard these. */
import type { Plant } from '../plant.ts'

type Guard = readonly [test: string, names: RegExp]

const engine: Guard = ['src/storage/lsm/columnar/columnar-engine.test.ts', /under late writes/]
const codecs = (names: RegExp): Guard => ['src/storage/lsm/columnar/columnar.test.ts', names]
const tables = (names: RegExp): Guard => ['test/models/time-series.test.ts', names]
const hidden = tables(/invisible and unwritable/)
const finalBuckets = tables(/keeps the buckets of dropped chunks/)

function bug(name: string, breaks: string, file: string, find: string, replace: string, [test, guards]: Guard): Plant {
  return { name, breaks, edits: [{ file, find, replace }], wishes: {}, test, guards }
}

export const timeSeriesPlants: readonly Plant[] = [
  bug(
    'columns-ignore-late-writes',
    'A scan takes a block by column although another source has a key in it.',
    'storage/lsm/source.ts',
    'return stop === undefined || run.compareKey(run.count - 1,',
    'return true || run.compareKey(run.count - 1,',
    engine,
  ),
  bug(
    'columns-ignore-the-snapshot',
    'A scan takes a block by column that is newer than its snapshot.',
    'storage/lsm/source.ts',
    '!out.acceptsColumns || run.newestOfPlain > this.#at',
    '!out.acceptsColumns',
    engine,
  ),
  bug(
    'compaction-copies-a-touched-block',
    'Compaction copies a columnar block without merging the late writes into it.',
    'storage/lsm/compaction/merge.ts',
    '!sameAsBefore && reader.isOutlineBefore(other)',
    '!sameAsBefore && reader.isOutlineBefore(undefined)',
    engine,
  ),
  bug(
    'negative-zero-as-integer',
    'A columnar block turns -0 into 0.',
    'storage/lsm/columnar/number-codec.ts',
    '(value === 0 && 1 / value < 0)',
    'false',
    codecs(/keep their bits/),
  ),
  bug(
    'write-into-a-dropped-chunk',
    'A write is acknowledged in a range that nodes discard.',
    'models/time-series/time-series-writer.ts',
    '(droppedBefore ?? -Number.MAX_VALUE)',
    '-Number.MAX_VALUE',
    hidden,
  ),
  bug(
    'dropped-chunks-in-range-scans',
    'A range scan returns dropped rows until they are discarded.',
    'sql/execute/scan/index-scan.ts',
    'undefined) this.#skipKeysBelow(firstKey)',
    'undefined) void 0',
    hidden,
  ),
  bug(
    'dropped-chunks-through-indexes',
    'An index leads to dropped rows until its entries are deleted.',
    'modes/consensus/consensus-method.ts',
    ' ?? inLiveChunk(table, entry, builder)',
    '',
    hidden,
  ),
  bug(
    'reclaim-takes-live-chunks',
    'Discarding dropped chunks discards the whole table.',
    'sql/session/database/database.ts',
    '...(end && { end }), ',
    '',
    hidden,
  ),
  bug(
    'chunks-dropped-before-the-last-refresh',
    'A view misses the last writes to a dropped chunk.',
    'models/time-series/drop-chunks.ts',
    'yield* steps.run(view, () => finishBuckets(session, table, view, droppedBefore))',
    ';',
    finalBuckets,
  ),
  bug(
    'final-buckets-recomputed',
    'A refresh deletes the buckets whose source rows were dropped.',
    'models/time-series/drop-chunks.ts',
    'amend(session, view, { finalBefore: droppedBefore })',
    '',
    finalBuckets,
  ),
  bug(
    'chunks-dropped-under-an-open-bucket',
    'Retention drops rows of a bucket that can still change.',
    'models/time-series/drop-chunks.ts',
    'Math.min(watermark, start.value)',
    'chunkStart',
    finalBuckets,
  ),
  bug(
    'position-moves-before-the-refresh',
    'A failed refresh loses its changes.',
    'models/time-series/time-series-service.ts',
    'if (ranges.length > 0) yield* recompute(',
    'yield* awaited(session, feed.protect(name, target, protectionMs))\nif (ranges.length > 0) yield* recompute(',
    tables(/retries a failed refresh/),
  ),
  bug(
    'moved-time-loses-an-update',
    'An update that waited skips a row whose time has changed.',
    'sql/execute/modify/lock-rows.ts',
    'table.key.columns.length > 0',
    'table.primary !== undefined',
    tables(/follows a row/),
  ),
]
