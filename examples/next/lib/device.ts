/** The browser's side: each user's stored rows and queue, and the cached page that opens without a network. */
import { createOfflineClient } from 'latticedb/offline'
import type { live } from './live'

const connect = (user: string) =>
  createOfflineClient<typeof live>('/api/live', {
    user,
    // How each mutation changes each query, until the server's result includes it.
    optimistic: {
      addTodo: { todos: (rows, added) => [{ ...added, done: false }, ...rows] },
      setDone: { todos: (rows, { id, done }) => rows.map((row) => (row.id === id ? { ...row, done } : row)) },
    },
  })

export type Client = ReturnType<typeof connect>

let current: { user: string; client: Client } | undefined

/** On the server a client opens nothing, and is not shared between requests. */
export function clientOf(user: string): Client {
  if (typeof window === 'undefined') return connect(user)
  if (current?.user !== user) {
    void current?.client.close()
    current = { user, client: connect(user) }
  }
  return current.client
}

/** Caches the page without its rows, which the client stores, and the files that it names. */
export async function cachePage(): Promise<void> {
  await navigator.serviceWorker.register('/service-worker.js')
  const [cache, page] = await Promise.all([caches.open('page'), fetch('/?shell=1')])
  if (!page.ok) return
  const files = new Set((await page.clone().text()).match(/\/_next\/static\/[^"\\]+/g))
  await cache.addAll([...files])
  await cache.put('/', page)
}

/** Returns false if the user would rather keep the unsent changes. */
export async function eraseDevice(client: Client): Promise<boolean> {
  const { pending } = client.device.get()
  if (pending > 0 && !confirm(`Discard your unsent changes (${pending})?`)) return false
  await client.signOut({ discard: pending > 0 })
  await caches.delete('page')
  current = undefined
  return true
}
