/**
 * Cardinality feedback (Stillger et al., "LEO", 2001). Joins count the rows of their inputs. A count far from its estimate
 * invalidates the cached plan, and replaces the estimate when the statement is planned again.
 *
 * The replacement is on trial: if its first runs take more work (execute/work.ts) on average than those of the plan before it,
 * the corrections are withdrawn. They are tried again only if the old plan becomes the costlier one.
 *
 * A plan that was made for a small table is also invalidated when the table grows, without waiting for ANALYZE.
 */

import { floatZero, getOrInsert, knobs, probe } from '../../../base/index.ts'
import type { RowObserver } from '../../execute/join/join.ts'
import { isDry } from '../../execute/speculation.ts'
import type { Entry, Query } from '../../query.ts'
import { type Corrections, factorKey, floorKey, JoinCounts } from './join-counts.ts'

/** @param mayLag accepts a cached estimate that a load may have outdated */
export type RowEstimator = (oid: number, mayLag?: boolean) => number | undefined

/** A plan that has been replaced: what it was made with, and its average work. */
interface Predecessor {
  readonly rows: Corrections | undefined
  readonly work: number
}

/** What the executions of one statement have seen. */
interface History {
  rows?: Corrections | undefined
  /** Until the replacement's first run. */
  predecessor?: Predecessor | undefined
  /** The average work of the last replacement that was rejected. */
  rejectedWork?: number
  replacements?: number
  /** A plan has had the uses that it gave to `reconsiderAfter`. */
  isRepeated?: boolean
}

const histories = new WeakMap<object, History>()

/** For a statement that is bound again for each plan. @param owner lives as long as the statement */
export function continueHistory(statement: Query, owner: object): void {
  histories.set(
    statement,
    getOrInsert(histories, owner, () => ({})),
  )
}

export class ObservedRows {
  readonly joins: JoinCounts
  #outdated = false
  /** The sizes that this plan assumes, by OID. */
  #tableRows: Map<number, number | undefined> | undefined
  /** For each small table, a test of whether it has grown. */
  #smallTables: Map<number, () => boolean> | undefined
  #usesSinceCheck = 0
  #usesLeft = Number.POSITIVE_INFINITY
  readonly #statement: Query | undefined
  readonly #rows: Corrections | undefined
  readonly #predecessor: Predecessor | undefined
  /** The counts of the last run that were far from their estimates. */
  #surprises: Map<number, number> | undefined
  /** Of the runs that have come to their end. */
  #runs = 0
  #work = floatZero
  #uses: Map<number, number> | undefined

  /** @param rows replaces the statement's corrections */
  constructor(statement: Query | undefined, rows?: Corrections) {
    this.#statement = statement
    const history = statement && histories.get(statement)
    this.#rows = rows ?? history?.rows
    this.joins = new JoinCounts(this.#rows)
    this.#predecessor = history?.predecessor
  }

  get #history(): History {
    return this.#statement === undefined ? {} : getOrInsert(histories, this.#statement, () => ({}))
  }

  /** About what it costs to plan the statement, as counted work. */
  get planningWork(): number {
    return knobs.minFeedbackWork * this.#uses!.size
  }

  /** Returns the observer for a plan that replaces this one within a run. */
  corrected(corrections: Corrections): ObservedRows {
    return new ObservedRows(this.#statement, merged(this.#rows, corrections))
  }

  /** Call it before `noteRun` if such a plan has ended the run. */
  learnFrom(replacement: ObservedRows): void {
    this.#surprises = merged(replacement.#rows, replacement.#surprises ?? new Map())
  }

  /** Whether the statement has run often enough for a longer search. */
  get isRepeated(): boolean {
    return this.#history.isRepeated === true
  }

  /** Asks for another plan after so many uses of this one. */
  reconsiderAfter(uses: number): void {
    this.#usesLeft = Math.min(this.#usesLeft, uses)
  }

  /**
   * Call it before reusing the plan of a statement that stays bound. Returns false if it is to be planned again.
   * @param hasLoaded the transaction has written many rows
   */
  noteReuse(hasLoaded: boolean): boolean {
    if (--this.#usesLeft <= 0) this.#outdated = this.#history.isRepeated = true
    return !this.isOutdated(hasLoaded)
  }

  /** Call it before each reuse of the plan. */
  isOutdated(hasLoaded = false): boolean {
    if (this.#smallTables !== undefined && (++this.#usesSinceCheck === knobs.planUsesPerSizeCheck || hasLoaded)) {
      this.#usesSinceCheck = 0
      for (const hasGrown of this.#smallTables.values()) this.#outdated ||= hasGrown()
    }
    return this.#outdated
  }

  /** Call it after each run. @param isComplete false if it failed or was closed early, so that its work is a lower bound */
  noteRun(work: number, isComplete: boolean): void {
    if (isComplete) {
      this.#runs++
      this.#work += work
    }
    const predecessor = this.#runs > knobs.replacementTrialRuns ? undefined : this.#predecessor
    const surprises = this.#surprises
    this.#surprises = undefined
    if (this.#outdated || (predecessor === undefined && surprises === undefined)) return
    const history = this.#history
    const average = isComplete ? this.#work / this.#runs : (this.#work + work) / (this.#runs + 1)
    history.predecessor = undefined
    if (predecessor !== undefined && average > knobs.replacementWorkFactor * predecessor.work) {
      probe('replacementPlanRejected')
      history.rows = predecessor.rows
      history.rejectedWork = average
      this.#outdated = true
      return
    }
    const { replacements = 0, rejectedWork = -1 } = history
    if (surprises === undefined || replacements >= knobs.maxFeedbackCorrections || average <= rejectedWork) return
    if (Math.max(this.#work, work) < this.planningWork) return
    probe('cardinalityFeedback')
    history.replacements = replacements + 1
    history.predecessor = { rows: history.rows, work: this.#runs === 0 ? Number.POSITIVE_INFINITY : average }
    history.rows = merged(history.rows, surprises)
    this.#outdated = true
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
    let name = entry.kind === 'relation' ? entry.relation : 0
    for (let i = 0; i < entry.alias.length; i++) name = signatureOf(name, entry.alias.charCodeAt(i))
    this.#uses ??= new Map()
    const use = this.#uses.get(name) ?? 0
    this.#uses.set(name, use + 1)
    return signatureOf(name, use)
  }

  rows(signature: number | undefined, estimate: number): number {
    const rows = this.#rows
    if (signature === undefined || rows === undefined) return estimate
    return rows.get(signature) ?? Math.max(estimate, rows.get(floorKey(signature)) ?? 0)
  }

  /** Returns the factor for the estimated rows of a join over these edges. */
  factor(edges: readonly number[]): number {
    return edges.reduce((product, edge) => product * (this.#rows?.get(factorKey(edge)) ?? 1), 1)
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
      this.#surprises ??= new Map()
      this.#surprises.set(signature, Math.max(1, actual))
    }
  }
}

function merged(older: Corrections | undefined, newer: Corrections): Map<number, number> {
  // A new lower bound also withdraws an old count.
  return new Map([...[...(older ?? [])].filter(([key]) => !newer.has(floorKey(key))), ...newer])
}

/** Mixes two numbers into a positive 31-bit one. The signature of a join is the sum of those of its inputs. */
export function signatureOf(a: number, b: number): number {
  const h = Math.imul(a ^ Math.imul(b + 1, 0x85eb_ca6b), 0x9e37_79b1)
  return Math.imul(h ^ (h >>> 15), 0xc2b2_ae35) >>> 1
}
