import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import type { EventStore } from '../../events/store/event-store.ts'
import type { Tasks } from '../../io/index.ts'
import { PageTurns, serverSentEvents } from './feed.ts'

test('readers who are all behind get one page a turn of the loop', async () => {
  let turn = 0
  const pages: number[] = []
  const tasks = {
    yield: async () => {
      await new Promise(setImmediate)
      turn++
    },
  } as Tasks
  const store = {
    identity: { store: new Uint8Array(16), incarnation: new Uint8Array(8) },
    changes: async (after: number) => {
      pages.push(turn)
      return {
        events: [
          { position: after + 1, key: '01K00000000000000000000000', contentType: 'a/b', value: new Uint8Array(0) },
        ],
        next: after + 1,
      }
    },
  } as unknown as EventStore
  const turns = new PageTurns(tasks)
  const { signal } = new AbortController()
  const readers = Array.from({ length: 20 }, () => serverSentEvents(store, 0, { tasks, turns, signal }))
  await Promise.all(
    readers.map(async (reader) => {
      for (let i = 0; i < 4; i++) await reader.next()
    }),
  )
  assert.equal(pages.length, 60)
  assert.equal(new Set(pages).size, 60)
})
