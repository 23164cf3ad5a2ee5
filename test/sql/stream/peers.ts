/** Scenarios with standalone peers in simulated time. */
import assert from 'node:assert/strict'
import type { StreamOptions } from '../../../src/database/index.ts'
import { type Peer, PeerWorld } from '../../sim/stream/peer.ts'

export const stock = 'create table stock (sku text primary key, count int) with (replication = stream)'

export class Scenario extends PeerWorld {
  /** Starts peers with a schema and waits until they all know each other. */
  async peers(names: string, schema = stock, options: StreamOptions = {}): Promise<Peer[]> {
    const peers: Peer[] = []
    for (const name of names) {
      peers.push(await this.start(name, options))
      await peers.at(-1)!.rows(schema)
    }
    await this.expect(peers, "select count(*) from lattice_peers where state = 'online'", [String(peers.length)])
    return peers
  }

  /** Waits until a query returns the rows on each peer. */
  async expect(peers: Peer | readonly Peer[], query: string, rows: readonly string[], limitMs = 30_000): Promise<void> {
    for (const peer of [peers].flat()) {
      await this.until(async () => String(await peer.rows(query)) === String(rows), limitMs)
      assert.deepEqual(await peer.rows(query), rows, `${peer.name}: ${query}\n${this.events.slice(-30).join('\n')}`)
    }
  }

  /** Runs the work while the broker is down, so that all its writes on different peers are concurrent. */
  async apart(work: () => Promise<unknown>): Promise<void> {
    this.broker.stop()
    await work()
    this.broker.start()
  }

  /** The states that a peer has logged, from its last start on. */
  states(peer: Peer): string[] {
    const all = this.events.flatMap(
      (line) => new RegExp(` ${peer.name} stream-state \\{"state":"(.*)"`).exec(line)?.[1] ?? [],
    )
    return all.slice(all.lastIndexOf('offline')).filter((state, i, list) => state !== list[i - 1])
  }
}

export function scenario(body: (world: Scenario) => Promise<void>): () => Promise<void> {
  return async () => {
    const world = new Scenario(process.env.LATTICE_SEED ?? 1)
    await world.world.run(
      () => body(world),
      () => world.fatal.length > 0 || world.world.nowMicros > 3600e6,
    )
    assert.deepEqual(world.fatal, [])
    assert.ok(world.world.nowMicros <= 3600e6, 'the scenario did not end')
  }
}
