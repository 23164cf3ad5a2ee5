/**
 * Runs a list of statements on each system, and compares their rows with the first system's. In each round every system
 * starts empty and has the machine to itself, so a first run includes planning and V8's compilation.
 */
import { createHash } from 'node:crypto'
import pg from 'pg'
import { type Case, statementOf } from '../apps/cases.ts'
import { isCluster, ownSystems, type Reading, type SystemName } from '../figures.ts'
import { closedLoop, progress, type Run, type Side, type Suite, settle } from '../suite.ts'
import { minCpuSeconds, type System, startSystem } from '../systems.ts'

export interface Connection extends AsyncDisposable {
  /** Returns the rows of the last statement. */
  query(text: string, values?: unknown[]): Promise<unknown[][]>
}

export interface Workload {
  /** Starts the names of the groups. */
  readonly title?: string
  readonly cases: readonly Case[]
  readonly ours: readonly SystemName[]
  /** PostgreSQL with standbys runs only the cases that write. */
  readonly peers: readonly SystemName[]
  /** The time that the warm runs of a case fill. There is at least one. */
  readonly warmSeconds: number
  readonly cacheMiB?: number
  /** Clusters run only in the last round, unless `--rounds` is given or cases are selected. */
  readonly hasOneClusterRound?: boolean
  /** The rows must also have the same order. */
  readonly isOrdered?: boolean
  connect?(system: System): Promise<Connection>
  /** Loads data before the first case, as the case `load`. */
  load?(system: System, connection: Connection): Promise<readonly Reading[]>
  /** Measures the system after the last case, as the case `size`. */
  size?(system: System, connection: Connection): Promise<readonly Reading[]>
}

/** Opens a session with one thread, and on a cluster keeps the leases away from it. */
export async function connectServer({ name, url }: System, timeoutSeconds: number): Promise<Connection> {
  const client = new pg.Client(url).on('error', () => {})
  await client.connect()
  await client.query(`set timezone = 'UTC'; set work_mem = '64MB'; set statement_timeout = '${Math.floor(timeoutSeconds)}s';
    set max_parallel_workers_per_gather = 0; set max_parallel_maintenance_workers = 0; set client_min_messages = error`)
  if (name === 'three-nodes') await client.query('alter system set lattice.auto_rebalance = off')
  return {
    query: async (text, values) => [await client.query({ text, values, rowMode: 'array' })].flat().at(-1)!.rows,
    [Symbol.asyncDispose]: async () => void client.connection.stream.destroy(),
  }
}

const changesData = ({ once, untimed }: Case): boolean => once === true || untimed === true

