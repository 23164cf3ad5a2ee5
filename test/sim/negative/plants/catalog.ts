/** Planted bugs in the catalog's indexes. */
import type { Plant } from '../plant.ts'

const test = 'test/sql/resources/catalog-scale.test.ts'

export const catalogPlants: readonly Plant[] = [
  {
    name: 'catalog-read-whole',
    breaks: 'A cluster node reads every descriptor after DDL.',
    edits: [{ file: 'sql/session/database/catalog-sync.ts', find: 'this.#readAt === 0 ?', replace: 'true ?' }],
    wishes: {},
    test: 'test/sql/resources/catalog-changes.test.ts',
    guards: /reads only/,
  },
  {
    name: 'catalog-changes-omit-drops',
    breaks: 'A node that missed a DROP keeps the object.',
    edits: [
      { file: 'sql/catalog/catalog-store.ts', find: 'if (isDescriptorKey(change.key))', replace: 'if (change.value)' },
    ],
    wishes: {},
    test: 'test/sql/resources/catalog-changes.test.ts',
    guards: /has missed/,
  },
  {
    name: 'catalog-index-not-maintained',
    breaks: 'Each catalog snapshot builds its indexes from all descriptors.',
    edits: [{ file: 'sql/catalog/descriptor-map.ts', find: 'this.#used?.add(index)', replace: '' }],
    wishes: {},
    test,
    guards: /other tenants/,
  },
  {
    name: 'catalog-search-misses-builtins',
    breaks: 'A search by name omits the system relations.',
    edits: [{ file: 'sql/system/views/search.ts', find: 'builtinNames.has(name)', replace: 'false' }],
    wishes: {},
    test,
    guards: /any key/,
  },
  {
    name: 'catalog-search-sees-later-ddl',
    breaks: 'A search makes the rows of old descriptors with the present catalog.',
    edits: [
      { file: 'sql/system/views/search.ts', find: 'withCatalog(catalog,', replace: 'withCatalog(session.catalog,' },
    ],
    wishes: {},
    test,
    guards: /later DDL/,
  },
  {
    name: 'catalog-join-is-quadratic',
    breaks: 'A join of system relations ignores its key when the reader returns all rows.',
    edits: [{ file: 'sql/execute/scan/sources.ts', find: 'found.length < fewest.length', replace: 'false' }],
    wishes: {},
    test,
    guards: /a join tests/,
  },
  {
    name: 'analyze-checks-every-table',
    breaks: 'Each round of automatic ANALYZE checks every table.',
    edits: [{ file: 'sql/background/auto-analyze.ts', find: 'table.checkedWrite = lastWrite', replace: '' }],
    wishes: {},
    test: 'test/sql/resources/catalog-background.test.ts',
    guards: /visit few/,
  },
  {
    name: 'table-size-predates-load',
    breaks: 'A new plan uses the size that a table had before a load.',
    edits: [{ file: 'sql/session/row-estimates.ts', find: 'if (mayLag ||', replace: 'if (true ||' }],
    wishes: {},
    test: 'test/sql/growing-tables.test.ts',
    guards: /right after a load/,
  },
]
