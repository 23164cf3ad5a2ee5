/**
 * Runs a list of statements on PostgreSQL and on LatticeDB, and compares their times and rows. Each round starts
 * both servers empty, and they take turns at each case. A case's time is the median of the rounds.
 */
import pg from 'pg'
import type { Options, Report } from '../report.ts'
import { geometricMean, percentile, type System, type SystemName, startSystem } from '../systems.ts'

export type Statement = string | readonly [text: string, parameters: unknown[]]

export interface Case {
  readonly name: string
  /** A function receives the number of the repetition, from 0. The rows of repetition 0 must be equal, in any order. */
  readonly sql: string | ((repetition: number) => Statement)
  /** Runs one time in a round, and whatever `--case` says, since later cases may depend on it. */
  readonly once?: boolean
  /** Like `once`, and is not reported. */
  readonly untimed?: boolean
}

export interface Setup {
  /** A standalone node by default. Three nodes are reached through a non-leaseholder. */
  readonly system?: SystemName
  readonly cacheMiB?: number
  /** Reports the servers' CPU time for each case that runs once, in place of the elapsed time. */
  readonly isCpu?: boolean
}

export interface Measurement {
  readonly ms: number
  readonly rows: string
}

/** A longer list publishes only its mean and its worst cases. */
const maxCasesInFull = 10
const worstCases = 4

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index))
}

/** `$from, $from+1, …` */
export function placeholders(count: number, from = 1): string {
  return times(count, (index) => `$${from + index}`).join(', ')
}

/** Returns the mean time of the repetitions after the first, which fill `budgetMs`. */
export async function measure(client: pg.Client, { sql, once, untimed }: Case, budgetMs: number): Promise<Measurement> {
  const run = (repetition: number): Promise<pg.QueryResult> => {
    const statement = typeof sql === 'string' ? sql : sql(repetition)
    return typeof statement === 'string' ? client.query(statement) : client.query(statement[0], statement[1])
  }
  let began = performance.now()
  const last = [await run(0)].flat().at(-1)!
  const firstMs = performance.now() - began
  const rows = last.rows
    .map((row) => JSON.stringify(row))
    .sort()
    .join('\n')
  if (once || untimed || firstMs > 2 * budgetMs) return { ms: firstMs, rows }
  let count = 0
  for (began = performance.now(); performance.now() - began < budgetMs; ) await run(++count)
  return { ms: (performance.now() - began) / count, rows }
}

/** Returns PostgreSQL's time and ours for each case. Throws if their rows differ. */
async function runRound(
  cases: readonly Case[],
  budgetMs: number,
  { system = 'standalone', cacheMiB, isCpu }: Setup,
): Promise<[theirs: number, ours: number][]> {
  await using cleanup = new AsyncDisposableStack()
  const clients: pg.Client[] = []
  const systems: System[] = []
  for (const name of ['postgresql', system] as const) {
    systems.push(cleanup.use(await startSystem(name, [], cacheMiB)))
    const client = new pg.Client(systems.at(-1)!.url)
    await client.connect()
    cleanup.defer(() => client.end())
    await client.query("set timezone = 'UTC'")
    clients.push(client)
  }
  const results: [number, number][] = []
  const measureOn = async (side: number, one: Case): Promise<Measurement> => {
    const before = systems[side].cpuSeconds()
    const result = await measure(clients[side], one, budgetMs)
    return isCpu && one.once ? { ...result, ms: 1000 * (systems[side].cpuSeconds() - before) } : result
  }
  for (const one of cases) {
    const theirs = await measureOn(0, one)
    const ours = await measureOn(1, one)
    if (ours.rows !== theirs.rows) throw new Error(`${one.name}: the rows differ from PostgreSQL's`)
    results.push([theirs.ms, ours.ms])
  }
  return results
}

export async function compareCases(
  name: string,
  all: readonly Case[],
  options: Options,
  report: Report,
  setup: Setup = {},
): Promise<void> {
  const wanted = new RegExp(options.text('case') ?? '', 'i')
  const cases = all.filter((one) => one.once || one.untimed || wanted.test(one.name))
  const rounds: [number, number][][] = []
  for (let round = 0; round < options.number('rounds', 3); round++)
    rounds.push(await runRound(cases, options.number('case-ms', 1000), setup))
  const row = (title: string, peer: number, ours: number, isDetail: boolean, indexes: number[]): void =>
    report.row({
      bench: 'apps',
      row: `${name}: ${title}`.padEnd(report.json ? 0 : 48),
      ours,
      rounds: rounds.map((round) => geometricMean(indexes.map((index) => round[index][1]))),
      peer,
      peerName: 'postgresql-15',
      unit: 'ms',
      higherIsBetter: false,
      isDetail,
    })
  const median = (index: number, side: number): number =>
    percentile(
      rounds.map((round) => round[index][side]),
      0.5,
    )
  const timed = cases.flatMap(({ name: title, untimed }, index) =>
    untimed || !wanted.test(title) ? [] : [{ title, index, theirs: median(index, 0), ours: median(index, 1) }],
  )
  if (timed.length === 0) return
  const worstFirst = timed.toSorted((a, b) => a.theirs / a.ours - b.theirs / b.ours)
  const published = timed.length <= maxCasesInFull ? timed : worstFirst.slice(0, worstCases)
  for (const one of timed) row(one.title, one.theirs, one.ours, !published.includes(one), [one.index])
  const [theirs, ours] = [timed.map((one) => one.theirs), timed.map((one) => one.ours)]
  row(
    'geometric mean',
    geometricMean(theirs),
    geometricMean(ours),
    false,
    timed.map(({ index }) => index),
  )
}
