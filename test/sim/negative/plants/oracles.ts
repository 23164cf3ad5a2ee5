// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are source code
/** Planted bugs that prove the generators, which compare results with a peer or a model. */
import type { Plant } from '../plant.ts'

export const oraclePlants: readonly Plant[] = [
  {
    name: 'shuffle-by-position',
    breaks: 'Equal join keys go to different nodes.',
    edits: [
      {
        file: 'sql/distributed/fragment-run.ts',
        find: 'hashOf(value) % buckets',
        replace: '(hashOf(value) + values.length) % buckets',
      },
    ],
    wishes: {},
    test: 'test/sql/distributed/differential.test.ts',
    guards: /by shuffle/,
  },
  {
    name: 'batch-join-skips-matches',
    breaks: 'A left row whose matches do not fit in one batch loses the rest.',
    edits: [
      {
        file: 'sql/execute/join/hash-join.ts',
        find: 'this.#at = i\n',
        replace: 'this.#at = Math.min(end, i + 1)\n',
      },
    ],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /statements over joins/,
  },
  {
    name: 'switch-drops-row',
    breaks: 'A nested loop loses a row when it switches to a hash join.',
    edits: [
      { file: 'sql/execute/join/adaptive-loop.ts', find: 'this.#remainder.rows = 0', replace: 'this.left.next(x)' },
    ],
    wishes: {},
    test: 'test/sql/differential/differential.test.ts',
    guards: /join statements/,
  },
  {
    name: 'switch-is-ignored',
    breaks: 'a fast path runs although its knob is off',
    edits: [{ file: 'sql/plan/normalize/min-max.ts', find: 'if (!knobs.minMaxByIndex) return undefined', replace: '' }],
    wishes: {},
    test: 'test/knobs/knobs.test.ts',
    guards: /each fast path/,
  },
  {
    name: 'sort-skips-keys',
    breaks: 'a sort packs only every other slice of its keys',
    edits: [
      {
        file: 'sql/execute/operators/incremental-sort.ts',
        find: 'at += knobs.sortKeysPerClockCheck',
        replace: 'at += 2 * knobs.sortKeysPerClockCheck',
      },
    ],
    wishes: {},
    test: 'test/knobs/fuzzer.test.ts',
    guards: /fuzzer standalone tiny/,
  },
  {
    name: 'negation-hides-index',
    breaks: 'NOT stays above the comparisons that an index could serve',
    edits: [{ file: 'sql/plan/normalize/conditions.ts', find: '  pushNot,\n', replace: '' }],
    wishes: {},
    test: 'test/sql/forms/forms.test.ts',
    guards: /equivalent forms/,
  },
  {
    name: 'filter-passes-limit',
    breaks: "a filter is tested below a subquery's LIMIT",
    edits: [
      {
        file: 'sql/plan/normalize/push-down.ts',
        find: ' || query.limit !== undefined || query.offset !== undefined',
        replace: '',
      },
    ],
    wishes: {},
    test: 'test/sql/forms/nested.test.ts',
    guards: /nested queries/,
  },
  {
    name: 'cached-plan-fits-all',
    breaks: 'a cached plan is reused although its assumptions fail',
    edits: [{ file: 'sql/plan/plan-cache.ts', find: '!holds(values)', replace: 'false' }],
    wishes: {},
    test: 'test/knobs/cached-plans.test.ts',
    guards: /assumes a parameter/,
  },
  {
    name: 'vector-overload-missing',
    breaks: 'A call of a vector function resolves to the overload for halfvec, and loses digits.',
    edits: [
      {
        file: 'sql/bind/calls.ts',
        find: 'if (only !== undefined && row.oid !== only) continue',
        replace: "if ((only !== undefined && row.oid !== only) || row.source === 'l2_normalize') continue",
      },
    ],
    wishes: {},
    test: 'test/sql/functions/functions.test.ts',
    guards: /equal pgvector/,
  },
  {
    name: 'unread-field-ignored',
    breaks: 'A field of a parse tree that nothing reads is accepted.',
    edits: [
      {
        file: 'sql/parse/check-syntax.ts',
        find: 'value === undefined || field?.isIgnored',
        replace: 'field === undefined || field.isIgnored',
      },
    ],
    wishes: {},
    test: 'test/sql/grammar-coverage.test.ts',
    guards: /every node and field/,
  },
  {
    name: 'dump-loses-later-features',
    breaks: 'pg_dump omits constraint names, WITHOUT OVERLAPS and MAINTAIN.',
    edits: [
      {
        file: 'sql/session/settings/cached-settings.ts',
        find: 'if (this.isDump !== wasDump)',
        replace: 'this.isDump = false\nif (wasDump)',
      },
    ],
    wishes: {},
    test: 'test/sql/dump/later-dump.test.ts',
    guards: /pg_dump 18/,
  },
  {
    name: 'compiled-logic-forgets-null',
    breaks: 'Generated AND and OR take NULL for a boolean.',
    edits: [
      {
        file: 'sql/plan/expressions/generate.ts',
        find: '? null : ${!decisive})`',
        replace: '? ${!decisive} : ${!decisive})`',
      },
    ],
    wishes: {},
    test: 'test/sql/compiled.test.ts',
    guards: /random functions/,
  },
  {
    name: 'verification-counts-only',
    breaks: 'The verification of an import compares only the numbers of rows.',
    edits: [
      { file: 'cli/import/table-comparison.ts', find: 'suspects.size === 0', replace: 'counts[0] === counts[1]' },
    ],
    wishes: {},
    test: 'test/recovery/subscriptions.test.ts',
    guards: /obstacles and schema changes/,
  },
  {
    name: 'sequences-not-called',
    breaks: 'A cut-over sets and checks sequences without is_called, which only a dump shows.',
    edits: [{ file: 'cli/import/cut-over.ts', find: 'is_called::text', replace: 'false::text' }],
    wishes: {},
    test: 'test/recovery/import-random.test.ts',
    guards: /random writes and DDL/,
  },
  {
    name: 'codes-become-numbers',
    breaks: 'Type inference converts addresses and versions.',
    edits: [{ file: 'operations/import/files/file-contents.ts', find: 'doubt !== undefined', replace: 'false' }],
    wishes: {},
    test: 'src/cli/import/file-property.test.ts',
    guards: /any dialect/,
  },
  {
    name: 'own-rows-unmigrated',
    breaks: "A new column's default misses the transaction's rows in a local table.",
    edits: [{ file: 'modes/local/local-writes.ts', find: 'json.hasColumnsOf(layout.json)', replace: 'true' }],
    wishes: {},
    test: 'test/sql/modes/own-writes.test.ts',
    guards: /local table/,
  },
  {
    name: 'backfill-is-a-write',
    breaks: "A peer's backfill undoes other peers' writes.",
    edits: [{ file: 'modes/stream/local-writes.ts', find: 'changed.every(isFill)', replace: 'changed.length === 0' }],
    wishes: {},
    test: 'test/sql/modes/histories.test.ts',
    guards: /three stream sites/,
  },
  {
    name: 'stale-column-lists',
    breaks: "A stored query keeps its tables' old columns.",
    edits: [
      {
        file: 'sql/catalog/derived-parts.ts',
        find: 'if (relation === undefined) return query',
        replace: 'if (true) return query',
      },
    ],
    wishes: {},
    test: 'test/sql/migrations/migrations.test.ts',
    guards: /standalone: /,
  },
  {
    name: 'changes-published-by-table',
    breaks: 'A transaction’s changes are published table by table, not in their order.',
    edits: [{ file: 'operations/cdc/row-changes.ts', find: 'return 1 + sequenceOfRecord(key)', replace: 'return 1' }],
    wishes: {},
    test: 'test/sql/publications/publications.test.ts',
    guards: /standalone: /,
  },
]
