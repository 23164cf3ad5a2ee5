/** Bugs of merges, relays, identifier reclamation and lease moves. */
import type { Plant } from '../plant.ts'

const merging = { nodes: 3, splitBytes: 1 << 30, workloads: ['bank', 'lists'], clients: 8, pauseMs: 60 } as const

export const poolPlants: readonly Plant[] = [
  {
    name: 'sealed-serves',
    breaks: 'the right side of a merge keeps its lease and accepts writes after its seal',
    edits: [
      {
        file: 'replication/partitions/partition-replica.ts',
        find: ' || this.merge.sealed) return false\n    if (!this.#host',
        replace: ') return false\n    if (!this.#host',
      },
      {
        file: 'replication/partitions/partition-replica.ts',
        find: ' || this.#sealing || this.merge.sealed) return false',
        replace: ') return false',
      },
      {
        file: 'replication/partitions/merge-coordinator.ts',
        find: "const sealIndex = await this.#log(right, { step: 'seal', epoch })",
        replace: "const sealIndex = await this.#log(right, { step: 'seal', epoch }); right.frozen = false",
      },
    ],
    wishes: { ...merging, faults: ['split', 'merge', 'slowDisk'], delayMicros: [1_000, 20_000] },
    seconds: 15,
    guards:
      /^(missing-version|lost-write|lost-append|wrong-total|two-owners|replicas?-differ)|unfinished transactions is not merged/,
  },
  {
    name: 'merge-two-shares',
    breaks: 'a merged partition takes the two prepares of a gateway that missed the merge for one',
    edits: [
      {
        file: 'transaction/partitions/partition-state.ts',
        find: 'return held !== undefined && Buffer.compare(held, first) !== 0',
        replace: 'return false',
      },
    ],
    wishes: {},
    test: 'test/pool/merge.test.ts',
    guards: /missed the merge/,
  },
  {
    name: 'relay-hides-delivery',
    breaks: 'a request that a failed relay may have delivered counts as unseen, and is repeated',
    edits: [
      {
        file: 'cluster/relay.ts',
        find: '        if (!isUnseen(error)) throw error',
        replace:
          '        if (error instanceof RemoteFailure && error.sent) throw new RemoteFailure(error.code, error.message, false)\n        if (!isUnseen(error)) throw error',
      },
    ],
    wishes: {
      nodes: 3,
      faults: ['link'],
      workloads: ['bank', 'lists'],
      delayMicros: [1_000, 20_000],
      clients: 10,
      pauseMs: 20,
    },
    seconds: 15,
    guards: /^relay-repeats/,
  },
  {
    name: 'reclaim-copies',
    breaks: 'a reclaimed reserve stays with its former owner too',
    edits: [{ file: 'node/pool/identifier-supply.ts', find: '{ ...theirs, ranges: [] })', replace: 'theirs)' }],
    wishes: { nodes: 3, faults: ['reclaim', 'kill'], workloads: ['bank'] },
    seconds: 12,
    guards: /^identifier-twice/,
  },
  {
    name: 'transfer-keeps-lease',
    breaks: 'a leaseholder goes on serving while it hands the lease to another node',
    edits: [
      {
        file: 'replication/partitions/partition-replica.ts',
        find: ' || raft.transferring !== 0 || this.merge',
        replace: ' || this.merge',
      },
      {
        file: 'replication/raft/leadership.ts',
        find: 'if (this.abdicated || !this.settled',
        replace: 'if (!this.settled',
      },
    ],
    wishes: { nodes: 3, faults: ['transfer', 'oneWay', 'slow'], workloads: ['registers'], delayMicros: [50, 20_000] },
    guards: /^(two-leases|not-linearizable)/,
  },
  {
    name: 'stalls-count-as-outage',
    breaks: 'A gateway counts its waits at a live leaseholder as time without one, and fails the commit.',
    edits: [
      { file: 'transaction/partitions/routing.ts', find: 'responded ? waitedMs : patienceMs', replace: 'patienceMs' },
    ],
    wishes: {},
    test: 'src/testing/slow-commits.test.ts',
    guards: /outlasts write stalls/,
  },
  {
    name: 'validation-reads-cold-rows',
    breaks: 'A commit reads every locked row again, and starts over at each cache miss.',
    edits: [
      {
        file: 'transaction/partitions/commit/commit-validator.ts',
        find: 'checks.keys.length > knobs.manyKeyChecks',
        replace: 'false',
      },
    ],
    wishes: {},
    test: 'src/testing/slow-commits.test.ts',
    guards: /more cold rows/,
  },
  {
    name: 'validation-never-ends',
    breaks: 'A commit whose blocks exceed the cache loads them again and again.',
    edits: [
      {
        file: 'transaction/partitions/commit/commit-validator.ts',
        find: 'this.#cold.set(check, newColdCheck(this.#engine))',
        replace: '',
      },
    ],
    wishes: {},
    test: 'src/testing/slow-commits.test.ts',
    guards: /exceed the cache, without/,
  },
  {
    name: 'decommission-not-announced',
    breaks: 'Only the node that was asked gossips a decommission, so its crash leaves the other draining.',
    edits: [
      {
        file: 'node/cluster/decommission.ts',
        find: 'membership.publish(leavingKey(host.nodeId), membership.self.incarnation)\n      await drain',
        replace: 'await drain',
      },
    ],
    wishes: {},
    test: 'test/pool/membership.test.ts',
    guards: /before it has gossiped/,
  },
  {
    name: 'simulated-operation-outlives-node',
    breaks: 'An operation on a simulated cluster waits for a node that has crashed.',
    edits: [{ file: 'testing/sim-node.ts', find: 'onOver.add(lost)\n      running', replace: 'running' }],
    wishes: {},
    test: 'src/testing/interrupted-operations.test.ts',
    guards: /fails at once when the leader crashes/,
  },
]
