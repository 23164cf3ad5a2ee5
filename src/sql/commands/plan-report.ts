/**
 * A plan as EXPLAIN shows it, as text and as JSON: in the form of PostgreSQL's, which tools read.
 *
 * Not here: running the plan (explain.ts), what is expected of its nodes (plan/cost/plan-estimates.ts).
 */
import type { ReadCounts } from '../../storage/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Estimate, NodeDescription, Operator } from '../execute/execution.ts'
import { Join } from '../execute/join/join.ts'
import { Filter } from '../execute/operators/basic.ts'
import { Sort, type SortReport } from '../execute/operators/sort.ts'
import { quoteIdentifier } from '../functions/string/quote.ts'
import { estimateOf } from '../plan/cost/plan-estimates.ts'
import { conjunctionText } from '../plan/expressions/expr-text.ts'
import type { PlanBuilder } from '../plan/scope.ts'
import type { Counts, Measured } from './instrument.ts'

export interface ReportOptions {
  readonly verbose: boolean
  readonly costs: boolean
  readonly timing: boolean
  readonly buffers?: boolean
}

interface Node extends NodeDescription {
  readonly estimate: Estimate
  /** Known only for plans that EXPLAIN made. */
  readonly width: number | undefined
  readonly measured: Counts | undefined
  readonly rejected: number
  readonly sort: SortReport | undefined
  readonly inputs: readonly Child[]
}

interface Child {
  readonly node: Node
  /** "InitPlan 1" */
  readonly name?: string
  readonly relationship: 'Outer' | 'Inner' | 'Member' | 'InitPlan' | 'SubPlan'
}

/** Operators that only move values between registers, or end what others began, are not shown. */
const hidden = new Set([
  'Project',
  'Subquery Scan',
  'With',
  'Lookahead',
  'Read Barrier',
  'Late Fetch',
  'Search',
  'Replanning',
  'Empty Check',
])
/** Nodes that have conditions of their own: what is tested right above them is shown as theirs. */
const tests = /Scan|Join|Loop|Aggregate/

export class PlanReport {
  readonly #options: ReportOptions
  readonly #builder: PlanBuilder
  readonly #catalog: Catalog
  readonly #measured: Measured | undefined
  readonly #root: Node

  constructor(root: Operator, builder: PlanBuilder, measured: Measured | undefined, options: ReportOptions) {
    this.#options = options
    this.#builder = builder
    this.#catalog = builder.context.names.catalog
    this.#measured = measured
    const node = this.#node(root)
    const subplans = builder.subplans.map(
      ({ name, plan }): Child => ({
        node: this.#node(plan),
        name,
        relationship: name.startsWith('SubPlan') ? 'SubPlan' : 'InitPlan',
      }),
    )
    const [first, last] = (['InitPlan', 'SubPlan'] as const).map((r) => subplans.filter((s) => s.relationship === r))
    this.#root = { ...node, inputs: [...first, ...node.inputs, ...last] }
  }

  #node(operator: Operator): Node {
    const below = operator.inputs().map((input) => this.#node(input))
    const description = operator.describe()
    const own = {
      estimate: estimateOf(
        operator,
        below.map((input) => input.estimate),
      ),
      width: this.#builder.widths?.of(operator, (register) => this.#builder.typeOfRegister(register)),
      measured: this.#measured?.of(operator),
    }
    const [input] = below
    if (hidden.has(description.name) && below.length === 1) return { ...input, ...own }
    const rejected = own.measured?.rejected ?? 0
    if (operator instanceof Filter && tests.test(input.name)) {
      const filters = [...(input.details ?? []), ...(description.details ?? [])].flatMap(([label, text]) =>
        label === 'Filter' ? [String(text)] : [],
      )
      const details = (input.details ?? []).filter(([label]) => label !== 'Filter')
      return {
        ...input,
        ...own,
        details: [...details, ['Filter', conjunctionText(filters)]],
        rejected: input.rejected + rejected,
      }
    }
    const relationship = operator instanceof Join ? undefined : below.length > 1 ? 'Member' : 'Outer'
    return {
      ...description,
      ...own,
      rejected,
      sort: operator instanceof Sort ? operator.report : undefined,
      inputs: below.map((node, i) => ({ node, relationship: relationship ?? (i === 0 ? 'Outer' : 'Inner') })),
    }
  }

  // ---- text

  text(): string[] {
    const lines: string[] = []
    this.#write(lines, this.#root, 0)
    return lines
  }

