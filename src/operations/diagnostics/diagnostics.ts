/**
 * A node's diagnostics: the slow-query log, and the loop that samples metrics, evaluates alerts and runs adaptive indexing.
 * A simulated node has no `Machine` and runs no loop, so diagnostics add no event to a simulation.
 */

import { Mutex } from '../../base/index.ts'
import { PeriodicTask, problemKinds, waitAtMost } from '../../io/index.ts'
import { type AlertRule, parseAlertRules } from '../../monitoring/alert-rules.ts'
import { AlertState, alertSummary } from '../../monitoring/alert-state.ts'
import { type DiskForecast, forecastDisk } from '../../monitoring/capacity.ts'
import { readHistory, writeHistory } from '../../monitoring/history-file.ts'
import type { MetricValues } from '../../monitoring/metric-names.ts'
import { MetricsHistory, sampleSeconds } from '../../monitoring/metrics-history.ts'
import type { DiagnosticCounters, SqlDiagnostics } from '../../sql/ports/diagnostics.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { SystemSettings } from '../../sql/session/settings/system-settings.ts'
import { AdaptiveIndexing } from './adaptive-indexing.ts'
import { gatherProblems, type NodeProblem } from './cluster-problems.ts'
import { nodeIdOf, serveProbes } from './probe.ts'
import { Sampler } from './sampler.ts'
import { SlowQueryLog } from './slow-query-log.ts'

/** The history is saved, and the forecast refitted, after this many samples. */
const samplesPerSave = 30

/** Deadline: alerts are evaluated without the figures that take longer. */
const diskWaitMs = 2_000

export class Diagnostics implements DatabaseService, SqlDiagnostics {
  readonly slowQueries: SlowQueryLog
  readonly alerts = new AlertState()
  latest: MetricValues = {}
  /** The time of `latest`. Wall clock, seconds since 1970. */
  latestAt = 0
  onAlert: SqlDiagnostics['onAlert']
  readonly #database: Database
  readonly #directory: string | undefined
  readonly #indexing: AdaptiveIndexing
  readonly #sources: (() => MetricValues)[] = []
  #sampler: Sampler | undefined
  #history: Promise<MetricsHistory> | undefined
  #rules: { readonly text: string; readonly parsed: readonly AlertRule[] } | undefined
  #daysLeft: number | undefined
  #samples = 0
  readonly #saves = new Mutex()
  #measuring: Promise<MetricValues> | undefined
  #sampling: PeriodicTask | undefined

  constructor(database: Database, directory: string | undefined) {
    this.#database = database
    this.#directory = directory
    this.slowQueries = database.monitor.slowQueries = new SlowQueryLog(database)
    this.#indexing = new AdaptiveIndexing(database, this.slowQueries)
    serveProbes(database)
  }

  get counters(): DiagnosticCounters {
    return this.#database.monitor
  }

  get rules(): readonly AlertRule[] {
    const text = this.#database.service(SystemSettings).node.get('lattice.alert_rules')
    if (this.#rules?.text !== text) this.#rules = { text, parsed: parseAlertRules(text) }
    return this.#rules.parsed
  }

  alertStates(): [string, boolean][] {
    const firing = this.alerts.active.filter(({ state }) => state === 'firing')
    return this.rules.map(({ name }) => [name, firing.some(({ rule }) => rule.name === name)])
  }

  problems(): Promise<NodeProblem[]> {
    return gatherProblems(this.#database)
  }

  addSource(read: () => MetricValues): void {
    this.#sources.push(read)
  }

  /** Reads the file at the first call, so that a start does not wait for it. */
  history(): Promise<MetricsHistory> {
    const { io } = this.#database
    this.#history ??=
      this.#directory === undefined || io.machine === undefined
        ? Promise.resolve(new MetricsHistory())
        : readHistory(io, this.#directory)
    return this.#history
  }

  /** Undefined without a disk. */
  async forecast(): Promise<DiskForecast | undefined> {
    const { disk_used_bytes: used, disk_total_bytes: total } = (await this.#sampler?.disk()) ?? {}
    if (used === undefined) return undefined
    return forecastDisk(await this.history(), this.#database.io.clock.wallMicros() / 1e6, used, total!)
  }

  start(): void {
    const { io } = this.#database
    if (io.machine === undefined || this.#sampler !== undefined) return
    this.#sampler = new Sampler(this.#database, io.machine, this.#directory)
    const period = (): number => this.#msToNextSample()
    this.#sampling = new PeriodicTask(io, 'metrics sampling', period, () => this.#sample(), {
      bestEffort: true,
    }).start()
  }

  startFromCopy(): void {
    this.start()
  }

  async stop(): Promise<void> {
    await Promise.all([this.#sampling?.stop(), this.#indexing.stop()])
    if (this.#samples % samplesPerSave !== 0) await this.#save()
  }

  /** Samples fall on multiples of the interval, so that those of all nodes line up. */
  #msToNextSample(): number {
    const now = this.#database.io.clock.wallMicros() / 1e6
    return ((Math.floor((now + 1) / sampleSeconds) + 1) * sampleSeconds - now) * 1000
  }

  async #sample(): Promise<void> {
    const { io } = this.#database
    const at = Math.round(io.clock.wallMicros() / 1e6 / sampleSeconds) * sampleSeconds
    this.#indexing.poll()
    const enabled = this.#database.service(SystemSettings).node.on('lattice.diagnostics')
    const problems = io.problems.list()
    const counts: MetricValues = {}
    for (const kind of problemKinds) counts[`${kind}_problems`] = problems.filter((one) => one.kind === kind).length
    // A stalled disk must not hold back its own alert.
    this.#measuring ??= this.#measure(at, enabled ? counts : undefined).finally(() => (this.#measuring = undefined))
    const values = { ...((await waitAtMost(io.tasks, diskWaitMs, this.#measuring)) ?? this.latest), ...counts }
    this.latest = enabled ? values : {}
    this.latestAt = at
    const down = this.#database.cluster?.otherNodes().flatMap(({ nodeId, up }) => (up ? [] : nodeId))
    for (const event of this.alerts.evaluate(this.rules, at, this.latest, problems, down)) {
      // An embedded database prints warnings on its application's standard error.
      const level = event.state === 'firing' && this.onAlert !== undefined ? 'warn' : 'info'
      io.log[level](`alert-${event.state}`, { alert: event.rule.name, summary: alertSummary(event) })
      this.onAlert?.({ ...event, nodeId: nodeIdOf(this.#database) })
    }
    if (enabled && this.#measuring === undefined && ++this.#samples % samplesPerSave === 0)
      await waitAtMost(io.tasks, diskWaitMs, this.#save())
  }

  /** @param problems undefined while diagnostics are off */
  async #measure(at: number, problems: MetricValues | undefined): Promise<MetricValues> {
    const values = await this.#sampler!.sample()
    if (problems === undefined) return values
    Object.assign(values, problems)
    for (const read of this.#sources) Object.assign(values, read())
    if (this.#samples % samplesPerSave === 0) this.#daysLeft = (await this.forecast())?.fit?.daysLeft
    if (this.#daysLeft !== undefined) values.disk_days_left = this.#daysLeft
    const history = await this.history()
    history.add(at, values)
    return values
  }

  async #save(): Promise<void> {
    const { io } = this.#database
    if (this.#directory !== undefined && !io.dead)
      await this.#saves.run(async () => writeHistory(io, this.#directory!, await this.history()))
  }
}
