/** Proxies in front of the nodes' peer ports, which can hold back what passes in one direction or in both. */
import { createServer, connect as dial, type Server, type Socket } from 'node:net'

export type Direction = 'in' | 'out'

interface Flow {
  readonly node: number
  readonly direction: Direction
  readonly from: Socket
}

export class BreakableLinks {
  readonly #servers: Server[] = []
  readonly #flows = new Set<Flow>()
  #isBroken: (flow: Flow) => boolean = () => false

  /** Returns the port of a proxy for the node's port. */
  proxy(node: number, port: number): Promise<number> {
    const server = createServer((near) => {
      const far = dial(port, '127.0.0.1')
      this.#carry({ node, direction: 'in', from: near }, far)
      this.#carry({ node, direction: 'out', from: far }, near)
    })
    this.#servers.push(server)
    return new Promise((done) => server.listen(0, '127.0.0.1', () => done((server.address() as { port: number }).port)))
  }

  /** Stalls the connections that others have opened to the node, and later ones. Those that it opened itself go on. */
  stall(node: number, directions: readonly Direction[]): void {
    this.#isBroken = (flow) => flow.node === node && directions.includes(flow.direction)
    for (const flow of this.#flows) if (this.#isBroken(flow)) flow.from.pause()
  }

  /** @param lose closes the stalled connections instead of delivering their bytes late */
  heal(lose: boolean): void {
    for (const flow of this.#flows) {
      if (lose && this.#isBroken(flow)) flow.from.destroy()
      else flow.from.resume()
    }
    this.#isBroken = () => false
  }

  close(): void {
    for (const { from } of this.#flows) from.destroy()
    for (const server of this.#servers) server.close()
  }

  #carry(flow: Flow, to: Socket): void {
    const { from } = flow
    this.#flows.add(flow)
    from.setNoDelay(true)
    from.on('data', (chunk) => to.write(chunk))
    from.on('error', () => {})
    from.on('close', () => {
      this.#flows.delete(flow)
      to.destroy()
    })
    if (this.#isBroken(flow)) from.pause()
  }
}
