/** Threads on node:worker_threads. thread-main.ts is their other side. */
import { availableParallelism } from 'node:os'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads'
import { type Knobs, knobs } from '../../base/index.ts'
import type { Guest, Socket } from '../ports.ts'
import type { Port, Thread, Threads } from '../threads.ts'
import { TcpSocket } from './node-network.ts'
import { realImmediate } from './real-timers.ts'
import { crowding } from './run-delay.ts'

export interface ThreadData {
  readonly module: string
  readonly input: unknown
  readonly knobs: Knobs
  readonly crowding: Int32Array<SharedArrayBuffer>
  readonly priority: 'low' | undefined
  readonly calls: MessagePort
  readonly updates: MessagePort
}

/** About the main thread's, so that a statement nests as deeply on either. */
const stackSizeMb = 2
/** For the threads of an embedding program. A server's --max-semi-space-size takes precedence, and follows its memory budget. */
const maxYoungGenerationSizeMb = 96

export class NodePort implements Port {
  readonly #port: MessagePort
  #handler: (message: never) => void = () => {}

  constructor(port: MessagePort) {
    this.#port = port
  }

  post(message: unknown): void {
    this.#port.postMessage(message)
  }

  onMessage(handler: (message: never) => void): void {
    this.#handler = handler
    this.#port.on('message', handler as (message: unknown) => void)
  }

  drain(): void {
    for (let next = receiveMessageOnPort(this.#port); next !== undefined; next = receiveMessageOnPort(this.#port))
      this.#handler(next.message as never)
  }
}

let collect: (() => void) | undefined = globalThis.gc
const handles = new WeakMap<Thread, readonly { unref(): void }[]>()
const callPorts = new WeakMap<Thread, MessagePort>()

export const nodeThreads: Threads = {
  get cores(): number {
    return availableParallelism()
  },

  collectGarbage(): void {
    if (collect === undefined) {
      setFlagsFromString('--expose-gc')
      collect = runInNewContext('gc') as () => void
    }
    collect()
  },

  watch(object: object): () => boolean {
    const reference = new WeakRef(object)
    return () => reference.deref() === undefined
  },

  start(module: string, input: unknown, priority?: 'low'): Thread {
    const [calls, updates] = [new MessageChannel(), new MessageChannel()]
    const body = new URL(`./thread-main${import.meta.url.slice(import.meta.url.lastIndexOf('.'))}`, import.meta.url)
    const workerData: ThreadData = {
      module,
      input,
      priority,
      knobs,
      crowding: crowding.cell,
      calls: calls.port2,
      updates: updates.port2,
    }
    // Workers inherit --input-type from a program that was given as text, and then refuse to begin with a file.
    const worker = new Worker(new URL(`data:text/javascript,import ${encodeURIComponent(JSON.stringify(body))}`), {
      workerData,
      transferList: [calls.port2, updates.port2],
      resourceLimits: { stackSizeMb, maxYoungGenerationSizeMb },
    })
    let failure: unknown
    worker.on('error', (error) => (failure ??= error))
    const ended = new Promise((resolve) =>
      worker.once('exit', (code) => {
        for (const { port1 } of [calls, updates]) port1.close()
        resolve(failure ?? new Error(`the thread ended with code ${code}`))
      }),
    )
    const thread: Thread = {
      calls: new NodePort(calls.port1),
      updates: new NodePort(updates.port1),
      ended,
      terminate: () => void worker.terminate(),
      connect(id: number, other: Thread, otherId: number): void {
        const { port1, port2 } = new MessageChannel()
        calls.port1.postMessage({ peer: port1, id: otherId }, [port1])
        callPorts.get(other)!.postMessage({ peer: port2, id }, [port2])
      },
      sendSocket(socket: Socket, id: number): boolean {
        if (!(socket instanceof TcpSocket)) return false
        try {
          calls.port1.postMessage({ stream: socket.stream, id }, [socket.stream as never])
          return true
        } catch {
          return false
        }
      },
    }
    callPorts.set(thread, calls.port1)
    handles.set(thread, [worker, calls.port1, updates.port1])
    return thread
  },
}

/** Threads that let an idle process exit, and that end when the database fails. */
export function guestThreads(guest: Guest): Threads {
  const start = (module: string, input: unknown): Thread => {
    const thread = nodeThreads.start(module, input)
    // After the caller has set its handlers, each of which references its port.
    realImmediate(() => {
      for (const handle of handles.get(thread)!) handle.unref()
    })
    const forget = guest.onFailure(() => {
      thread.terminate()
      return thread.ended
    })
    void thread.ended.then(forget)
    return thread
  }
  return { ...nodeThreads, start }
}
