/** Resource usage and CPU profiles of this process. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { DbError } from '../../base/index.ts'
import type { LogLine, Machine, ProcessMemory, ProcessUsage } from '../machine.ts'
import { traffic } from './node-network.ts'

let profiling = false

export class NodeMachine implements Machine {
  readonly #log: readonly LogLine[]

  constructor(log: readonly LogLine[]) {
    this.#log = log
  }

  usage(): ProcessUsage {
    const { user, system } = process.cpuUsage()
    return { cpuMicros: user + system, ...traffic }
  }

  memory(): ProcessMemory {
    return {
      residentBytes: process.memoryUsage.rss(),
      memoryLimitBytes: Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem()),
      heapBytes: getHeapStatistics().used_heap_size,
    }
  }

  recentLog(): readonly LogLine[] {
    return this.#log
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
