/** The servers that outside workloads run on: LatticeDB and PostgreSQL 15, alone or as three nodes with quorum commit. */
import { execFile } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type NodeProcess, startNode } from '../test/cluster/node-process.ts'
import { ProcessCluster } from '../test/cluster/process-cluster.ts'
import { checkOutPrevious } from '../test/recovery/previous-release.ts'
import { postgresPort, startPostgres, startStandbys } from './postgres.ts'

export type SystemName = 'standalone' | 'postgresql' | 'three-nodes' | 'postgresql-quorum'

export interface System extends AsyncDisposable {
  readonly name: SystemName
  /** Of a node that did not lead the cluster at its start, or of the only server. */
  readonly url: string
  /** Of every server that takes clients. */
  readonly urls: readonly string[]
  /** Of the largest node. For PostgreSQL: the primary's processes together, with shared memory counted once. */
  peakMiB(): number
  /** Of all nodes, without transfers. Absent for PostgreSQL. */
  leasesLost?(): Promise<number>
  /** Starts `peakMiB` again from the memory in use now. */
  resetPeak(): void
  /** Ends the sampling behind PostgreSQL's `peakMiB`, which blocks this process for tens of milliseconds every 3 s. */
  stopSampling?(): void
  /** Of all nodes. For PostgreSQL: of the primary's processes, including those that have ended. */
  cpuSeconds(): number
  /** Of the nodes' main threads, which order their commits, or only of that behind `url`. 0 for PostgreSQL. */
  mainThreadSeconds(url?: string): number
}

/**
 * @param args flags for each LatticeDB node
 * @param cacheMiB the block cache, or shared_buffers
 * @param release the commit of an earlier release, to run instead of this checkout
 */
export async function startSystem(
  name: SystemName,
  args: readonly string[] = [],
  cacheMiB?: number,
  release?: string,
): Promise<System> {
  await using cleanup = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), `bench-${name}-`))
  chmodSync(directory, 0o755)
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
  const config = join(directory, 'config.json')
  if (cacheMiB !== undefined) writeFileSync(config, JSON.stringify({ memory: { cache: `${cacheMiB}MiB` } }))
  const launcher = release === undefined ? undefined : checkOutPrevious(release, directory)
  const started = name.startsWith('postgresql')
    ? postgres(name, directory, cleanup, cacheMiB === undefined ? [] : [`shared_buffers=${cacheMiB}MB`])
    : await lattice(
        name,
        directory,
        { args: cacheMiB === undefined ? args : [...args, '--config', config], launcher },
        cleanup,
      )
  const owned = cleanup.move()
  return { name, url: started.urls[0], ...started, [Symbol.asyncDispose]: () => owned.disposeAsync() }
}

type Started = Omit<System, 'name' | 'url' | typeof Symbol.asyncDispose>

/** Returns the CPU seconds that the processes have used, with their children that have ended. */
export function cpuSeconds(...pids: number[]): number {
  const fields = pids.map((pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' '))
  return fields.flatMap((one) => one.slice(11, 15)).reduce((sum, ticks) => sum + Number(ticks), 0) / 100
}

function kibibytes(pid: number, file: string, field: string): number {
  try {
    return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1] ?? 0)
  } catch {
    return 0 // The process has ended.
  }
}

async function lattice(
  name: SystemName,
  directory: string,
  options: { readonly args: readonly string[]; readonly launcher: string | undefined },
  cleanup: AsyncDisposableStack,
): Promise<Started> {
  let nodes: NodeProcess[]
  if (name === 'standalone') {
    nodes = [await startNode(join(directory, 'data'), options)]
    cleanup.defer(async () => void (await nodes[0].end('SIGKILL')))
  } else {
    const cluster = new ProcessCluster(directory)
    cleanup.defer(() => cluster.end())
    await cluster.form(3, () => options)
    const leader = await cluster.leader(1)
    nodes = [1, 2, 3].map((step) => cluster.node(((leader + step - 1) % 3) + 1))
  }
  const peakMiB = (): number => Math.max(...nodes.map(({ pid }) => kibibytes(pid, 'status', 'VmHWM'))) / 1024
  const resetPeak = (): void => {
    for (const { pid } of nodes) writeFileSync(`/proc/${pid}/clear_refs`, '5')
  }
  return {
    urls: nodes.map(({ url }) => url),
    peakMiB,
    resetPeak,
    async leasesLost(): Promise<number> {
      const pages = await Promise.all(
        nodes.map(async ({ host, httpPort }) => (await fetch(`http://${host}:${httpPort}/metrics`)).text()),
      )
      return pages.reduce((sum, page) => sum + Number(/^lattice_leases_lost_total\S* (\d+)/m.exec(page)![1]), 0)
    },
    cpuSeconds: () => cpuSeconds(...nodes.map(({ pid }) => pid)),
    mainThreadSeconds: (only) =>
      nodes
        .filter(({ url }) => url === (only ?? url))
        .reduce(
          (sum, { pid }) => sum + Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8'), 10) / 1e9,
          0,
        ),
  }
}

function postgres(name: SystemName, directory: string, cleanup: AsyncDisposableStack, settings: string[]): Started {
  const data = join(directory, 'primary')
  cleanup.defer(startPostgres(data, settings))
  if (name === 'postgresql-quorum') cleanup.defer(startStandbys(directory))
  const pid = Number(readFileSync(join(data, 'postmaster.pid'), 'utf8').split('\n')[0])
  let peak = 0
  const children = (): number[] =>
    readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number)
  const sample = (): number => {
    const now = [pid, ...children()].reduce((sum, one) => sum + kibibytes(one, 'smaps_rollup', 'Pss'), 0)
    peak = Math.max(peak, now / 1024)
    return peak
  }
  const timer = setInterval(sample, 3000)
  cleanup.defer(() => clearInterval(timer))
  return {
    urls: [`postgres://postgres@127.0.0.1:${postgresPort}/postgres`],
    peakMiB: sample,
    stopSampling: () => clearInterval(timer),
    resetPeak: () => void (peak = 0),
    cpuSeconds(): number {
      // A backend that ends meanwhile would be missing, or counted twice.
      for (;;) {
        const listed = children()
        try {
          const seconds = cpuSeconds(pid, ...listed)
          if (String(children()) === String(listed)) return seconds
        } catch (error) {
          if (String(children()) === String(listed)) throw error
        }
      }
    },
    mainThreadSeconds: () => 0,
  }
}

/** Runs commands in one psql session. Throws at the first error. */
export async function psql(url: string, commands: readonly string[]): Promise<{ output: string; seconds: number }> {
  const args = ['-XAt', '-v', 'ON_ERROR_STOP=1', url, ...commands.flatMap((command) => ['-c', command])]
  const began = performance.now()
  const { stdout } = await promisify(execFile)('psql', args, { maxBuffer: 1 << 28, timeout: 1_800_000 })
  return { output: stdout.trim(), seconds: (performance.now() - began) / 1000 }
}

export function percentile(values: readonly number[], fraction: number): number {
  return values.toSorted((a, b) => a - b)[Math.min(values.length - 1, Math.floor(values.length * fraction))]
}

export function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length)
}
