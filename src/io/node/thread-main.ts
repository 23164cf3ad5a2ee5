/** The entry point of a thread of node-threads.ts. */
import type { Socket as NetSocket } from 'node:net'
import { workerData } from 'node:worker_threads'
import type { Socket } from '../ports.ts'
import type { ThreadParent } from '../threads.ts'
import { nodeIo } from './node-io.ts'
import { TcpSocket } from './node-network.ts'
import { NodePort, type ThreadData } from './node-threads.ts'

const { module, input, calls, updates }: ThreadData = workerData
let onSocket: (socket: Socket, id: number) => void = () => {}

class CallPort extends NodePort {
  override onMessage(handler: (message: never) => void): void {
    super.onMessage((message: { stream?: NetSocket; id: number }) =>
      message.stream === undefined ? handler(message as never) : onSocket(new TcpSocket(message.stream), message.id),
    )
  }
}

const parent: ThreadParent = {
  calls: new CallPort(calls),
  updates: new NodePort(updates),
  onSocket: (handler) => (onSocket = handler),
  io: (log) => nodeIo({ log, workers: 1 }),
}

await (await import(module)).main(parent, input)
