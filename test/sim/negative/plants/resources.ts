/** Planted bugs in shared plans, the scheduler, memory accounts and moved queries. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the edits quote template strings
import type { Plant } from '../plant.ts'

export const resourcePlants: readonly Plant[] = [
  {
    name: 'plan-crosses-roles',
    breaks: 'Roles share bound statements.',
    edits: [{ file: 'sql/session/statements/cache-scope.ts', find: ' ${role} ', replace: ' ' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /cross roles/,
  },
  {
    name: 'plan-crosses-policies',
    breaks: 'A plan keeps the policies of a revoked membership.',
    edits: [
      {
        file: 'sql/session/statements/statements.ts',
        find: 'guarded && !statement.catalog.sameRoles(catalog)',
        replace: 'false',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /cross policies/,
  },
  {
    name: 'plan-crosses-search-paths',
    breaks: 'Search paths share plans.',
    edits: [{ file: 'sql/session/statements/cache-scope.ts', find: "  'search_path',\n", replace: '' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /cross search paths/,
  },
  {
    name: 'plan-crosses-temporary-schemas',
    breaks: 'Sessions with temporary tables share plans.',
    edits: [{ file: 'sql/session/statements/cache-scope.ts', find: ' && temporarySchema === 0', replace: '' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /cross temporary/,
  },
  {
    name: 'plan-crosses-snapshots',
    breaks: 'An old snapshot gets a plan with a newer index.',
    edits: [{ file: 'sql/session/statements/cache-scope.ts', find: ' && seesCommittedCatalog', replace: '' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /older snapshot/,
  },
  {
    name: 'plan-keeps-first-session',
    breaks: 'A shared plan reads the session that made it.',
    edits: [{ file: 'sql/plan/plan-cache.ts', find: 'plan.builder.borrower.session = session!', replace: 'void 0' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /its borrower/,
  },
  {
    name: 'routine-keeps-first-session',
    breaks: 'A shared routine reads the session that planned it.',
    edits: [{ file: 'sql/plpgsql/routine-cache.ts', find: 'code.places.borrower!.session = session', replace: '' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /take turns/,
  },
  {
    name: 'routine-crosses-temporary-schemas',
    breaks: 'A routine is shared with a plan on a temporary table.',
    edits: [
      {
        file: 'sql/plpgsql/routine-cache.ts',
        find: ' && this.#session.statementCache.scopes.current.isShared',
        replace: '',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /temporary table stays/,
  },
  {
    name: 'routine-lent-under-cursor',
    breaks: 'A routine is shared while its cursor is open.',
    edits: [{ file: 'sql/plpgsql/routine-cache.ts', find: '!code!.refersToSession && ', replace: '' }],
    wishes: {},
    test: 'test/sql/resources/shared-plans.test.ts',
    guards: /cursor stays/,
  },
  {
    name: 'long-work-starves',
    breaks: 'Long work waits as long as short statements arrive.',
    edits: [{ file: 'io/scheduler.ts', find: ' && credit < 0', replace: '' }],
    wishes: {},
    test: 'src/io/scheduler.test.ts',
    guards: /never starves/,
  },
  {
    name: 'open-transaction-queues',
    breaks: 'A transaction that holds locks waits for admission.',
    edits: [
      { file: 'sql/session/session.ts', find: ' || this.block.tx !== undefined || this.block.isExplicit', replace: '' },
    ],
    wishes: {},
    test: 'test/sql/resources/admission.test.ts',
    guards: /never deadlocks/,
  },
  {
    name: 'sessions-not-added-up',
    breaks: 'The node limits each session by itself.',
    edits: [
      {
        file: 'sql/session/memory/node-memory.ts',
        find: 'total = this.used + bytes',
        replace: 'total = requester.account.used + bytes',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/memory.test.ts',
    guards: /add up/,
  },
  {
    name: 'moved-query-reads-present',
    breaks: 'A moved query takes a new snapshot.',
    edits: [{ file: 'transaction/threads/moved-transaction.ts', find: 'this.readAt(at, id)', replace: '{}' }],
    wishes: {},
    test: 'test/sql/resources/default-threads.test.ts',
    guards: /moved query/,
  },
  {
    name: 'moved-routine-repeats-effects',
    breaks: 'A routine that has written starts again on a worker thread.',
    edits: [{ file: 'sql/session/portals/query-mover.ts', find: 'effects !== session.effectCount ||', replace: '' }],
    wishes: {},
    test: 'test/sql/resources/moved-work.test.ts',
    guards: /has had an effect stays/,
  },
  {
    name: 'moved-routine-hides-errors',
    breaks: 'A handler catches an error that only a worker thread raises.',
    edits: [{ file: 'sql/plpgsql/interpreter.ts', find: '!sameOnEveryThread.test(error.sqlstate)', replace: 'false' }],
    wishes: {},
    test: 'test/sql/resources/moved-work.test.ts',
    guards: /does not catch/,
  },
  {
    name: 'moved-routine-skips-locks',
    breaks: 'A moved routine reads a table without its lock.',
    edits: [
      {
        file: 'sql/session/portals/moved-reads.ts',
        find: 'tx.lockTable(key, accessShare, false) === WAIT',
        replace: 'false',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/moved-work.test.ts',
    guards: /holds its table locks/,
  },
  {
    name: 'moved-notices-repeat',
    breaks: 'A routine that returns from a worker thread repeats its notices.',
    edits: [
      {
        file: 'sql/session/portals/query-mover.ts',
        find: 'this.#session.effects.rewind(this.#notices)',
        replace: '{}',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/moved-work.test.ts',
    guards: /continues on the main/,
  },
  {
    name: 'moved-routine-misses-temporary-table',
    breaks: 'A moved routine reads the table that a temporary one hides.',
    edits: [
      { file: 'node/threads/worker-query.ts', find: 'session.temporarySchema = image.temporarySchema', replace: '' },
    ],
    wishes: {},
    test: 'test/sql/resources/moved-work.test.ts',
    guards: /continues on the main/,
  },
  {
    name: 'moved-query-passes-role-ceiling',
    breaks: 'The memory of a moved query does not count for its role.',
    edits: [
      {
        file: 'sql/session/memory/node-memory.ts',
        find: 'return own + this.#elsewhere(counters)',
        replace: 'return own',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/moved-work.test.ts',
    guards: /memory ceiling/,
  },
  {
    name: 'writes-pass-role-ceiling',
    breaks: 'A role holds any amount of memory in uncommitted writes.',
    edits: [
      {
        file: 'sql/session/memory/session-memory.ts',
        find: 'if (grows) this.#requireOfRole(0)',
        replace: 'if (grows) {}',
      },
    ],
    wishes: {},
    test: 'test/sql/resources/memory.test.ts',
    guards: /uncommitted writes count/,
  },
]
