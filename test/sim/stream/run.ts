/**
 * One seed of the stream table simulation:
 *
 *   writes under broker and peer faults ─► the faults end ─► convergence ─► causal model ─► tombstones are purged
 *
 *   npm run sim -- --workload stream --seed 7 [--verbose]
 */

import assert from 'node:assert/strict'
import type { SimRandom } from '../../../src/testing/sim-random.ts'
import { withFeatureKnobs } from '../../knobs/configurations.ts'
import type { Violation } from '../history.ts'
import type { RunResult } from '../swarm/run.ts'
import { violation } from './causal-model.ts'
import { type Backup, type Peer, PeerDied, PeerWorld } from './peer.ts'
import { schema, Workload } from './workload.ts'

const faultNames = ['crash', 'stop', 'block', 'purge', 'lose-tail', 'garbage', 'wipe', 'restore'] as const
type Fault = (typeof faultNames)[number]

const meanPauseMs = 300
const convergenceMs = 90_000
/** The limit for everything but the faults. */
const patienceSeconds = 400

export function runStreamSeed(options: { readonly seed: string; readonly seconds: number }): Promise<RunResult> {
  return withFeatureKnobs(options.seed, () => new Run(options.seed, options.seconds).run())
}

class Run {
  readonly #seed: string
  readonly #seconds: number
  readonly #world: PeerWorld
  readonly #random: SimRandom
  readonly #workload = new Workload()
  readonly #violations: Violation[] = this.#workload.violations
  readonly #peers: Peer[] = []
  readonly #done: Fault[] = []
  #backup: { readonly files: Backup; readonly mark: readonly [number, number] } | undefined

  constructor(seed: string, seconds: number) {
    this.#seed = seed
    this.#seconds = seconds
    this.#world = new PeerWorld(seed)
    this.#random = this.#world.world.random.fork('stream')
  }

