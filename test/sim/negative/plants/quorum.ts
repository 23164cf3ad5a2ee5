/** Planted bugs of quorum tables. */
import type { Plant } from '../plant.ts'

const folder = 'replication/quorum'
const steady = { nodes: 3, replicas: 3, ringChanges: [], hintLoss: 1, twoDown: false } as const

export const quorumPlants: readonly Plant[] = [
  {
    name: 'quorum-early-purge',
    breaks: 'a replica purges tombstones that the others lack, so deleted rows return',
    edits: [
      {
        file: `${folder}/sweep.ts`,
        find: 'const { status, floor } = replica.keyspaces.get(table.replicas)!.states',
        replace:
          'const { status } = replica.keyspaces.get(table.replicas)!.states; ' +
          'const floor = table.newest.map((newest) => newest - 2_000_000)',
      },
    ],
    wishes: {},
    quorum: { ...steady, faults: ['isolate'] },
    guards: /^resurrection/,
  },
  {
    name: 'quorum-skipped-repair-range',
    breaks: 'anti-entropy skips every fourth range but raises its floor, so replicas stay different',
    edits: [
      {
        file: `${folder}/anti-entropy.ts`,
        find: '{ ranges: unrepaired, whole: false }',
        replace: '{ ranges: unrepaired.map((flag, range) => (range % 4 === 0 ? 0 : flag)), whole: false }',
      },
    ],
    wishes: {},
    quorum: { ...steady, faults: ['isolate'] },
    guards: /^replicas-differ/,
  },
  {
    name: 'quorum-wrong-tie-break',
    breaks: 'of two writes with one timestamp, each replica keeps the first to arrive',
    edits: [
      {
        file: `${folder}/record.ts`,
        find: '(compareStamps(a, b) || compareKeys(a.cells ?? noBytes, b.cells ?? noBytes)) >= 0',
        replace: 'a.timestamp >= b.timestamp',
      },
    ],
    wishes: {},
    quorum: { ...steady, faults: ['link'] },
    guards: /^replicas-differ/,
  },
  {
    name: 'quorum-stale-ring',
    breaks: 'key lookups are routed by an old ring and replicas accept its epoch, so reads miss rows that have moved',
    edits: [
      {
        file: `${folder}/replica.ts`,
        find: 'keyspace?.ring.epoch !== epoch',
        replace: 'keyspace === undefined || keyspace.ring.epoch < epoch',
      },
      {
        file: `${folder}/read-coordinator.ts`,
        find: 'replica.ring(replicasOf(keys[0]))!',
        replace: '((this.rings ??= [])[replicasOf(keys[0])] ??= replica.ring(replicasOf(keys[0])))',
      },
    ],
    wishes: {},
    quorum: { ...steady, replicas: 1, ringChanges: ['join', 'join'], faults: ['skew'] },
    guards: /^(lost-write|stale-read|wrong-counter)/,
  },
  {
    name: 'quorum-filter-before-reconciliation',
    breaks: "each replica filters deleted rows out of a scan, so a stale replica's row wins",
    edits: [
      {
        file: `${folder}/replica-service.ts`,
        find: 'bytes += batch.valueEnd[i] - batch.valueStart[i]',
        replace:
          'if (!isIndex && isDeleted(entryAt(batch, i).record)) return true; ' +
          'bytes += batch.valueEnd[i] - batch.valueStart[i]',
      },
      {
        file: `${folder}/replica-service.ts`,
        find: 'const noBody: Body',
        replace:
          "import { decodeRecord as decode } from './record.ts'; " +
          'const isDeleted = (bytes) => decode(bytes).timestamp > 0 && !decode(bytes).cells; const noBody: Body',
      },
    ],
    wishes: {},
    quorum: { ...steady, faults: ['isolate', 'link'] },
    guards: /^resurrection/,
  },
  {
    name: 'quorum-hints-count',
    breaks: 'a hint counts toward the level, so an acknowledged write is on too few replicas',
    edits: [
      { file: `${folder}/write-coordinator.ts`, find: 'firstUnmet(requirements, isUp)', replace: 'undefined' },
      {
        file: `${folder}/write-coordinator.ts`,
        find: 'requirements, up, (node) =>',
        replace: 'requirements, nodes, (node) => !up.includes(node) ? Promise.resolve() :',
      },
    ],
    wishes: {},
    quorum: { ...steady, faults: ['isolate'] },
    guards: /^(lost-write|stale-read|resurrection|wrong-counter)/,
  },
]
