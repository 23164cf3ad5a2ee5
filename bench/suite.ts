/** The interface of a suite, and the rounds in which its systems take turns. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isCluster, type Reading, type SystemName } from './figures.ts'
import { checkout, record } from './results.ts'
import { type System, startSystem } from './systems.ts'

export interface Suite {
  /** The names that `--only SUITE/CASE` selects from. */
  cases(): readonly string[] | Promise<readonly string[]>
  /** Fetches tools and data before the deadline starts. */
  install?(isSmoke: boolean): void
  run(run: Run): Promise<void>
}

/** The command line, as it applies to one suite. */
export interface Plan {
  readonly suite: string
  /** Absent for all. */
  readonly cases?: readonly string[]
  readonly systems?: readonly SystemName[]
  readonly against?: { readonly commit: string; readonly build: string }
  readonly rounds: number
  /** Whether `--rounds` was given. */
  readonly hasOwnRounds: boolean
  /** Replaces the length of every turn. */
  readonly seconds?: number
  /** Replaces the size of every server's cache. */
  readonly cacheMiB?: number
  readonly isSmoke: boolean
  /** The time, as in `Date.now()`, at which the suite's processes are killed. */
  readonly deadline: number
  /** The time after which a case fails. */
  readonly caseSeconds: number
}

export interface Side {
  readonly name: SystemName
  /** The root of the checkout whose LatticeDB runs. */
  readonly build: string
  readonly against?: string
}

/** Systems that run for all rounds. */
export interface Comparison<State> {
  readonly ours: readonly SystemName[]
  readonly peers?: readonly SystemName[]
  /** Returns the flags of a system's nodes. */
  args?(side: Side): readonly string[]
  /** Loads an empty system. */
  prepare(system: System, cleanup: AsyncDisposableStack): Promise<State>
  /** A case returns no reading on a system that lacks its feature. */
  readonly cases: Readonly<Record<string, (state: State) => Promise<readonly Reading[]>>>
  /** Checks the data after the last round. */
  check?(state: State): Promise<void>
  /** Leaves out the untimed round that precedes the others. */
  readonly isCold?: boolean
}

/** One node beside PostgreSQL, and three beside PostgreSQL with two standbys. */
export const pairs: readonly Pick<Comparison<unknown>, 'ours' | 'peers'>[] = [
  { ours: ['standalone'], peers: ['postgresql'] },
  { ours: ['three-nodes'], peers: ['postgresql-quorum'] },
]

/** Waits, for at most `limitMs`, until flushes, compactions and vacuums no longer take CPU from the next turn. */
export async function settle(system: System, limitMs: number): Promise<void> {
  const end = performance.now() + limitMs
  for (let before = Number.NEGATIVE_INFINITY; system.cpuSeconds() - before > 0.015 && performance.now() < end;) {
    before = system.cpuSeconds()
    await sleep(60)
  }
}

/** Calls `operation` from concurrent clients for a time, at least once each. Returns the rate and each call's milliseconds. */
export async function closedLoop(
  clients: number,
  seconds: number,
  operation: () => Promise<unknown>,
): Promise<{ perSecond: number; latenciesMs: number[] }> {
  const latenciesMs: number[] = []
  const began = performance.now()
  const client = async (): Promise<void> => {
    let now = performance.now()
    do {
      const before = now
      await operation()
      now = performance.now()
      latenciesMs.push(now - before)
    } while (now < began + 1000 * seconds)
  }
  await Promise.all(Array.from({ length: clients }, client))
  return { perSecond: (1000 * latenciesMs.length) / (performance.now() - began), latenciesMs }
}

export async function millis(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await work()
  return performance.now() - began
}

export function progress(system: System, event: string, began: number): void {
  const seconds = ((performance.now() - began) / 1000).toFixed()
  console.error(`  ${system.name} ${event} in ${seconds} s, with ${system.cpuSeconds().toFixed()} s of CPU`)
}

export class Run {
  readonly plan: Plan
  readonly #wanted: ReadonlySet<string> | undefined
  /** Cases that timed out, by side. They do not run again. */
  readonly #timedOut = new Set<string>()

  constructor(plan: Plan) {
    this.plan = plan
    this.#wanted = plan.cases && new Set(plan.cases)
  }

  size<T>(full: T, smoke: T): T {
    return this.plan.isSmoke ? smoke : full
  }

