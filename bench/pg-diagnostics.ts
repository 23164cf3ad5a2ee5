/**
 * The cost of the default diagnostics in `npm run bench:pg`: one node runs the same load with `lattice.diagnostics` on and off.
 * Short turns in the order on, off, off, on cancel a steady drift of the machine.
 */
import type { Report } from './report.ts'

const turnSeconds = 2

export interface Load {
  setDiagnostics(on: boolean): void
  /** Runs pgbench, and returns its transactions per second. */
  run(seconds: number): number
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length

export function diagnosticsCost(report: Report, row: string, load: Load, seconds: number): void {
  load.run(turnSeconds)
  const rounds = Array.from({ length: Math.max(2, Math.ceil(seconds / turnSeconds)) }, () => {
    const [a, b, c, d] = [true, false, false, true].map((on) => {
      load.setDiagnostics(on)
      return load.run(turnSeconds)
    })
    return { on: (a + d) / 2, off: (b + c) / 2 }
  })
  const [ours, peer] = [mean(rounds.map(({ on }) => on)), mean(rounds.map(({ off }) => off))]
  report.row({ bench: 'pg', row, ours, peer, peerName: 'diagnostics off', unit: 'tps', higherIsBetter: true })
  const costs = rounds.map(({ on, off }) => 100 * (1 - on / off))
  const cost = mean(costs)
  const error = Math.sqrt(mean(costs.map((one) => (one - cost) ** 2)) / (costs.length - 1))
  report.note(
    `${row}: diagnostics cost ${cost.toFixed(1)} % (standard error ${error.toFixed(1)}, ${costs.length} rounds); the target is under 3 %`,
  )
}
