/** Records a node's CPU profile, and shows it as a flame graph and a list of functions. */
import { useState } from 'react'
import { useNodes } from '../data/nodes.ts'
import { useRun } from '../data/query.ts'
import { useSession } from '../data/session.ts'
import { Action } from '../ui/action.tsx'
import { Choice, NodeChoice } from '../ui/choice.tsx'
import { download } from '../ui/download.ts'
import { percent } from '../ui/format.ts'
import { Bar } from '../ui/indicators.tsx'
import { Empty, Panel } from '../ui/panel.tsx'
import { column, Table } from '../ui/table.tsx'
import { seriesColor } from '../ui/theme.ts'

/** V8's .cpuprofile format. The first node is the root. */
interface Profile {
  readonly nodes: readonly {
    readonly id: number
    readonly hitCount?: number
    readonly children?: readonly number[]
    readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number }
  }[]
}

interface Frame {
  readonly id: number
  readonly name: string
  readonly place: string
  readonly own: number
  readonly total: number
  readonly children: readonly Frame[]
}

/** Idle samples are left out. */
function callTree({ nodes }: Profile): Frame {
  const byId = new Map(nodes.map((node) => [node.id, node]))
  const frame = (id: number): Frame => {
    const {
      callFrame: { functionName, url, lineNumber },
      hitCount = 0,
      children: ids = [],
    } = byId.get(id)!
    const children = ids.map(frame).filter(({ name }) => name !== '(idle)')
    const place = url && `${url.split('/').slice(-2).join('/')}:${lineNumber + 1}`
    const total = children.reduce((sum, child) => sum + child.total, hitCount)
    return { id, name: functionName || '(anonymous)', place, own: hitCount, total, children }
  }
  return frame(nodes[0].id)
}

function FlameGraph({ root }: { root: Frame }) {
  const [focus, setFocus] = useState(root)
  const draw = (frame: Frame, parent: Frame) => (
    <div key={frame.id} style={{ width: `${(100 * frame.total) / parent.total}%` }}>
      <button
        type="button"
        style={{ background: `${seriesColor(frame.place.split(':')[0].length)}45` }}
        title={`${frame.name} ${frame.place}: ${percent((100 * frame.total) / root.total)}`}
        onClick={() => setFocus(frame)}
      >
        {frame.name}
      </button>
      <div className="callees">
        {frame.children.filter(({ total }) => total > focus.total / 200).map((child) => draw(child, frame))}
      </div>
    </div>
  )
  return (
    <Panel
      title="Flame graph"
      actions={
        <button type="button" disabled={focus === root} onClick={() => setFocus(root)}>
          Reset zoom
        </button>
      }
    >
      {root.total === 0 ? <Empty>The node was idle.</Empty> : <div className="flames">{draw(focus, focus)}</div>}
    </Panel>
  )
}

function hottestFunctions(root: Frame) {
  const flatten = (frame: Frame): Frame[] => [frame, ...frame.children.flatMap(flatten)]
  const functions = Map.groupBy(
    flatten(root).filter(({ own }) => own > 0),
    ({ name, place }) => name + place,
  )
  return [...functions.values()]
    .map((frames) => ({ ...frames[0], own: frames.reduce((sum, { own }) => sum + own, 0) }))
    .sort((a, b) => b.own - a.own)
}

export function ProfilePage() {
  const run = useRun()
  const [chosen, setNode] = useState(useSession().node?.toString())
  const first = useNodes().data?.[0]?.node_id
  const node = chosen ?? String(first ?? 0)
  const [seconds, setSeconds] = useState('5')
  const [recorded, setRecorded] = useState<{ profile: Profile; root: Frame; name: string }>()
  const record = async () => {
    const [{ profile }] = await run<{ profile: Profile }>(
      'select lattice_cpu_profile($1, $2) as profile',
      node,
      seconds,
    )
    setRecorded({ profile, root: callTree(profile), name: `node-${node}-${Date.now()}.cpuprofile` })
  }
  return (
    <>
      <div className="toolbar">
        <NodeChoice value={node} onChange={setNode} />
        <Choice
          label="Duration"
          value={seconds}
          options={['1', '5', '15', '30'].map((one) => [one, `${one} s`])}
          onChange={setSeconds}
        />
        <Action run={record}>Record</Action>
        {recorded && (
          <button type="button" onClick={() => download(recorded.name, new Blob([JSON.stringify(recorded.profile)]))}>
            Download
          </button>
        )}
      </div>
      {recorded === undefined ? (
        <Empty>Record a profile to see where a node's main thread spends its time. The node keeps serving.</Empty>
      ) : (
        <>
          <FlameGraph key={recorded.name} root={recorded.root} />
          <Table
            title="Functions by own time"
            source={{ data: hottestFunctions(recorded.root), reload: record }}
            empty="The node was idle."
            columns={[
              column('Function', 'name', 'code'),
              column('Source', 'place'),
              {
                title: 'Share of busy time',
                field: 'own',
                render: ({ own }) => (
                  <Bar share={own / recorded.root.total}>{percent((100 * own) / recorded.root.total)}</Bar>
                ),
              },
            ]}
          />
        </>
      )}
    </>
  )
}
