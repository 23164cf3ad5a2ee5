/** Planted bugs in cached plans, generated code and index searches. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the edits quote template strings
import type { Plant } from '../plant.ts'

export const executionPlants: readonly Plant[] = [
  {
    name: 'listed-row-not-marked',
    breaks: 'A changed row keeps its postings in the lists of an inverted index.',
    edits: [
      {
        file: 'sql/indexes/inverted/inverted-writer.ts',
        find: 'if (isListed) x.tx.put(',
        replace: 'if (isListed && fresh.length === 0) x.tx.put(',
      },
    ],
    wishes: {},
    test: 'test/sql/posting-lists.test.ts',
    guards: /follow changes to listed rows/,
  },
  {
    name: 'listed-row-keeps-common-tokens',
    breaks: 'An update of a listed row writes only its new tokens, although its mark voids the others.',
    edits: [{ file: 'sql/indexes/inverted/inverted-writer.ts', find: 'isListed ? [] : stale', replace: 'stale' }],
    wishes: {},
    test: 'test/sql/posting-lists.test.ts',
    guards: /follow changes to listed rows/,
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
    name: 'iteration-not-undone',
    breaks: 'An iteration that is handed back to the interpreter takes effect twice.',
    edits: [{ file: 'sql/plpgsql/compiler.ts', find: '`${variable} = ${copy};`', replace: "''" }],
    wishes: {},
    test: 'test/sql/compiled.test.ts',
    guards: /handed back/,
  },
  {
    name: 'literal-becomes-code',
    breaks: 'A string constant is written into the generated text.',
    edits: [
      {
        file: 'sql/plan/expressions/generate.ts',
        find: '    return `k${this.#values.push(value) - 1}`',
        replace: "    return typeof value === 'string' ? JSON.stringify(value) : `k${this.#values.push(value) - 1}`",
      },
    ],
    wishes: {},
    test: 'test/sql/compiled.test.ts',
    guards: /names and literals/,
  },
  {
    name: 'compiled-function-outlives-catalog',
    breaks: 'Generated code survives a new definition of a function that it has inlined.',
    edits: [
      {
        file: 'sql/plpgsql/region.ts',
        find: 'catalog !== this.#catalog || role !== this.#role || settings !== this.#settings',
        replace: 'this.#catalog === undefined',
      },
    ],
    wishes: {},
    test: 'test/sql/compiled.test.ts',
    guards: /new definition/,
  },
  {
    name: 'assumption-unchecked',
    breaks: 'A plan serves values that contradict what it assumed.',
    edits: [{ file: 'sql/plan/plan-cache.ts', find: '(required || closely) && !holds(values)', replace: 'false' }],
    wishes: {},
    test: 'test/sql/work-done.test.ts',
    guards: /values that it assumed/,
  },
  {
    name: 'plan-outlives-row-security',
    breaks: 'A cached plan survives a change of row_security.',
    edits: [{ file: 'sql/session/statements/cache-scope.ts', find: "  'row_security',\n", replace: '' }],
    wishes: {},
    test: 'test/sql/work-done.test.ts',
    guards: /privileges, policies and settings/,
  },
  {
    name: 'phrase-not-rechecked',
    breaks: 'A phrase search trusts the index, which has no positions.',
    edits: [
      {
        file: 'sql/indexes/inverted/token-query.ts',
        find: 'return lossy(allOf(required, column))',
        replace: 'return allOf(required, column)',
      },
    ],
    wishes: {},
    test: 'test/sql/index-searches.test.ts',
    guards: /plain scan: text search/,
  },
  {
    name: 'range-class-too-short',
    breaks: 'A range search misses ranges that begin long before it.',
    edits: [{ file: 'sql/indexes/range/range-method.ts', find: '1.001 * lengthOf', replace: '0.2 * lengthOf' }],
    wishes: {},
    test: 'test/sql/index-searches.test.ts',
    guards: /plain scan: ranges$/,
  },
  {
    name: 'collated-group-unsorted',
    breaks: 'Texts with one collation path come in code point order.',
    edits: [{ file: 'sql/indexes/btree/collated-scan.ts', find: 'sign * this.#compare(a, b)', replace: '0' }],
    wishes: {},
    test: 'test/sql/index-searches.test.ts',
    guards: /plain scan: collations/,
  },
  {
    name: 'changed-index-skipped',
    breaks: 'An update skips an index of which only one input stays.',
    edits: [
      {
        file: 'sql/execute/modify/write-inputs.ts',
        find: 'for (let i = 0; i < inputs.length; i++)',
        replace: 'for (let i = 1; i < inputs.length; i++)',
      },
    ],
    wishes: {},
    test: 'test/sql/work-done.test.ts',
    guards: /leaves alone/,
  },
]
