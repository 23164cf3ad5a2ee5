/** One node's LSM tree: its levels, and the key range of each SSTable. */
import { useState } from 'react'
import { useNodes } from '../data/nodes.ts'
import { useQuery } from '../data/query.ts'
import { useSession } from '../data/session.ts'
import { NodeChoice } from '../ui/choice.tsx'
import { bytes, counted } from '../ui/format.ts'
import { Await, Empty, Panel } from '../ui/panel.tsx'
import { column, Table } from '../ui/table.tsx'
import { seriesColor } from '../ui/theme.ts'

interface SSTable {
  readonly level: number
  readonly file: number
  readonly bytes: number
  readonly entries: number
  readonly deletions: number
  readonly start_key: string | null
  readonly end_key: string | null
  readonly start_relation: string | null
  readonly end_relation: string | null
}

type Bounded = SSTable & { readonly start_key: string; readonly end_key: string }

const hasKeys = (file: SSTable): file is Bounded => file.start_key !== null

const none =
  'No SSTables. The data is still in the memtable, which CHECKPOINT flushes, or the node uses another engine.'

/** The horizontal axis is the rank of a key among all files' bounds, so overlaps show whatever the keys' distribution. */
function Levels({ files }: { files: readonly Bounded[] }) {
  const bounds = [...new Set(files.flatMap(({ start_key, end_key }) => [start_key, end_key]))].sort()
  const rank = new Map(bounds.map((key, i) => [key, (100 * i) / bounds.length]))
  const unit = 100 / bounds.length
  return (
    <div className="levels">
      {[...Map.groupBy(files, ({ level }) => level)].map(([level, own]) => {
        // Files that overlap, as in level 0, go on separate lanes.
        const laneEnds: string[] = []
        const placed = own.map((file) => {
          const free = laneEnds.findIndex((end) => end < file.start_key)
          const lane = free < 0 ? laneEnds.length : free
          laneEnds[lane] = file.end_key
          return { ...file, lane }
        })
        return (
          <div key={level}>
            <p>
              <strong>Level {level}</strong>
              <br />
              <span className="muted">
                {counted(own.length, 'file')}, {bytes(own.reduce((sum, file) => sum + file.bytes, 0))}
              </span>
            </p>
            <svg height={22 * laneEnds.length} role="img" aria-label={`Key ranges of level ${level}`}>
              {placed.map(({ file, start_key, end_key, lane, ...rest }) => (
                <rect
                  key={file}
                  x={`${rank.get(start_key)}%`}
                  width={`${rank.get(end_key)! - rank.get(start_key)! + 0.9 * unit}%`}
                  y={22 * lane}
                  height="18"
                  rx="3"
                  fill={seriesColor(level)}
                >
                  <title>{`File ${file}, ${bytes(rest.bytes)}: ${rest.start_relation ?? start_key} to ${rest.end_relation ?? end_key}`}</title>
                </rect>
              ))}
            </svg>
          </div>
        )
      })}
    </div>
  )
}

export function StoragePage() {
  const [chosen, setNode] = useState(useSession().node?.toString())
  const first = useNodes().data?.[0]?.node_id
  const node = chosen ?? String(first ?? 0)
  const files = useQuery<SSTable>('select * from lattice_sstables where node_id = $1 order by level, start_key', {
    values: [node],
  })
  return (
    <>
      <Panel title="LSM levels by key range" actions={<NodeChoice value={node} onChange={setNode} />}>
        <Await source={files}>
          {(all) =>
            all.length === 0 ? (
              <Empty>{none}</Empty>
            ) : all.every(hasKeys) ? (
              <Levels files={all} />
            ) : (
              <Empty>Only superusers see key ranges.</Empty>
            )
          }
        </Await>
      </Panel>
      <Table
        title="SSTables"
        source={files}
        empty="There are none."
        columns={[
          column('Level', 'level', 'id'),
          column('File', 'file', 'id'),
          column('Size', 'bytes', 'bytes'),
          column('Entries', 'entries', 'number'),
          column('Deletions', 'deletions', 'number'),
          column('First table', 'start_relation'),
          column('Last table', 'end_relation'),
          column('Start key', 'start_key', 'code'),
          column('End key', 'end_key', 'code'),
        ]}
      />
    </>
  )
}
