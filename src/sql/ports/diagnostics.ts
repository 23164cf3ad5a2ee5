/** What the node reads from the diagnostics of the SQL layer, and what it adds to them. */
import type { Problem } from '../../io/index.ts'
import type { AlertEvent } from '../../monitoring/alert-state.ts'
import type { Histogram } from '../../monitoring/histogram.ts'
import type { MetricValues } from '../../monitoring/metric-names.ts'

export interface DiagnosticCounters {
  readonly statementLatency: Histogram
  readonly commitLatency: Histogram
  readonly failures: number
  readonly slowStatements: number
}

export interface SqlDiagnostics {
  readonly counters: DiagnosticCounters
  /** The newest sample; empty before the first. */
  readonly latest: MetricValues
  /** The names of the alert rules, and whether each is firing. */
  alertStates(): Iterable<readonly [name: string, firing: boolean]>
  /** The open problems of all nodes that respond. */
  problems(): Promise<(Problem & { readonly node: number })[]>
  /** Adds metrics that only the node can measure to each sample. */
  addSource(read: () => MetricValues): void
  /** Called when an alert fires or resolves. */
  onAlert: ((event: AlertEvent & { readonly nodeId: number }) => void) | undefined
}