  /** Returns the length of a turn. */
  seconds(usual: number): number {
    return this.plan.seconds ?? this.size(usual, usual / 20)
  }

  wants(name: string): boolean {
    return this.#wanted?.has(name) ?? true
  }

  /** Returns the peers, then our systems. With `--against`, the other build's systems are the peers. */
  sides(ours: readonly SystemName[], peers: readonly SystemName[] = []): Side[] {
    const { systems, against } = this.plan
    const own = ours.filter((name) => systems?.includes(name) ?? true).map((name) => ({ name, build: checkout }))
    if (against !== undefined)
      return [...own.map(({ name }) => ({ name, build: against.build, against: against.commit })), ...own]
    const hasCluster = own.some(({ name }) => name === 'three-nodes')
    const needed = peers.filter((name) => own.length > 0 && (hasCluster || !isCluster(name)))
    return [...needed.map((name) => ({ name, build: checkout })), ...own]
  }

  /** Runs the rounds, each with the sides in the reverse order of the last. It starts no round that would miss the deadline. */
  async alternate<T>(
    sides: readonly T[],
    round: (order: readonly T[], isLast: boolean) => Promise<void>,
  ): Promise<void> {
    for (let count = 0, lastMs = 0; count < this.plan.rounds; count++) {
      if (Date.now() + 1.1 * lastMs > this.plan.deadline) return console.error(`  no time for round ${count + 1}`)
      lastMs = await millis(() => round(count % 2 === 0 ? sides : sides.toReversed(), count + 1 >= this.plan.rounds))
    }
  }

  /** Records the readings of one turn, or its error or timeout. Returns whether it succeeded. */
  async measure(
    side: Side,
    name: string,
    turn: () => Promise<readonly Reading[] | undefined> | Promise<void>,
  ): Promise<boolean> {
    const sample = { name, system: side.name, against: side.against }
    const key = JSON.stringify(sample)
    if (this.#timedOut.has(key)) return false
    const timeout = Promise.withResolvers<never>()
    const timer = setTimeout(() => {
      this.#timedOut.add(key)
      timeout.reject(new Error(`timed out after ${this.plan.caseSeconds} s`))
    }, 1000 * this.plan.caseSeconds)
    try {
      for (const reading of (await Promise.race([turn(), timeout.promise])) ?? []) {
        if (!(reading.value > 0 && Number.isFinite(reading.value))) throw new Error(`measured ${reading.value}`)
        record({ ...sample, reading })
      }
      return true
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error)
      console.error(`  ${name} failed on ${side.name}: ${message.slice(-2000)}`)
      // A tool's error starts with its whole command line.
      const cause = (error as { stderr?: string }).stderr || message
      record({ ...sample, failure: cause.replace(/\s+/g, ' ').slice(0, 200) })
      return false
    } finally {
      clearTimeout(timer)
    }
  }

  /** Starts and loads the systems, warms them up, and lets them take turns at each case. */
  async compare<State>(comparison: Comparison<State>): Promise<void> {
    const cases = Object.entries(comparison.cases).filter(([name]) => this.wants(name))
    if (cases.length === 0) return
    await using cleanup = new AsyncDisposableStack()
    const ready: { side: Side; system: System; state: State }[] = []
    for (const side of this.sides(comparison.ours, comparison.peers))
      await this.measure(side, 'setup', async () => {
        const began = performance.now()
        const system = cleanup.use(
          await startSystem(side.name, comparison.args?.(side), this.plan.cacheMiB, side.build),
        )
        ready.push({ side, system, state: await comparison.prepare(system, cleanup) })
        await settle(system, this.size(3000, 0))
        progress(system, 'was loaded', began)
      })
    const round = async (order: Readonly<typeof ready>, isTimed = true): Promise<void> => {
      for (const [name, turn] of cases)
        for (const { side, system, state } of order)
          await this.measure(side, name, async () => {
            const began = performance.now()
            const readings = await turn(state)
            if (performance.now() - began > 500) await settle(system, 400)
            return isTimed ? readings : []
          })
    }
    if (!comparison.isCold && !this.plan.isSmoke) await round(ready, false)
    await this.alternate(ready, (order) => round(order))
    for (const { side, state } of ready)
      await this.measure(side, 'check', async () => void (await comparison.check?.(state)))
  }
}
