/** A handle on an event store that has several users. Closing the handle leaves the store open. */
import { DbError } from '../../base/index.ts'
import type { EventStore } from '../../events/store/index.ts'

export function storeHandle(store: EventStore): EventStore {
  const subscriptions = new Set<() => void>()
  let closed = false
  const open = (): EventStore => {
    if (!closed) return store
    throw new DbError('store_closed', `the event store ${store.name} is closed`, { hint: 'Open it again.' })
  }
  return {
    name: store.name,
    get identity() {
      return store.identity
    },
    get position() {
      return store.position
    },
    get count() {
      return store.count
    },
    append: async (events) => open().append(events),
    redact: async (keys) => open().redact(keys),
    get: async (keys, maxBytes) => open().get(keys, maxBytes),
    changes: async (after, limit) => open().changes(after, limit),
    range: async (options) => open().range(options),
    conflicts: async (limit, after) => open().conflicts(limit, after),
    renewIncarnation: async () => open().renewIncarnation(),
    peers: () => store.peers(),
    subscribe(listener) {
      const unsubscribe = store.subscribe(listener)
      subscriptions.add(unsubscribe)
      return () => {
        subscriptions.delete(unsubscribe)
        unsubscribe()
      }
    },
    async close() {
      closed = true
      for (const unsubscribe of subscriptions) unsubscribe()
    },
  }
}
