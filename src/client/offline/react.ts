/** The entry `latticedb/offline/react`. */
import { useMemo, useSyncExternalStore } from 'react'
import type { MutationTypes } from '../web/device-protocol.ts'
import type { QueryArguments } from '../web/live-client.ts'
import { type QueryTypes, queryKey } from '../web/protocol.ts'
import type { DeviceStatus, OfflineClient, OfflineState } from './offline-client.ts'

export * from './offline-client.ts'

/** On a server this package is external, so its React may not be the copy that renders. */
const isServer = (): boolean => !('window' in globalThis)

/**
 * Shows a named query's stored rows with the queued edits, and keeps them current.
 *
 *   const { rows, status, syncedAt } = useLiveQuery(client, 'todos', { list: 7 }, { initial })
 */
export function useLiveQuery<
  Types extends QueryTypes,
  Mutations extends MutationTypes,
  Name extends keyof Types & string,
>(
  client: OfflineClient<Types, Mutations>,
  name: Name,
  ...rest: QueryArguments<Types[Name]>
): OfflineState<Types[Name]['row']> {
  if (isServer()) return client.query(name, ...rest).initial
  const query = queryKey(name, rest[0])
  // biome-ignore lint/correctness/useExhaustiveDependencies: arguments are compared by value, and newer initial rows change nothing
  const store = useMemo(() => client.query(name, ...rest), [client, query])
  return useSyncExternalStore(store.subscribe, store.get, () => store.initial)
}

/**
 * Follows the connection, the number of unsent mutations and the refused ones.
 *
 *   const { connection, pending, refusals, error } = useDevice(client)
 */
export function useDevice<Types extends QueryTypes, Mutations extends MutationTypes>({
  device,
}: OfflineClient<Types, Mutations>): DeviceStatus<Mutations> {
  if (isServer()) return device.initial
  return useSyncExternalStore(device.subscribe, device.get, () => device.initial)
}
