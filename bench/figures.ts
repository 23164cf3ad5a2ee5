/** Turns the samples of a suite into figures: medians with their rounds, ratios to the peers, and geometric means. */

export type SystemName =
  'embedded' | 'standalone' | 'three-nodes' | 'postgresql' | 'postgresql-quorum' | 'duckdb' | 'sqlite'

export const ownSystems: readonly SystemName[] = ['embedded', 'standalone', 'three-nodes']

export const isCluster = (name: SystemName): boolean => name === 'three-nodes' || name === 'postgresql-quorum'

/** One value of one turn. */
export interface Reading {
  /** Distinguishes the readings of a case. */
  readonly metric?: string
  readonly value: number
  /** Higher is better if it ends with `/s`. */
  readonly unit: string
  /** The readings of a group have one unit. The page shows only their geometric mean and worst case. */
  readonly group?: string
  /** Replaces the peers with a fixed value. */
  readonly goal?: number
  /** Replaces the peers with another of LatticeDB's systems. */
  readonly versus?: SystemName
  /** Stays out of the page, except as one of the worst ratios. */
  readonly isDetail?: boolean
}

export interface Sample {
  readonly name: string
  readonly system: SystemName
  /** The commit of `--against`, if that build was measured. */
  readonly against?: string
  readonly reading?: Reading
  readonly failure?: string
}

export interface Figure {
  readonly row: string
  readonly system?: SystemName
  readonly ours?: number
  /** The value of each round, if `ours` is their median. */
  readonly rounds?: readonly number[]
  readonly unit?: string
  readonly peerName?: string
  readonly peer?: number
  readonly peerRounds?: readonly number[]
  /** Above 1 favours LatticeDB. */
  readonly ratio?: number
  readonly group?: string
  readonly isDetail?: boolean
  /** Of a geometric mean: the number of its cases, and the one with the lowest ratio. */
  readonly cases?: number
  readonly worst?: Pick<Figure, 'row' | 'ratio'>
  readonly failure?: string
}

export function percentile(values: readonly number[], fraction: number): number {
  return values.toSorted((a, b) => a - b)[Math.min(values.length - 1, Math.floor(values.length * fraction))]
}

export function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length)
}

export const worstFirst = (figures: readonly Figure[]): Figure[] =>
  figures.filter(({ ratio }) => ratio !== undefined).sort((a, b) => a.ratio! - b.ratio!)

/** Adds the medians of the rounds, and their ratio. */
function withMedians(figure: Figure): Figure {
  const ours = percentile(figure.rounds!, 0.5)
  const peer = figure.peerRounds === undefined ? figure.peer : percentile(figure.peerRounds, 0.5)
  if (peer === undefined) return { ...figure, ours }
  return { ...figure, ours, peer, ratio: figure.unit!.endsWith('/s') ? ours / peer : peer / ours }
}

/** Three nodes are compared with PostgreSQL's standbys wherever those ran the case. */
function peersOf(system: SystemName, { versus }: Reading, measured: ReadonlyMap<string, unknown>): SystemName[] {
  if (versus !== undefined) return versus === system ? [] : [versus]
  if (system !== 'three-nodes') return ['postgresql', 'duckdb', 'sqlite']
  return [measured.has('postgresql-quorum') ? 'postgresql-quorum' : 'postgresql']
}

const sideOf = ({ system, against }: Sample): string => (against === undefined ? system : `${system} at ${against}`)

function figuresOfRow(row: string, samples: readonly Sample[], against: string | undefined): Figure[] {
  const bySide = Map.groupBy(samples, sideOf)
  const valuesOf = (side: string): number[] => bySide.get(side)!.map(({ reading }) => reading!.value)
  return ownSystems.flatMap((system) => {
    const reading = bySide.get(system)?.[0].reading
    if (reading === undefined) return []
    const { unit, group, isDetail, goal } = reading
    const own = { row, system, unit, group, isDetail, rounds: valuesOf(system) }
    if (against === undefined && goal !== undefined) return withMedians({ ...own, peerName: 'goal', peer: goal })
    const peers = against === undefined ? peersOf(system, reading, bySide) : [`${system} at ${against}`]
    const measured = peers.filter((side) => bySide.has(side))
    if (measured.length === 0) return withMedians(own)
    return measured.map((side) => withMedians({ ...own, peerName: against ?? side, peerRounds: valuesOf(side) }))
  })
}

/** Each round has its own mean, so the median of the means lies within their spread. */
function meanOf(members: readonly Figure[]): Figure {
  const { group, system, unit, peerName, isDetail } = members[0]
  const byRound = (field: 'rounds' | 'peerRounds'): number[] =>
    Array.from({ length: Math.min(...members.map((member) => member[field]!.length)) }, (_, round) =>
      geometricMean(members.map((member) => member[field]![round])),
    )
  const [worst] = worstFirst(members)
  return withMedians({
    ...{ row: `${group}: geometric mean`, system, unit, peerName, isDetail, cases: members.length },
    rounds: byRound('rounds'),
    peerRounds: peerName === undefined ? undefined : byRound('peerRounds'),
    worst: worst && { row: worst.row, ratio: worst.ratio },
  })
}

/** A case that failed on a system in any round has no value for that system. */
export function figuresOf(samples: readonly Sample[], against?: string): Figure[] {
  const caseOf = (sample: Sample): string => `${sideOf(sample)} ${sample.name}`
  const failed = Map.groupBy(
    samples.filter(({ failure }) => failure !== undefined),
    caseOf,
  )
  const failures = Array.from(failed.values(), ([{ name, system, against: commit, failure }]) => ({
    row: name,
    system,
    failure: commit === undefined ? failure : `at ${commit}: ${failure}`,
  }))
  const rows = Map.groupBy(
    samples.filter((sample) => !failed.has(caseOf(sample))),
    ({ name, reading }) => (reading!.metric === undefined ? name : `${name}: ${reading!.metric}`),
  )
  const figures = [...rows].flatMap(([row, own]) => figuresOfRow(row, own, against))
  const groups = Map.groupBy(
    figures.filter(({ group }) => group !== undefined),
    ({ group, system, peerName }) => `${group} ${system} ${peerName}`,
  )
  return [...failures, ...Array.from(groups.values(), meanOf), ...figures]
}

/** Joins the runs of a program. Each figure comes from the run with its median value, and gets the spread of all. */
export function medianOf(runs: readonly (readonly Figure[])[]): Figure[] {
  if (runs.length === 1) return [...runs[0]]
  const alike = Map.groupBy(runs.flat(), ({ row, unit, peerName }) => `${row} ${unit} ${peerName}`)
  const sizeOf = ({ ours, ratio }: Figure): number => ours ?? ratio ?? 0
  return Array.from(alike.values(), (figures) => ({
    ...figures.toSorted((a, b) => sizeOf(a) - sizeOf(b))[figures.length >> 1],
    rounds: figures.flatMap(({ ours, rounds }) => rounds ?? ours ?? []),
  }))
}
