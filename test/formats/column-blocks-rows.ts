/** The statements that wrote the `column-blocks` fixture. */

const columns = `timestamptz '2001-01-01Z' + g * interval '1 sec' as ts, g % 2 = 0 as flag, nullif(g % 300, 7)::int2 as small,
  g * 10000000000 as big, g * 4000000000000000 as huge, (g / 8.0)::float4 as single, sqrt(g)::float8 as double,
  case g when 150 then 'infinity' else date '2001-01-01' + g end as day, (g * 1.25)::numeric(12, 2) as price, g::numeric / 7 as ratio,
  'kind ' || g % 5 as kind, nullif(repeat('row ' || g, 20), repeat('row 9', 20)) as body`
const rows = `select g as id, ${columns} from generate_series(1, 300) g`

export const tables = [
  `create table plain as ${rows} with no data`,
  'alter table plain add primary key (id)',
  'create table named (like plain, primary key (kind, id))',
  "create table series (like plain) with (time_column = 'ts')",
  'create table loaded (id int primary key, body text)',
]

export const changes = ['plain', 'named', 'series'].flatMap((table) => [
  `insert into ${table} ${rows}`,
  `update ${table} set small = -small where id % 10 = 0`,
  `delete from ${table} where id % 17 = 0`,
  `update ${table} set body = repeat('large ', 2000) where id = 50`,
  `update ${table} set flag = pg_current_xact_id() is null where id = 60`,
  `alter table ${table} add column added int default 5`,
  `update ${table} set added = 6 where id % 40 = 1`,
])

export const loadRows = "insert into loaded select g, repeat('x', 300) || g % 3 from generate_series(1, 8000) g"
