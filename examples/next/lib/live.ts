import { desc, eq } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { createLiveHandler, mutation } from 'latticedb/live'
import { createPool } from 'latticedb/pg'
import { z } from 'zod'
import { userOf } from './auth'
import { db, orm } from './db'
import { list, todo } from './schema'

const name = z.string().min(1).max(200)

const handler = createLiveHandler(db, {
  authenticate: (request) => userOf(request.headers),
  queries: {
    // The query names no user: the policies of both tables select the rows.
    todos: () =>
      orm
        .select({ id: todo.id, title: todo.title, done: todo.done, createdAt: todo.createdAt, listName: list.name })
        .from(todo)
        .innerJoin(list, eq(list.id, todo.listId))
        .orderBy(desc(todo.createdAt))
        .limit(200),
  },
  // Each runs in one transaction, under the same policies. The device chooses the id, so later edits can name the row offline.
  mutations: {
    addTodo: mutation(
      z.object({ id: z.uuid(), title: name, listName: name, createdAt: z.date() }),
      async (tx, { listName, ...added }) => {
        const asUser = drizzle(createPool(tx))
        await asUser.insert(list).values({ name: listName }).onConflictDoNothing()
        const [{ id: listId }] = await asUser.select().from(list).where(eq(list.name, listName))
        await asUser.insert(todo).values({ ...added, listId })
      },
    ),
    setDone: mutation(z.object({ id: z.uuid(), done: z.boolean() }), (tx, { id, done }) =>
      drizzle(createPool(tx)).update(todo).set({ done }).where(eq(todo.id, id)),
    ),
  },
})

// Next.js bundles this module once for routes and once for actions, and sign-out must reach the handler that has the streams.
// In development each reload gets a new one instead, with the edited queries.
const shared = globalThis as { live?: typeof handler }
export const live = process.env.NODE_ENV === 'production' ? (shared.live ??= handler) : handler
