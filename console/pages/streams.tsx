/** The peers, tables and conflicts of stream replication. */
import { useQuery, useRun } from '../data/query.ts'
import { Action } from '../ui/action.tsx'
import { column, Table } from '../ui/table.tsx'
import { ViewTable } from './view-table.tsx'

interface Conflict {
  readonly relid: number
  readonly key: string
  readonly version: string
  readonly [column: string]: unknown
}

const conflictsSql = `select relid, relname, key::text, version, peer, committed, deleted, winner, left(data::text, 1000) as data
  from lattice_conflicts limit 1000`

export function StreamsPage() {
  const run = useRun()
  const conflicts = useQuery<Conflict>(conflictsSql)
  const keep = ({ relid, key, version }: Conflict) =>
    run('select lattice_resolve_conflict($1::oid::regclass, $2, $3)', relid, key, version).then(conflicts.reload)
  return (
    <>
      <ViewTable
        title="Peers"
        sql="select *, lag_seconds * 1000 as lag_ms from lattice_peers order by name"
        empty="There are no peers. Start the node with --broker URL to replicate stream tables."
        columns={[
          column('Peer', 'name'),
          column('This peer', 'self'),
          column('State', 'state', 'badge'),
          column('Lag', 'lag_ms', 'ms'),
          column('Last seen', 'last_seen', 'time'),
          column('Applied until', 'applied', 'time'),
          column('Problem', 'problem'),
        ]}
      />
      <ViewTable
        title="Stream tables"
        sql="select * from lattice_stream_tables order by stream_name"
        empty="No table was created WITH (replication = 'stream')."
        columns={[
          column('Table', 'relname'),
          column('Stream', 'stream_name'),
          column('Conflict policy', 'conflict'),
          column('State', 'state', 'badge'),
          column('Problem', 'problem'),
        ]}
      />
      <Table
        title="Conflicts"
        source={conflicts}
        empty="No row has conflicting versions."
        rowKey={({ relid, key, version }) => `${relid} ${key} ${version}`}
        columns={[
          column('Table', 'relname'),
          column('Key', 'key', 'code'),
          column('Peer', 'peer'),
          column('Committed', 'committed', 'time'),
          column('Shown', 'winner'),
          column('Deleted', 'deleted'),
          column('Row', 'data', 'code'),
          {
            title: 'Action',
            render: (conflict) => (
              <Action confirmation="Keep this version and discard the others?" run={() => keep(conflict)}>
                Keep
              </Action>
            ),
          },
        ]}
      />
      <ViewTable
        title="Quarantine"
        sql="select topic, broker_offset, received, reason, size from lattice_quarantine"
        empty="No broker message was rejected."
        columns={[
          column('Topic', 'topic'),
          column('Offset', 'broker_offset', 'id'),
          column('Received', 'received', 'time'),
          column('Reason', 'reason'),
          column('Size', 'size', 'bytes'),
        ]}
      />
    </>
  )
}
