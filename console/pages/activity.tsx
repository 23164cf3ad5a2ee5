/** The connections and lock waits of all nodes. */
import { useQuery, useRun } from '../data/query.ts'
import { Action } from '../ui/action.tsx'
import { column, Table } from '../ui/table.tsx'

interface Backend {
  readonly node_id: number
  readonly pid: number
  readonly [column: string]: unknown
}

const activitySql = `select * from lattice_cluster_activity where application_name is distinct from 'lattice console page'
  order by state is distinct from 'active', query_start`
const waitsSql = `select *, 'node ' || blocking_node_id || ', process ' || blocking_pid as blocker from lattice_lock_waits order by query_start`

export function ActivityPage() {
  const run = useRun()
  const connections = useQuery<Backend>(activitySql, { everyMs: 2000 })
  const waits = useQuery<Backend>(waitsSql, { everyMs: 2000 })
  const cancel = async ({ node_id, pid }: Backend) => {
    const [{ found }] = await run<{ found: boolean }>('select lattice_cancel_backend($1, $2) as found', node_id, pid)
    connections.reload()
    waits.reload()
    if (!found) throw new Error('The connection has already ended.')
  }
  const cancelButton = (backend: Backend) => (
    <Action label={`Cancel process ${backend.pid} on node ${backend.node_id}`} run={() => cancel(backend)}>
      Cancel
    </Action>
  )
  return (
    <>
      <Table
        title="Lock waits"
        source={waits}
        empty="No statement is waiting for a lock."
        rowKey={({ node_id, pid, blocker }) => `${node_id} ${pid} ${blocker}`}
        columns={[
          column('Node', 'node_id', 'id'),
          column('Process', 'pid', 'id'),
          column('Waiting statement', 'query', 'code'),
          column('Running for', 'query_start', 'since'),
          column('Lock', 'locktype'),
          column('Table', 'relation'),
          column('Blocked by', 'blocker'),
          column('Its state', 'blocking_state', 'badge'),
          column('Its last statement', 'blocking_query', 'code'),
          { title: 'Action', render: cancelButton },
        ]}
      />
      <Table
        title="Connections"
        source={connections}
        empty="No client is connected."
        rowKey={({ node_id, pid }) => `${node_id} ${pid}`}
        columns={[
          column('Node', 'node_id', 'id'),
          column('Process', 'pid', 'id'),
          column('State', 'state', 'badge'),
          column('Statement', 'query', 'code'),
          column('Statement age', 'query_start', 'since'),
          column('Transaction age', 'xact_start', 'since'),
          column('Role', 'usename'),
          column('Database', 'datname'),
          column('Application', 'application_name'),
          column('Client', 'client'),
          { title: 'Action', render: (backend) => backend.state === 'active' && cancelButton(backend) },
        ]}
      />
    </>
  )
}
