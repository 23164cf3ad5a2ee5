/** How far the planner's row estimates are from the counts, per kind of operator, as q-error: the larger over the smaller. */

export interface EstimateError {
  observations: number
  /** Of the natural logarithms, for the geometric mean. */
  logSum: number
  worst: number
  /** Observations that were at least ten times the estimate, or at most a tenth of it. */
  underestimates: number
  overestimates: number
}

export class EstimateErrors {
  readonly byOperator = new Map<string, EstimateError>()

  #of(operator: string): EstimateError {
    let error = this.byOperator.get(operator)
    if (error === undefined) {
      error = { observations: 0, logSum: 0, worst: 1, underestimates: 0, overestimates: 0 }
      this.byOperator.set(operator, error)
    }
    return error
  }

  merge(operator: string, more: EstimateError): void {
    const error = this.#of(operator)
    for (const sum of ['observations', 'logSum', 'underestimates', 'overestimates'] as const) error[sum] += more[sum]
    error.worst = Math.max(error.worst, more.worst)
  }

  note(operator: string, estimated: number, actual: number): void {
    const error = this.#of(operator)
    const ratio = Math.max(1, actual) / Math.max(1, estimated)
    error.observations++
    error.logSum += Math.abs(Math.log(ratio))
    error.worst = Math.max(error.worst, ratio, 1 / ratio)
    if (ratio >= 10) error.underestimates++
    else if (ratio <= 0.1) error.overestimates++
  }
}