  async run(): Promise<RunResult> {
    const { world, fatal, events } = this.#world
    const report = (kind: string, reason: unknown) =>
      this.#violations.push(violation(kind, (reason as Error).stack ?? String(reason)))
    const onStray = (error: unknown) => report('stray-rejection', error)
    const late = () => world.nowMicros > (this.#seconds + patienceSeconds) * 1e6
    process.on('unhandledRejection', onStray)
    await world
      .run(
        () => this.#main(),
        () => late() || fatal.length > 0,
      )
      .catch((error) => report('failure', error))
    process.off('unhandledRejection', onStray)
    if (late()) report('stuck', 'the run did not end')
    for (const reason of fatal) report('fatal', reason)
    const { committed, conflicts } = this.#workload
    const faults = [...Map.groupBy(this.#done, (name) => name)].map(([name, { length }]) => `${name} ${length}`)
    return {
      seed: this.#seed,
      violations: this.#violations,
      committed,
      faults: this.#done.length,
      simulatedMs: world.nowMicros / 1000,
      hash: world.trace.hash,
      summary: `${this.#peers.length} peers; committed ${committed}, ${conflicts} over conflicts; ${faults.join(' ')}`,
      events,
      trace: world.trace.lines,
    }
  }

  async #main(): Promise<void> {
    const [world, random, { broker }] = [this.#world, this.#random, this.#world]
    broker.maxMessageBytes = random.pick([16_384, 1 << 20])
    broker.latencyMicros = random.pick([
      [100, 1_000],
      [5_000, 60_000],
    ] as const)
    const publishLogBytes = random.pick([2_000, 1 << 30])
    for (let count = 2 + random.below(3); count > 0; count--) {
      const peer = await world.start(`peer${this.#peers.length + 1}`, { publishLogBytes })
      await peer.rows(schema)
      this.#peers.push(peer)
    }
    for (const fault of ['duplicate', 'reorder', 'loss', 'lostAcknowledgement'] as const)
      broker[fault] = random.pick([0, 0.01, 0.05])
    broker.retainedMessages = random.pick([40, Number.POSITIVE_INFINITY])
    const end = world.world.nowMicros + this.#seconds * 1e6
    const clients = this.#peers.map((peer) => this.#client(peer, random.fork(peer.name), end))
    await Promise.all([this.#nemesis(end), ...clients])
    world.note('test', 'faults-end')
    Object.assign(broker, {
      duplicate: 0,
      reorder: 0,
      loss: 0,
      lostAcknowledgement: 0,
      retainedMessages: Number.POSITIVE_INFINITY,
    })
    await this.#verify()
  }

  async #client(peer: Peer, random: SimRandom, endMicros: number): Promise<void> {
    while (this.#world.world.nowMicros < endMicros) {
      await this.#workload.step(peer, random, () => void this.#watch())
      await this.#world.sleep(random.below(2 * meanPauseMs))
    }
  }

  /** Reads each peer as soon as it has applied rows, while the parts of a large transaction arrive. */
  async #watch(): Promise<void> {
    const applied = this.#peers.map(({ opened }) => opened!.streams.stats.appliedRows)
    for (let ms = 0; ms < 200; ms++) {
      for (const [i, peer] of this.#peers.entries()) {
        const before = applied[i]
        applied[i] = peer.opened!.streams.stats.appliedRows
        if (applied[i] !== before)
          await this.#workload.readBatches(peer).catch((error) => assert.ok(error instanceof PeerDied))
      }
      await this.#world.sleep(1)
    }
  }

  async #nemesis(endMicros: number): Promise<void> {
    const random = this.#random.fork('nemesis')
    const faults = faultNames.filter((name) => name === 'stop' || random.chance(0.6))
    while (this.#world.world.nowMicros < endMicros) {
      await this.#world.sleep(random.below(3_000))
      const fault = random.pick(faults)
      this.#world.note('test', fault)
      await this.#inject(fault, random)
      this.#done.push(fault)
    }
  }

  /** Only the last peer loses disks, so the first always keeps what it has received. */
  async #inject(fault: Fault, random: SimRandom): Promise<void> {
    const { broker } = this.#world
    const pause = () => this.#world.sleep(random.below(random.pick([1_000, 8_000])))
    if (fault === 'purge') return broker.purge()
    if (fault === 'lose-tail') return broker.loseTail(1 + random.below(30))
    if (fault === 'garbage') return broker.inject(random.pick(['changes', 'control']), random.bytes(random.below(100)))
    if (fault === 'stop' || fault === 'block') {
      broker[fault]()
      await pause()
      return fault === 'stop' ? broker.start() : broker.unblock()
    }
    const peer = fault === 'crash' ? random.pick(this.#peers) : this.#peers.at(-1)!
    peer.crash()
    const backup = fault === 'restore' ? this.#backup : undefined
    if (fault === 'restore' && backup === undefined) this.#backup = { files: peer.backUp(), mark: this.#workload.mark }
    else if (fault !== 'crash') {
      await this.#workload.loseDisk(peer, backup?.mark ?? [0, 0], this.#peers[0])
      peer.replaceDisk(backup?.files)
      this.#backup = backup
    }
    await pause()
    await peer.start()
    const { client } = peer
    // No transaction may start before the tables exist.
    peer.client = undefined
    if (fault === 'wipe') await client!.script(schema)
    peer.client = client
  }

  async #verify(): Promise<void> {
    const [world, peers] = [this.#world, this.#peers]
    let difference: string | undefined
    const converged = async () => (difference = await this.#difference()) === undefined
    if (!(await world.until(converged, convergenceMs, 1_000)))
      return void this.#violations.push(violation('stream-diverged', difference!))
    for (const peer of peers) await this.#workload.check(peer)
    if (this.#workload.committed < this.#seconds) this.#violations.push(violation('weak', 'too few commits'))
    await peers[0].rows('delete from newest; delete from kept; delete from merged')
    const purged = async () =>
      (
        await Promise.all(peers.flatMap((peer) => ['newest', 'kept', 'merged'].map((table) => peer.versionKeys(table))))
      ).every((count) => count === 0)
    if (!(await world.until(async () => (await converged()) && (await purged()), convergenceMs, 2_000)))
      this.#violations.push(
        violation(
          difference ? 'stream-diverged' : 'stream-tombstones',
          difference ?? 'versions remain after all rows were deleted',
        ),
      )
  }

  /** Returns how the peers differ, or why one is not ready. */
  async #difference(): Promise<string | undefined> {
    for (const { name, opened } of this.#peers) {
      const status = opened!.streams.status()
      const states = status?.peers.map(({ state }) => state) ?? []
      if (
        states.length !== this.#peers.length ||
        [...states, ...status!.tables.map(({ state }) => state)].some((state) => state !== 'online')
      )
        return `${name} reports ${JSON.stringify(status)}`
    }
    const [first, ...others] = await Promise.all(
      this.#peers.map(async (peer) => new Set(await Workload.contents(peer))),
    )
    const only = (a: Set<string>, b: Set<string>) =>
      [...a]
        .filter((line) => !b.has(line))
        .slice(0, 5)
        .join('; ')
    for (const [i, lines] of others.entries())
      if (only(first, lines) + only(lines, first) !== '')
        return `only peer1 has [${only(first, lines)}], only peer${i + 2} has [${only(lines, first)}]`
    return undefined
  }
}
