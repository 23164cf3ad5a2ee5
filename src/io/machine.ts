/** The process that a node runs in, as diagnostics observe it. */

import type { Io } from './ports.ts'

export interface ProcessUsage {
  /** User and system time of all threads since the process started. */
  readonly cpuMicros: number
  /** Traffic of SQL clients and peers since the process started. */
  readonly receivedBytes: number
  readonly sentBytes: number
}

export interface ProcessMemory {
  readonly residentBytes: number
  /** The memory of the container, or else of the machine. */
  readonly memoryLimitBytes: number
  /** Whether that is a container's limit. */
  readonly isContained?: boolean
  readonly heapBytes: number
}

export interface LogLine {
  readonly wallMicros: number
  readonly level: 'info' | 'warn' | 'error'
  readonly event: string
  readonly fields: Readonly<Record<string, string | number | boolean | null>>
}

/** Encrypts the lines of a stored log. */
export interface LineSeal {
  seal(line: Buffer): Buffer
  /** Undefined if the line is not authentic, or its key is gone. */
  open(sealed: Buffer): Buffer | undefined
}

export interface Machine {
  usage(): ProcessUsage
  /** May take milliseconds. */
  memory(): ProcessMemory
  /** Cheap enough to call every few milliseconds. The sizes are this thread's, with their garbage. */
  footprint(): { readonly heapBytes: number; readonly bufferBytes: number }
  residentBytes(): number
  /** Collects this thread's young garbage and returns free pages to the system, in milliseconds. Returns the resident bytes. */
  releaseMemory(): number
  /** The idle time of all the machine's cores since it started. */
  idleMicros(): number
  /** Whether the main thread's requests wait for a core. Cheap enough to call in every turn. */
  isCrowded(): boolean
  /** Reports this thread's garbage collections and late timers to the scheduler's `stalls`. Returns a function that stops it. */
  watchStalls(io: Io): () => void
  /** Calls back before this thread handles input from a socket, a file or a CPU worker. Returns a function that stops it, once. */
  watchInput(callback: () => void): () => void
  /** Also keeps the log in files of a locked data directory. Returns a function that closes them. */
  storeLog(directory: string, seal: LineSeal | undefined): () => void
  /** The kept lines of the log from a time on, oldest first. It awaits `pace` between its steps. */
  recentLog(fromMicros: number, pace: () => Promise<void>): Promise<readonly LogLine[]>
  /** Samples the main thread while `wait` runs, and returns V8's `.cpuprofile` JSON. Throws object_in_use while another profile runs. */
  profileCpu(wait: () => Promise<void>): Promise<string>
}
