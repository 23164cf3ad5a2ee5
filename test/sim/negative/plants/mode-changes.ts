/** Planted bugs in changes of replication mode, in queries of local tables, and in access to event databases. */
import type { Plant } from '../plant.ts'

const changes = 'test/sql/modes/mode-changes.test.ts'
const queries = 'test/sql/local/queries.test.ts'
const spills = 'test/sql/modes/spilled-writes.test.ts'
const serving = 'test/events/serving.test.ts'

function bug(name: string, breaks: string, test: string, guards: RegExp, [file, find, replace]: string[]): Plant {
  return { name, breaks, wishes: {}, test, guards, edits: [{ file, find, replace }] }
}

export const modeChangePlants: readonly Plant[] = [
  bug('frozen-table-written', 'A write between two runs of the job is lost.', changes, /stream: a cancelled/, [
    'sql/session/session.ts',
    'throw changingMode(relation)',
    'void 0',
  ]),
  bug(
    'cancelled-change-stays-frozen',
    'A cancelled change leaves its table without writes.',
    changes,
    /stream: a cancelled/,
    ['operations/mode-change/freeze.ts', 'table.modeChange?.job !== job', 'true'],
  ),
  bug('stale-runner-saves', 'A runner that has lost its job commits another batch.', changes, /saves nothing/, [
    'jobs/runner.ts',
    'isCurrent(stored) ?',
    'true ?',
  ]),
  bug('leaving-reads-a-quorum', 'Rows that one replica has are lost.', changes, /quorum: leaving/, [
    'modes/quorum/mover.ts',
    "'all'",
    "'one'",
  ]),
  bug(
    'leaving-skips-nodes',
    'A change begins, and stops writes, although a node cannot hand over its events.',
    changes,
    /local: leaving/,
    ['sql/session/database/every-node.ts', 'down.length > 0', 'false'],
  ),
  bug('leaving-skips-peers', "Another site's writes are dropped silently.", changes, /stream sites/, [
    'modes/stream/mover.ts',
    "level: 'all'",
    "level: 'one'",
  ]),
  bug('leaving-drops-conflicts', 'The hidden versions of conflicts are dropped.', changes, /stream sites/, [
    'modes/stream/mover.ts',
    'entries.length > 0',
    'false',
  ]),
  bug(
    'events-during-copy-lost',
    'An event that arrives during the copy is missing from the table.',
    changes,
    /sync peer/,
    ['operations/mode-change/job.ts', '(yield* writesOf(session, table)) !== writes', 'false'],
  ),
  bug('equal-keys-overwrite', 'One of two rows with equal keys is lost.', changes, /sync peer/, [
    'operations/mode-change/job.ts',
    'writes !== undefined &&',
    'false &&',
  ]),
  bug('late-events-unreported', 'Events that follow the change go unnoticed.', changes, /sync peer/, [
    'modes/local/event-drops.ts',
    'count <= copiedEvents',
    'true',
  ]),
  bug('copy-ignores-types', 'Copied rows keep the old name of an enum label.', changes, /change of a type/, [
    'operations/mode-change/target.ts',
    'typeDefinition(catalog, c.type)',
    'c.type',
  ]),
  bug('restored-table-frozen', 'A table from a backup takes no writes.', changes, /change of a type/, [
    'operations/backup/restored-objects.ts',
    'modeChange: _, ',
    '',
  ]),
  bug('obstacles-unlisted', 'A change keeps constraints that nothing enforces.', changes, /all obstacles/, [
    'operations/mode-change/obstacles.ts',
    'supports(next, capability)',
    'true',
  ]),
  bug('local-index-behind', 'A search misses the newest rows.', queries, /an index of/, [
    'modes/local/local-index.ts',
    'this.isBuilt && (await',
    'false && (await',
  ]),
  bug(
    'local-index-ignores-snapshot',
    'A snapshot misses rows that have changed since.',
    queries,
    /an index of a merging/,
    ['modes/local/local-index.ts', '!merging || bound', 'true || bound'],
  ),
  bug('spilled-keys-forgotten', 'A large join updates a row twice.', spills, /spilled row once/, [
    'modes/write-buffer.ts',
    ' ?? this.#spilled(table, key).at(-1)',
    '',
  ]),
  bug('spilled-row-split', 'Increments of one row in two spilled runs count once.', spills, /spilled row once/, [
    'modes/local/local-commit.ts',
    '!this.#writes.isTracked(store)',
    'true',
  ]),
  bug('local-live-query-stale', "A live query misses a local table's events.", queries, /live queries/, [
    'operations/live/live-query.ts',
    'this.#hasOutsideChanges = true',
    '',
  ]),
  bug('token-unlimited', 'A limited token reaches other databases.', serving, /limited token/, [
    'wire/http/access.ts',
    'allowed === name',
    'true',
  ]),
  bug('deleted-events-restored', 'A later backup brings deleted events back.', serving, /deleted database/, [
    'backup/stream/event-entries.ts',
    'await stores.delete(name, entry.timestamp)',
    '',
  ]),
  bug('served-view-deleted', "A peer deletes a program's view.", serving, /serves its own/, [
    'node/http/store-server.ts',
    "includes(':view')",
    "includes('none')",
  ]),
]
