/** Draws a team application's queries, policies, writes and migrations. Each query has a total order, or none that is compared. */
import type { SimRandom } from '../../../src/testing/sim-random.ts'

export const users = 5
const teams = 4
export const posts = 60
const me = "current_setting('app.id')::int"

const teamsFunction = (
  where: string,
): string => `create or replace function my_teams() returns setof int language sql stable
  security definer as $$ select team from member where person = ${me} and ${where} $$`

export const schema = `create role app; create type mood as enum ('low', 'high');
  create table person (id int primary key, name text collate "und-x-icu", boss int, admin bool default false);
  create table member (person int, team int8, seen int default 20, primary key (person, team));
  create table post (id int primary key, team int, author int2, score numeric, tag varchar(4), doc jsonb, readers int[], mood mood,
    twice int generated always as (2 * team) virtual);
  create table vote (post int, person int, up bool);
  create table event (team int, n int) partition by list (team);
  create table event_0 partition of event for values in (0, 1); create table event_rest partition of event default;
  create table file (team int, size int); create table photo (width int, size int, team int); alter table photo inherit file;
  insert into person select i, 'p' || i, nullif(i - 1, -1) from generate_series(0, ${users - 1}) i;
  insert into member select i % ${users}, i % ${teams} from generate_series(0, 8) i;
  insert into post select i, i % ${teams}, i % ${users}, i % 7, 't' || i % 3, jsonb_build_object('k', i % 3), array[i % ${users}], 'low'
    from generate_series(0, ${posts - 1}, 2) i;
  insert into vote select i * 6, i % ${users}, i % 2 = 0 from generate_series(0, 9) i;
  ${teamsFunction('true')};
  create function is_member(t int) returns bool language plpgsql stable security definer
    as $$ begin return exists (select from member where person = ${me} and team = t); end $$;
  create function is_admin() returns bool language plpgsql stable
    as $$ declare a bool; begin execute 'select admin from person where id = $1' into strict a using ${me}; return a;
      exception when no_data_found then return false; end $$;
  create function nap() returns bool language plpgsql stable
    as $$ begin perform pg_sleep(current_setting('app.nap', true)::float8); return true; end $$;
  create function votes(p int) returns int8 stable return (select count(*) from vote where post = p and up);
  create view top with (security_invoker) as select id, team, author from post where id > 20;
  grant select on all tables in schema public to app;
  alter table post enable row level security; create policy visible on post using (true)`

const policies = [
  'true',
  `author = ${me}`,
  'team in (select my_teams())',
  `team in (select team from member where person = ${me})`,
  `exists (select from member m where m.team = post.team and m.person = ${me})`,
  `exists (select from member m where m.team = post.team and m.person = ${me} and m.seen < post.id)`,
  'is_member(team)',
  `author = ${me} or team in (select my_teams())`,
  `(select is_admin()) or ${me} = any (readers)`,
  'team not in (select my_teams())',
]

const indexes = [
  'post (team, id)',
  'post (team, score desc, id)',
  'post (score)',
  'post using hash (tag)',
  'post (lower(tag))',
  'post (author) include (score)',
  'post (team) where score > 3',
  'post using gin (doc)',
  'post using gin (readers)',
  'vote (post)',
  'person (name)',
  'event (n)',
]

export interface DrawnQuery {
  readonly text: string
  readonly values: readonly unknown[]
  readonly user: number
}

export class Generator {
  readonly #random: SimRandom

  constructor(random: SimRandom) {
    this.#random = random
  }

  /** The statements that give each seed another policy, other indexes and other plans. */
  setup(): string[] {
    const random = this.#random
    const created = indexes.flatMap((on, i) => (random.chance(i < 2 ? 0.7 : 0.3) ? `create index i${i} on ${on}` : []))
    return [this.#policy(), ...created, random.pick(['analyze', 'select'])]
  }

  query(): DrawnQuery {
    const random = this.#random
    // A nap lets commits overtake the run.
    const where = `${random.pick(['', '', 'nap() and ', '(select nap()) and '])}${this.#condition(2)}`
    const team = random.below(teams)
    const columns = `p.id, ${random.pick(['p.score', 'p.tag', 'p.doc', 'p.mood', 'p.twice', 'p::text', 'votes(p.id)', '1'])} as v`
    const order = random.pick(['p.id desc', 'p.id', 'p.score desc, p.id', 'p.score, p.id', 'p.team, p.id'])
    const page = `order by ${order} limit ${random.between(1, 5)} offset ${random.pick([0, 0, 2])}`
    const join = random.pick(['join', 'join', 'left join', 'right join', 'full join'])
    const text = random.pick([
      `select * from post p where ${where}`,
      `select ${columns} from post p where ${where} ${page}`,
      `select ${columns} from post p where team in (select my_teams()) ${page}`,
      `select ${columns}, u.name from post p join person u on u.id = p.author where ${where} ${page}`,
      `select p.id, u.name from post p ${join} person u on u.id = p.author and ${where}`,
      `select p.id, v.up, u.name from post p ${join} vote v on v.post = p.id left join person u on u.id = v.person where ${where}`,
      `select distinct p.tag, m.seen from member m ${join} post p on p.team = m.team where m.person = $1`,
      `select m.team, count(p.id) from member m left join post p on p.team = m.team and p.id > m.seen where m.person = ${me} group by 1`,
      `select p.id, v.ups from post p left join lateral (select json_agg(up order by up) as ups from vote where post = p.id) v on true ${page}`,
      `select team, count(*), sum(score), max(tag) from post p where ${where} group by 1`,
      `select min(id), max(id) from post p where ${where}`,
      `select distinct on (team) team, id from post p where ${where} order by team, id desc`,
      `select id, rank() over (order by score) from post p where ${where}`,
      `select u.id from person u where ${random.pick(['', 'not'])} exists (select from post p where p.author = u.id and ${where})`,
      `select u.id, (select p.id from post p where p.author = u.id order by p.id desc limit 1) as last from person u where true`,
      `select id from top where team = $1 ${random.pick(['union', 'except', 'intersect'])} select post from vote where up`,
      'with recursive r as (select $1::int as id union select u.id from person u join r on u.boss = r.id) table r',
      `select id, name from person where name > 'a' and (select true) order by name, id limit 2`,
      `select n from event where team ${random.pick(['= $1', 'in (select my_teams())', '> $1 and n < 5'])}`,
      'select sum(size) from file where team = $1',
      'select votes(6 * $1), is_admin()',
    ])
    return {
      text: text.replaceAll('$1', '$$1::int'),
      values: text.includes('$1') ? [team] : [],
      user: random.below(users),
    }
  }

  #condition(depth: number): string {
    const random = this.#random
    if (depth > 0 && random.chance(0.4))
      return `${random.pick(['', '', 'not '])}(${this.#condition(depth - 1)} ${random.pick(['and', 'or'])} ${this.#condition(depth - 1)})`
    const n = random.below(3)
    return random.pick([
      'true',
      'p.team = $1',
      `p.team in ($1, ${n})`,
      `p.team <> ${n}`,
      'p.team is null',
      'p.twice = 2 * $1',
      `p.author = ${me}`,
      'p.author = p.team',
      'p.author = (select boss from person where id = $1)',
      'p.id between 10 * $1 and 45',
      '(p.team, p.id) < ($1, 30)',
      `p.score = ${n}.0`,
      'p.score > 3',
      `lower(p.tag) = 't${n}'`,
      `p.tag = 't${n}'`,
      "p.tag like 'T%'",
      `p.doc @> '{"k": ${n}}'`,
      "(p.doc->>'k')::int = $1",
      'p.readers && array[$1]',
      "p.mood = 'high'",
      'coalesce(p.score, 0) < $1',
      '$1 = 1',
      '(select is_admin())',
      'votes(p.id) > 0',
      'p.id in (select post from vote where person = $1)',
      'not exists (select from vote where post = p.id)',
    ])
  }

