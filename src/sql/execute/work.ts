/**
 * Counted work: what operators add to `ExecutionSession.work`, in the planner's cost units. Unlike time, it is the same in every run
 * on the same rows. Joins switch their method by it, and a replacement plan is judged by it (plan/cost/observed-rows.ts).
 */
export const workOf = {
  /** A row that is read, hashed or joined in a batch. */
  vectorRow: 0.001,
  /** A row that is handled by itself. */
  row: 0.01,
  /** A row that is read by its key or spilled, or the start of a nested loop's inner side. */
  lookup: 0.04,
} as const
