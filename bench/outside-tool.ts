/** Runs an outside load generator against LatticeDB and PostgreSQL, alone and as three nodes, and prints the ratios. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { type Options, Report } from './report.ts'
import { type System, type SystemName, startSystem } from './systems.ts'

export interface Result {
  readonly workload: string
  readonly perSecond: number
  readonly p99Ms: number
  /** Transactions of all kinds for each second of the servers' CPU. */
  readonly perCpuSecond?: number
}

const pairs: Readonly<Record<string, readonly [ours: SystemName, peer: SystemName]>> = {
  standalone: ['standalone', 'postgresql'],
  cluster: ['three-nodes', 'postgresql-quorum'],
}

/** `measure` loads an empty system, runs the workloads and checks the data. */
export async function compareSystems(
  bench: string,
  options: Options,
  measure: (system: System, report: Report) => Promise<readonly Result[]>,
): Promise<void> {
  const report = new Report(options.has('json'))
  const run = async (name: SystemName): Promise<{ results: readonly Result[]; peakMiB: number }> => {
    report.note(`measuring ${name}`)
    await using system = await startSystem(name)
    return { results: await measure(system, report), peakMiB: system.peakMiB() }
  }
  for (const part of options.text('only')?.split(',') ?? Object.keys(pairs)) {
    if (!Object.hasOwn(pairs, part)) throw new Error(`--only takes ${Object.keys(pairs).join(' or ')}`)
    const [name, peerName] = pairs[part]
    const [theirs, own] = [await run(peerName), await run(name)]
    const row = (label: string, ours: number, peer: number, unit: string): void =>
      report.row({ bench, row: `${name}: ${label}`, ours, peer, peerName, unit, higherIsBetter: unit === '/s' })
    for (const [i, { workload, perSecond, p99Ms, perCpuSecond }] of own.results.entries()) {
      row(workload, perSecond, theirs.results[i].perSecond, '/s')
      row(`${workload}, p99`, p99Ms, theirs.results[i].p99Ms, 'ms')
      // PostgreSQL's standbys are not counted, so only single servers compare.
      if (perCpuSecond !== undefined && name === 'standalone')
        row('transactions by server CPU time', perCpuSecond, theirs.results[i].perCpuSecond!, '/s')
    }
    row('peak memory', own.peakMiB, theirs.peakMiB, 'MiB')
  }
}

/** Returns what the tool printed. */
export async function runTool(program: string, args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(program, args, { maxBuffer: 1 << 28, timeout: 1_800_000 })
  return stdout + stderr
}

/** Returns the number that the first group of `pattern` captures. */
export function figure(output: string, pattern: RegExp): number {
  const found = pattern.exec(output)
  if (found === null) throw new Error(`${pattern} is missing from the output:\n${output.slice(-2000)}`)
  return Number(found[1])
}
