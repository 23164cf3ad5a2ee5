/** A handle on an event store that has several users. Closing the handle leaves the store open. */
import { DbError } from '../../base/index.ts'
import type { EventStore } from '../../events/store/index.ts'
import type { Guest } from '../../io/index.ts'

export function storeHandle(store: EventStore, guest: Guest): EventStore {
  const subscriptions = new Set<() => void>()
  let closed = false
  const open = (): EventStore => {
    if (guest.failure !== undefined) throw guest.failure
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
    append: async (events) => guest.during(open().append(events)),
    redact: async (keys) => guest.during(open().redact(keys)),
    get: async (keys, maxBytes) => guest.during(open().get(keys, maxBytes)),
    changes: async (after, limit) => guest.during(open().changes(after, limit)),
    range: async (options) => guest.during(open().range(options)),
    conflicts: async (limit, after) => guest.during(open().conflicts(limit, after)),
    renewIncarnation: async () => guest.during(open().renewIncarnation()),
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
