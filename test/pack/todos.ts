/** A to-do list on Drizzle with a live query. It runs unchanged on a directory, a fork, a simulated cluster and a real one. */
import { asc, eq } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { boolean, pgTable, serial, text } from 'drizzle-orm/pg-core'
import type { Client } from 'latticedb'
import { createPool } from 'latticedb/pg'

export const todo = pgTable('todo', {
  id: serial('id').primaryKey(),
  title: text('title').notNull(),
  done: boolean('done').notNull().default(false),
})

/** Yields the open titles after each step. */
export async function* shoppingDay(db: Client): AsyncGenerator<string[]> {
  const orm = drizzle(createPool(db))
  await db.script(`create table if not exists todo (id serial primary key, title text not null, done bool not null default false);
    delete from todo`)

  const live = db.live(orm.select().from(todo).where(eq(todo.done, false)).orderBy(asc(todo.title)))
  const steps = [
    () => orm.insert(todo).values([{ title: 'milk' }, { title: 'bread' }]),
    () =>
      orm.transaction(async (tx) => {
        await tx.update(todo).set({ done: true }).where(eq(todo.title, 'milk'))
        await tx.insert(todo).values({ title: 'tea' })
      }),
    () => orm.update(todo).set({ done: true }),
  ]
  for await (const { rows } of live) {
    yield rows.map(({ title }) => title)
    const step = steps.shift()
    if (step === undefined) break
    await step()
  }
}
