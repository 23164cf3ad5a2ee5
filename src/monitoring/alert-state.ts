/** The life of an alert, as in Prometheus: pending while its condition is new, then firing, then resolved. */
import type { Problem } from '../io/index.ts'
import type { AlertRule } from './alert-rules.ts'
import type { MetricValues } from './metric-names.ts'

export interface AlertEvent {
  readonly rule: AlertRule
  readonly state: 'pending' | 'firing' | 'resolved'
  /** When the condition began to hold. Wall clock, seconds since 1970. */
  readonly since: number
  /** Undefined if the alert resolved because the metric is gone. */
  readonly value: number | undefined
  /** For a metric that counts problems: the subject and cause of the first. For nodes_down: the nodes. */
  readonly cause?: string | undefined
}

export function alertSummary({ rule, state, value, cause }: AlertEvent): string {
  const limit = `${rule.operator === '>' ? 'above' : 'below'} ${rule.threshold}`
  if (state === 'resolved') return `${rule.metric} is no longer ${limit}`
  return `${rule.metric} is ${Number(value!.toFixed(2))}, ${limit}${cause === undefined ? '' : `: ${cause}`}`
}

export class AlertState {
  readonly #active = new Map<string, AlertEvent>()

  get active(): AlertEvent[] {
    return [...this.#active.values()]
  }

  /** Tests a sample, and returns the alerts that began to fire or were resolved. */
  evaluate(
    rules: readonly AlertRule[],
    at: number,
    values: MetricValues,
    problems: readonly Problem[] = [],
    downNodes: readonly number[] = [],
  ): AlertEvent[] {
    const before = new Map(this.#active)
    const changes: AlertEvent[] = []
    this.#active.clear()
    for (const rule of rules) {
      const value = values[rule.metric]
      if (value === undefined || !(rule.operator === '>' ? value > rule.threshold : value < rule.threshold)) continue
      const known = before.get(rule.name)
      const since = known?.since ?? at
      const fires = known?.state === 'firing' || at - since >= rule.forSeconds
      const problem = problems.find(({ kind }) => rule.metric === `${kind}_problems`)
      const alert: AlertEvent = { rule, state: fires ? 'firing' : 'pending', since, value }
      if (problem !== undefined) Object.assign(alert, { cause: `${problem.subject}: ${problem.cause}` })
      if (rule.metric === 'nodes_down' && downNodes.length > 0)
        Object.assign(alert, {
          cause: downNodes.length === 1 ? `node ${downNodes} is down` : `nodes ${downNodes.join(', ')} are down`,
        })
      this.#active.set(rule.name, alert)
      if (fires && known?.state !== 'firing') changes.push(alert)
    }
    for (const [name, alert] of before)
      if (alert.state === 'firing' && !this.#active.has(name))
        changes.push({ ...alert, state: 'resolved', value: values[alert.rule.metric] })
    return changes
  }
}
