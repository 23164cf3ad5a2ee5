/**
 * Random writes that are long enough for the batch writer, on a table with a random choice of defaults, generated columns, triggers,
 * policies and partitions. Some row may fail. The script's answer has the error, the returned rows, the table, the triggers' calls and the sequence.
 */
import type { Draw } from './random.ts'

const rows = 1100

function definition(draw: Draw): string[] {
  const maybe = (sql: string): string => (draw.chance(0.5) ? sql : '')
  const isPartitioned = draw.chance(0.35)
  const id = draw.of([
    ...(isPartitioned ? [] : ['serial primary key', 'int generated always as identity unique']),
    'serial',
    'serial check (id > 0)',
  ])
  const trigger = (name: string, rest: string): string =>
    maybe(`create trigger ${name} ${rest} execute function noted()`)
  return [
    `create table source as select g from generate_series(1, ${rows}) g; analyze source`,
    'create table calls (n serial, what text); create table answer (line text); create role writer',
    `create function noted() returns trigger language plpgsql as $$ begin
      insert into calls (what) values (concat_ws(' ', tg_name, tg_op, old.code, old.twice, new.id, new.twice)); return coalesce(new, old); end $$`,
    `create table t (id ${id}, code text not null unique, n int check (n <> -1), token uuid ${maybe('default gen_random_uuid()')},
      twice int ${maybe('generated always as (2 * n) stored')}) ${isPartitioned ? 'partition by range (code)' : ''}`,
    isPartitioned
      ? `create table low partition of t for values from ('c') to ('c2'); create table rest partition of t default;
        create table high partition of t for values from ('c2') to ('c7')`
      : '',
    maybe('create index on t (twice) where n % 2 = 0'),
    `insert into t (code, n) select 'c' || g, g from source order by g; analyze t`,
    trigger('a', 'after insert or update or delete on t for each row'),
    trigger('b', 'after update of n on t for each row when (new.n % 3 = 0)'),
    trigger('c', `${draw.of(['before', 'after'])} insert or update or delete on t`),
    draw.chance(0.15) ? trigger('d', 'before update on t for each row') : '',
    'grant all on source, calls, calls_n_seq, answer, t, t_id_seq to writer',
    maybe(`alter table t enable row level security; create policy p on t using (true)
      with check (n <> -2 ${maybe('and 1 in (select g from source)')}); set local role writer`),
  ]
}

function statement(draw: Draw): string {
  const at = 1 + draw.below(rows)
  const value = (usual: string): string =>
    draw.chance(0.5) ? usual : `case when g = ${at} then ${draw.of(['-1', '-2', `1 / (g - ${at})`])} else ${usual} end`
  const code = `'c' || ${draw.of([`g + ${rows}`, `g + ${at}`, `${2 * rows} - g - ${at}`, `g % ${at} + ${rows - 50}`, `nullif(g, ${at}) + 500`])}`
  const insert = `insert into t (code, n) select ${code}, ${value('g')} from source`
  const where = draw.of(['', 'where t.n % 3 > 0'])
  return draw.of([
    insert,
    `${insert} on conflict do nothing`,
    `${insert} on conflict (code) do update set n = t.n + excluded.n ${where}`,
    `update t set n = ${value('n + 1').replaceAll(/\bg\b/g, 'id')} ${where}`,
    `delete from t ${where}`,
  ])
}

export function batchWriteScript(draw: Draw): string {
  const setup = definition(draw).filter(Boolean)
  const write = statement(draw)
  const returning = `with written as (${write} returning id, code, twice) insert into answer select written::text from written`
  return `begin; ${setup.join('; ')};
    do $$ begin ${draw.chance(0.5) ? returning : write}; exception when others then insert into answer values (sqlerrm); end $$;
    select line from answer union all select concat_ws(' ', id, code, n, twice, token is null) from t
      union all select concat_ws(' ', n, what) from calls union all select last_value::text from t_id_seq; rollback`
}
