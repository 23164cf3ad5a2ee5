/**
 * One seed of the quorum table simulation:
 *
 *   two nodes down: level one works ─► faults and ring changes ─► convergence ─► final reads ─► checkers
 *
 *   npm run sim -- --workload quorum --seed 7 [--verbose]
 */

import { SimRandom } from '../../../src/testing/sim-random.ts'
import { withFeatureKnobs } from '../../knobs/configurations.ts'
import type { Violation } from '../history.ts'
import type { RunResult } from '../swarm/run.ts'
import { type SimNode, SimNodes } from '../swarm/sim-nodes.ts'
import { Checker, violation } from './checkers.ts'
import { unconverged } from './convergence.ts'
import { Nemesis } from './nemesis.ts'
import { drawPlan, type Plan } from './plan.ts'
import { mixedCounter, Workload } from './workload.ts'

export interface QuorumRunOptions {
  readonly seed: string
  /** Simulated seconds of faults. */
  readonly seconds: number
  readonly plan?: Partial<Plan>
}

/** Small segments rotate during a run, and the space reserved for them is cheap to simulate. */
const segmentBytes = 128 * 1024
const clients = 4
const meanPauseMs = 250
const convergenceSeconds = 90
/** The limit for everything but the faults. */
const patienceSeconds = 240

export function runQuorumSeed(options: QuorumRunOptions): Promise<RunResult> {
  return withFeatureKnobs(options.seed, () => new Run(options).run())
}

class Run {
  readonly #options: QuorumRunOptions
  readonly #plan: Plan
  readonly #nodes: SimNodes
  readonly #random: SimRandom
  readonly #workload: Workload
  readonly #nemesis: Nemesis
  readonly #violations: Violation[] = []
  readonly #steps: Promise<void>[] = []
  #stage = 'start'

