/** Turns the node's counters into a sample: rates and quantiles over the interval since the previous one. */
import { DbError } from '../../base/index.ts'
import type { Machine, ProcessUsage } from '../../io/index.ts'
import type { Histogram } from '../../monitoring/histogram.ts'
import type { MetricValues } from '../../monitoring/metric-names.ts'
import type { Database } from '../../sql/session/database/database.ts'

interface Counters extends ProcessUsage {
  readonly micros: number
  readonly statementLatency: Histogram
  readonly commitLatency: Histogram
  readonly commits: number
  readonly failures: number
  readonly slowStatements: number
  readonly stallMicros: number
}

export class Sampler {
  readonly #database: Database
  readonly #machine: Machine
  readonly #directory: string | undefined
  #before: Counters

  constructor(database: Database, machine: Machine, directory: string | undefined) {
    this.#database = database
    this.#machine = machine
    this.#directory = directory
    this.#before = this.#counters()
  }

  #counters(): Counters {
    const { monitor, store, io } = this.#database
    return {
      ...this.#machine.usage(),
      micros: io.clock.monotonicMicros(),
      statementLatency: monitor.statementLatency.since(),
      commitLatency: monitor.commitLatency.since(),
      commits: store.commits,
      failures: monitor.failures,
      slowStatements: monitor.slowStatements,
      stallMicros: store.engine.stats().stallMicros,
    }
  }

  async sample(): Promise<MetricValues> {
    const { store, sessions, io } = this.#database
    const before = this.#before
    const now = this.#counters()
    this.#before = now
    const seconds = Math.max(1, now.micros - before.micros) / 1e6
    const rate = (counter: Exclude<keyof Counters, `${string}Latency`>): number =>
      (now[counter] - before[counter]) / seconds
    const latency = now.statementLatency.since(before.statementLatency)
    const commits = now.commitLatency.since(before.commitLatency)
    const { levels, backend } = store.engine.stats()
    const memory = this.#machine.memory()
    const values: MetricValues = {
      statements_per_second: latency.count / seconds,
      commits_per_second: rate('commits'),
      errors_per_second: rate('failures'),
      slow_queries_per_second: rate('slowStatements'),
      connections: sessions.size,
      cpu_percent: rate('cpuMicros') / 1e4,
      memory_bytes: memory.residentBytes,
      memory_percent: (100 * memory.residentBytes) / memory.memoryLimitBytes,
      heap_percent: (100 * memory.heapBytes) / io.tasks.heapBytes,
      data_bytes: backend?.bytes ?? levels.reduce((sum, { bytes }) => sum + bytes, 0),
      write_stall_percent: rate('stallMicros') / 1e4,
      network_in_bytes_per_second: rate('receivedBytes'),
      network_out_bytes_per_second: rate('sentBytes'),
    }
    if (latency.count > 0)
      for (const percent of [50, 95, 99] as const)
        values[`latency_p${percent}_ms`] = latency.quantileMicros(percent / 100)! / 1000
    if (commits.count > 0) values.commit_p99_ms = commits.quantileMicros(0.99)! / 1000
    return { ...values, ...(await this.disk()) }
  }

  /** Empty for a database in memory, and if the file system does not tell. */
  async disk(): Promise<MetricValues> {
    const { disk } = this.#database.io
    if (this.#directory === undefined) return {}
    try {
      const total = await disk.totalBytes(this.#directory)
      const used = total - (await disk.freeBytes(this.#directory))
      return total > 0
        ? { disk_total_bytes: total, disk_used_bytes: used, disk_used_percent: (100 * used) / total }
        : {}
    } catch (error) {
      if (error instanceof DbError) return {}
      throw error
    }
  }
}
