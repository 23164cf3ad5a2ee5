/** An issue tracker as an ORM would write it: UUID keys, wide rows, foreign keys, and several statements in a request. */
import { createHash } from 'node:crypto'
import { placeholders } from './cases.ts'

/** Runs a statement on the request's connection, and returns its rows. */
export type Query = (text: string, ...values: unknown[]) => Promise<Record<string, unknown>[]>

/** Returns an integer from 0 to `bound` - 1. */
export type Random = (bound: number) => number

export interface Request {
  /** Its relative frequency. */
  readonly weight: number
  run(query: Query, random: Random): Promise<void>
}

export interface WebApplication {
  readonly setup: readonly string[]
  readonly requests: Readonly<Record<string, Request>>
  /** A heavy read-only statement. */
  readonly report: string
}

/** Returns a function that serves the next request of a seeded mix. */
export function traffic(requests: readonly Request[]): (query: Query) => Promise<void> {
  const mix = requests.flatMap((request): Request[] => Array(request.weight).fill(request))
  let state = 1
  const random: Random = (bound) => (state = (state * 48_271) % 2_147_483_647) % bound
  return (query) => mix[random(mix.length)].run(query, random)
}

const idOf = (kind: string, n: number): string => createHash('md5').update(`${kind}${n}`).digest('hex')
const stamps = 'created timestamptz not null default now(), updated timestamptz not null default now()'
const key = 'id uuid primary key default gen_random_uuid()'
const logActivity = 'insert into activity (ticket, person, detail) values ($1, $2, $3)'

export function tracker(projects = 500): WebApplication {
  const [people, tickets, remarks] = [10 * projects, 200 * projects, 500 * projects]
  const signIn = async (query: Query, random: Random): Promise<unknown> => {
    const text =
      'select p.* from login l join person p on p.id = l.person where l.token = $1 and l.expires > now() limit $2'
    return (await query(text, idOf('t', random(people)), 1))[0].id
  }
  const signedIn = (
    weight: number,
    run: (query: Query, random: Random, person: unknown) => Promise<void>,
  ): Request => ({
    weight,
    run: async (query, random) => run(query, random, await signIn(query, random)),
  })
  return {
    setup: [
      `create type state as enum ('open', 'active', 'done');
      create table person (${key}, email text unique, name text, preferences jsonb, ${stamps});
      create table login (token text primary key, person uuid references person, expires timestamptz);
      create table project (${key}, name text, last_number int, ${stamps});
      create table ticket (${key}, project uuid not null references project, number int, title text, body text,
        state state default 'open', priority int default 2, assignee uuid references person, labels text[] default '{}',
        estimate numeric(6, 2), ${stamps}, unique (project, number));
      create table remark (${key}, ticket uuid not null references ticket on delete cascade, author uuid references person,
        body text, ${stamps});
      create table activity (id bigserial primary key, ticket uuid, person uuid, detail jsonb, at timestamptz default now());
      create table seen (person uuid, ticket uuid, at timestamptz, primary key (person, ticket))`,
      `insert into person select md5('p' || n)::uuid, 'p' || n || '@example.org', 'Person ' || n, '{"theme": "dark", "digest": true}'
        from generate_series(0, ${people - 1}) n;
      insert into login select md5('t' || n), md5('p' || n)::uuid, now() + interval '1 day' from generate_series(0, ${people - 1}) n;
      insert into project select md5('j' || n)::uuid, 'Project ' || n, 1000 from generate_series(0, ${projects - 1}) n`,
      `insert into ticket select md5('k' || n)::uuid, md5('j' || n % ${projects})::uuid, n / ${projects}, 'Ticket ' || md5(n::text),
        repeat(md5(n::text) || ' ', 6), (enum_range(null::state))[1 + n % 3], n % 7, md5('p' || n % ${people - 1})::uuid,
        array['l' || n % 11], n % 40 / 4.0, now() - n * interval '1 min', now() - n * interval '1 s'
        from generate_series(0, ${tickets - 1}) n`,
      `insert into remark select md5('r' || n)::uuid, md5('k' || n % ${tickets})::uuid, md5('p' || n % ${people - 7})::uuid,
        repeat(md5(n::text), 3) from generate_series(0, ${remarks - 1}) n`,
      `create index on ticket (project, updated); create index on ticket (assignee); create index on remark (ticket);
      create index on activity (ticket, id)`,
      'vacuum analyze',
      'checkpoint',
    ],
    requests: {
      list: signedIn(5, async (query, random) => {
        const project = idOf('j', random(projects))
        const page = 'select * from ticket where project = $1 and state <> $2 order by updated desc limit $3'
        const assignees = (await query(page, project, 'done', 20)).map((row) => row.assignee)
        await query(`select id, name from person where id in (${placeholders(assignees.length)})`, ...assignees)
        await query('select state, count(*) from ticket where project = $1 group by state', project)
      }),
      show: signedIn(6, async (query, random, person) => {
        const ticket = idOf('k', random(tickets))
        await query(
          `select t.*, r.data from ticket t left join lateral
            (select coalesce(json_agg(json_build_array(r.id, r.body, r.created, p.name) order by r.created), '[]') data
              from remark r join person p on p.id = r.author where r.ticket = t.id) r on true where t.id = $1`,
          ticket,
        )
        await query('select * from activity where ticket = $1 order by id desc limit 10', ticket)
        const see =
          'insert into seen values ($1, $2, now()) on conflict (person, ticket) do update set at = excluded.at'
        await query(see, person, ticket)
      }),
      mine: signedIn(3, async (query, _, person) => {
        const text = `select t.id, t.title, j.name, (select count(*) from remark where ticket = t.id)
          from ticket t join project j on j.id = t.project where assignee = $1 and state = any($2) order by priority, t.created limit 15`
        await query(text, person, ['open', 'active'])
      }),
      search: signedIn(1, async (query, random) => {
        const text =
          'select id, title from ticket where project = $1 and (title ilike $2 or $3 = any(labels)) order by number limit 20'
        await query(text, idOf('j', random(projects)), `%${random(999)}%`, 'l12')
      }),
      create: signedIn(2, async (query, random, person) => {
        const project = idOf('j', random(projects))
        const count = 'update project set last_number = last_number + 1 where id = $1 returning last_number'
        const insert =
          'insert into ticket (project, number, title, body, assignee) values ($1, $2, $3, $4, $5) returning *'
        await query('begin')
        const [counted] = await query(count, project)
        const [ticket] = await query(insert, project, counted.last_number, 'New', 'text '.repeat(40), person)
        await query(logActivity, ticket.id, person, { kind: 'created' })
        await query('commit')
      }),
      reply: signedIn(3, async (query, random, person) => {
        const ticket = idOf('k', random(tickets))
        const insert = 'insert into remark (ticket, author, body) values ($1, $2, $3) returning id'
        await query('begin')
        await query(insert, ticket, person, 'reply '.repeat(20))
        await query('update ticket set state = $2, updated = now() where id = $1', ticket, 'active')
        await query(logActivity, ticket, person, { kind: 'replied' })
        await query('commit')
      }),
    },
    report: `select t.project, count(distinct r.author), sum(t.estimate) from ticket t join remark r on r.ticket = t.id
      group by 1 order by 2 desc limit 10`,
  }
}
