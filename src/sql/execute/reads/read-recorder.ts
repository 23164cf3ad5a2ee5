/** The read set of one run of a live query. Every plan of the run reports to it, also those of functions and graph traversals. */
import { DbError, knobs, probe } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution } from '../execution.ts'
import { KeySet, type Opening, type ScanSite } from './read-predicate.ts'

/** An uncorrelated subquery of the query's own plan, and the value that it had. */
export interface RunInput {
  readonly compute: Eval
  readonly type: Type
  readonly value: Value
}

/** Rows that the change feed does not carry. It calls back if they have changed since the read, until its result is called. */
export type OutsideSource = (changed: () => void) => () => void

export class ReadRecorder {
  readonly outside = new Map<object, OutsideSource>()
  readonly inputs: RunInput[] = []
  isInInput = false
  /** The plan whose inputs are recorded, and the sites that it has scanned outside them. */
  #plan: object | undefined
  readonly #commonSites = new Set<ScanSite>()
  readonly scans = new Map<ScanSite, Opening[]>()
  /** Whether time alone may change the result. */
  readsClock = false
  /** Whether it looked up definitions or privileges, as has_table_privilege() does. */
  readsCatalog = false
  /** Kept here because a routine may catch the error. */
  refusal: DbError | undefined
  /** False leaves unknown the arguments that need a subquery or a routine. */
  readonly runsSubplans: boolean
  /** Such an argument failed. The query itself may never evaluate it, so the run does not count. */
  isSpoiled = false
  #keySets: Map<object, KeySet> | undefined

  constructor(runsSubplans: boolean) {
    this.runsSubplans = runsSubplans
  }

  add(site: ScanSite, opening: Opening): void {
    const openings = this.scans.get(site)
    if (this.#plan !== undefined && !this.isInInput) this.#commonSites.add(site)
    if (openings === undefined) this.scans.set(site, [opening])
    else if (openings.length < knobs.maxLiveReadKeys && openings[0] !== wholeTable) openings.push(opening)
    else if (openings[0] !== wholeTable) {
      probe('liveReadsWidened')
      this.scans.set(site, [wholeTable])
    }
  }

  /** The keys that one side of a hash join has had in this run. */
  keysOf(source: object): KeySet {
    this.#keySets ??= new Map()
    if (!this.#keySets.has(source)) this.#keySets.set(source, new KeySet())
    return this.#keySets.get(source)!
  }

  separateInputs(plan: object): void {
    this.#plan = plan
  }

  evaluateInput(x: Execution, plan: object, compute: Eval, type: Type): Value {
    if (plan !== this.#plan || this.isInInput) return compute(x)
    this.isInInput = true
    try {
      const value = compute(x)
      this.inputs.push({ compute, type, value })
      return value
    } finally {
      this.isInInput = false
    }
  }

  /** Adds what another run read outside its inputs. */
  adopt(other: ReadRecorder): void {
    for (const site of other.#commonSites)
      this.scans.set(site, other.scans.get(site)!.concat(this.scans.get(site) ?? []))
  }

  refuse(error: DbError): never {
    throw (this.refusal = error)
  }
}

const wholeTable: Opening = { args: [], last: undefined }

export function notLive(problem: string, hint: string): DbError {
  return new DbError('feature_not_supported', `a live query ${problem}`, { hint })
}