  /** @param indent of the node's line, in spaces. */
  #write(lines: string[], node: Node, indent: number): void {
    const { name, index, on, alias, measured, rejected, sort } = node
    let line = indent === 0 ? name : `${' '.repeat(indent)}->  ${name}`
    if (index !== undefined) line += ` using ${quoteIdentifier(index)}`
    const schema = this.#schemaOf(node)
    const target = on && `${schema === undefined ? '' : `${quoteIdentifier(schema)}.`}${quoteIdentifier(on.name)}`
    const shown = [target, alias === undefined || alias === on?.name ? undefined : quoteIdentifier(alias)]
    if (on !== undefined || alias !== undefined) line += ` on ${shown.filter((s) => s !== undefined).join(' ')}`
    if (this.#options.costs) {
      const { startup, cost, rows } = node.estimate
      const costs = `cost=${startup.toFixed(2)}..${cost.toFixed(2)}`
      line += `  (${costs} rows=${wholeRows(rows)}${node.width === undefined ? '' : ` width=${node.width}`})`
    }
    if (measured?.loops === 0) line += ' (never executed)'
    else if (measured !== undefined) {
      const each = eachLoop(measured)
      const time = `time=${each.startup.toFixed(3)}..${each.total.toFixed(3)} `
      line += ` (actual ${this.#options.timing ? time : ''}rows=${each.rows} loops=${measured.loops})`
    }
    lines.push(line)
    const inner = indent === 0 ? 2 : indent + 6
    const detail = (text: string) => lines.push(' '.repeat(inner) + text)
    for (const [label, text] of node.details ?? []) {
      const shown = typeof text === 'string' ? text : text.join(', ')
      // A node's share of a Gather is followed by that node's plan.
      const [first, ...nested] = name === 'Gather' ? shown.split('\n') : [shown]
      detail(`${label}: ${first}`)
      for (const line of nested) detail(`  ${line}`)
      if (label === 'Sort Key' && sort !== undefined)
        detail(`Sort Method: ${sort.method}  ${sort.space}: ${kibibytes(sort.bytes)}kB`)
      if (label === 'Filter' && rejected > 0)
        detail(`Rows Removed by Filter: ${Math.round(rejected / Math.max(1, measured!.loops))}`)
    }
    if (this.#options.verbose && node.isVectorized) detail('Vectorized: true')
    if (this.#options.buffers && measured !== undefined) for (const line of readLines(measured.reads)) detail(line)
    for (const { node: input, name: subplan } of node.inputs) {
      if (subplan !== undefined) detail(subplan)
      this.#write(lines, input, subplan === undefined ? inner : inner + 2)
    }
  }

  /** Shown with VERBOSE. */
  #schemaOf({ on }: Node): string | undefined {
    return this.#options.verbose && on?.schema !== undefined ? this.#catalog.schema(on.schema)?.name : undefined
  }

  // ---- JSON

  json(): object {
    return this.#json({ node: this.#root, relationship: 'Outer' }, true)
  }

  #json({ node, name, relationship }: Child, root = false): object {
    const { on, alias, index, measured, rejected, sort, estimate } = node
    const out: Record<string, unknown> = { 'Node Type': node.name, ...node.properties }
    if (!root) out['Parent Relationship'] = relationship
    if (name !== undefined) out['Subplan Name'] = name
    out['Parallel Aware'] = false
    out['Async Capable'] = false
    if (index !== undefined) out['Index Name'] = index
    if (on !== undefined) out[`${on.kind} Name`] = on.name
    const schema = this.#schemaOf(node)
    if (schema !== undefined) out.Schema = schema
    if (on !== undefined || alias !== undefined) out.Alias = alias ?? on!.name
    if (this.#options.costs) {
      out['Startup Cost'] = Number(estimate.startup.toFixed(2))
      out['Total Cost'] = Number(estimate.cost.toFixed(2))
      out['Plan Rows'] = wholeRows(estimate.rows)
      out['Plan Width'] = node.width
    }
    if (measured !== undefined) {
      const each = eachLoop(measured)
      if (this.#options.timing) {
        out['Actual Startup Time'] = Number(each.startup.toFixed(3))
        out['Actual Total Time'] = Number(each.total.toFixed(3))
      }
      out['Actual Rows'] = each.rows
      out['Actual Loops'] = measured.loops
    }
    for (const [label, text] of node.details ?? []) out[label] = text
    if (sort !== undefined) {
      out['Sort Method'] = sort.method
      out['Sort Space Used'] = kibibytes(sort.bytes)
      out['Sort Space Type'] = sort.space
    }
    if (measured !== undefined && out.Filter !== undefined)
      out['Rows Removed by Filter'] = Math.round(rejected / Math.max(1, measured.loops))
    if (this.#options.buffers && measured !== undefined) {
      out['Shared Hit Blocks'] = measured.reads.blocksHit
      out['Shared Read Blocks'] = measured.reads.blocksRead
      out['Bytes Decoded'] = measured.reads.bytesDecoded
      out['Versions Skipped'] = measured.reads.versionsSkipped
    }
    if (node.inputs.length > 0) out.Plans = node.inputs.map((input) => this.#json(input))
    return out
  }
}

/** Leaves out counts of zero, as PostgreSQL does. */
function readLines({ blocksHit, blocksRead, bytesDecoded, versionsSkipped }: ReadCounts): string[] {
  const blocks = `${blocksHit > 0 ? ` hit=${blocksHit}` : ''}${blocksRead > 0 ? ` read=${blocksRead}` : ''}`
  return [
    blocks && `Buffers: shared${blocks}`,
    bytesDecoded > 0 ? `Bytes Decoded: ${bytesDecoded}` : '',
    versionsSkipped > 0 ? `Versions Skipped: ${versionsSkipped}` : '',
  ].filter((line) => line !== '')
}

/** None only where that is certain. */
function wholeRows(rows: number): number {
  return rows === 0 ? 0 : Math.max(1, Math.round(rows))
}

function eachLoop({ loops, rows, micros, startupMicros }: Counts): { rows: number; startup: number; total: number } {
  const times = Math.max(1, loops)
  return { rows: Math.round(rows / times), startup: startupMicros / 1000 / times, total: micros / 1000 / times }
}

function kibibytes(bytes: number): number {
  return Math.ceil(bytes / 1024)
}
