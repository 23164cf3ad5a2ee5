/** The entry point of a thread of node-threads.ts. */

import { once } from 'node:events'
import type { Socket as NetSocket } from 'node:net'
import { type MessagePort, workerData } from 'node:worker_threads'
import { setKnobs } from '../../base/index.ts'
import type { Socket } from '../ports.ts'
import type { ThreadParent } from '../threads.ts'
import { nodeIo } from './node-io.ts'
import { TcpSocket } from './node-network.ts'
import { NodePort, type ThreadData } from './node-threads.ts'
import { crowding } from './run-delay.ts'
import { lowerThreadPriority } from './thread-priority.ts'

const { module, input, priority, knobs, calls, updates }: ThreadData = workerData
setKnobs(knobs)
crowding.cell = workerData.crowding
if (priority === 'low') lowerThreadPriority(10)
let onSocket: (socket: Socket, id: number) => void = () => {}
let onPeer: Parameters<ThreadParent['onPeer']>[0] = () => {}

class CallPort extends NodePort {
  override onMessage(handler: (message: never) => void): void {
    super.onMessage((message: { stream?: NetSocket; peer?: MessagePort; id: number }) => {
      const { stream, peer, id } = message
      if (stream !== undefined) onSocket(new TcpSocket(stream), id)
      else if (peer !== undefined) onPeer(new NodePort(peer), id, once(peer, 'close'))
      else handler(message as never)
    })
  }
}

const parent: ThreadParent = {
  calls: new CallPort(calls),
  updates: new NodePort(updates),
  onSocket: (handler) => (onSocket = handler),
  onPeer: (handler) => (onPeer = handler),
  io: (log) => nodeIo({ log, workers: 1 }),
}

await (await import(module)).main(parent, input)
