/** Injects faults and changes the ring, independently of each other. */
import { DbError } from '../../../src/base/index.ts'
import { isPresent } from '../../../src/cluster/index.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'
import { NodeDied, type SimNode, type SimNodes } from '../swarm/sim-nodes.ts'
import type { History } from './history.ts'
import type { FaultName, Plan, RingChange } from './plan.ts'

export class Nemesis {
  readonly done: string[] = []
  readonly #nodes: SimNodes
  readonly #plan: Plan
  readonly #history: History
  readonly #random: SimRandom
  #endMicros = 0

  constructor(nodes: SimNodes, plan: Plan, history: History, random: SimRandom) {
    this.#nodes = nodes
    this.#plan = plan
    this.#history = history
    this.#random = random
  }

  /** Faults end on time. A ring change that is in flight then is completed. */
  async run(seconds: number): Promise<void> {
    this.#endMicros = this.#nodes.world.nowMicros + seconds * 1e6
    await Promise.all([this.#faults(), this.#ringChanges(), this.#replicaChanges()])
  }

  get #leftMs(): number {
    return Math.max(0, Math.ceil((this.#endMicros - this.#nodes.world.nowMicros) / 1000))
  }

  #note(name: string): void {
    this.done.push(name)
    this.#nodes.note(0, `nemesis-${name}`)
  }

  async #faults(): Promise<void> {
    const random = this.#random
    const restarts: Promise<unknown>[] = []
    while (this.#leftMs > 0) {
      const name = random.pick(this.#plan.faults)
      this.#note(name)
      const heal = this.#inject(name)
      // Only a long fault outlasts the seal's lag and a repair round.
      const long = name !== 'outage' && name !== 'skew' && random.chance(0.2)
      await this.#nodes.sleep(
        Math.min(this.#leftMs, long ? random.between(12_000, 20_000) : random.between(100, 4_000)),
      )
      await this.loseHints()
      restarts.push(Promise.resolve(heal()))
      await this.#nodes.sleep(random.between(100, 2_500))
    }
    await Promise.all(restarts)
  }

  /** Returns the function that ends the fault. */
  #inject(name: FaultName): () => unknown {
    const [nodes, random] = [this.#nodes, this.#random]
    const { internet } = nodes.world
    const members = nodes.members()
    const node = random.pick(members)
    const others = members.filter((other) => other !== node)
    const cut = (side: readonly SimNode[], rest: readonly SimNode[]) => {
      for (const a of side) for (const b of rest) internet.cut(a.host, b.host)
      return () => internet.heal()
    }
    switch (name) {
      case 'crash':
      case 'outage': {
        const victims = [node, ...others.filter(() => name === 'outage' && random.chance(0.7))]
        for (const victim of victims) nodes.crash(victim, random.chance(0.7))
        return () => Promise.all(victims.map((victim) => nodes.restart(victim)))
      }
      case 'partition': {
        const rest = others.filter((_, i) => i === 0 || random.chance(0.6))
        return cut(
          members.filter((member) => !rest.includes(member)),
          rest,
        )
      }
      case 'isolate':
        return cut([node], others)
      case 'link': {
        const other = random.pick(others)
        return random.chance(0.5) ? cut([node], [other]) : internet.block(node.host, other.host)
      }
      case 'pause': {
        const { io } = node
        if (!io.dead) io.pause()
        return () => io.resume()
      }
      case 'skew':
        for (const member of members)
          member.io.clock.wallOffsetMicros = member.skewMicros = random.between(-200_000, 200_000)
        return () => {}
    }
  }

  async loseHints(): Promise<void> {
    if (!this.#random.chance(this.#plan.hintLoss)) return
    this.#note('hint-loss')
    const running = this.#nodes.alive().filter(({ io }) => !io.paused)
    await Promise.all(running.map((node) => attempt(node, node.opened!.quorum.node.hints.discard())))
  }

  async #ringChanges(): Promise<void> {
    for (const change of this.#plan.ringChanges) {
      await this.#nodes.sleep(this.#random.below(1 + (this.#leftMs >> 1)))
      // The consensus tables need three nodes to remain.
      if (change === 'join' || this.#nodes.members().length === 3) await this.#join()
      if (change !== 'join') await this.#remove(change)
    }
  }

  async #replicaChanges(): Promise<void> {
    for (const count of this.#plan.replicaChanges) {
      await this.#nodes.sleep(this.#random.below(1 + Math.floor(this.#leftMs / 3)))
      this.#note('replicas')
      const sql = ['cells', 'counters'].map((table) => `alter table ${table} set (replicas = ${count})`).join('; ')
      for (let done = false; !done; await this.#nodes.sleep(500)) {
        const node = this.#nodes.alive().find(({ io }) => !io.paused)
        if (node !== undefined)
          await attempt(
            node,
            node.client!.script(sql).then(() => void (done = true)),
          )
      }
    }
  }

  async #join(): Promise<void> {
    this.#note('join')
    const node = await this.#nodes.join()
    while (node.client === undefined) await this.#nodes.sleep(200)
  }

  async #remove(change: RingChange): Promise<void> {
    const nodes = this.#nodes
    const node = this.#random.pick(nodes.members())
    this.#note(change)
    node.leaving = true
    if (change === 'lose') {
      this.#history.lossMicros = nodes.world.nowMicros
      nodes.crash(node, true)
      node.left = true
    }
    const memberAt = ({ opened }: SimNode) => opened!.opened.membership.get(node.id)
    // The request is repeated, because it ends when its node restarts.
    while (!nodes.alive().some((other) => memberAt(other)?.state === 'left')) {
      const asked = nodes.alive().find((other) => other !== node && !other.io.paused)
      const member = asked && memberAt(asked)
      if (member !== undefined && isPresent(member) === (change === 'decommission'))
        await attempt(asked!, asked!.decommissioning!.start(node.id))
      await nodes.sleep(1_000)
    }
    node.left = true
    nodes.crash(node, false)
  }
}

async function attempt(node: SimNode, work: Promise<void>): Promise<void> {
  try {
    await Promise.race([work, node.died])
  } catch (error) {
    if (!(error instanceof NodeDied || error instanceof DbError)) throw error
  }
}
