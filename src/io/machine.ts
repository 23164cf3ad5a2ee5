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
  readonly heapBytes: number
}

export interface LogLine {
  readonly wallMicros: number
  readonly level: 'info' | 'warn' | 'error'
  readonly event: string
  readonly fields: Readonly<Record<string, string | number | boolean | null>>
}

export interface Machine {
  usage(): ProcessUsage
  /** May take milliseconds. */
  memory(): ProcessMemory
  /** Cheap enough to call every few milliseconds. The sizes are this thread's, with their garbage. */
  footprint(): { readonly heapBytes: number; readonly bufferBytes: number }
  residentBytes(): number
  /** The idle time of all the machine's cores since it started. */
  idleMicros(): number
  /** Reports this thread's garbage collections and late timers to the scheduler's `stalls`. Returns a function that stops it. */
  watchStalls(io: Io): () => void
  /** The newest lines of the log, oldest first. */
  recentLog(): readonly LogLine[]
  /** Samples the main thread while `wait` runs, and returns V8's `.cpuprofile` JSON. Throws object_in_use while another profile runs. */
  profileCpu(wait: () => Promise<void>): Promise<string>
}
