/**
 * Worker threads in the simulator. A worker runs its shipped `main` in this process, as events of its node. Messages are
 * cloned and arrive in order after seeded delays. Threads interleave only between events, never within shared-memory protocols.
 */
import { thread } from '../../../src/base/index.ts'
import { type Io, type Log, Scheduler, type Socket, type Tasks, type Timer } from '../../../src/io/index.ts'
import { afterTurn } from '../../../src/io/node/turn.ts'
import { Problems } from '../../../src/io/problems.ts'
import type { Port, Thread, Threads } from '../../../src/io/threads.ts'
import type { WorkerInput } from '../../../src/node/threads/protocol.ts'
// A node imports this lazily, and loading a file would let simulated time pass.
import '../../../src/node/threads/thread-pool.ts'
import { main } from '../../../src/node/threads/worker-main.ts'
import type { SimIo } from '../../../src/testing/sim-io.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'

/** Returns the ports of `io` with some replaced. */
export function replacePorts(io: Io, ports: Partial<Io>, hasEnded = () => false): Io {
  return {
    ...io,
    fatal: (reason, cause) => io.fatal(reason, cause),
    ...ports,
    get dead() {
      return io.dead || hasEnded()
    },
  }
}

export class SimThreads implements Threads {
  readonly cores = 2
  readonly #io: SimIo
  readonly #random: SimRandom

  constructor(io: SimIo) {
    this.#io = io
    this.#random = io.world.random.fork(`threads ${io.incarnation}`)
  }

  start(_module: string, input: unknown): Thread {
    return new SimThread(this.#io, this.#random, structuredClone(input) as WorkerInput)
  }

  /** Garbage collection is not repeatable, so nothing counts as collected and the shared cache never reuses a segment. */
  collectGarbage(): void {}

  watch(): () => boolean {
    return () => false
  }
}

/** One direction of a port. */
class Mailbox {
  readonly #schedule: (deliver: () => void) => void
  readonly #queue: (() => void)[] = []
  #handler: ((message: never) => void) | undefined

  constructor(schedule: (deliver: () => void) => void) {
    this.#schedule = schedule
  }

  enqueue(delivery: () => void): void {
    this.#queue.push(delivery)
    if (this.#handler !== undefined) this.#scheduleNext()
  }

  #scheduleNext(): void {
    this.#schedule(() => this.#queue.shift()?.())
  }

  /** Returns the port that receives from this mailbox and posts to `other`. */
  portTo(other: Mailbox): Port {
    return {
      post: (message) => {
        const copy = structuredClone(message)
        other.enqueue(() => other.#handler!(copy as never))
      },
      onMessage: (handler) => {
        this.#handler = handler
        for (const _ of this.#queue) this.#scheduleNext()
      },
      drain: () => {
        while (this.#queue.length > 0) this.#queue.shift()!()
      },
    }
  }
}

class SimThread implements Thread {
  readonly calls: Port
  readonly updates: Port
  readonly #end = Promise.withResolvers<unknown>()
  readonly ended = this.#end.promise
  readonly #node: SimIo
  readonly #inbox: Mailbox
  readonly #sockets = new Set<Socket>()
  #onSocket: (socket: Socket, id: number) => void = () => {}
  #hasEnded = false

  constructor(node: SimIo, random: SimRandom, input: WorkerInput) {
    this.#node = node
    // Now and then the operating system deschedules a thread.
    const delayMicros = (): number => random.between(5, random.chance(0.02) ? 20_000 : 200)
    const toWorker = (): Mailbox => new Mailbox((deliver) => this.#later(delayMicros(), deliver))
    const toParent = (): Mailbox => new Mailbox((deliver) => node.later(delayMicros(), deliver))
    const [inbox, outbox, updates, unused] = [toWorker(), toParent(), toWorker(), toParent()]
    this.#inbox = inbox
    this.calls = outbox.portTo(inbox)
    this.updates = unused.portTo(updates)
    const parent: Parameters<typeof main>[0] = {
      calls: inbox.portTo(outbox),
      updates: updates.portTo(unused),
      onSocket: (handler) => (this.#onSocket = handler),
      onPeer: () => {},
      io: (log) => this.#ports(log),
    }
    this.#later(delayMicros(), () => void main(parent, input))
  }

  /** Schedules an event of the worker. Its microtasks belong to the worker too. */
  #later(micros: number, run: () => void): Timer {
    return this.#node.later(micros, () => {
      if (this.#hasEnded) return
      thread.isWorker = true
      afterTurn(() => (thread.isWorker = false))
      run()
    })
  }

  #ports(log: Log): Io {
    const node = this.#node
    const tasks: Tasks = {
      heapBytes: node.tasks.heapBytes,
      after: (ms, run) => this.#later(node.clock.worldMicros(ms * 1000), run),
      yield: () => new Promise((resolve) => this.#later(1, resolve)),
      cpu: (...job) => node.tasks.cpu(...job).finally(tasks.yield),
    }
    return replacePorts(
      node,
      { tasks, log, scheduler: new Scheduler(node.clock, tasks), problems: new Problems(node.clock, log) },
      () => this.#hasEnded,
    )
  }

  sendSocket(socket: Socket, id: number): boolean {
    this.#sockets.add(socket)
    const closed = new Promise<Error | undefined>((resolve) => socket.onClose(resolve))
    void closed.then(() => this.#sockets.delete(socket))
    const moved: Socket = {
      remoteAddress: socket.remoteAddress,
      write: (bytes) => socket.write(bytes),
      onData: (handler) => socket.onData((chunk) => this.#later(0, () => handler(Buffer.from(chunk)))),
      onDrain: (handler) => socket.onDrain(() => this.#later(0, handler)),
      onClose: (handler) => void closed.then((error) => this.#later(0, () => handler(error))),
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      end: () => socket.end(),
      destroy: () => socket.destroy(),
    }
    this.#inbox.enqueue(() => this.#onSocket(moved, id))
    return true
  }

  connect(): void {
    throw new Error('only the workers of a standalone node have ports to each other')
  }

  terminate(): void {
    this.#hasEnded = true
    for (const socket of this.#sockets) socket.destroy()
    this.#node.later(100, () => this.#end.resolve('terminated'))
  }
}
