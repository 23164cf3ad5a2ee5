/** The JSON requests of the pool service, by kind. */
import { DbError } from '../../base/index.ts'
import { type NodeId, servicePool, type Transport } from '../../cluster/index.ts'

type Kind = 'vote' | 'node report' | 'region report'

const requestMs = 2_000

export class PoolRpc {
  readonly #transport: Transport
  readonly #handlers = new Map<Kind, (body: never, from: NodeId) => unknown>()

  constructor(transport: Transport) {
    this.#transport = transport
    transport.onRequest(servicePool, (from, bytes) => {
      const { kind, body } = JSON.parse(Buffer.from(bytes).toString())
      return Buffer.from(JSON.stringify(this.#handlers.get(kind)?.(body as never, from) ?? null))
    })
  }

  on<T>(kind: Kind, handler: (body: T, from: NodeId) => unknown): void {
    this.#handlers.set(kind, handler)
  }

  /** Resolves to null if the node is unreachable, or runs the previous release. */
  async ask<R>(node: NodeId, kind: Kind, body: unknown): Promise<R | null> {
    try {
      const request = Buffer.from(JSON.stringify({ kind, body }))
      return JSON.parse(Buffer.from(await this.#transport.request(node, servicePool, request, requestMs)).toString())
    } catch (error) {
      if (error instanceof DbError) return null
      throw error
    }
  }
}
