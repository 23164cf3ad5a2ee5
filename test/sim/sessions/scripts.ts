/** Generates the scripts of a session. `@` in a text stands for the number of the run, so that runs share no rows. */
import type { Draw } from '../../sql/differential/random.ts'

export type Exclusion = 'advisory' | 'table' | 'row'

export interface Step {
  readonly text: string
  readonly name?: string
  readonly isExtended?: boolean
  /** No other session can have this until the transaction ends. */
  readonly takes?: Exclusion
  readonly takesSnapshot?: boolean
  /** Admission must not reject it. */
  readonly releases?: boolean
}

/** One transaction, or requests that an application would repeat together. */
export interface Unit {
  readonly steps: readonly Step[]
  /** The SQLSTATEs that docs/reference/failover.md allows it. */
  readonly errors: readonly string[]
  /** Its requests are sent without waiting for responses. */
  readonly isPipelined?: boolean
}

/** The options of a table in each mode. */
export const modes: Readonly<Record<string, string>> = {
  consensus: 'shards = 2',
  stream: "replication = 'stream'",
  series: "time_column = 'at'",
  quorum: "replication = 'quorum'",
  local: `replication = 'local', "merge.what" = 'lww'`,
}
const leaderless = ['quorum', 'local']

export const modesOf = (hasLeaderless: boolean): string[] =>
  Object.keys(modes).filter((mode) => hasLeaderless || !leaderless.includes(mode))

export const schemaOf = (hasLeaderless: boolean): string => `
  create role member; grant member to app; alter role app set lattice.admission_timeout = 5;
  create table entry (id serial primary key, ref uuid unique default gen_random_uuid(), at timestamptz default now(),
    run int, what text, tenant text default current_setting('app.tenant', true), who name default current_user);
  create index on entry (run);
  create table job (id int primary key); insert into job values (1), (2), (3);
  create table gate (n int); create table noise (n int); insert into noise values (0);
  create schema tenant; grant usage on schema tenant to public; create table tenant.doc as select 7 as n;
  create procedure enter(run int) language plpgsql as $$ begin
    perform set_config('app.tenant', 'entered', false); commit; insert into entry (run, what) values (run, 'call'); end $$;
  create procedure add(run int) language plpgsql as $$ begin insert into entry (run, what) values (run, 'add'); end $$;
  create function guard() returns int language plpgsql as $$ begin perform pg_advisory_xact_lock(1); return 1; end $$;
  ${modesOf(hasLeaderless)
    .map(
      (
        mode,
      ) => `create table in_${mode} (run int, ref uuid default gen_random_uuid(), at timestamptz default now(), what text
    ${mode === 'series' ? '' : ', primary key (ref)'}) with (${modes[mode]})`,
    )
    .join(';')}`

/** Shows the session's state. */
const probe: Unit = {
  errors: [],
  steps: [
    {
      text: `select current_user, current_setting('app.tenant', true) as tenant, current_setting('TimeZone') as zone,
    array(select name from pg_prepared_statements order by 1) as prepared`,
    },
  ],
}

/** Returns scripts that have, between them, each kind of unit once. */
export function scriptsOf(draw: Draw, hasLeaderless: boolean): Unit[][] {
  let count = 0
  const step = (text: string | Step): Step => {
    const given = typeof text === 'string' ? { text } : text
    const protocol = draw.of([{}, {}, { isExtended: true }, { name: `s${count++}` }])
    return given.text.includes(';') ? given : { ...protocol, ...given }
  }
  const unit = (errors: string[], ...steps: (string | Step)[]): Unit => ({ errors, steps: steps.map(step) })
  const insert = (): string =>
    `insert into entry (run, what) values (@, 'e${count++}')${draw.of(['', ' returning *', ' returning id'])}`
  const end = (): Step => ({
    text: draw.of(['commit', 'commit', '/* a /* b */ */ end', 'rollback /* c */']),
    releases: true,
  })
  const block = (errors: string[], ...steps: (string | Step)[]): Unit => ({
    ...unit(errors, draw.of(['begin', 'start transaction']), ...steps, end()),
    isPipelined: draw.chance(0.3),
  })
  const exclusive = (takes: Exclusion, ...texts: string[]): Unit =>
    unit(['40001'], 'begin', { text: draw.of(texts), takes }, insert(), 'commit')
  const write = (mode: string): string => `insert into in_${mode} (run, what) values (@, '${mode} ${count++}')`
  const unknownIn = (mode: string): string[] => (leaderless.includes(mode) ? ['40003'] : [])
  const units: Unit[] = hasLeaderless
    ? [
        ...modesOf(true).map((mode) => unit(unknownIn(mode), write(mode))),
        ...modesOf(true).map((mode) => block(unknownIn(mode), write(mode))),
        block([], write(draw.of(leaderless)), insert()),
        unit([], 'select count(*) from in_quorum where run = -1'),
        unit(['40003'], 'call add(@)'),
      ]
    : [
        unit([], insert()),
        unit(
          [],
          draw.of([
            "set app.tenant = 'a'",
            "select set_config('app.tenant', 'b', false)",
            "set time zone 'Asia/Tokyo'",
          ]),
        ),
        unit([], 'set role member'),
        unit([], 'prepare p (int) as select $1 + 1 as n', 'execute p (1)'),
        unit(['08003'], `do $$ begin execute 'insert into entry (run) values (@); prepare q as select 1'; end $$`),
        unit([], 'call add(@)'),
        unit(['08003'], 'call enter(@)'),
        unit(['40003'], `${insert()}; ${insert()}`),
        block(
          [],
          insert(),
          "select currval('entry_id_seq') = max(id) as is_last, now() = max(at) as is_now from entry where run = @",
        ),
        block([], "set local app.tenant = 'c'", 'set local role member', insert()),
        block(['08003'], "set app.tenant = 'd'", insert()),
        block([], 'set local search_path = tenant', { text: 'select n from doc', name: 'docs' }),
        block([], insert(), 'savepoint s', draw.of([insert(), 'select 1 / 0']), 'rollback to s', insert()),
        { ...unit([], 'begin', insert(), 'rollback'), isPipelined: true },
        block(['40001'], 'declare c cursor for select id as n from job order by 1', 'fetch c', insert(), {
          text: 'close c',
          releases: true,
        }),
        exclusive(
          'advisory',
          'select pg_advisory_xact_lock(1)',
          'select guard()',
          'select pg_try_advisory_xact_lock_shared(1)',
        ),
        exclusive('table', 'lock table gate', 'lock table gate in share mode'),
        exclusive(
          'row',
          ...['skip locked', 'nowait'].map((policy) => `select 1 as n from job where id = 1 for update ${policy}`),
        ),
        unit(
          [],
          `begin isolation level ${draw.of(['repeatable read', 'serializable'])}`,
          { text: 'select count(*) from job', takesSnapshot: true },
          'select n = @ as is_disturbed from noise',
          end(),
        ),
        unit(['08003'], 'select pg_advisory_lock(2)', { text: 'select pg_advisory_unlock(2)', releases: true }),
      ]
  const scripts: Unit[][] = []
  while (units.length > 0) {
    const drawn = draw.times(3, 3, () => units.splice(draw.below(units.length), 1)).flat()
    // A statement must also work after the unit that has prepared it.
    scripts.push([...drawn, ...drawn.filter(({ steps }) => steps.some(({ name }) => name === 'docs')), probe])
  }
  return scripts
}
