/** Planted bugs in the SQL of PostgreSQL 16 to 18. */
import type { Plant } from '../plant.ts'

export const laterSqlPlants: readonly Plant[] = [
  {
    name: 'period-shrinks-under-reference',
    breaks: 'A referenced period changes while another transaction relies on it.',
    edits: [
      {
        file: 'sql/execute/constraints/exclusion.ts',
        find: 'yield* lock(x, before.key, forUpdate)',
        replace: 'void 0',
      },
    ],
    wishes: {},
    test: 'test/sql/later-sql.test.ts',
    guards: /PERIOD/,
  },
  {
    name: 'membership-options-ignored',
    breaks: 'A membership without INHERIT or SET gives both.',
    edits: [{ file: 'sql/catalog/privileges.ts', find: 'membershipOption(member, group, option)', replace: 'true' }],
    wishes: {},
    test: 'test/sql/scripts/scripts.test.ts',
    guards: /pg18-roles/,
  },
  {
    name: 'old-row-needs-no-privilege',
    breaks: 'RETURNING reads any column of OLD.',
    edits: [{ file: 'sql/plan/query-privileges.ts', find: 'isTargetVersion(e)', replace: "e.kind === 'excluded'" }],
    wishes: {},
    test: 'test/sql/scripts/scripts.test.ts',
    guards: /pg18-returning/,
  },
  {
    name: 'later-definitions-skip-gate',
    breaks: 'Nodes of the last release receive definitions that they misread.',
    edits: [
      { file: 'sql/catalog/previous-release.ts', find: 'since.postgres18Definitions', replace: 'since.newDefinitions' },
    ],
    wishes: {},
    test: 'test/formats/later-sql.test.ts',
    guards: /new definitions wait/,
  },
  {
    name: 'dump-loses-later-features',
    breaks: 'pg_dump omits constraint names, WITHOUT OVERLAPS and MAINTAIN.',
    edits: [{ file: 'sql/session/settings/cached-settings.ts', find: "'view, foreign-table'", replace: 'undefined' }],
    wishes: {},
    test: 'test/sql/dump/later-dump.test.ts',
    guards: /pg_dump 18/,
  },
]
