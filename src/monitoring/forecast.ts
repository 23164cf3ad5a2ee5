/**
 * Forecasts disk usage by harmonic regression: a linear trend plus Fourier terms for the day and the week, fitted by least
 * squares. A rolling-origin back-test chooses among the models and reports the error.
 *
 * Source: Hyndman and Athanasopoulos, "Forecasting: Principles and Practice", 3rd edition, 5.10 and 7.4.
 */

export interface Observation {
  readonly day: number
  readonly value: number
}

export interface Forecast {
  readonly model: string
  readonly growthPerDay: number
  /** The mean absolute errors of the model, and of repeating the last value, on the same held-out observations. */
  readonly error: number
  readonly naiveError: number
  predict(day: number): number
}

interface Model {
  readonly name: string
  /** The model needs this much training data: two of its longest cycles. */
  readonly days: number
  /** The periods of its Fourier terms, in days. */
  readonly periods: readonly number[]
}

const daily = [1, 1 / 2, 1 / 3]
const models: readonly Model[] = [
  { name: 'trend', days: 0, periods: [] },
  { name: 'trend + daily', days: 2, periods: daily },
  { name: 'trend + daily + weekly', days: 14, periods: [...daily, 7, 7 / 2, 7 / 3] },
]

export const minObservations = 6
export const horizonDays = 365
/** The back-test trains on these shares of the history, and predicts all that follows. */
const origins = [0.6, 0.7, 0.8]

/** Solves the normal equations, given as an augmented matrix, by Gauss-Jordan elimination. */
function solve(rows: number[][]): number[] {
  for (const [i, pivot] of rows.entries()) {
    // The ridge keeps the matrix positive definite when gaps in the history make terms collinear.
    pivot[i] += 1e-9
    for (const row of rows) {
      if (row === pivot) continue
      const factor = row[i] / pivot[i]
      for (let k = i; k < row.length; k++) row[k] -= factor * pivot[k]
    }
  }
  return rows.map((row, i) => row[rows.length] / row[i])
}

function fit({ periods }: Model, data: readonly Observation[]): Pick<Forecast, 'growthPerDay' | 'predict'> {
  const last = data.at(-1)!
  const termsAt = (day: number): number[] => {
    const t = day - last.day
    const terms = [1, t]
    for (const period of periods) terms.push(Math.sin((2 * Math.PI * t) / period), Math.cos((2 * Math.PI * t) / period))
    return terms
  }
  const size = 2 + 2 * periods.length
  const equations = Array.from({ length: size }, () => new Array<number>(size + 1).fill(0))
  for (const { day, value } of data) {
    const terms = [...termsAt(day), value - last.value]
    for (let i = 0; i < size; i++) for (let k = 0; k <= size; k++) equations[i][k] += terms[i] * terms[k]
  }
  const weights = solve(equations)
  const fitted = (day: number): number => termsAt(day).reduce((sum, term, i) => sum + term * weights[i], 0)
  // The curve starts at the last observation, so that a recent bulk load or cleanup counts in full.
  const offset = last.value - fitted(last.day)
  return { growthPerDay: weights[1], predict: (day) => fitted(day) + offset }
}

function backTest(
  data: readonly Observation[],
  train: (past: readonly Observation[]) => (day: number) => number,
): number {
  const errors = origins.flatMap((share) => {
    const split = Math.floor(data.length * share)
    const predict = train(data.slice(0, split))
    return data.slice(split).map(({ day, value }) => Math.abs(predict(day) - value))
  })
  return errors.reduce((sum, error) => sum + error, 0) / errors.length
}

/** @param data oldest first. Returns undefined if there are too few observations. */
export function forecast(data: readonly Observation[]): Forecast | undefined {
  if (data.length < minObservations) return undefined
  const training = data.slice(0, Math.floor(data.length * origins[0]))
  const trainingDays = training.at(-1)!.day - data[0].day
  const { model, error } = models
    .filter(({ days, periods }) => days <= trainingDays && training.length >= 6 * periods.length)
    .map((model) => ({ model, error: backTest(data, (past) => fit(model, past).predict) }))
    // A larger model must earn its terms.
    .reduce((best, next) => (next.error < 0.95 * best.error - 1 ? next : best))
  const naiveError = backTest(data, (past) => () => past.at(-1)!.value)
  return { model: model.name, error, naiveError, ...fit(model, data) }
}

/** Returns the days after `from` until the forecast first reaches the limit, to the hour. Undefined beyond the horizon. */
export function daysUntil({ predict }: Forecast, from: number, limit: number): number | undefined {
  for (let hour = 0; hour <= horizonDays * 24; hour++) if (predict(from + hour / 24) >= limit) return hour / 24
  return undefined
}
