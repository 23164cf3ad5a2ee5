/** Planted bugs in diagnostics, the console, forks and migrations. Ordinary tests guard these. */
import type { Plant } from '../plant.ts'

export const toolPlants: readonly Plant[] = [
  {
    name: 'credentials-in-views',
    breaks: 'Diagnostics show the strings of a statement that holds a password.',
    edits: [
      {
        file: 'monitoring/statement-masking.ts',
        find: 'mayHoldCredentials(text) ? hideStrings(shown) : shown',
        replace: 'shown',
      },
    ],
    wishes: {},
    test: 'test/sql/diagnostics/slow-queries.test.ts',
    guards: /credentials appear in no view/,
  },
  {
    name: 'statements-of-other-roles',
    breaks: 'Every role sees every statement.',
    edits: [
      {
        file: 'operations/diagnostics/views/cluster-view.ts',
        find: 'readsAllStats(session) || session.rights.owns(role)',
        replace: 'true',
      },
    ],
    wishes: {},
    test: 'test/sql/diagnostics/slow-queries.test.ts',
    guards: /a role sees its own statements/,
  },
  {
    name: 'adaptive-drop-by-prefix',
    breaks: "Adaptive indexing drops a user's index whose name looks like its own.",
    edits: [
      {
        file: 'operations/diagnostics/adaptive-indexing.ts',
        find: '&& isAdaptiveIndexName(name)',
        replace: "&& name.startsWith('lattice_auto_')",
      },
    ],
    wishes: {},
    test: 'test/sql/diagnostics/adaptive-indexing.test.ts',
    guards: /only unused indexes of its own/,
  },
  {
    name: 'adaptive-without-budget',
    breaks: 'Adaptive indexing does not count the indexes that it has built.',
    edits: [
      {
        file: 'operations/diagnostics/adaptive-indexing.ts',
        find: 'relation === undefined ? 0 : indexBytes(session, relation, numbers)',
        replace: '0',
      },
    ],
    wishes: {},
    test: 'test/sql/diagnostics/adaptive-indexing.test.ts',
    guards: /keeps to its budget/,
  },
  {
    name: 'console-any-origin',
    breaks: 'The console accepts requests from other origins.',
    edits: [{ file: 'wire/http/console/api-routes.ts', find: '    checkSameOrigin(request)\n', replace: '' }],
    wishes: {},
    test: 'test/clients/console-api.test.ts',
    guards: /a request needs the cookie/,
  },
  {
    name: 'fork-shares-versions',
    breaks: "A fork appends to its source's list of row versions.",
    edits: [{ file: 'storage/memory-map.ts', find: 'row.versions.slice()', replace: 'row.versions' }],
    wishes: {},
    test: 'src/client/open/fork.test.ts',
    guards: /do not see each other's changes/,
  },
  {
    name: 'fork-with-stale-catalog',
    breaks: 'A fork reuses a descriptor that has changed since an earlier fork.',
    edits: [
      { file: 'sql/catalog/catalog-store.ts', find: 'entry?.timestamp !== timestamp', replace: 'entry === undefined' },
    ],
    wishes: {},
    test: 'src/client/open/fork.test.ts',
    guards: /follows its source's DDL/,
  },
  {
    name: 'migration-edit-unnoticed',
    breaks: 'An edited migration counts as applied.',
    edits: [
      {
        file: 'cli/migrate/migrator.ts',
        find: "file.checksum === checksum ? 'applied' : 'edited'",
        replace: "'applied'",
      },
    ],
    wishes: {},
    test: 'test/clients/migrate.test.ts',
    guards: /a bad migration names its file/,
  },
]
