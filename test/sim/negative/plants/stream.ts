/** Planted bugs of stream tables. */
import type { Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

function streamPlant(name: string, breaks: string, guards: RegExp, ...edits: [string, string, string][]): Plant {
  const all = edits.map(([file, find, replace]) => ({ file, find, replace }))
  return { name, breaks, guards, edits: all, wishes: {}, simulation: 'stream' }
}

export const streamPlants: readonly Plant[] = [
  {
    name: 'stream-expiry-wins',
    breaks: "deleting an expired row undoes another peer's renewal",
    edits: [{ file: 'modes/stream/local-writes.ts', find: 'this.#restored || yields', replace: 'this.#restored' }],
    wishes: {},
    test: 'test/sql/stream/online-changes.test.ts',
    guards: /expired/,
  },
  {
    name: 'stream-unchecked-width',
    breaks: 'a peer stores a value that is too wide for its column',
    edits: [{ file: 'modes/stream/version-fitting.ts', find: '!form.includes(formSeparator)', replace: 'true' }],
    wishes: {},
    test: 'test/sql/stream/online-changes.test.ts',
    guards: /widening/,
  },
  {
    name: 'stream-conversion-published',
    breaks: "a change of type in a transaction counts as a write, and undoes other peers' updates",
    edits: [{ file: 'modes/stream/baselines.ts', find: 'baseline[number] === current[number]', replace: 'false' }],
    wishes: {},
    test: 'test/sql/stream/online-changes.test.ts',
    guards: /inside a transaction/,
  },
  {
    name: 'stream-whole-row-stamped',
    breaks: 'an update claims the cells that it has not changed',
    edits: [{ file: 'modes/stream/local-writes.ts', find: 'isChanged ? 0 : cell?.at', replace: '0' }],
    wishes: {},
    test: 'test/sql/stream/online-changes.test.ts',
    guards: /by column/,
  },
  {
    name: 'stream-reused-column-name',
    breaks: 'a new column takes the stream name of a renamed one',
    edits: [{ file: 'modes/stream/stream-names.ts', find: 'taken.includes(free)', replace: 'false' }],
    wishes: {},
    test: 'test/sql/stream/online-changes.test.ts',
    guards: /renames/,
  },
  streamPlant(
    'stream-no-causal-context',
    'a write forgets the versions that it saw, so causal writes are reported as conflicts',
    /^stream-(false-conflict|diverged)/,
    [
      'replication/stream/row-state.ts',
      'state.vector.length === 0 ? [origin, timestamp]',
      'true ? [origin, timestamp]',
    ],
  ),
  streamPlant(
    'stream-order-by-clock',
    'an older concurrent write counts as superseded, so conflicts go unreported',
    /^stream-lost/,
    ['replication/stream/row-state.ts', 'written.length > 0 ? written :', 'written.length > 0 ? written.slice(-1) :'],
  ),
  streamPlant(
    'stream-gap-ignored',
    'a message that follows lost ones is applied as the next',
    /^stream-(lost|diverged)/,
    ['replication/stream/log-message.ts', "if (previous > at.timestamp) return 'gap'", ''],
  ),
  streamPlant(
    'stream-duplicates-applied',
    'a duplicated message is applied again',
    /^stream-applied-twice/,
    [
      'modes/stream/log-applier.ts',
      "if (arrival === 'duplicate') continue",
      "if (arrival === 'duplicate' && (message.more || message.part > 0 || message.timestamp < progress.position(origin).timestamp)) continue",
    ],
    [
      'modes/stream/apply-batch.ts',
      'state: reader.state(section.commit), floor',
      'state: reader.state(section.commit), floor, rewrite: true',
    ],
  ),
  streamPlant(
    'stream-parts-applied-early',
    'each part of a large transaction is applied when it arrives',
    /^stream-torn/,
    ['modes/stream/log-applier.ts', 'if (!message.more && !attempts.malformed', 'if (!attempts.malformed'],
  ),
  guardedBy('test/sql/stream/replication.test.ts')(
    'stream-early-purge',
    'tombstones are purged before all peers have seen them',
    /tombstones stay/,
    {
      file: 'replication/stream/stability.ts',
      find: 'const stable = peers.every(',
      replace: 'const stable = true || peers.every(',
    },
  ),
  guardedBy('test/sql/stream/recovery.test.ts')(
    'stream-fork-ignored',
    'peers do not offer a restored peer the writes that it has lost',
    /restored from a backup/,
    {
      file: 'modes/stream/log-applier.ts',
      find: 'progress.generation = this.#replica.database.store.clock.next()',
      replace: 'void progress',
    },
  ),
]
