/** The application server of live-users.ts. It sends its URL to the parent. A request's query string is its user. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { desc, eq, relations } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { open } from '../src/client/index.ts'
import { createPool } from '../src/client/pg.ts'
import { createLiveHandler, sql } from '../src/client/web/handler.ts'

const message = pgTable('message', { id: integer(), teamId: integer('team_id'), body: text() })
const reaction = pgTable('reaction', { id: integer(), messageId: integer('message_id'), emoji: text() })
const schema = {
  message,
  reaction,
  down: relations(message, ({ many }) => ({ reactions: many(reaction) })),
  up: relations(reaction, ({ one }) => ({
    message: one(message, { fields: [reaction.messageId], references: [message.id] }),
  })),
}
const [url, teamSize] = process.argv.slice(2)
const db = await open(url)
const orm = drizzle(createPool(db), { schema })

const live = createLiveHandler(db, {
  authenticate(request) {
    const id = Number(request.url.split('?')[1])
    return { id, team: Math.floor(id / Number(teamSize)), role: 'member', settings: { 'app.id': id } }
  },
  queries: {
    room: ({ team }) => sql`select m.id, m.team_id as "teamId", m.body, p.name from message m
      join person p on p.id = m.author_id where m.team_id = ${team} order by m.id desc limit 30`,
    feed: () => sql`select m.id, m.team_id as "teamId", m.body, p.name from message m
      join person p on p.id = m.author_id order by m.id desc limit 30`,
    unread: ({ id }) => sql`select s.team_id as "teamId", count(m.id) from membership s
      left join message m on m.team_id = s.team_id and m.id > s.last_read where s.user_id = ${id} group by 1`,
    nested: ({ team }) =>
      orm.query.message.findMany({
        where: eq(message.teamId, team),
        orderBy: desc(message.id),
        limit: 30,
        with: { reactions: true },
      }),
    topic: ({ team }) => sql`select id as "teamId", topic from team where id = ${team}`,
  },
})
const server = createServer(live).listen(0, '127.0.0.1', () =>
  process.send!(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`),
)
process.on('disconnect', () => process.exit()).on('SIGTERM', () => process.exit())
