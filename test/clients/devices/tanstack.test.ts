/** Collections of TanStack DB over the offline client. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createCollection, createLiveQueryCollection, eq } from '@tanstack/db'
import { z } from 'zod'
import { open } from '../../../src/client/index.ts'
import { collectionOptions } from '../../../src/client/offline/collection.ts'
import { createOfflineClient } from '../../../src/client/offline/offline-client.ts'
import { createLiveHandler, mutation, sql, withArgs } from '../../../src/client/web/handler.ts'
import { until } from '../../wait.ts'
import { MemoryDevice, quotaExceeded } from './memory-storage.ts'

test('a local join shows offline edits of its collections across a restart, and undoes a refused one', async () => {
  await using cleanup = new AsyncDisposableStack()
  const db = cleanup.use(await open(':memory:'))
  await db.script(`create role member; create table list (id int primary key, name text);
    create table todo (id int primary key, list int references list, title text check (title <> ''));
    grant all on list, todo to member; insert into list values (1, 'home'), (2, 'work');
    insert into todo values (1, 1, 'milk'), (2, 2, 'report'), (3, 1, 'tea')`)
  const todo = z.strictObject({ id: z.int(), list: z.int(), title: z.string() })
  const live = createLiveHandler(db, {
    onError() {},
    authenticate: () => ({ id: 1, role: 'member' }),
    queries: {
      lists: () => sql<{ id: number; name: string }>`select * from list`,
      todos: withArgs(z.int(), (least) => sql<z.infer<typeof todo>>`select * from todo where id >= ${least}`),
      secrets: () => sql<{ id: number }>`select * from lattice_offline.devices`,
    },
    mutations: {
      add: mutation(todo, (tx, { id, list, title }) => tx.sql`insert into todo values (${id}, ${list}, ${title})`),
      rename: mutation(todo, (tx, { id, title }) => tx.sql`update todo set title = ${title} where id = ${id}`),
      remove: mutation(z.int(), (tx, id) => tx.sql`delete from todo where id = ${id}`),
    },
  })
  cleanup.defer(live.close)
  const device = new MemoryDevice()
  let isOnline = true
  const start = () => {
    const client = createOfflineClient<typeof live>('http://localhost/', {
      user: 1,
      storage: (name) => device.open(name),
      fetch: (url, init) => (isOnline ? live(new Request(url, init)) : Promise.reject(new TypeError('offline'))),
    })
    const lists = createCollection(collectionOptions(client, 'lists', { key: 'id' }))
    const todos = createCollection(
      collectionOptions(client, 'todos', {
        args: 1,
        key: 'id',
        insert: (row) => ['add', row],
        update: (row) => ['rename', row],
        delete: ({ id }) => ['remove', id],
      }),
    )
    const joined = createLiveQueryCollection((q) =>
      q
        .from({ todo: todos })
        .innerJoin({ list: lists }, ({ todo, list }) => eq(todo.list, list.id))
        .orderBy(({ todo }) => todo.id)
        .select(({ todo, list }) => ({ title: todo.title, name: list.name })),
    )
    const close = async (): Promise<void> => {
      for (const collection of [joined, todos, lists]) await collection.cleanup()
      await client.close()
    }
    cleanup.defer(close)
    return {
      client,
      lists,
      todos,
      joined,
      close,
      shown: () => joined.toArray.map(({ name, title }) => `${name} ${title}`).join(),
    }
  }
  const first = start()
  await first.joined.preload()
  assert.equal(first.shown(), 'home milk,work report,home tea')
  isOnline = false
  const changes = [
    first.todos.insert({ id: 4, list: 2, title: 'call' }),
    first.todos.update(1, (draft) => void (draft.title = 'oat milk')),
    first.todos.update(2, (draft) => void (draft.title = '')),
    first.todos.delete(3),
  ]
  const edited = 'home oat milk,work ,work call'
  assert.equal(first.shown(), edited)
  await Promise.all(changes.map(({ isPersisted }) => isPersisted.promise))
  assert.equal(first.shown(), edited)
  assert.throws(() => first.lists.delete(1), /handler/)
  device.onWrite = quotaExceeded
  await assert.rejects(first.todos.delete(1).isPersisted.promise, { code: 'storage_full' })
  assert.equal(first.shown(), edited)
  device.onWrite = () => {}
  await first.close()

  const second = start()
  await second.joined.preload()
  assert.equal(second.shown(), edited)
  isOnline = true
  second.client.reconnect()
  const [refusal] = await second.client.settled()
  assert.deepEqual([refusal.constraint, second.shown()], ['todo_title_check', 'home oat milk,work report,work call'])
  await db.sql`update list set name = 'office' where id = 2`
  await until('the change', 60_000, () => second.shown() === 'home oat milk,office report,office call')
  const secrets = createCollection(collectionOptions(second.client, 'secrets', { key: 'id' }))
  cleanup.defer(() => secrets.cleanup())
  await assert.rejects(secrets.preload(), { status: 403 })
})
