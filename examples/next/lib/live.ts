import { desc, eq } from 'drizzle-orm'
import { createLiveHandler, withArgs } from 'latticedb/live'
import { z } from 'zod'
import { userOf } from './auth'
import { db, orm } from './db'
import { list, todo } from './schema'

const handler = createLiveHandler(db, {
  authenticate: (request) => userOf(request.headers),
  queries: {
    // The query names no user: the policies of both tables select the rows.
    todos: withArgs(z.object({ hideDone: z.boolean() }), ({ hideDone }) =>
      orm
        .select({ id: todo.id, title: todo.title, done: todo.done, createdAt: todo.createdAt, listName: list.name })
        .from(todo)
        .innerJoin(list, eq(list.id, todo.listId))
        .where(hideDone ? eq(todo.done, false) : undefined)
        .orderBy(desc(todo.createdAt))
        .limit(200),
    ),
  },
})

// Next.js bundles this module once for routes and once for actions, and sign-out must reach the handler that has the streams.
// In development each reload gets a new one instead, with the edited queries.
const shared = globalThis as { live?: typeof handler }
export const live = process.env.NODE_ENV === 'production' ? (shared.live ??= handler) : handler
