/** Stored definitions that go stale. The generator of migration histories finds the first group without a directed case. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const edit = (file: string, find: string, replace: string): Edit => ({ file: `sql/${file}.ts`, find, replace })
const generated = (name: string, breaks: string, change: Edit): Plant =>
  guardedBy('test/sql/migrations/migrations.test.ts')(name, breaks, /standalone: /, change)
const scripted = (name: string, breaks: string, change: Edit): Plant =>
  guardedBy('test/sql/scripts/scripts.test.ts')(name, breaks, /schema-evolution/, change)

export const definitionPlants: readonly Plant[] = [
  generated(
    'stale-column-lists',
    "A stored query keeps its tables' old columns.",
    edit('catalog/derived-parts', 'if (relation === undefined) return query', 'if (true) return query'),
  ),
  generated(
    'names-stored-as-text',
    'A regclass constant keeps the name that was written.',
    edit(
      'catalog/stored-constants',
      'display: (_, oid) => String(oid)',
      'display: (kind, oid) => types.names.display(kind, oid)',
    ),
  ),
  scripted(
    'stale-argument-default',
    "A view keeps a function's old default.",
    edit('catalog/derived-parts', 'if (f === undefined) return call', 'if (true) return call'),
  ),
  scripted(
    'field-dependency-missed',
    'A field is dropped under an index that reads it.',
    edit('bind/dependencies', "if (e.kind === 'field') uses", 'if (false) uses'),
  ),
  scripted(
    'attach-reorders-columns',
    'A positional INSERT into an attached table swaps values.',
    edit('ddl/database/oid-remapping', 'place === i + 1 ? undefined : place', 'undefined'),
  ),
  scripted(
    'rule-bypasses-barrier',
    "A rule's action tests the rows that a security barrier hides.",
    edit('bind/rewrite', 'const { barriers = [] } = this.#query.modify', 'const barriers = []'),
  ),
  guardedBy('test/sql/scripts/scripts.test.ts')(
    'rule-bypasses-update-policy',
    'An ON UPDATE rule acts on rows that the role may only read.',
    /migration-recipes/,
    edit('plan/row-security', "'isUpdated' in scope.query.entries[entry]", 'false'),
  ),
  guardedBy('test/sql/scripts/scripts.test.ts')(
    'row-keys-not-rebuilt',
    'Keys of a composite type lack its new field.',
    /migrated-keys/,
    edit('ddl/table/alter-table', 'yield* rebuildRowKeys(session, table)', ''),
  ),
  guardedBy('test/formats/definitions.test.ts')(
    'definitions-not-migrated',
    'The definitions of a release keep their names and indexes.',
    /0\.2\.0: /,
    edit('background/definition-repair', '!found?.isRepairable', 'true'),
  ),
]