export async function compareStatements(run: Run, workload: Workload): Promise<void> {
  const prefix = workload.title === undefined ? '' : `${workload.title}: `
  const isWanted = (one: Case): boolean => !one.untimed && run.wants(prefix + one.name)
  const cases = workload.cases
    .slice(0, workload.cases.findLastIndex((one) => isWanted(one) || run.plan.cases === undefined) + 1)
    .filter((one) => isWanted(one) || changesData(one))
  if (cases.length === 0 && workload.load === undefined) return
  const expected = new Map<Case, { count: number; digest: string }>()
  /** By name: the first run of a case on the current system. */
  const costs = new Map<string, { ms: number; cpuSeconds: number }>()

  const check = (one: Case, side: Side, rows: readonly unknown[][]): void => {
    const lines = rows.map((row) => JSON.stringify(row, (_, value) => (typeof value === 'bigint' ? `${value}` : value)))
    const digest = createHash('md5')
      .update(`${workload.isOrdered ? lines : lines.sort()}`)
      .digest('hex')
    if (!expected.has(one) && side.name !== 'duckdb') expected.set(one, { count: rows.length, digest })
    // DuckDB's numbers have other types.
    const isEqual =
      side.name === 'duckdb' ? rows.length === expected.get(one)?.count : digest === expected.get(one)!.digest
    if (!isEqual) throw new Error(`the rows differ from the peer's, and start with ${lines[0]}`)
  }

  const measure = async (one: Case, side: Side, system: System, connection: Connection): Promise<Reading[]> => {
    const earlier = costs.get(one.cleansUpAfter ?? '') ?? { ms: 0, cpuSeconds: 0 }
    const compacts = one.cleansUpAfter !== undefined && ownSystems.includes(side.name)
    const cpuBefore = changesData(one) ? system.cpuSeconds() : 0
    const began = performance.now()
    if (compacts) await connection.query('checkpoint')
    const rows = await connection.query(...statementOf(one, 0))
    if (compacts) await settle(system, (1000 * run.plan.caseSeconds) / 2)
    const value = earlier.ms + performance.now() - began
    const cpuSeconds = changesData(one) ? earlier.cpuSeconds + system.cpuSeconds() - cpuBefore : 0
    costs.set(one.name, { ms: value, cpuSeconds })
    check(one, side, rows)
    if (!isWanted(one)) return []
    if (one.once) {
      const cpuMs = 1000 * Math.max(minCpuSeconds, cpuSeconds)
      const versus = side.name === 'three-nodes' ? 'standalone' : undefined
      return [
        { value, unit: 'ms', group: `${prefix}writes and DDL` },
        { metric: 'CPU', value: cpuMs, unit: 'ms', group: `${prefix}CPU of writes and DDL`, versus },
      ]
    }
    let repetition = 0
    const warm = await closedLoop(1, run.seconds(workload.warmSeconds), () =>
      connection.query(...statementOf(one, ++repetition)),
    )
    return [
      { metric: 'first', value, unit: 'ms', group: `${prefix}first runs` },
      { metric: 'warm', value: 1000 / warm.perSecond, unit: 'ms', group: `${prefix}warm runs` },
    ]
  }

  const runAll = async (side: Side): Promise<void> => {
    await using cleanup = new AsyncDisposableStack()
    let [system, connection] = [] as unknown as [System, Connection]
    const began = performance.now()
    const isReady = await run.measure(side, `${prefix}setup`, async () => {
      system = cleanup.use(await startSystem(side.name, [], run.plan.cacheMiB ?? workload.cacheMiB, side.build))
      connection = cleanup.use(await (workload.connect?.(system) ?? connectServer(system, run.plan.caseSeconds - 1)))
    })
    if (!isReady) return
    const step = (name: 'load' | 'size'): Promise<boolean> =>
      run.measure(side, name, async () => {
        const readings = await workload[name]?.(system, connection)
        return run.wants(name) ? readings : []
      })
    if (!(await step('load'))) return
    const own = side.name === 'postgresql-quorum' ? cases.filter(changesData) : cases
    for (const [i, one] of own.entries()) {
      if (!changesData(one) && (i === 0 || changesData(own[i - 1]))) await settle(system, run.size(2000, 0))
      const hasPassed = await run.measure(side, prefix + one.name, () => measure(one, side, system, connection))
      // A failed script may have left its transaction open.
      if (!hasPassed && side.name !== 'duckdb')
        await run.measure(side, prefix + one.name, async () => void (await connection.query('rollback')))
    }
    if (run.wants('size')) await step('size')
    await run.measure(side, 'end', async () => progress(system, 'ran its cases', began))
  }

  await run.alternate(run.sides(workload.ours, workload.peers), async (order, isLast) => {
    const skipsClusters =
      workload.hasOneClusterRound && !isLast && !run.plan.hasOwnRounds && run.plan.cases === undefined
    for (const side of order) if (!skipsClusters || !isCluster(side.name)) await runAll(side)
  })
}

/** @param workloadsOf receives a function that chooses between the full and the smoke size */
export function statementSuite(workloadsOf: (size: Run['size']) => readonly Workload[]): Suite {
  return {
    cases: () =>
      workloadsOf((full) => full).flatMap(({ title, cases }) =>
        cases.filter(({ untimed }) => !untimed).map(({ name }) => (title === undefined ? name : `${title}: ${name}`)),
      ),
    async run(run) {
      for (const workload of workloadsOf(run.size.bind(run))) await compareStatements(run, workload)
    },
  }
}
