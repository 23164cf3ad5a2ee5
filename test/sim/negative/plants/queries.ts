/** Planted bugs in the optimizer and in adaptive and distributed execution. */
import type { Plant } from '../plant.ts'

export const queryPlants: readonly Plant[] = [
  {
    name: 'barrier-without-catch-up',
    breaks: "A follower reads before it has applied the leaseholder's index.",
    edits: [
      {
        file: 'transaction/partitions/reads/barrier-gateway.ts',
        find: 'const { partition, index, at, carrierIndex } = response!',
        replace: 'const { partition, at, carrierIndex } = response!, index = 0',
      },
    ],
    wishes: {},
    test: 'test/sql/distributed/failures.test.ts',
    guards: /behind a barrier/,
  },
  {
    name: 'fragments-miss-own-writes',
    breaks: 'A transaction that has written distributes a query.',
    edits: [
      {
        file: 'transaction/partitions/cluster-transaction.ts',
        find: 'this.mayHaveWritten(readsOnlyThese ? spans : undefined) ||',
        replace: '',
      },
    ],
    wishes: {},
    test: 'test/sql/distributed/failures.test.ts',
    guards: /own writes/,
  },
  {
    name: 'lost-fragment-ends-stream',
    breaks: 'A failed fragment counts as finished, so the result is partial.',
    edits: [
      {
        file: 'sql/execute/distributed/inflow.ts',
        find: '(this.failure ??= { error, node: source.node })',
        replace: 'this.#open--',
      },
    ],
    wishes: {},
    test: 'test/sql/distributed/failures.test.ts',
    guards: /is lost/,
  },
  {
    name: 'fragments-not-cancelled',
    breaks: 'The gateway leaves its fragments running.',
    edits: [{ file: 'sql/execute/distributed/gather.ts', find: "this.#tell(run, 'cancel')", replace: 'undefined' }],
    wishes: {},
    test: 'test/sql/distributed/failures.test.ts',
    guards: /cancellation reaches/,
  },
  {
    name: 'exchange-without-back-pressure',
    breaks: 'A gateway pulls rows that its client does not read.',
    edits: [
      {
        file: 'sql/execute/distributed/inflow.ts',
        find: 'if (this.#unread >= knobs.maxUnreadFragmentBytes) {',
        replace: 'if (false) {',
      },
    ],
    wishes: {},
    test: 'test/sql/distributed/failures.test.ts',
    guards: /a slow client/,
  },
  {
    name: 'colocated-slice-too-short',
    breaks: 'A cut within one key value hides the rows of the other table that join it.',
    edits: [{ file: 'sql/plan/distributed/assignment.ts', find: 'last ? prefixEnd(last)', replace: 'last ? last' }],
    wishes: {},
    test: 'test/sql/distributed/differential.test.ts',
    guards: /by broadcast/,
  },
  {
    name: 'group-in-two-shares',
    breaks: 'Two nodes each finish a part of one group.',
    edits: [{ file: 'sql/plan/distributed/assignment.ts', find: 'atWholeValues(keyType, spans))', replace: 'spans)' }],
    guards: /finish the groups/,
    wishes: {},
    test: 'test/sql/distributed/differential.test.ts',
  },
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
    name: 'or-filter-from-some-arms',
    breaks: 'A filter that is derived from an OR leaves out one arm.',
    edits: [
      {
        file: 'sql/plan/joins/or-conditions.ts',
        find: '{ ...expr, args: arms }',
        replace: '{ ...expr, args: arms.slice(1) }',
      },
    ],
    wishes: {},
    test: 'test/sql/or-conditions.test.ts',
    guards: /derived from an OR/,
  },
  {
    name: 'join-filter-under-left-join',
    breaks: 'A left join drops its unmatched rows at the scan.',
    edits: [
      { file: 'sql/execute/batch/runtime-filter.ts', find: "join.type !== 'right'))", replace: 'false))' },
      {
        file: 'sql/plan/joins/join-methods.ts',
        find: '!isAtScan && rows < left.rows * knobs.runtimeFilterShare',
        replace: 'true',
      },
    ],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /runtime filters/,
  },
  {
    name: 'batch-sort-drops-ties',
    breaks: 'A top-N sort skips the rows of a batch that tie with its last row on the first key.',
    edits: [{ file: 'sql/execute/operators/sort-input.ts', find: 'bound) > 0', replace: 'bound) >= 0' }],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /sort of batches/,
  },
  {
    name: 'top-filter-drops-ties',
    breaks: 'A top-N filter drops the rows that tie with the last one on the first key.',
    edits: [
      {
        file: 'sql/execute/operators/sort.ts',
        find: 'value < last : value > last',
        replace: 'value <= last : value >= last',
      },
    ],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /top-N filter/,
  },
  {
    name: 'batch-join-skips-matches',
    breaks: 'A left row whose matches do not fit in one batch loses the rest.',
    edits: [
      {
        file: 'sql/execute/join/hash-probe.ts',
        find: 'this.#left = i\n',
        replace: 'this.#left = Math.min(end, i + 1)\n',
      },
    ],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /statements over joins/,
  },
  {
    name: 'batch-join-drops-error',
    breaks: 'An error in a batch ends it, and is never raised.',
    edits: [{ file: 'sql/execute/batch/row-batch.ts', find: 'this.#failure = error', replace: '' }],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /only when its row is reached/,
  },
  {
    name: 'abbreviation-past-non-ascii',
    breaks: 'An abbreviated key goes on after a character that it has cut short.',
    edits: [{ file: 'sql/types/abbreviation.ts', find: 'if (code === 127) end = 0', replace: '' }],
    wishes: {},
    test: 'test/sql/batch.test.ts',
    guards: /abbreviated keys/,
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
]