  step(): string {
    const random = this.#random
    return random.chance(0.1)
      ? this.#migration()
      : random.chance(0.2)
        ? `${this.#write()}; ${this.#write()}`
        : this.#write()
  }

  #write(): string {
    const random = this.#random
    const orNull = (value: string | number): string | number => (random.chance(0.1) ? 'null' : value)
    const [id, user, team, n] = [posts, users, teams, 7].map((limit) => random.below(limit))
    const cells = {
      team: orNull(team),
      author: orNull(user),
      score: orNull(`${n}${random.pick(['', '.0'])}`),
      tag: orNull(`'${random.pick(['t', 'T'])}${n % 3}'`),
      doc: `'{"k": ${n % 3}}'`,
      readers: `array[${user}, ${team}]`,
      mood: random.pick(["'low'", "'high'"]),
    }
    const some = `id = (select ${random.pick([`min(id) from post where id >= ${id}`, 'max(id) from post', 'min(id) from post'])})`
    if (random.chance(0.25)) return `update post set ${random.pick(Object.entries(cells)).join(' = ')} where ${some}`
    if (random.chance(0.25))
      return `insert into post (id, ${Object.keys(cells)}) values (${id}, ${Object.values(cells)})`
    return random.pick([
      `delete from post where ${some}`,
      `update post set id = ${random.below(posts + 9)} where ${some}`,
      `update post set score = ${n} where team = ${team}`,
      `insert into member values (${user}, ${team})`,
      `delete from member where person = ${user} and team % 2 = ${team % 2}`,
      `update member set seen = ${id} where team = ${team}`,
      `update person set ${random.pick([`name = '${random.pick(['a', 'B', 'Ä', 'z'])}'`, `boss = ${team}`, 'admin = not admin'])} where id = ${user}`,
      random.chance(0.3) ? `delete from person where id = ${user}` : `insert into person values (${user}, 'new')`,
      `insert into vote select id, ${user}, true from post where ${some}`,
      random.pick([`update vote set up = not up where person = ${user}`, `delete from vote where post % 7 = ${n}`]),
      random.pick([`insert into event values (${team}, ${n})`, `update event set team = ${team} where n < ${n}`]),
      random.pick([
        `insert into photo values (9, ${n}, ${team})`,
        `update file set size = size + 1 where team = ${team}`,
      ]),
    ])
  }

  #policy(): string {
    return `alter policy visible on post using (${this.#random.pick(policies)})`
  }

  #migration(): string {
    const random = this.#random
    const [i, n] = [random.below(indexes.length), random.below(2)]
    return random.pick([
      this.#policy(),
      this.#policy(),
      `create index i${i} on ${indexes[i]}`,
      `drop index i${i}`,
      `alter table post add c${n} int default ${i}`,
      `alter table post drop c${n}`,
      `alter table post alter score type numeric(9, ${n})`,
      `alter table vote alter person type ${random.pick(['int2', 'int8'])} using (person + 1) % ${users}`,
      `alter table post ${random.pick(['enable', 'disable'])} row level security`,
      `alter type mood add value 'm${i}' before 'high'`,
      teamsFunction(`team <> ${n}`),
      `create or replace view top with (security_invoker) as select id, team, author from post where id > ${4 * i}`,
      `truncate ${random.pick(['vote', 'event_0', 'member'])}`,
      random.pick([
        'alter table event detach partition event_0',
        'alter table event attach partition event_0 for values in (0, 1)',
      ]),
      `alter table photo ${random.pick(['no', ''])} inherit file`,
    ])
  }
}
