/** The entry `latticedb/live/react`. */
import { useMemo, useSyncExternalStore } from 'react'
import type { LiveClient, LiveState, QueryArguments } from './live-client.ts'
import { type QueryTypes, queryKey } from './protocol.ts'

export * from './live-client.ts'

/**
 * Follows a named query while the component is mounted. With `initial`, the server and the first render have its rows.
 *
 *   const { rows, status } = useLiveQuery(client, 'todos', { list: 7 }, { initial })
 */
export function useLiveQuery<Types extends QueryTypes, Name extends keyof Types & string>(
  client: LiveClient<Types>,
  name: Name,
  ...rest: QueryArguments<Types[Name]>
): LiveState<Types[Name]['row']> {
  // On a server this package is external, so its React may not be the copy that renders. Next.js brings its own.
  if (!('window' in globalThis)) return client.query(name, ...rest).initial
  const [query, user] = [queryKey(name, rest[0]), rest[1]?.initial?.user]
  // biome-ignore lint/correctness/useExhaustiveDependencies: arguments are compared by value, and newer initial rows change nothing
  const store = useMemo(() => client.query(name, ...rest), [client, query, user])
  return useSyncExternalStore(store.subscribe, store.get, () => store.initial)
}
