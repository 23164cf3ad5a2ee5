/** Planted bugs in subscriptions, the import's verification, foreign key locks and statistics. Ordinary tests guard these. */
import type { Plant } from '../plant.ts'

const subscriptions = 'test/recovery/subscriptions.test.ts'
const safety = 'test/recovery/import-safety.test.ts'
const decoding = 'test/recovery/import-decoding.test.ts'
const folder = 'operations/import/subscriptions'

const planted = (name: string, breaks: string, edit: Plant['edits'][number], test: string, guards: RegExp): Plant => ({
  name,
  breaks,
  edits: [edit],
  wishes: {},
  test,
  guards,
})

export const importPlants: readonly Plant[] = [
  planted(
    'subscription-repeats-copied-commit',
    'A commit that the initial copy contains is applied again.',
    { file: `${folder}/subscription-worker.ts`, find: ' && commitPosition >= parseLsn(copied)', replace: '' },
    subscriptions,
    /a commit during the initial copy/,
  ),
  planted(
    'subscription-triggers-as-superuser',
    "A table's replica triggers run as the subscription's owner.",
    { file: `${folder}/replica-statements.ts`, find: 'asOwner(this.session, table.owner, work)', replace: 'work()' },
    subscriptions,
    /only a superuser names a source/,
  ),
  planted(
    'subscription-password-in-activity',
    "pg_stat_activity shows a subscription's password.",
    { file: 'monitoring/statement-masking.ts', find: '(?:password|connection)', replace: 'password' },
    subscriptions,
    /only a superuser names a source/,
  ),
  planted(
    'guard-keeps-keyless-table',
    'A table that loses its replica identity stays published, so the source rejects its updates.',
    { file: 'cli/import/guard-trigger.ts', find: "if tg_event = 'ddl_command_end' and", replace: 'if false and' },
    safety,
    /no write fails after a table loses its replica identity/,
  ),
  planted(
    'ordinary-import-publishes-changes',
    "An import without event triggers publishes updates, so a table that loses its key rejects the source's writes.",
    { file: 'cli/import/import-start.ts', find: "'test_decoding' ? '' :", replace: "'test_decoding' ? 'update' :" },
    decoding,
    /no write fails/,
  ),
  planted(
    'decoded-table-versions-unchecked',
    'Changes of test_decoding are committed although their table has another name or key.',
    { file: `${folder}/subscription-worker.ts`, find: 'isCurrent()) === false', replace: 'isCurrent()) === null' },
    decoding,
    /is copied again/,
  ),
  planted(
    'decoded-change-misses-row',
    'An update of a key that was sent without the old key is lost.',
    { file: `${folder}/change-writer.ts`, find: 'affected < size &&', replace: 'false &&' },
    decoding,
    /is copied again/,
  ),
  planted(
    'decoded-commit-at-its-begin',
    'A transaction that began before a snapshot counts as contained in it.',
    { file: `${folder}/text-stream.ts`, find: '|| sent >= horizon', replace: '|| true' },
    decoding,
    /around a copy/,
  ),
  planted(
    'verification-counts-only',
    'The verification of an import compares only the numbers of rows.',
    { file: 'cli/import/table-comparison.ts', find: 'suspects.size === 0', replace: 'counts[0] === counts[1]' },
    subscriptions,
    /obstacles and schema changes/,
  ),
  planted(
    'resumed-copy-without-repair',
    'A resumed copy keeps rows that changed between its snapshots.',
    { file: `${folder}/table-copy.ts`, find: 'if (changed.size > 0) await', replace: 'if (false) await' },
    safety,
    /a stopped copy resumes/,
  ),
  planted(
    'partial-key-applied',
    'A change whose key lacks a generated column hits other rows.',
    { file: `${folder}/change-writer.ts`, find: 'affected > size', replace: 'false' },
    safety,
    /generated columns in a replica identity/,
  ),
  planted(
    'import-breaks-source-updates',
    "A publication without generated columns makes the source's updates fail.",
    { file: 'cli/import/import-start.ts', find: 'columns = stored', replace: 'columns = none' },
    safety,
    /generated columns in a replica identity/,
  ),
  planted(
    'verification-lists-source-only',
    'The verification misses objects that the source has dropped.',
    { file: 'cli/import/catalog-comparison.ts', find: ', ...target.keys()', replace: '' },
    safety,
    /names each change of the catalog/,
  ),
  planted(
    'sequences-not-called',
    'A cut-over sets and checks sequences without is_called, which only a dump shows.',
    { file: 'cli/import/cut-over.ts', find: 'is_called::text', replace: 'false::text' },
    'test/recovery/import-random.test.ts',
    /random writes and DDL/,
  ),
  planted(
    'codes-become-numbers',
    'Type inference converts addresses and versions.',
    { file: 'operations/import/files/file-contents.ts', find: 'doubt !== undefined', replace: 'false' },
    'src/cli/import/file-property.test.ts',
    /any dialect/,
  ),
  planted(
    'ddl-without-commit-lock',
    'Online DDL commits between the renewal of a schema fence and its validation.',
    { file: 'sql/session/transaction/fence-renewal.ts', find: 'if (isChecked)', replace: 'if (false)' },
    'test/sql/ddl-locks.test.ts',
    /race with the commit of online DDL.*3 nodes/,
  ),
  planted(
    'row-moves-into-unlocked-partition',
    'A write through a partitioned table does not lock the default partition.',
    {
      file: 'sql/execute/modify/partition-targets.ts',
      find: 'isUnderDefault(catalog, leaf, router.table)',
      replace: 'false',
    },
    'test/sql/ddl-locks.test.ts',
    /ATTACH PARTITION blocks only.*1 nodes/,
  ),
  planted(
    'foreign-key-spares-partitions',
    'A new foreign key or trigger does not lock the partitions that it concerns.',
    { file: 'sql/ddl/table/lock-levels.ts', find: 'withParts(session.catalog, table)', replace: '[{ oid: table }]' },
    'test/sql/ddl-locks.test.ts',
    /every form of DDL/,
  ),
  planted(
    'cascade-with-stale-writer',
    "A cascade writes by the child's definition from before its table lock.",
    {
      file: 'sql/execute/constraints/foreign-keys.ts',
      find: 'writerOf.catalog === x.session.catalog',
      replace: 'true',
    },
    'test/sim/transactions/no-conflicts.test.ts',
    /follows DDL on the child table/,
  ),
  planted(
    'key-change-without-table-lock',
    'An UPDATE that changes a key does not lock the referencing table.',
    {
      file: 'sql/execute/constraints/foreign-keys.ts',
      find: 'if (values !== undefined || locksLate) yield* lockRelated(',
      replace: 'if (false) yield* lockRelated(',
    },
    'test/sql/moving-in.test.ts',
    /only when it changes a key, on 1 nodes/,
  ),
  planted(
    'foreign-key-scans-uncounted',
    'An index that only a foreign key uses looks unused.',
    { file: 'sql/execute/scan/child-scan.ts', find: '.count++', replace: '' },
    'test/sql/diagnostics/statistics-views.test.ts',
    /only an index that nothing reads/,
  ),
]
