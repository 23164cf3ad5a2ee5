/**
 * `npm run bench:availability`: the errors that an application without retry code sees while three real nodes restart,
 * crash and upgrade. It fails if a payment is lost or doubled, or a scenario misses its floor.
 *
 *   node bench/run.ts availability [--only restarts,kills,soak,upgrade] [--rounds 5] [--kills 20]
 *                                  [--soak-seconds 2700] [--fault-seconds 120] [--projects 100] [--memory-mib 1024]
 */
import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type pg from 'pg'
import { lastRelease } from '../src/base/index.ts'
import { type Client, open } from '../src/client/index.ts'
import { createPool } from '../src/client/pg.ts'
import { launcher } from '../test/cluster/node-process.ts'
import { ProcessCluster } from '../test/cluster/process-cluster.ts'
import { checkOutPrevious } from '../test/recovery/previous-release.ts'
import { Ledger } from './availability/ledger.ts'
import { Load } from './availability/load.ts'
import { soak } from './availability/soak.ts'
import { Options } from './report.ts'
import { record } from './results.ts'

interface Site {
  readonly cluster: ProcessCluster
  readonly url: string
  readonly db: Client
  readonly pool: pg.Pool
  readonly ledger: Ledger
  readonly load: Load
  /** Prints and records a figure. The command fails unless it meets its floor. */
  figure(name: string, value: number, unit?: string, meetsFloor?: boolean): void
}

const options = new Options(process.argv.slice(2))
const memoryMiB = options.number('memory-mib', 1024)
const nodes = [1, 2, 3]

async function restart({ cluster, load }: Site, node: number, signal: NodeJS.Signals): Promise<void> {
  await cluster.node(node).end(signal)
  await load.progress()
  await cluster.start(node, [], { launcher })
  await cluster.replicated(3)
  await load.progress()
}

function printErrors(whose: string, { errors }: Load): void {
  for (const [error, all] of Map.groupBy(errors, String)) console.log(`  ${whose}: ${all.length} × ${error}`)
}

const scenarios: Record<string, (site: Site) => Promise<void>> = {
  async restarts(site) {
    const { cluster, load } = site
    for (let round = 0; round < options.number('rounds', 5); round++)
      for (const node of nodes) await restart(site, node, 'SIGTERM')
    await cluster.start(4, [1])
    await load.progress()
    await promisify(execFile)(launcher, ['decommission', '2', '--http', `127.0.0.1:${cluster.node(1).httpPort}`])
    await cluster.node(2).end()
    await load.progress()
  },

  async kills(site) {
    for (let kill = 0; kill < options.number('kills', 20); kill++) {
      const leader = await site.cluster.leader(1)
      await restart(site, kill % 2 === 0 ? leader : (leader % 3) + 1, 'SIGKILL')
    }
  },

  async soak({ cluster, db, pool, load, figure }) {
    const { peakMiB, isRestoredEqual, maintenance } = await soak(cluster, db, pool, load, {
      seconds: options.number('soak-seconds', 2700),
      faultSeconds: options.number('fault-seconds', 120),
      projects: options.number('projects', 100),
    })
    const perMillion = (1e6 * load.errors.length) / (load.succeeded + load.errors.length)
    figure('errors in a million requests', perMillion, '', perMillion <= 100)
    figure(`peak memory of a node, of ${memoryMiB} MiB`, peakMiB, 'MiB', peakMiB <= memoryMiB)
    figure('restores that differ', Number(!isRestoredEqual), '', isRestoredEqual)
    figure('completed reports, migrations and backups', maintenance.succeeded)
    figure('failed ones', maintenance.errors.length)
    printErrors('maintenance', maintenance)
  },

  async upgrade(site) {
    const { cluster, url, db, ledger, load, figure } = site
    const released = (file: string): string => join(cluster.directory, 'src/client', file)
    await using oldDb: Client = await (await import(released('index.ts'))).open(url)
    const oldPool: pg.Pool = (await import(released('pg.ts'))).createPool(oldDb)
    const old = new Load().add(3, 10, ledger.application(oldPool, 50))
    try {
      for (const node of nodes) await restart(site, node, 'SIGTERM')
      await db.query('select lattice_finalize_upgrade()')
      await Promise.all([load.progress(), old.progress()])
    } finally {
      await old.stop()
    }
    figure('errors of the old client', old.errors.length)
    printErrors('old client', old)
  },
}

async function run(name: string): Promise<void> {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-availability-')))
  const load = new Load()
  const figure: Site['figure'] = (row, ours, unit = '', meetsFloor = true) => {
    record({ row: `${name}: ${row}`, ours, unit })
    console.log(`${name}: ${row}: ${Number(ours.toFixed(4))} ${unit}${meetsFloor ? '' : ' (misses the floor)'}`)
    if (!meetsFloor) process.exitCode = 1
  }
  try {
    const first = name === 'upgrade' ? checkOutPrevious(lastRelease.commit, cluster.directory) : launcher
    await cluster.form(3, () => ({ launcher: first, args: name === 'soak' ? ['--memory', `${memoryMiB}MiB`] : [] }))
    const url = `postgres://lattice@${nodes.map((node) => `127.0.0.1:${cluster.node(node).pgPort}`)}/lattice`
    await using db = await open(url, { discovery: true })
    const [pool, ledger] = [createPool(db, { max: 16 }), await Ledger.create(db)]
    await load.add(6, 10, ledger.application(pool)).progress()
    load.longestMs = 0
    await scenarios[name]({ cluster, url, db, pool, ledger, load, figure }).finally(() => load.stop())
    const { errors } = load
    const unknown = errors.filter((error) => error.startsWith('40003')).length
    figure('requests', load.succeeded + errors.length)
    figure(
      '40001 after another transaction changed a row that was read',
      ledger.conflicts,
      '',
      name !== 'restarts' || ledger.conflicts === 0,
    )
    // The soak has a floor of its own, and nodes of the last release replay no transaction for this client.
    const others = errors.length - ledger.conflicts
    figure('other errors', others, '', others === 0 || name === 'soak' || name === 'upgrade')
    printErrors('application', load)
    figure('unknown outcomes', unknown, '', unknown === 0 || name === 'upgrade')
    figure('longest request', load.longestMs, 'ms')
    const { lost, doubled, wrongBalances } = await ledger.audit(pool)
    figure(
      'payments lost or doubled, and wrong balances',
      lost + doubled + wrongBalances,
      '',
      !(lost || doubled || wrongBalances),
    )
  } finally {
    await cluster.close()
    await load.stop()
  }
}

const chosen = options.text('only')?.split(',') ?? Object.keys(scenarios)
if (chosen.some((name) => !(name in scenarios))) throw new Error(`--only takes ${Object.keys(scenarios).join(', ')}`)
for (const name of chosen) await run(name)
