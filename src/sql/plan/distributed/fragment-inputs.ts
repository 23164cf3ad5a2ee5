/** How the plan of a fragment reads the tables of which it has only a share: by slices, or from a shuffle. */
import { DbError } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { type FragmentInput, spanOfText } from '../../execute/distributed/fragment.ts'
import { Receive, ShuffledRows } from '../../execute/distributed/receive.ts'
import { Filter } from '../../execute/operators/basic.ts'
import { SeqScan } from '../../execute/scan/seq-scan.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Entry, Query } from '../../query.ts'
import { relationRows } from '../cost/estimate.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import { typeOf } from '../expressions/compile.ts'
import type { Condition, Rel } from '../joins/rel.ts'
import { compileAll, type Path, rowCost, scanCost, scanOptions, withReadsAbove } from '../paths/access-path.ts'
import { tableEntries } from './portable.ts'

/** Keeps the planner from reading an input again for each row of another. */
const rescanCost = 1e12

export class FragmentInputs {
  /** The shuffled inputs that the plan reads. */
  readonly shuffled = new Map<FragmentInput, ShuffledRows>()
  /** The columns that the plan reads of each input. */
  readonly columns = new Map<FragmentInput, ReadonlyMap<number, number>>()
  readonly #query: Query
  readonly #inputs: Map<Entry, FragmentInput>

  constructor(query: Query, inputs: readonly FragmentInput[]) {
    const entries = tableEntries(query)
    this.#query = query
    this.#inputs = new Map(inputs.map((input) => [entries[input.entry], input]))
  }

  /** Returns the same inputs for another plan. */
  unread(): FragmentInputs {
    return new FragmentInputs(this.#query, [...this.#inputs.values()])
  }

  #of(rel: Rel): FragmentInput | undefined {
    return this.#inputs.get(rel.scope.entry(rel.entry))
  }

  /** Throws unless the finished plan keeps to its share. Otherwise several nodes would return the same rows. */
  verify(): void {
    for (const input of this.#inputs.values()) {
      if (input.kind === 'slice' && !input.required) continue
      const read = this.columns.get(input)
      const arrives = (column: number): boolean => input.kind === 'slice' || input.columns.includes(column)
      if (read === undefined || ![...read.keys()].every(arrives))
        throw new DbError('feature_not_supported', 'the fragment’s plan cannot read its share of a table')
    }
  }

  /** Shares are cut along the join key, so rows of two of them match more often than rows of the whole tables. */
  joinFactor(left: ReadonlySet<Rel>, right: ReadonlySet<Rel>): number {
    return 1 / Math.max(this.#fractionOf(left), this.#fractionOf(right))
  }

  #fractionOf(rels: ReadonlySet<Rel>): number {
    let fraction = 1
    for (const rel of rels) fraction = Math.min(fraction, this.#of(rel)?.fraction ?? 1)
    return fraction
  }

  isShuffled(rel: Rel): boolean {
    return this.#of(rel)?.kind === 'shuffle'
  }

  /** Returns the ways to read the share of a table or of one of its members, given those for all its rows. */
  slicePaths(rel: Rel, access: TableAccess, conditions: readonly Condition[], whole: () => Path[]): Path[] {
    const input = this.#of(rel)
    if (input?.kind !== 'slice') return whole()
    const total = relationRows(rel.scope, access.descriptor.oid)
    const read = total * input.fraction
    const scan = (own: readonly Condition[]): SeqScan => {
      const options = scanOptions(rel, access, own, total)
      this.columns.set(input, options.registers)
      return new SeqScan({ ...options, slices: input.spans.map(spanOfText) })
    }
    const rows = Math.max(1e-6, read * combinedSelectivity(conditions))
    const sliced: Path = {
      rows,
      startup: 0,
      ...scanCost(rel, conditions, read, rows),
      ordered: false,
      build: () => withReadsAbove(conditions, scan),
    }
    return input.required
      ? [sliced]
      : [sliced, ...whole().map((path) => ({ ...path, rows: path.rows * input.fraction }))]
  }

  /** The producers have tested the table's own conditions. They are tested again, since plans may differ in what they derive. */
  shufflePath(
    rel: Rel,
    stored: readonly RelationDescriptor[],
    conditions: readonly Condition[],
    isLookup: boolean,
  ): Path {
    const input = this.#of(rel) as FragmentInput & { kind: 'shuffle' }
    const { scope } = rel
    const entry = scope.entry(rel.entry)
    const total = stored.reduce((sum, { oid }) => sum + relationRows(scope, oid), 0)
    const rows = Math.max(1e-6, total * input.fraction * combinedSelectivity(conditions))
    const build = (): Receive | Filter => {
      const source = scope.source(rel.entry)
      const byColumn = source.kind === 'registers' ? source.byColumn : new Map<number, number>()
      const types = input.columns.map((column) => typeOf(scope, entry.columns[column - 1].type))
      const registers = input.columns.map((column) => scope.register(rel.entry, column))
      if (!this.shuffled.has(input)) this.shuffled.set(input, new ShuffledRows(input, types, registers))
      this.columns.set(input, byColumn)
      const receive = new Receive(this.shuffled.get(input)!, byColumn, entry.alias)
      receive.estimate = { rows, startup: 0, cost: rows * rowCost }
      return conditions.length === 0 ? receive : new Filter(receive, compileAll(conditions))
    }
    return { rows, startup: 0, cost: isLookup ? rescanCost : rows * rowCost, ordered: false, build }
  }
}
