/** Resource usage and CPU profiles of this process. */
import { cpus, totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { DbError } from '../../base/index.ts'
import type { LineSeal, LogLine, Machine, ProcessMemory, ProcessUsage } from '../machine.ts'
import { cgroupMemoryLimit } from './cgroup.ts'
import { watchInput } from './input-watchers.ts'
import type { LogHistory } from './log-history.ts'
import { traffic } from './node-network.ts'
import { releaseMemory } from './release-memory.ts'
import { crowding } from './run-delay.ts'
import { watchStalls } from './stall-watch.ts'

let profiling = false

export class NodeMachine implements Machine {
  readonly #log: LogHistory

  constructor(log: LogHistory) {
    this.#log = log
  }

  usage(): ProcessUsage {
    const { user, system } = process.cpuUsage()
    return { cpuMicros: user + system, ...traffic }
  }

  memory(): ProcessMemory {
    const limit = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, cgroupMemoryLimit())
    return {
      residentBytes: process.memoryUsage.rss(),
      memoryLimitBytes: Math.min(limit, totalmem()),
      isContained: limit < totalmem(),
      heapBytes: getHeapStatistics().used_heap_size,
    }
  }

  readonly releaseMemory = releaseMemory

  footprint(): ReturnType<Machine['footprint']> {
    const { used_heap_size, external_memory } = getHeapStatistics()
    return { heapBytes: used_heap_size, bufferBytes: external_memory }
  }

  residentBytes(): number {
    return process.memoryUsage.rss()
  }

  idleMicros(): number {
    return cpus().reduce((sum, { times }) => sum + 1000 * times.idle, 0)
  }

  isCrowded(): boolean {
    return crowding.cell[0] === 1
  }

  readonly watchStalls = watchStalls

  readonly watchInput = watchInput

  storeLog(directory: string, seal: LineSeal | undefined): () => void {
    return this.#log.store(directory, seal)
  }

  recentLog(fromMicros: number, pace: () => Promise<void>): Promise<readonly LogLine[]> {
    return this.#log.read(fromMicros, pace)
  }

  async profileCpu(wait: () => Promise<void>): Promise<string> {
    const { Session } = await import('node:inspector/promises')
    if (profiling)
      throw new DbError('object_in_use', 'a CPU profile is already running', { hint: 'Retry when it has ended.' })
    profiling = true
    // An in-process session opens no debugging port.
    const session = new Session()
    try {
      session.connect()
      await session.post('Profiler.enable')
      await session.post('Profiler.start')
      await wait()
      return JSON.stringify((await session.post('Profiler.stop')).profile)
    } finally {
      session.disconnect()
      profiling = false
    }
  }
}
