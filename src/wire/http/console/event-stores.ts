/** A summary of the node's event databases, which SQL lists only where they back a local table. */
import type { EventDatabases } from '../event-databases.ts'
import type { EventStoreStatus } from './protocol.ts'

export async function describeEventStores(databases: EventDatabases): Promise<EventStoreStatus[]> {
  const stores: EventStoreStatus[] = []
  for (const name of await databases.list()) {
    const database = await databases.open(name)
    if (database === undefined) continue
    stores.push({
      name,
      events: database.store.count,
      hasSchema: database.settings.schema !== undefined,
      views: database.views
        .list()
        .map(({ name, state, behind }) => ({ name, state, behind: Math.max(0, ...Object.values(behind)) })),
      links: database.links().map(({ peer, state, error }) => ({ peer, state, error })),
    })
  }
  return stores
}
