/**
 * A hash index over rows that a correlated sub-query reads again and again, made while the statement runs:
 *
 *   first opening    the rows are searched as they are: there may be no second one
 *   second           all of them are read into a table, by the values that outer rows will ask for. With an index of the
 *                    table, that waits until the searches have cost as much, which at most doubles the best cost
 *   from then on     the table is asked
 *
 * The table belongs to the execution and outlives the sub-plan's runs. One that grows too large is given up: each opening
 * searches then.
 *
 * Not here: which conditions are keys, and when the index pays (plan/paths/automatic-path.ts).
 */
import { END, knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Type } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { type Condition, Filter, union } from '../operators/basic.ts'
import { isDry, requireRealRun } from '../speculation.ts'
import { Arena } from '../vector/arena.ts'
import { BareBatch } from '../vector/batch.ts'
import { JoinedBatch } from '../vector/column-store.ts'
import { evaluateAll } from '../vector/evaluate.ts'
import { BatchReader, batchRows } from '../vector/rows.ts'
import { workOf } from '../work.ts'
import { HashedRows } from './hashed-rows.ts'
import type { KeyPart } from './join.ts'

export interface AutomaticIndexOptions {
  /** All rows, whatever is asked for. */
  readonly all: Operator
  /** A better way to the rows that are asked for than to test all of them; sets the same registers. */
  readonly search: Operator | undefined
  /** That a row is one of them. */
  readonly test: Condition
  /** The key that is asked for, and the rows' own. */
  readonly asked: readonly KeyPart[]
  readonly had: readonly KeyPart[]
  readonly keyText: string
  /** What else found rows must fulfil. */
  readonly condition: Condition | undefined
  /** Registers of the rows' columns, final before the first opening. */
  readonly registers: ReadonlyMap<number, number>
  /** Set if the search uses an index. `price` is the cost of the table. */
  readonly rent: { readonly price: number; onBuild(x: Execution): void } | undefined
  /** Register for the table. Before that it has the work of the searches, or `tooLarge`. */
  readonly kept: number
  /** Register for the session's epoch at the last opening, if the table's rows depend on it. */
  readonly epoch: number | undefined
}

const tooLarge = 'too large'

export class AutomaticIndex extends Operator {
  readonly #options: AutomaticIndexOptions
  readonly #search: Operator
  /** What is open: one of the inputs, or none while the table is asked. */
  #input: BatchReader | undefined
  /** Being filled. */
  #filling: HashedRows | undefined
  #bytes = 0
  #table: HashedRows | undefined
  #reader: BatchReader | undefined
  #read: ReadonlySet<number> = new Set()
  readonly #askedTypes: readonly Type[]
  #started = false
  /** The next row that was found, −1: there is none. */
  #chain = -1
  #held = false
  #count = 0
  #hasBuilt = false
  /** Reads `#search`, and outputs the table's rows, for a consumer of batches. */
  #searchReader!: BatchReader
  readonly #arena = new Arena()

