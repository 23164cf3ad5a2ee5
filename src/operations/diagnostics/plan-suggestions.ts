/** Remedies that an analyzed plan points to: fresh statistics, or more memory for a sort. */
import { quoteIdentifier } from '../../sql/functions/string/quote.ts'

/** A node of EXPLAIN (VERBOSE, FORMAT JSON). */
export interface PlanNode {
  readonly 'Node Type': string
  readonly 'Parent Relationship'?: string
  readonly Schema?: string
  readonly 'Relation Name'?: string
  readonly 'Plan Rows': number
  readonly 'Actual Rows'?: number
  readonly 'Sort Space Type'?: string
  readonly 'Sort Space Used'?: number
  readonly Plans?: readonly PlanNode[]
}

const misestimateFactor = 10
const minRows = 100

export function planSuggestions(node: PlanNode): string[] {
  const own: string[] = []
  const { Schema: schema, 'Relation Name': table, 'Plan Rows': estimated, 'Actual Rows': actual = 0 } = node
  // Only too low an estimate is evidence: a limit or a join may stop a scan early.
  const isUnderestimated = actual >= minRows && actual >= misestimateFactor * estimated
  if (table !== undefined && schema !== undefined && node['Node Type'].endsWith('Scan') && isUnderestimated)
    own.push(
      `ANALYZE ${quoteIdentifier(schema)}.${quoteIdentifier(table)}; -- estimated ${estimated} rows, found ${actual}`,
    )
  if (node['Sort Space Type'] === 'Disk') own.push(`Raise work_mem: a sort wrote ${node['Sort Space Used']} kB to disk`)
  return [...new Set([...own, ...(node.Plans ?? []).flatMap(planSuggestions)])]
}
