/** The change feed's access to history on a standalone node. */
import type { FeedSource } from './feed/feed-source.ts'
import { clockKey } from './protections.ts'
import type { StandaloneStore } from './standalone-store.ts'

/** `now` lags the wall clock by at most this much. */
const maxLagMicros = 1_000_000

/** Hands out only the timestamps of durable commits, so they stay resolved if the wall clock steps back across a restart. */
export function standaloneSource(store: StandaloneStore): FeedSource {
  return {
    async now() {
      if (store.io.clock.wallMicros() - store.visible <= maxLagMicros) return store.visible
      const set = store.builder()
      set.put(clockKey, new Uint8Array(0))
      await new Promise((resolve) => store.tryCommit(set, resolve))
      return store.visible
    },
    latest: async () => store.visible,
    read: (request) => store.history.read(request),
    group: (spans) => [spans],
    watch: (spans, after) => store.history.watch(spans, after),
    hold: async (at) => store.history.hold(at),
  }
}
