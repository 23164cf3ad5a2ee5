/** Bugs in the handling of sick and silent hosts, and of regions. */
import type { Edit, Plant } from '../plant.ts'
import { guardedBy } from './parallel-commits.ts'

const sick = guardedBy('test/sim/sick-nodes.test.ts')
const regional = guardedBy('test/sim/regions.test.ts')
const health = (find: string, replace: string): Edit => ({
  file: 'replication/partitions/node-health.ts',
  find,
  replace,
})

export const sickHostPlants: readonly Plant[] = [
  {
    name: 'stalled-leader-stays',
    breaks: 'A node with a stalled disk keeps its leases.',
    edits: [health('this.#judgeDisk(diskMicros, disks) ?? ', '')],
    guards: /^not-live/,
    wishes: { faults: ['stallDisk'] },
  },
  sick(
    'slow-without-comparison',
    'A node counts as slow although all are.',
    /all disks are slow/,
    health('slowFactor * usualMicros', '0'),
  ),
  sick('silent-node-kept', 'A client waits for a node that has fallen silent.', /when a host loses its clients/, {
    file: 'client/connection/node-monitor.ts',
    find: 'this.sickness(connection.host) === 2',
    replace: 'false',
  }),
  guardedBy('src/client/connection/node-monitor.test.ts')(
    'busy-node-stays-far',
    'A client never measures a node again that has seemed far.',
    /does not stay far/,
    { file: 'client/connection/node-monitor.ts', find: 'if (checksFar)', replace: 'if (false)' },
  ),
  sick('advisory-lease-unchecked', 'A commit relies on an advisory lock after its lease.', /under its lost advisory/, {
    file: 'sql/session/transaction/transaction-block.ts',
    find: 'if (session.advisory.confirm(tx) === WAIT) return WAIT',
    replace: '',
  }),
  sick('advisory-commit-delayed', 'A commit in flight outlives its advisory lock.', /delayed commit/, {
    file: 'sql/session/transaction/advisory-locks.ts',
    find: 'tx.checkWhenPrepared?.(check)',
    replace: '',
  }),
  regional('remote-policy-dropped', 'A query in another region ignores row security.', /policies go along/, {
    file: 'sql/plan/distributed/expansions.ts',
    find: 'copy(readPolicies(reader, relation), reader)',
    replace: '[]',
  }),
  regional('guard-not-locked', "A regional child does not hold its parent's guard.", /delete from plan/, {
    file: 'sql/execute/constraints/reference-guards.ts',
    find: 'yield* lock(x, guardKey(child.storage, row), forKeyShare)',
    replace: '',
  }),
  regional('regional-fence-skipped', 'An insert validates no fence of its table partition.', /is fenced by DDL/, {
    file: 'sql/execute/modify/partition-targets.ts',
    find: ' || isRegional(catalog, leaf)',
    replace: '',
  }),
]
