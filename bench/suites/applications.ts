/** The suites whose cases are lists of statements in bench/apps. */
import { breadth } from '../apps/breadth.ts'
import { builds } from '../apps/builds.ts'
import { cacheMisses } from '../apps/cache-misses.ts'
import { captured } from '../apps/captured.ts'
import { clinic } from '../apps/clinic.ts'
import { events } from '../apps/events.ts'
import { forum } from '../apps/forum.ts'
import { shop } from '../apps/shop.ts'
import { writes } from '../apps/writes.ts'
import type { Suite } from '../suite.ts'
import { statementSuite } from './statements.ts'

const oneNode = { ours: ['standalone'], peers: ['postgresql'] } as const
const bothSizes = { ours: ['standalone', 'three-nodes'], peers: ['postgresql', 'postgresql-quorum'] } as const

export const breadthAt = (rows: number): Suite =>
  statementSuite((size) => [
    { ...bothSizes, cases: breadth(size(rows, 1000)), warmSeconds: 0.03, hasOneClusterRound: true },
  ])

export const applications = statementSuite(() =>
  Object.entries({ forum, shop, clinic, captured }).map(([title, cases]) => ({
    ...(title === 'forum' ? bothSizes : oneNode),
    ...{ title, cases, warmSeconds: 0.5 },
  })),
)

export const largeChanges = statementSuite(() => [
  { ...oneNode, title: 'builds', cases: builds, warmSeconds: 0 },
  { ...bothSizes, title: 'writes', cases: writes, warmSeconds: 0 },
])

export const pointReads = statementSuite((size) =>
  [3, 12, 30].map((hashes) => ({
    ...{ ...oneNode, title: `${32 * hashes} bytes`, cases: cacheMisses(size(64, 1), hashes) },
    ...{ warmSeconds: 1.5, cacheMiB: 8 },
  })),
)

export const largeTable = statementSuite((size) => {
  const workload = { ...oneNode, cases: events(size(5_000_000, 75_000)), warmSeconds: 0.7 }
  return [
    { ...workload, title: 'events' },
    { ...workload, title: 'events, 128 MiB', cacheMiB: 128 },
  ]
})
