/** Long-lived worker threads. Messages are copied by structured cloning, except for shared memory in them. */
import type { Io, Log, Socket } from './ports.ts'

export interface Port {
  post(message: unknown): void
  onMessage(handler: (message: never) => void): void
  /** Calls the handler for the messages that have arrived, without waiting for the event loop. */
  drain(): void
}

/** Each port keeps its messages in order. */
export interface ThreadPorts {
  readonly calls: Port
  readonly updates: Port
}

/** A thread as its creator sees it. */
export interface Thread extends ThreadPorts {
  /**
   * Moves an accepted TCP socket that has not been read, in order with the messages of `calls`. Returns false if the socket
   * cannot move.
   */
  sendSocket(socket: Socket, id: number): boolean
  /** Gives this thread and another a port to each other. Each is told the other's id. */
  connect(id: number, other: Thread, otherId: number): void
  /** Resolves when the thread has ended, with the reason. Its sockets are closed by then. */
  readonly ended: Promise<unknown>
  terminate(): void
}

/** The creator as its thread sees it. */
export interface ThreadParent extends ThreadPorts {
  onSocket(handler: (socket: Socket, id: number) => void): void
  /** `closed` resolves when the other thread has ended. */
  onPeer(handler: (port: Port, id: number, closed: Promise<unknown>) => void): void
  /** Creates the thread's own ports. A fatal error ends only the thread. */
  io(log: Log): Io
}

/** The garbage collector of the calling thread's heap. */
export interface Collector {
  /** Runs a full collection. */
  collectGarbage(): void
  /** Returns a function that tells whether the object has been collected. */
  watch(object: object): () => boolean
}

export interface Threads extends Collector {
  readonly cores: number
  /** Starts a thread that calls the module's `main(parent, input)`. */
  start(module: string, input: unknown, priority?: 'low'): Thread
}
