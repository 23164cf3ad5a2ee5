/** A store's process: a cluster node that gets its configuration and its clients from the supervisor. */
import { once } from 'node:events'
import type { Socket as NetSocket } from 'node:net'
import { DbError } from '../../base/index.ts'
import type { Listener, Socket } from '../../io/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { nodeLog } from '../../io/node/node-log.ts'
import { TcpSocket } from '../../io/node/node-network.ts'
import type { Supervision } from '../../node/index.ts'
import { serverBudget } from '../../node/index.ts'
import { serveNode } from '../server/serve-node.ts'
import { workerLimits } from '../server/small-budget.ts'
import type { FromStore, StoreStart, ToStore } from './messages.ts'

export async function runStore(): Promise<void> {
  if (process.send === undefined)
    throw new DbError('invalid_parameter_value', 'a store runs only under lattice start --processes')
  // Killing the supervisor is a crash of the host: a store that drained would keep its lock from the next start.
  process.once('disconnect', () => process.exit(1))
  if (!process.connected) process.exit(1)
  const [start] = (await once(process, 'message')) as [StoreStart]
  const link = new SupervisorLink(start)
  const budget = serverBudget(nodeIo({ logLevel: 'silent' }), start.config.memory, start.stores)
  const io = nodeIo({ log: nodeLog(start.config.log).child({ store: start.number }), ...workerLimits(budget) })
  try {
    await serveNode(start.config, { io, stop: link.stop, supervision: link, onReady: () => link.ready() })
  } catch (error) {
    if (!(error instanceof DbError)) throw error
    const { code, message, detail, hint } = error
    await send({ kind: 'failed', failure: { code, message, detail, hint } })
    process.exit(1)
  }
  process.exit(0)
}

/** Errors are ignored: they mean that the channel has closed, which ends the process. */
function send(message: FromStore): Promise<void> {
  return new Promise((done) => process.send!(message, () => done()))
}

class SupervisorLink implements Supervision {
  readonly stores: number
  readonly operatorPassword: string
  readonly stop: Promise<void>
  readonly #port: number
  #accept: (socket: Socket) => void = (socket) => socket.destroy()
  #drain = (): void => {}
  #close = (): void => {}

  constructor({ config, stores, operatorPassword }: StoreStart) {
    this.operatorPassword = operatorPassword
    this.stores = stores
    this.#port = config.pg.port
    this.stop = new Promise((done) => {
      this.#drain = () => void send({ kind: 'draining' }).then(done)
    })
    process.on('SIGTERM', this.#drain).on('SIGINT', this.#drain)
    process.on('message', (message, socket) => this.#receive(message as ToStore, socket as NetSocket | undefined))
  }

  ready(): void {
    void send({ kind: 'ready' })
  }

  listen(accept: (socket: Socket) => void): Listener {
    this.#accept = accept
    void send({ kind: 'listening' })
    return { port: this.#port, close: () => send({ kind: 'draining' }) }
  }

  drained(): Promise<void> {
    void send({ kind: 'drained' })
    return new Promise((done) => (this.#close = done))
  }

  #receive(message: ToStore, socket: NetSocket | undefined): void {
    switch (message.kind) {
      case 'connection':
        void send({ kind: 'accepted' })
        if (socket) this.#accept(new TcpSocket(socket, message.local))
        break
      case 'drain':
        this.#drain()
        break
      case 'close':
        this.#close()
    }
  }
}
