import { sql } from 'drizzle-orm'
import { boolean, index, integer, pgPolicy, pgRole, pgTable, text, timestamp, unique, uuid } from 'drizzle-orm/pg-core'

/** The role of every signed-in user. The setting app.user_id tells them apart. */
export const member = pgRole('member')

const userId = sql`current_setting('app.user_id')::int`
const id = () => integer('id').primaryKey().generatedAlwaysAsIdentity()
const ownerId = () =>
  integer('owner_id')
    .notNull()
    .default(userId)
    .references(() => account.id)
const ownRows = () => pgPolicy('own_rows', { to: member, using: sql`owner_id = ${userId}` })

export const account = pgTable('account', {
  id: id(),
  name: text('name').notNull().unique(),
  salt: text('salt').notNull(),
  passwordHash: text('password_hash').notNull(),
})

export const login = pgTable('login', {
  tokenHash: text('token_hash').primaryKey(),
  accountId: integer('account_id')
    .notNull()
    .references(() => account.id),
  expiresAt: timestamp('expires_at', { withTimezone: true }).notNull(),
})

export const list = pgTable('list', { id: id(), ownerId: ownerId(), name: text('name').notNull() }, (table) => [
  unique().on(table.ownerId, table.name),
  ownRows(),
])

export const todo = pgTable(
  'todo',
  {
    id: uuid('id').primaryKey(),
    ownerId: ownerId(),
    listId: integer('list_id')
      .notNull()
      .references(() => list.id),
    title: text('title').notNull(),
    done: boolean('done').notNull().default(false),
    createdAt: timestamp('created_at', { withTimezone: true }).notNull().defaultNow(),
  },
  (table) => [
    index().on(table.ownerId, table.createdAt),
    unique('one_per_list').on(table.listId, table.title),
    ownRows(),
  ],
)
