/** The token rings of quorum tables, with hinted handoff and anti-entropy. */
import { useQuery } from '../data/query.ts'
import { counted } from '../ui/format.ts'
import { Await, Empty, Panel } from '../ui/panel.tsx'
import { column, Table } from '../ui/table.tsx'
import { seriesColor } from '../ui/theme.ts'
import { ViewTable } from './view-table.tsx'

interface Member {
  readonly replicas: number
  readonly relname: string | null
  readonly epoch: number
  readonly node: number
  readonly locality: string
  readonly capacity: number
  readonly state: string
  readonly ranges: number
  readonly next_ranges: number | null
}

const ringSql = `select *, case when up then 'up' else 'down' end as state from lattice_ring order by replicas, relname, node`
const noRing = "There is no ring. It appears with the first table created WITH (replication = 'quorum')."

/** Each arc is a node's share of the range replicas, not a span of tokens. */
function Ring({ members }: { members: readonly Member[] }) {
  const total = members.reduce((sum, { ranges }) => sum + ranges, 0) || 1
  const { replicas, epoch } = members[0]
  let end = 0
  return (
    <svg
      className="ring"
      viewBox="-130 -130 260 260"
      role="img"
      aria-label={`Share of each node in the ring with ${counted(replicas, 'replica')}`}
    >
      {members.map(({ node, ranges, state }) => {
        const [start, share] = [end, ranges / total]
        end += share
        const angle = 2 * Math.PI * (start + share / 2)
        return (
          <g key={node}>
            <title>{`Node ${node}: ${counted(ranges, 'range')}, ${state}`}</title>
            <circle
              r="78"
              transform="rotate(-90)"
              pathLength="1"
              stroke={seriesColor(node - 1)}
              opacity={state === 'up' ? 1 : 0.2}
              strokeDasharray={`${share - Math.min(0.006, share / 4)} 1`}
              strokeDashoffset={-start}
            />
            {share > 0.04 && (
              <text x={118 * Math.sin(angle)} y={-108 * Math.cos(angle)}>
                {node}
                {state === 'down' && ' down'}
              </text>
            )}
          </g>
        )
      })}
      <text y="-8" fontWeight="600">
        {counted(replicas, 'replica')}
      </text>
      <text y="10">epoch {epoch}</text>
    </svg>
  )
}

export function RingPage() {
  const ring = useQuery<Member>(ringSql)
  return (
    <>
      <div className="columns">
        <Panel title="Share of token ranges">
          <Await source={ring}>
            {(members) =>
              members.length === 0 ? (
                <Empty>{noRing}</Empty>
              ) : (
                <div className="rings">
                  {[...Map.groupBy(members, ({ replicas, relname }) => `${replicas} ${relname}`)].map(([name, own]) => (
                    <Ring key={name} members={own} />
                  ))}
                </div>
              )
            }
          </Await>
        </Panel>
        <Table
          title="Members"
          pageRows={8}
          source={ring}
          empty="No node is in a ring."
          columns={[
            column('Node', 'node', 'id'),
            column('State', 'state', 'badge'),
            column('Locality', 'locality'),
            column('Replicas', 'replicas', 'number'),
            column('Capacity', 'capacity', 'number'),
            column('Ranges', 'ranges', 'number'),
            column('Next', 'next_ranges', 'number'),
            column('Table', 'relname'),
          ]}
        />
      </div>
      <ViewTable
        title="Hints on this node"
        sql="select * from lattice_hints"
        empty="No write is waiting for another node."
        columns={[
          column('For node', 'node', 'id'),
          column('Hints', 'hints', 'number'),
          column('Size', 'bytes', 'bytes'),
        ]}
      />
      <ViewTable
        title="Anti-entropy on this node"
        sql="select * from lattice_repairs"
        empty="There are no ranges to repair."
        columns={[
          column('Replicas', 'replicas', 'id'),
          column('Ranges', 'ranges', 'number'),
          column('Unrepaired', 'unrepaired_ranges', 'number'),
          column('Streaming', 'streaming_ranges', 'number'),
          column('Repaired until', 'repaired_until', 'time'),
          column('Table', 'relname'),
        ]}
      />
      <ViewTable
        title="Tombstones on this node"
        sql="select * from lattice_tombstones"
        empty="This role can see no quorum table."
        columns={[
          column('Table', 'relname'),
          column('Live rows', 'live_rows', 'number'),
          column('Tombstones', 'tombstones', 'number'),
        ]}
      />
    </>
  )
}
