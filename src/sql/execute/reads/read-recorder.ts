/** The read set of one run of a live query. Every plan of the run reports to it, also those of functions and graph traversals. */
import { DbError, knobs, probe } from '../../../base/index.ts'
import { KeySet, type Opening, type ScanSite } from './read-predicate.ts'

export class ReadRecorder {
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

  refuse(error: DbError): never {
    throw (this.refusal = error)
  }
}

const wholeTable: Opening = { args: [], last: undefined }

export function notLive(problem: string, hint: string): DbError {
  return new DbError('feature_not_supported', `a live query ${problem}`, { hint })
}