  constructor(options: AutomaticIndexOptions) {
    super()
    this.#options = options
    this.#askedTypes = options.asked.map((key) => key.type)
    this.#search = options.search ?? new Filter(options.all, options.test)
  }
  produces(): readonly number[] {
    return [...this.#options.registers.values()]
  }
  override inputs(): readonly Operator[] {
    return this.#options.rent === undefined
      ? [this.#options.all]
      : this.#hasBuilt
        ? this.possibleInputs()
        : [this.#search]
  }
  override possibleInputs(): readonly Operator[] {
    return this.#options.rent === undefined ? [this.#options.all] : [this.#search, this.#options.all]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return this.#options.rent === undefined ? [] : [this.#search]
  }
  require(needed: ReadonlySet<number>): void {
    const { all, test, had } = this.#options
    const read = had.reduce((all, k) => union(all, k.uses), union(needed, test.uses))
    this.#read = union(read, new Set(this.produces()))
    all.require(this.#read)
    this.#search.require(read)
    this.#searchReader = new BatchReader(this.#search, this.#read, () => false)
  }
  open(x: Execution): void {
    const { all, kept, registers, epoch, rent } = this.#options
    if (epoch !== undefined && x.r[epoch] !== x.session.epoch.value) {
      if (x.r[kept] instanceof HashedRows) x.shrink(this.#bytes)
      x.r[kept] = undefined
      x.r[epoch] = x.session.epoch.value
    }
    const known = x.r[kept]
    this.#started = false
    this.#held = false
    this.#input = undefined
    this.#filling = undefined
    this.#table = known instanceof HashedRows ? known : undefined
    if (this.#table !== undefined) return
    // Remote searches share their requests. Under SERIALIZABLE, a read of the whole table conflicts with every write to it.
    const builds =
      known >= (rent?.price ?? 0) &&
      (rent === undefined || (!isDry(x) && !x.tx.isRemote('read') && x.tx.isolation !== 'serializable'))
    if (known !== tooLarge) x.r[kept] = (known ?? 0) + workOf.lookup
    if (builds) {
      rent?.onBuild(x)
      this.#hasBuilt = true
      this.#filling = new HashedRows([...registers.values()], this.#options.had.length)
      this.#reader = new BatchReader(all, this.#read, () => false)
      this.#bytes = 0
    }
    this.#input = builds ? this.#reader! : this.#searchReader
    this.#input.open(x)
  }
  next(x: Execution): Step {
    return this.#step(x, false)
  }
  override get hasBatches(): boolean {
    return this.#options.condition === undefined && this.#options.test.tests !== undefined
  }
  override nextBatch(x: Execution): Step {
    return this.#step(x, true)
  }
  #step(x: Execution, inBatches: boolean): Step {
    if (this.#filling !== undefined) {
      const step = this.#fill(x, this.#filling)
      if (step !== END) return step
    }
    if (this.#table !== undefined) return inBatches ? this.#findBatch(x, this.#table) : this.#find(x, this.#table)
    const { kept } = this.#options
    const { work } = x.session
    const step = inBatches ? this.#input!.nextBatch(x) : this.#input!.next(x)
    this.batch = this.#input!.batch
    if (x.r[kept] !== tooLarge) x.r[kept] += x.session.work - work
    return step
  }
  /** END: the table is there, or was given up and the search is open. */
  #fill(x: Execution, table: HashedRows): Step {
    requireRealRun(x)
    const { had, kept, rent } = this.#options
    const all = this.#reader!
    for (;;) {
      const step = all.nextBatch(x)
      if (step === END) {
        table.index('oldest')
        this.#table = table
        x.r[kept] = table
        break
      }
      if (step !== ROW) return step
      table.add(
        all.batch!,
        evaluateAll(x, all.batch!, had),
        had.map((key) => key.type),
      )
      const bytes = table.size - this.#bytes
      this.#bytes += bytes
      x.grow(bytes)
      if (this.#bytes > x.session.cachedSettings.workMemory * (rent ? 1 : knobs.automaticIndexMemoryFactor)) {
        x.shrink(this.#bytes)
        x.r[kept] = tooLarge
        break
      }
    }
    this.#filling = undefined
    all.close(x)
    this.#input = undefined
    if (this.#table === undefined) {
      this.#input = this.#searchReader
      this.#input.open(x)
    }
    return END
  }
  #start(x: Execution, table: HashedRows): void {
    const { asked } = this.#options
    if (!this.#started) {
      this.#chain =
        table.heads[
          table.keys.findOne(
            asked.map((key) => key.eval(x)),
            this.#askedTypes,
          ) + 1
        ]
      this.#started = true
    }
  }
  #findBatch(x: Execution, table: HashedRows): Step {
    const arena = this.#arena
    const hasReturned = this.batch !== undefined
    this.batch = undefined
    arena.advance()
    this.#start(x, table)
    if (this.#chain < 0) return END
    if (hasReturned && x.spent) return YIELD
    const rows = arena.integers()
    let count = 0
    for (
      const most = batchRows(x, this.rowGoal, 0);
      this.#chain >= 0 && count < most;
      this.#chain = table.following[this.#chain]
    )
      rows[count++] = this.#chain
    this.batch = new JoinedBatch(new BareBatch(count, arena, x.r), table.rows, rows, arena)
    return ROW
  }
  #find(x: Execution, table: HashedRows): Step {
    const { condition } = this.#options
    this.#start(x, table)
    while (this.#chain >= 0) {
      if (!this.#held) {
        table.rows.load(this.#chain, x.r)
        if ((++this.#count & (x.pace - 1)) === 0 && x.spent) {
          this.#held = true
          return YIELD
        }
      }
      this.#held = true
      const pass = condition === undefined || condition.eval(x) === true
      this.#held = false
      this.#chain = table.following[this.#chain]
      if (pass) return ROW
    }
    return END
  }
  close(x: Execution): void {
    if (this.batch !== undefined) this.#arena.release()
    this.batch = undefined
    this.#input?.close(x)
    this.#input = undefined
    this.#table = undefined
    if (this.#filling === undefined) return
    this.#filling = undefined
    x.shrink(this.#bytes)
  }
  describe(): NodeDescription {
    const { keyText, condition, rent } = this.#options
    // EXPLAIN hides this name.
    if (rent !== undefined && !this.#hasBuilt) return { name: 'Search' }
    const details: [string, string][] = [['Hash Cond', keyText]]
    if (condition !== undefined) details.push(['Filter', condition.text])
    return { name: 'Automatic Index Scan', details }
  }
}