  constructor(options: QuorumRunOptions) {
    this.#options = options
    const plan = (this.#plan = drawPlan(new SimRandom(`quorum ${options.seed}`), options.plan))
    const { delayMicros, memtableBytes } = plan
    this.#nodes = new SimNodes(options.seed, { count: plan.nodes, delayMicros, memtableBytes, segmentBytes })
    this.#random = this.#nodes.world.random.fork('quorum')
    this.#workload = new Workload(this.#nodes, plan)
    this.#nemesis = new Nemesis(this.#nodes, plan, this.#workload.history, this.#random.fork('nemesis'))
  }

  async run(): Promise<RunResult> {
    const { world, fatal } = this.#nodes
    const onStray = (error: unknown) => this.#report('stray-rejection', error)
    const late = () => world.nowMicros > (this.#options.seconds + patienceSeconds) * 1e6
    process.on('unhandledRejection', onStray)
    try {
      await world.run(
        () => this.#main(),
        () => late() || fatal.length > 0,
      )
      if (late()) this.#report('stuck', `in stage ${this.#stage}`)
    } catch (error) {
      this.#report('failure', error)
    } finally {
      process.off('unhandledRejection', onStray)
    }
    for (const reason of fatal) this.#report('fatal', reason)
    const checker = new Checker(this.#workload.history, this.#plan)
    this.#violations.push(...checker.rows(), ...checker.counters())
    return this.#result()
  }

  #report(kind: string, reason: unknown): void {
    this.#violations.push(violation(kind, reason instanceof Error ? reason.stack! : String(reason)))
  }

  #enter(stage: string): void {
    this.#stage = stage
    this.#nodes.note(0, `stage-${stage}`)
  }

  async #main(): Promise<void> {
    const nodes = this.#nodes
    await nodes.start()
    await this.#workload.setUp()
    await nodes.sleep(1_000)
    if (this.#plan.twoDown && this.#plan.replicas >= 3) await this.#twoDown()
    this.#enter('faults')
    const end = nodes.world.nowMicros + this.#options.seconds * 1e6
    const workers = Array.from({ length: clients }, (_, i) => this.#client(this.#random.fork(`client ${i}`), end))
    await Promise.all([this.#nemesis.run(this.#options.seconds), ...workers])
    this.#enter('convergence')
    let reasons = await unconverged(nodes, this.#plan)
    for (let waited = 0; reasons.length > 0 && waited < convergenceSeconds; waited += 2) {
      await nodes.sleep(2_000)
      reasons = await unconverged(nodes, this.#plan)
    }
    this.#violations.push(...reasons)
    this.#enter('final reads')
    await this.#finalReads()
  }

  async #client(random: SimRandom, endMicros: number): Promise<void> {
    const nodes = this.#nodes
    while (nodes.world.nowMicros < endMicros) {
      const gateways = nodes.alive()
      // A client gives up waiting, so that one unreachable gateway does not stop the workload.
      if (gateways.length > 0) {
        const step = this.#workload.step(random.pick(gateways), random)
        this.#steps.push(step)
        await Promise.race([step, nodes.sleep(500)])
      }
      await nodes.sleep(random.below(2 * meanPauseMs))
    }
    await Promise.all(this.#steps)
  }

  /** Every operation at level one must succeed, both before and after the failure is detected. */
  async #twoDown(): Promise<void> {
    this.#enter('two down')
    const [nodes, random, workload] = [this.#nodes, this.#random, this.#workload]
    const victims = [0, 1].map(() => {
      const victim = random.pick(nodes.alive())
      nodes.crash(victim, true)
      return victim
    })
    for (let i = 0; i < 20; i++) {
      if (i === 10 && random.chance(0.5) && !(await this.#restart(random.pick(nodes.alive())))) break
      const { status, text } = await workload.quorumStep({ node: random.pick(nodes.alive()), level: 'one', random })
      if (status !== 'ok') this.#report('unavailable', `"${text}" failed at level one: ${workload.lastError}`)
      await nodes.sleep(200)
    }
    await this.#nemesis.loseHints()
    await Promise.all(victims.map((victim) => nodes.restart(victim)))
  }

  /** A survivor must serve again after a restart, even without a Raft majority. */
  async #restart(node: SimNode): Promise<boolean> {
    this.#nodes.crash(node, true)
    await this.#nodes.restart(node)
    if (node.client === undefined) this.#report('unavailable', `node ${node.id} did not restart with two nodes down`)
    return node.client !== undefined
  }

  async #finalReads(): Promise<void> {
    const workload = this.#workload
    workload.history.convergedMicros = this.#nodes.world.nowMicros
    for (const node of this.#nodes.alive())
      for (const { status, text } of await workload.readAll({ node, level: 'one', random: this.#random }))
        if (status !== 'ok') this.#report('unavailable', `"${text}" failed at the end: ${workload.lastError}`)
    const client = this.#nodes.alive()[0].client!
    const column = async (text: string) => (await client.query<{ id: number }>(text)).rows.map(({ id }) => id)
    const [count] = await column(`select n::int id from counters where k = ${mixedCounter}`)
    const [ledger, receipts] = [await column('select id from ledger'), await column('select id from receipts')]
    this.#violations.push(...new Checker(workload.history, this.#plan).mixed(ledger, receipts, count))
    if (this.#committed < this.#options.seconds) this.#report('weak', `only ${this.#committed} operations succeeded`)
  }

  get #committed(): number {
    return this.#workload.calls.filter(({ status }) => status === 'ok').length
  }

  #result(): RunResult {
    const { world, events } = this.#nodes
    const { done } = this.#nemesis
    const faults = [...Map.groupBy(done, (name) => name)].map(([name, { length }]) => `${name} ${length}`)
    const errors = [...this.#workload.errors].flat().join(' ') || 'none'
    const { nodes, replicas } = this.#plan
    return {
      seed: this.#options.seed,
      violations: this.#violations,
      committed: this.#committed,
      faults: done.length,
      simulatedMs: world.nowMicros / 1000,
      hash: world.trace.hash,
      summary: `${nodes} nodes × ${replicas}; committed ${this.#committed}; ${faults.join(' ')}; refused ${errors}`,
      events,
      trace: world.trace.lines,
    }
  }
}
