/** The cluster's nodes, polled once for all pages. */
import { createContext, useContext } from 'react'
import { type Loaded, useQuery } from './query.ts'

export interface ClusterNode {
  readonly node_id: number
  readonly sql_address: string | null
  readonly http_address: string | null
  readonly locality: string | null
  readonly region: string | null
  readonly liveness: string
  readonly state: string | null
  readonly role: string | null
  readonly is_region_leader: boolean | null
  readonly replicas: number | null
  readonly leases: number | null
  readonly load: number | null
  readonly used_bytes: number | null
  readonly free_bytes: number | null
  readonly coordinates: readonly number[] | null
  readonly round_trip_ms: number | null
  readonly started_at: number | null
}

const nodesSql = `select node_id, sql_address, http_address, locality, region, liveness, state, role, is_region_leader, replicas,
  leases, load, used_bytes, free_bytes, to_json(coordinates) as coordinates, round_trip_ms, started_at
  from lattice_nodes where liveness <> 'left' order by node_id`

export const useNodeQuery = (paused: boolean) => useQuery<ClusterNode>(nodesSql, { everyMs: 2000, paused })

export const NodesContext = createContext<Loaded<ClusterNode[]>>({ reload: () => {} })

export const useNodes = () => useContext(NodesContext)

export const isDown = ({ liveness }: ClusterNode): boolean => liveness === 'dead' || liveness === 'suspect'

/** The current page on another node. */
export const consoleUrl = (address: string): string => `${location.protocol}//${address}/${location.hash}`
