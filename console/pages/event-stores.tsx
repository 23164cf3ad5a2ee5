import type { EventStoreStatus } from '../../src/wire/http/console/protocol.ts'
import { call } from '../data/api.ts'
import { usePolled } from '../data/query.ts'
import { column, Table } from '../ui/table.tsx'
import { relationsSql } from './schema.tsx'
import { ViewTable } from './view-table.tsx'

const load = async (signal: AbortSignal) =>
  (await call<{ stores: EventStoreStatus[] }>('event-stores', {}, { signal })).stores

export function EventStoresPage() {
  const stores = usePolled('event-stores', load, 5000)
  const views = stores.data?.flatMap(({ name, views }) => views.map((view) => ({ ...view, store: name })))
  const links = stores.data?.flatMap(({ name, links }) => links.map((link) => ({ ...link, store: name })))
  return (
    <>
      <Table
        title="Stores on this node"
        source={stores}
        empty="There are no event stores. Create one with PUT /db/NAME, or as a local table."
        columns={[column('Store', 'name'), column('Events', 'events', 'number'), column('JSON Schema', 'hasSchema')]}
      />
      {views && (
        <Table
          title="Views"
          source={{ ...stores, data: views }}
          empty="No store has a view."
          columns={[
            column('Store', 'store'),
            column('View', 'name'),
            column('State', 'state', 'badge'),
            column('Events behind', 'behind', 'number'),
          ]}
        />
      )}
      {links && (
        <Table
          title="Live sync"
          source={{ ...stores, data: links }}
          empty="No store syncs with a peer outside the cluster."
          columns={[
            column('Store', 'store'),
            column('Peer', 'peer', 'code'),
            column('State', 'state', 'badge'),
            column('Error', 'error'),
          ]}
        />
      )}
      <ViewTable
        title="Local tables"
        sql={`select * from (${relationsSql}) tables where replication = 'local' order by name`}
        empty="This role can use no table created WITH (replication = 'local')."
        columns={[column('Table', 'name'), column('Schema', 'schema'), column('Owner', 'owner')]}
      />
    </>
  )
}
