/** Draws EXPLAIN's JSON as a tree, with each operator's own share of the time and its estimated and actual rows. */
import { counted, duration, number, percent } from './format.ts'
import { Badge, Bar } from './indicators.tsx'
import { Scrollable } from './table.tsx'

interface PlanNode {
  readonly 'Node Type': string
  readonly 'Plan Rows'?: number
  readonly 'Total Cost'?: number
  readonly 'Actual Rows'?: number
  readonly 'Actual Loops'?: number
  readonly 'Actual Total Time'?: number
  readonly 'Rows Removed by Filter'?: number
  readonly Plans?: readonly PlanNode[]
  readonly [property: string]: unknown
}

export interface Explained {
  readonly Plan: PlanNode
  readonly 'Planning Time'?: number
  readonly 'Execution Time'?: number
  readonly 'Remote Requests'?: number
}

const details = [
  'Index Name',
  'Index Cond',
  'Hash Cond',
  'Merge Cond',
  'Join Filter',
  'Filter',
  'Group Key',
  'Sort Key',
  'Sort Method',
]

const flatten = (node: PlanNode): PlanNode[] => [node, ...(node.Plans ?? []).flatMap(flatten)]

function findings(node: PlanNode): string[] {
  const { 'Plan Rows': estimate = 0, 'Actual Rows': actual, 'Rows Removed by Filter': removed = 0 } = node
  if (actual === undefined) return []
  const found: string[] = []
  // A remote filter's rejected rows are not counted, so the cost stands in for the size of the table.
  const selective =
    (removed >= 1000 && removed > 10 * actual) ||
    ('Remote Filter' in node && (node['Total Cost'] ?? 0) > Math.max(100, actual))
  if (selective && node['Node Type'].endsWith('Seq Scan'))
    found.push(`Scans the table to keep ${counted(actual, 'row')}. An index on the filter may avoid this.`)
  else if (removed >= 1000 && selective) found.push(`The filter discards most rows, and keeps ${number(actual)}.`)
  if (actual >= 100 && actual > 10 * estimate)
    found.push(`${number(actual / Math.max(1, estimate))}× more rows than estimated. ANALYZE may help.`)
  if (node['Sort Space Type'] === 'Disk') found.push('The sort spilled to disk. Raise work_mem.')
  return found
}

export function PlanTree({ explained }: { explained: Explained }) {
  const { Plan: root, 'Planning Time': planning, 'Execution Time': execution, 'Remote Requests': requests } = explained
  const timed = root['Actual Total Time'] !== undefined
  const total = (node: PlanNode) =>
    timed ? (node['Actual Total Time'] ?? 0) * (node['Actual Loops'] ?? 1) : (node['Total Cost'] ?? 0)
  const own = (node: PlanNode) =>
    Math.max(
      0,
      (node.Plans ?? []).reduce((rest, child) => rest - total(child), total(node)),
    )
  const nodes = flatten(root)
  const sum = nodes.reduce((all, node) => all + own(node), 0)
  const heaviest = nodes.reduce((a, b) => (own(b) > own(a) ? b : a))
  const draw = (node: PlanNode, position: number) => (
    <li key={position}>
      <div className={node === heaviest ? 'operator heaviest' : 'operator'}>
        <p>
          <strong>{node['Node Type']}</strong>
          {'Relation Name' in node && ` on ${node['Relation Name']}`}{' '}
          {node === heaviest && <Badge state={timed ? 'slowest' : 'costliest'} tone="warn" />}
        </p>
        <Bar share={own(node) / sum}>
          {timed ? duration(own(node)) : `cost ${number(own(node))}`} ·{' '}
          {percent(Math.round((100 * own(node)) / sum) || 0)}
        </Bar>
        <p>
          Rows: {node['Actual Rows'] !== undefined && `${number(node['Actual Rows'])} actual, `}
          {number(node['Plan Rows'] ?? 0)} estimated
          {(node['Actual Loops'] ?? 1) > 1 && `, ${number(node['Actual Loops']!)} loops`}
        </p>
        {details
          .filter((name) => name in node)
          .map((name) => (
            <p key={name} className="muted">
              {name}: <code>{[node[name]].flat().join(', ')}</code>
            </p>
          ))}
        {findings(node).map((text) => (
          <p key={text} className="notice warn">
            {text}
          </p>
        ))}
      </div>
      {node.Plans && <ul>{node.Plans.map(draw)}</ul>}
    </li>
  )
  const summary = [
    planning !== undefined && `Planning ${duration(planning)}`,
    execution !== undefined && `Execution ${duration(execution)}`,
    requests !== undefined && `Remote requests ${requests}`,
  ]
  return (
    <Scrollable label="Query plan">
      <p className="muted">{summary.filter(Boolean).join(' · ')}</p>
      <ul className="plan">{draw(root, 0)}</ul>
    </Scrollable>
  )
}
