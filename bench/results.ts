/**
 * The published results in bench/results, and the tables and the chart that the manual shows of them.
 * Each file holds one command's latest run. `node bench/results.ts` regenerates the tables.
 */
import { execFileSync } from 'node:child_process'
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus, totalmem, type } from 'node:os'
import { join } from 'node:path'
import { chartOf } from './chart.ts'

export interface Figure {
  readonly row: string
  readonly ours?: number
  /** The value of each round, if `ours` is their median. */
  readonly rounds?: readonly number[]
  readonly unit?: string
  readonly peerName?: string
  readonly peer?: number
  /** Above 1 favours LatticeDB. */
  readonly ratio?: number
}

interface Run {
  readonly commit: string
  readonly machine: string
  readonly figures: readonly Figure[]
}

interface Results extends Run {
  /** The arguments of bench/run.ts. */
  readonly command: string
}

const checkout = join(import.meta.dirname, '..')
export const pagePaths = ['docs/benchmarks.md', 'docs/contributing/fast-paths.md']
export const chartPath = 'docs/benchmarks.svg'

/** The exit status of a run that completed correctly, but missed a target of speed. Its figures are published. */
export const missedTarget = 3

/** Hands a figure to bench/run.ts, from any of the benchmark's processes. */
export function record(figure: Figure): void {
  const file = process.env.BENCH_FIGURES
  const rounded = (_: string, value: unknown): unknown =>
    typeof value !== 'number' ? value : Number.isFinite(value) ? Number(value.toPrecision(6)) : undefined
  if (file !== undefined) appendFileSync(file, `${JSON.stringify(figure, rounded)}\n`)
}

/** Takes each figure from the run with its median value, and gives it the spread of all. A list of worst cases may vary between runs. */
export function medianOf(runs: readonly (readonly Figure[])[]): readonly Figure[] {
  if (runs.length === 1) return runs[0]
  const alike = Map.groupBy(runs.flat(), ({ row, unit, peerName }) => `${row} ${unit} ${peerName}`)
  const sizeOf = ({ ours, ratio }: Figure): number => ours ?? ratio ?? 0
  return Array.from(alike.values(), (figures) => ({
    ...figures.toSorted((a, b) => sizeOf(a) - sizeOf(b))[figures.length >> 1],
    rounds: figures.flatMap(({ ours, rounds }) => rounds ?? ours ?? []),
  }))
}

/** Returns the results by file name. */
export function readResults(root = checkout): Map<string, Results> {
  const folder = join(root, 'bench/results')
  return new Map(readdirSync(folder).map((file) => [file, JSON.parse(readFileSync(join(folder, file), 'utf8'))]))
}

/** Describes this checkout and machine. Uncommitted changes to the code add `-dirty` to the commit. */
export function origin(): Pick<Run, 'commit' | 'machine'> {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: checkout, encoding: 'utf8' }).trim()
  const isDirty = git('status', '--porcelain', '--', 'src', 'bench', ':!bench/results') !== ''
  const memory = `${Math.round(totalmem() / 2 ** 30)} GiB`
  return {
    commit: git('rev-parse', '--short=8', 'HEAD') + (isDirty ? '-dirty' : ''),
    machine: `${availableParallelism()} cores of ${cpus()[0].model}, ${memory}, ${type()}, Node ${process.versions.node}`,
  }
}

/** Replaces a file's results with the run, and regenerates the page. */
export function publish(file: string, run: Run, root = checkout): void {
  const { command } = readResults(root).get(file)!
  const text = JSON.stringify({ command, ...run }, undefined, 2)
  const onePerLine = text.replace(
    /^( {4})(\{[\s\S]*?^ {4}\})/gm,
    (_, indent, one) => indent + one.replace(/\n */g, ' '),
  )
  writeFileSync(join(root, 'bench/results', file), `${onePerLine}\n`)
  updatePage(root)
}

function updatePage(root: string): void {
  const results = readResults(root)
  for (const page of pagePaths.map((path) => join(root, path)))
    writeFileSync(page, withTables(readFileSync(page, 'utf8'), results))
  writeFileSync(join(root, chartPath), chartOf(results))
}

/** Matches a generated block, and captures the name of its file. */
export const generatedBlock = /<!-- results: (\S+) -->[\s\S]*?<!-- end -->/g

export function withTables(page: string, results: ReadonlyMap<string, Results>): string {
  return page.replace(generatedBlock, (_, file: string) => {
    if (!results.has(file)) throw new Error(`a page names bench/results/${file}, which does not exist`)
    return `<!-- results: ${file} -->\n${tableOf(results.get(file)!)}\n<!-- end -->`
  })
}

function amount(value: number | undefined, unit = ''): string {
  if (value === undefined) return ''
  const digits = value.toLocaleString(
    'en',
    value >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 },
  )
  return unit === '' || unit.startsWith('/') ? digits + unit : `${digits} ${unit}`
}

/** Spells out the names that the benchmarks give to systems. */
function readable(text: string): string {
  return text
    .replace('postgresql-quorum', 'PostgreSQL with standbys')
    .replace(/postgresql(-15)?/, 'PostgreSQL')
    .replace('three-nodes', 'three nodes')
}

function spreadOf({ rounds = [] }: Figure): string {
  return rounds.length < 2
    ? ''
    : `${amount(Math.min(...rounds))}–${amount(Math.max(...rounds))} in ${rounds.length} rounds`
}

function ratioOf({ ratio }: Figure): string {
  const text = ratio?.toFixed(ratio < 50 ? 2 : 0) ?? ''
  return text.startsWith('0') ? `**${text}**` : text
}

function tableOf({ command, commit, machine, figures }: Results): string {
  const rows = figures.map((figure) => [
    readable(figure.row).replaceAll('|', '\\|'),
    amount(figure.ours, figure.unit),
    spreadOf(figure),
    [readable(figure.peerName ?? ''), amount(figure.peer, figure.unit)].filter(Boolean).join(': '),
    ratioOf(figure),
  ])
  const header = ['Measurement', 'LatticeDB', 'Spread', 'Compared with', 'Ratio']
  const lines = [header, header.map(() => '---'), ...rows].map(
    (cells) => `| ${cells.filter((_, column) => rows.some((row) => row[column] !== '')).join(' | ')} |`,
  )
  return [
    `\`npm run bench:${command.replace(' ', ' -- ')}\``,
    '',
    ...lines,
    '',
    `Commit ${commit}, on ${machine}.`,
  ].join('\n')
}

if (import.meta.main) updatePage(checkout)
