/**
 * `npm run bench:apps`: the statements of ordinary applications, on a standalone node and on PostgreSQL.
 * `forum-cluster` goes through a non-leaseholder of three nodes.
 *
 *   node bench/run.ts apps [--only NAME[,NAME]] [--case REGEXP] [--rounds 3] [--json]
 *
 * `writes`, `builds` and `catalog` report the servers' CPU time. `--seconds` is the length of a round of `queue` or `pg-boss`, and `--case-ms` the time for which a case repeats in each round.
 */

import { builds } from './apps/builds.ts'
import { captured } from './apps/captured.ts'
import { compareCases } from './apps/cases.ts'
import { catalog } from './apps/catalog.ts'
import { clinic } from './apps/clinic.ts'
import { events } from './apps/events.ts'
import { forum } from './apps/forum.ts'
import { growth } from './apps/growth.ts'
import { bossQueue, plainQueue, queue } from './apps/queue.ts'
import { shop } from './apps/shop.ts'
import { writes } from './apps/writes.ts'
import { Options, Report } from './report.ts'

const options = new Options(process.argv.slice(2))
const report = new Report(options.has('json'))

const applications: Record<string, () => Promise<void>> = {
  forum: () => compareCases('forum', forum, options, report),
  'forum-cluster': () => compareCases('forum, three nodes', forum, options, report, { system: 'three-nodes' }),
  shop: () => compareCases('shop', shop, options, report),
  clinic: () => compareCases('clinic', clinic, options, report),
  captured: () => compareCases('captured', captured, options, report),
  events: () => compareCases('events', events(5_000_000), options, report),
  'events-128': () => compareCases('events, 128 MiB', events(5_000_000), options, report, { cacheMiB: 128 }),
  builds: () => compareCases('builds', builds, options, report, { isCpu: true }),
  writes: () => compareCases('writes', writes, options, report, { isCpu: true }),
  'writes-cluster': () =>
    compareCases('writes, three nodes', writes, options, report, { system: 'three-nodes', isCpu: true }),
  catalog: () => catalog('standalone', options, report),
  'catalog-cluster': () => catalog('three-nodes', options, report),
  growth: () => growth(options, report),
  queue: () => queue('queue', plainQueue, options, report),
  'pg-boss': () => queue('pg-boss', bossQueue, options, report),
}

const known = Object.keys(applications)
const chosen = options.text('only')?.split(',') ?? known
const unknown = chosen.find((name) => !known.includes(name))
if (unknown !== undefined)
  throw new Error(`there is no application called '${unknown}': choose from ${known.join(', ')}`)
for (const name of chosen) await applications[name]()
