import { useQuery } from '../data/query.ts'
import { number } from '../ui/format.ts'
import { Badge, Bar } from '../ui/indicators.tsx'
import { column, Table } from '../ui/table.tsx'

interface Partition {
  readonly partition_id: number
  readonly start_key: string | null
  readonly end_key: string | null
  readonly tables: string[] | null
  readonly leaseholder: number | null
  readonly replicas: number[]
  readonly learners: number[]
  readonly bytes: number | null
  readonly load: number | null
  readonly problem: string | null
}

const partitionsSql = `select partition_id, start_key, end_key, to_json(tables) as tables, leaseholder, to_json(replicas) as replicas,
  to_json(learners) as learners, bytes, load, problem from lattice_partitions order by problem is null, partition_id`

function Health({ problem }: Pick<Partition, 'problem'>) {
  if (problem === null) return <Badge state="healthy" />
  const [, state = 'attention', detail] = /^(?:([\w-]+): )?(.*)/s.exec(problem)!
  return (
    <>
      <Badge state={state} tone={state === 'unavailable' ? 'bad' : 'warn'} /> <span className="muted">{detail}</span>
    </>
  )
}

export function PartitionsPage() {
  const partitions = useQuery<Partition>(partitionsSql, { everyMs: 3000 })
  const all = partitions.data
  const totalLoad = all?.reduce((sum, { load }) => sum + (load ?? 0), 0) ?? 0
  const hot = all
    ?.filter(({ load }) => load)
    .sort((a, b) => b.load! - a.load!)
    .slice(0, 5)
  const leases =
    all &&
    [...Map.groupBy(all, ({ leaseholder }) => leaseholder)]
      .map(([node, held]) => ({ node, count: held.length, load: held.reduce((sum, { load }) => sum + (load ?? 0), 0) }))
      .sort((a, b) => b.count - a.count)
  return (
    <>
      <div className="columns">
        <Table
          title="Hot spots"
          source={{ ...partitions, data: hot }}
          empty="No partition is serving requests."
          columns={[
            column('Partition', 'partition_id', 'id'),
            column('Tables', 'tables'),
            column('Leaseholder', 'leaseholder', 'id'),
            {
              title: 'Requests/s',
              field: 'load',
              render: ({ load }) => <Bar share={load! / totalLoad}>{number(load!)}</Bar>,
            },
          ]}
        />
        <Table
          title="Leases by node"
          pageRows={5}
          source={{ ...partitions, data: leases }}
          empty="There are no leases."
          columns={[
            column('Node', 'node', 'id'),
            {
              title: 'Leases',
              field: 'count',
              render: ({ count }) => <Bar share={count / all!.length}>{number(count)}</Bar>,
            },
            column('Requests/s', 'load', 'number'),
          ]}
        />
      </div>
      <Table
        title="All partitions"
        source={partitions}
        empty="This role owns no table, so it sees no partitions."
        columns={[
          column('Partition', 'partition_id', 'id'),
          {
            title: 'Health',
            field: 'problem',
            render: ({ problem }) => <Health problem={problem} />,
          },
          column('Tables', 'tables'),
          column('Start key', 'start_key', 'code'),
          column('End key', 'end_key', 'code'),
          column('Leaseholder', 'leaseholder', 'id'),
          column('Replicas', 'replicas'),
          column('Learners', 'learners'),
          column('Size', 'bytes', 'bytes'),
          column('Requests/s', 'load', 'number'),
        ]}
      />
    </>
  )
}
