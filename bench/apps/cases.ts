/** The statements of an application or another workload, as cases. */

export type Statement = string | readonly [text: string, parameters: unknown[]]

export interface Case {
  readonly name: string
  /** A function receives the number of the repetition, from 0. The rows of repetition 0 must be equal, in any order. */
  readonly sql: string | ((repetition: number) => Statement)
  /** Runs one time in a round, and whatever `--only` selects, since later cases may depend on it. */
  readonly once?: boolean
  /** Like `once`, and is not reported. */
  readonly untimed?: boolean
  /**
   * Of a VACUUM: the name of the untimed DELETE before it. The case's figures are those of both statements, and of the flush and the
   * compactions that LatticeDB runs for them.
   */
  readonly cleansUpAfter?: string
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index))
}

/** `$from, $from+1, …` */
export function placeholders(count: number, from = 1): string {
  return times(count, (index) => `$${from + index}`).join(', ')
}

/** Returns the text and the parameters of a repetition. */
export function statementOf({ sql }: Case, repetition: number): readonly [text: string, parameters?: unknown[]] {
  const statement = typeof sql === 'string' ? sql : sql(repetition)
  return typeof statement === 'string' ? [statement] : statement
}
