/**
 * Cardinality feedback (Stillger et al., "LEO", 2001). Joins count the rows of their inputs. A count far from its estimate
 * invalidates the cached plan, and replaces the estimate when the statement is planned again.
 *
 * After the first correction a count can only rise, so parameters that alternate between few and many rows settle on the
 * plan for many.
 *
 * A plan that was made for a small table is also invalidated when the table grows, without waiting for ANALYZE.
 */

import { knobs, probe } from '../../../base/index.ts'
import type { RowObserver } from '../../execute/join/join.ts'
import { isDry } from '../../execute/speculation.ts'
import type { Entry, Query } from '../../query.ts'

/** @param mayLag accepts a cached estimate that a load may have outdated */
export type RowEstimator = (oid: number, mayLag?: boolean) => number | undefined

/** What the executions of one statement have seen. A signature identifies a set of relations with their conditions. */
interface History {
  readonly entries: Map<Entry, number>
  readonly rows: Map<number, number>
  corrections: number
  /** A plan has had the uses that it gave to `reconsiderAfter`. */
  isRepeated?: boolean
}

const histories = new WeakMap<Query, History>()

export class ObservedRows {
  /** Set when an execution has corrected an estimate of this plan. */
  #outdated = false
  /** The sizes that this plan assumes, by OID. */
  #tableRows: Map<number, number | undefined> | undefined
  /** For each small table, a test of whether it has grown. */
  #smallTables: Map<number, () => boolean> | undefined
  #usesSinceCheck = 0
  #usesLeft = Number.POSITIVE_INFINITY
  readonly #statement: Query | undefined
  #known: History | undefined
  #uses: Map<Entry, number> | undefined

  constructor(statement: Query | undefined) {
    this.#statement = statement
  }

  get #history(): History {
    this.#known ??= (this.#statement && histories.get(this.#statement)) ?? {
      entries: new Map(),
      rows: new Map(),
      corrections: 0,
    }
    if (this.#statement !== undefined) histories.set(this.#statement, this.#known)
    return this.#known
  }

  /** Whether the statement has run often enough for a longer search. */
  get isRepeated(): boolean {
    return this.#history.isRepeated === true
  }

  /** Asks for another plan after so many uses of this one. */
  reconsiderAfter(uses: number): void {
    this.#usesLeft = uses
  }

  /** Call it before reusing the plan of a statement that stays bound. Returns false if it is to be planned again. */
  noteReuse(): boolean {
    if (--this.#usesLeft <= 0) this.#outdated = this.#history.isRepeated = true
    return !this.isOutdated()
  }

  /** Call it before each reuse of the plan. */
  isOutdated(): boolean {
    if (this.#smallTables !== undefined && ++this.#usesSinceCheck === knobs.planUsesPerSizeCheck) {
      this.#usesSinceCheck = 0
      for (const hasGrown of this.#smallTables.values()) this.#outdated ||= hasGrown()
    }
    return this.#outdated
  }

  /** Returns a table's estimated size, on which the plan depends from now on. */
  tableRows(oid: number, estimator: RowEstimator): number | undefined {
    const assumed = (this.#tableRows ??= new Map<number, number | undefined>())
    if (assumed.has(oid)) return assumed.get(oid)
    const rows = estimator(oid)
    assumed.set(oid, rows)
    if (rows !== undefined && rows < knobs.maxWatchedTableRows)
      (this.#smallTables ??= new Map()).set(
        oid,
        () => (estimator(oid, true) ?? 0) > knobs.replanGrowthFactor * Math.max(rows, 20),
      )
    return rows
  }

  /** Returns a number for the next use of an entry, the same in each plan of the statement. */
  identify(entry: Entry): number {
    const { entries } = this.#history
    this.#uses ??= new Map()
    const use = this.#uses.get(entry) ?? 0
    this.#uses.set(entry, use + 1)
    // Entries that the planner derives are new each time.
    if (!entries.has(entry) && entries.size < knobs.maxObservedEntries) entries.set(entry, entries.size + 1)
    return signatureOf(entries.get(entry) ?? 0, use)
  }

  rows(signature: number | undefined, estimate: number): number {
    return (signature === undefined ? undefined : this.#known?.rows.get(signature)) ?? estimate
  }

  observer(signature: number | undefined, estimate: number): RowObserver | undefined {
    if (signature === undefined) return undefined
    let kind: string | undefined
    return (x, input, actual) => {
      if (isDry(x)) return
      kind ??= input.describe().name
      x.session.noteEstimate(kind, estimate, actual)
      const [low, high] = estimate < actual ? [estimate, actual] : [actual, estimate]
      if (!knobs.cardinalityFeedback) return
      if (high < knobs.minFeedbackRows || high < knobs.feedbackErrorFactor * Math.max(1, low)) return
      const history = this.#history
      if (history.corrections >= knobs.maxFeedbackCorrections || actual <= (history.rows.get(signature) ?? -1)) return
      probe('cardinalityFeedback')
      history.rows.set(signature, Math.max(1, actual))
      if (!this.#outdated) history.corrections++
      this.#outdated = true
    }
  }
}

/** Mixes two numbers into a positive 31-bit one. The signature of a join is the sum of those of its inputs. */
export function signatureOf(a: number, b: number): number {
  const h = Math.imul(a ^ Math.imul(b + 1, 0x85eb_ca6b), 0x9e37_79b1)
  return Math.imul(h ^ (h >>> 15), 0xc2b2_ae35) >>> 1
}
