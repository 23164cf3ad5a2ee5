/**
 * Faults of one host that close no connection, and the liveness check: while a healthy majority is connected, a write through
 * each of its nodes ends within a bound.
 */
import { DbError } from '../../../src/base/index.ts'
import { NodeDisk } from '../../../src/testing/disk-faults.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'
import type { Violation } from '../history.ts'
import { NodeDied, type SimNode, type SimNodes } from './sim-nodes.ts'

/** No other client touches these rows, so a write waits for no lock. */
export const canarySetup = 'create table canary (node int, at float8, primary key (node, at));'

/** Detection and an election, and then the write's own messages on the seed's network. */
const boundMs = 3_000
const boundMessages = 100

/** Whether `node` knows a partition that has no majority without `sick`. */
function needsVoteOf(sick: SimNode, { opened }: SimNode): boolean {
  const voters = [...(opened?.opened.host.replicas.values() ?? [])].map((replica) => replica.voterNodes())
  return voters.some((ids) => ids.length <= 2 && ids.includes(sick.id))
}

export class SickHosts {
  readonly violations: Violation[] = []
  /** Set once the table of `canarySetup` exists. */
  checksLiveness = false
  readonly #nodes: SimNodes
  readonly #random: SimRandom

  constructor(nodes: SimNodes, random: SimRandom) {
    this.#nodes = nodes
    this.#random = random
  }

  stallDisk(): Promise<boolean> {
    return this.#afflict(({ disk }) => {
      const faults = new NodeDisk(disk)
      faults.stall()
      return () => faults.resume()
    })
  }

  vanish(): Promise<boolean> {
    return this.#afflict((node) => {
      const reappear = this.#nodes.world.internet.silence(node.host)
      if (this.#random.chance(0.5)) this.#nodes.crash(node, true)
      return reappear
    })
  }

  narrowLinks(): Promise<boolean> {
    const { internet } = this.#nodes.world
    const [micros, bytesPerSecond] = [this.#random.between(10_000, 50_000), this.#random.pick([500_000, 5_000_000])]
    return this.#afflict(({ host }) => {
      const ways = this.#nodes.members().flatMap((other) =>
        other.host === host
          ? []
          : [
              [host, other.host],
              [other.host, host],
            ],
      )
      const ends = ways.flatMap(([from, to]) => [
        internet.slow(from, to, micros),
        internet.throttle(from, to, bytesPerSecond),
      ])
      return () => ends.map((end) => end())
    })
  }

  async #afflict(begin: (node: SimNode) => () => unknown): Promise<boolean> {
    const nodes = this.#nodes
    const sick = this.#random.pick(nodes.members())
    const others = nodes.members().filter((node) => node !== sick)
    // The previous fault may have left a node behind, without which the others are no majority.
    const isChecked = this.checksLiveness && others.length >= 2 && (await nodes.until(() => this.#isWhole(), 1_500))
    const processes = others.map(({ io }) => io)
    const end = begin(sick)
    const limitMs = boundMs + (boundMessages * nodes.world.internet.delayMicros[1]) / 1000
    const waiting = new Set(isChecked ? others : [])
    for (const node of waiting) void this.#write(node).then(() => waiting.delete(node))
    await Promise.all([nodes.until(() => waiting.size === 0, limitMs), nodes.sleep(this.#random.between(300, limitMs))])
    // The `merge` fault may have crashed a second node, which leaves no majority, or begins a second election.
    // The `move` fault may have left a partition with two voters.
    if (processes.some((io) => io.dead) || others.some((node) => needsVoteOf(sick, node))) waiting.clear()
    for (const { id, leaving } of waiting) {
      const message = `a write through node ${id} did not commit within ${limitMs} ms of node ${sick.id}'s fault, at ${nodes.world.nowMicros / 1000} ms`
      if (!leaving) this.violations.push({ kind: 'not-live', message, operations: [] })
    }
    end()
    await nodes.restart(sick)
    return true
  }

  #isWhole(): boolean {
    const members = this.#nodes.members()
    const isWell = ({ opened, client, io, leaving }: SimNode): boolean => {
      if (opened === undefined || client === undefined || io.dead || leaving) return false
      const { health, clockGuard, replicas, liveness, full } = opened.opened.host
      const isCurrent = [...replicas.values()].every(
        ({ raft, state }) =>
          state.initialized && raft.leader !== 0 && raft.progress().every((one) => one.state === 'replicate'),
      )
      return (
        isCurrent && !full && !health.problem && clockGuard.trusted && members.every(({ id }) => liveness.hears(id))
      )
    }
    return members.every(isWell) && this.#nodes.replicated()
  }

  /** Repeats the write after an error, so that failing quickly does not count as live. */
  async #write({ client, id, died, io }: SimNode): Promise<void> {
    for (; !io.dead; await this.#nodes.sleep(50)) {
      try {
        return void (await Promise.race([
          client!.query('insert into canary values ($1, $2)', [id, this.#nodes.world.nowMicros]),
          died,
        ]))
      } catch (error) {
        if (!(error instanceof DbError || error instanceof NodeDied)) throw error
      }
    }
  }
}
