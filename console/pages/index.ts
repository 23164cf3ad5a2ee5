/** The console's pages, in the order of the navigation. */
import type { ComponentType } from 'react'
import { ActivityPage } from './activity.tsx'
import { EventStoresPage } from './event-stores.tsx'
import { ImportPage } from './import.tsx'
import { JobsPage } from './jobs.tsx'
import { LiveQueriesPage } from './live-queries.tsx'
import { LogsPage } from './logs.tsx'
import { OverviewPage } from './overview.tsx'
import { PartitionsPage } from './partitions.tsx'
import { ProfilePage } from './profile.tsx'
import { RingPage } from './ring.tsx'
import { RolesPage } from './roles.tsx'
import { SchemaPage } from './schema.tsx'
import { SettingsPage } from './settings.tsx'
import { SlowQueriesPage } from './slow-queries.tsx'
import { StatementsPage } from './statements.tsx'
import { StoragePage } from './storage.tsx'
import { StreamsPage } from './streams.tsx'
import { TopologyPage } from './topology.tsx'

interface Page {
  readonly group: string
  readonly path: string
  readonly title: string
  /** Absent for the SQL editor, which the shell keeps mounted. */
  readonly component?: ComponentType
}

export const pages: readonly Page[] = [
  { group: 'Cluster', path: 'overview', title: 'Overview', component: OverviewPage },
  { group: 'Cluster', path: 'topology', title: 'Topology', component: TopologyPage },
  { group: 'Cluster', path: 'partitions', title: 'Partitions', component: PartitionsPage },
  { group: 'SQL', path: 'sql', title: 'SQL editor' },
  { group: 'SQL', path: 'schema', title: 'Schema', component: SchemaPage },
  { group: 'SQL', path: 'import', title: 'Import', component: ImportPage },
  { group: 'SQL', path: 'roles', title: 'Roles', component: RolesPage },
  { group: 'SQL', path: 'statements', title: 'Statements', component: StatementsPage },
  { group: 'SQL', path: 'slow-queries', title: 'Slow queries', component: SlowQueriesPage },
  { group: 'SQL', path: 'live-queries', title: 'Live queries', component: LiveQueriesPage },
  { group: 'SQL', path: 'activity', title: 'Connections and locks', component: ActivityPage },
  { group: 'Replication', path: 'ring', title: 'Token ring', component: RingPage },
  { group: 'Replication', path: 'streams', title: 'Streams', component: StreamsPage },
  { group: 'Replication', path: 'events', title: 'Event stores', component: EventStoresPage },
  { group: 'Operations', path: 'storage', title: 'Storage', component: StoragePage },
  { group: 'Operations', path: 'jobs', title: 'Jobs and backups', component: JobsPage },
  { group: 'Operations', path: 'logs', title: 'Logs', component: LogsPage },
  { group: 'Operations', path: 'profile', title: 'CPU profile', component: ProfilePage },
  { group: 'Operations', path: 'settings', title: 'Settings', component: SettingsPage },
]
