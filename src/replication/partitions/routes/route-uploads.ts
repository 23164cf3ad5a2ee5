/** Sends the routes of the partitions that this node leads to each directory node, and all of them to a new or restarted one. */

import type { Host } from '../host.ts'
import { askDirectory, routeText } from './directory-messages.ts'
import { pageRoutes } from './route-table.ts'
import type { Route } from './router.ts'

/** An idle leader finds a restarted directory node after this long. */
export const uploadMicros = 2_000_000

interface Target {
  /** By partition. Undefined for one that was merged away. */
  readonly pending: Map<number, Route | undefined>
  /** Of the table that has everything but `pending`. */
  instance: number | undefined
  isSending: boolean
  sentMicros: number
}

type UploadHost = Pick<Host, 'io' | 'now' | 'transport' | 'replicas' | 'routes'>

export class RouteUploads {
  readonly #host: UploadHost
  readonly #targets = new Map<number, Target>()

  constructor(host: UploadHost) {
    this.#host = host
  }

  /** @param lazy it may wait for the next tick */
  add(partition: number, route: Route | undefined, lazy: boolean): void {
    for (const [node, target] of this.#targets) {
      target.pending.set(partition, route)
      if (!lazy) this.#start(node, target)
    }
  }

  tick(directoryNodes: readonly number[]): void {
    const targets = this.#targets
    for (const node of targets.keys()) if (!directoryNodes.includes(node)) targets.delete(node)
    for (const node of directoryNodes) {
      if (!targets.has(node))
        targets.set(node, { pending: new Map(), instance: undefined, isSending: false, sentMicros: 0 })
      const target = targets.get(node)!
      const isDue = target.instance === undefined || this.#host.now() - target.sentMicros >= uploadMicros
      if (target.pending.size > 0 || (isDue && this.#host.replicas.size > 0)) this.#start(node, target)
    }
  }

  #start(node: number, target: Target): void {
    if (target.isSending) return
    target.isSending = true
    this.#send(node, target)
      .catch((error) => this.#host.io.dead || this.#host.io.fatal('could not publish routes', error))
      .finally(() => (target.isSending = false))
  }

  async #send(node: number, target: Target): Promise<void> {
    const host = this.#host
    const { pending } = target
    do {
      const page = [...pending].slice(0, pageRoutes)
      const routes = page.flatMap(([, route]) => (route === undefined ? [] : routeText(route)))
      const merged = page.flatMap(([id, route]) => (route === undefined ? id : []))
      target.sentMicros = host.now()
      const response = await askDirectory(host.transport, node, 'publish', { routes, merged })
      if (response === null) return
      for (const [id, route] of page) if (pending.get(id) === route) pending.delete(id)
      if (response.instance === target.instance) continue
      target.instance = response.instance
      for (const [id, replica] of host.replicas)
        if (replica.serving && !replica.merge.sealed) pending.set(id, host.routes.routeOf(replica))
    } while (pending.size > 0)
  }
}
