/** A support desk: agents see their own tickets while they are on the ticket's team. Every mutation leaves a row in `effect`. */
import { z } from 'zod'
import type { Client } from '../../../src/client/index.ts'
import type { Optimistic } from '../../../src/client/offline/offline-client.ts'
import { createLiveHandler, MutationRefused, mutation, sql, withArgs } from '../../../src/client/web/handler.ts'

export const deskSchema = `
  create role agent;
  create table membership (agent text, team int, primary key (agent, team));
  create table ticket (
    id text primary key, owner text not null default current_setting('app.user'), team int not null default 1,
    marks text not null default '' constraint no_bad_mark check (marks not like '%bad%'));
  create index on ticket (owner);
  create table effect (seq int generated always as identity primary key, token text, agent text default current_setting('app.user'));
  grant select on membership to agent;
  grant select, insert, update, delete on ticket to agent;
  grant insert on effect to agent;
  alter table ticket enable row level security;
  create policy own on ticket using (
    owner = current_setting('app.user') and team in (select team from membership where agent = current_setting('app.user')))`

export interface Ticket {
  readonly id: string
  readonly owner: string
  readonly team: number
  /** The tokens of the mutations that marked it, each followed by a space. */
  readonly marks: string
}

const change = z.object({ id: z.string(), token: z.string() })

/** The header x-user stands for a login. */
export function deskHandler(db: Client, { onError = (_: unknown): void => {}, canRemove = true } = {}) {
  const remove = mutation(change, async (tx, { id, token }) => {
    if ((await tx.sql`delete from ticket where id = ${id} returning id`).length === 0)
      throw new MutationRefused('It is gone.')
    await tx.sql`insert into effect (token) values (${token})`
  })
  return createLiveHandler(db, {
    onError,
    authenticate({ headers }) {
      const id = headers.get('x-user')
      return id === null ? undefined : { id, role: 'agent', settings: { 'app.user': id } }
    },
    queries: {
      tickets: () => sql<Ticket>`select * from ticket order by id`,
      team: withArgs(z.int(), (team) => sql<Ticket>`select * from ticket where team = ${team} order by marks, id`),
    },
    mutations: {
      create: mutation(change.extend({ team: z.int() }), async (tx, { id, team, token }) => {
        await tx.sql`insert into ticket (id, team) values (${id}, ${team})`
        await tx.sql`insert into effect (token) values (${token})`
      }),
      mark: mutation(change, async (tx, { id, token }) => {
        const { rowCount } = await tx.query("update ticket set marks = marks || $2 || ' ' where id = $1", [id, token])
        if (rowCount > 0) await tx.sql`insert into effect (token) values (${token})`
      }),
      ...((canRemove ? { remove } : {}) as { remove: typeof remove }),
    },
  })
}

export type Desk = ReturnType<typeof deskHandler>

export function deskEdits(owner: string): Optimistic<NonNullable<Desk['types']>, NonNullable<Desk['mutationTypes']>> {
  const mark = (rows: readonly Ticket[], { id, token }: { id: string; token: string }) =>
    rows.map((row) => (row.id === id ? { ...row, marks: `${row.marks}${token} ` } : row))
  const remove = (rows: readonly Ticket[], { id }: { id: string }) => rows.filter((row) => row.id !== id)
  return {
    create: {
      tickets: (rows, { id, team }) => [...rows, { id, owner, team, marks: '' }],
      team: (rows, { id, team }, shown) => (team === shown ? [...rows, { id, owner, team, marks: '' }] : rows),
    },
    mark: { tickets: mark, team: mark },
    remove: { tickets: remove, team: remove },
  }
}
