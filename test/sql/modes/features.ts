/** One script for each capability of a table method. The manual's table of modes and features.test.ts both come from here. */
import { type TableCapability, tableTraits } from '../../../src/sql/catalog/table-traits.ts'

export const modes = {
  consensus: 'replication = consensus',
  quorum: 'replication = quorum',
  stream: 'replication = stream',
  local: 'replication = local, "merge.v" = lww',
} as const

/** `t (id, v, note)` has two rows, and `$WITH` stands for its options. The test runs an empty script in its own way. */
export const features: Record<TableCapability, readonly [title: string, script: string]> = {
  insert: ['INSERT', "insert into t values (3, 30, 'c') returning *"],
  update: ['UPDATE', 'update t set v = 5 where id = 1 returning *'],
  delete: ['DELETE', 'delete from t where id = 1 returning *'],
  upsert: [
    'ON CONFLICT DO UPDATE',
    'insert into t values (1, 7), (3, 8) on conflict (id) do update set v = excluded.v returning *',
  ],
  merge: ['MERGE', 'merge into t using (values (1)) s (id) on t.id = s.id when matched then delete'],
  truncate: ['TRUNCATE', 'truncate t'],
  rowLocks: ['Row locks', 'select * from t order by id for update'],
  currentOf: [
    'WHERE CURRENT OF',
    'begin; declare c cursor for select * from t where id = 1; fetch c; delete from t where current of c; commit',
  ],
  sampling: ['TABLESAMPLE', 'select count(*) from t tablesample bernoulli (100)'],
  statistics: [
    'Planner statistics',
    "create statistics s on v, note from t; analyze t; select reltuples from pg_class where oid = 't'::regclass",
  ],
  indexes: ['Secondary indexes', 'create index on t (v); select id from t where v = 20'],
  primaryKey: ['Primary key', 'select * from t where id = 2'],
  unique: ['UNIQUE', 'create table u (id int primary key, v int unique) $WITH'],
  exclusion: [
    'Exclusion constraints',
    'create table u (id int primary key, v int4range, exclude using gist (v with &&)) $WITH',
  ],
  foreignKeys: ['Foreign keys', 'create table u (id int references t); insert into u values (1)'],
  triggers: [
    'Triggers',
    'create trigger g before update on t for each row execute function suppress_redundant_updates_trigger(); update t set v = 10 returning id',
  ],
  rules: ['Rules', 'create rule r as on delete to t do instead nothing; delete from t'],
  rowSecurity: [
    'Row-level security',
    'alter table t enable row level security; create policy p on t using (id = 2); grant all on t to app; set local role app; table t',
  ],
  inheritance: ['Inheritance', 'create table u () inherits (t); insert into u values (3)'],
  partitioning: ['Table partitions', 'create table u (id int primary key, v int) partition by hash (id) $WITH'],
  temporary: ['TEMPORARY', 'create temp table u (id int primary key, v int) $WITH on commit drop'],
  createAs: ['CREATE TABLE AS', 'create table u $WITH as table t; select count(*) from u'],
  alter: ['ADD and DROP COLUMN', 'alter table t drop note, add w int default 4'],
  rename: [
    'Renaming tables and columns',
    'alter table t rename v to w; alter table t rename to u; create view t as select id, w from u',
  ],
  rewrite: ['Converting a column with USING', 'alter table t alter v type text using v * 2'],
  changeFeed: [
    'Publications and change streams',
    'create publication p for table t; select tablename from pg_publication_tables',
  ],
  liveQueries: ['Live queries', ''],
  xmin: ['`xmin`', 'select count(distinct xmin::text) from t'],
  rowStamps: ['`xmin` before the commit', 'insert into t values (3) returning xmin = pg_current_xact_id()::xid'],
  offline: ['Writes on a node without a majority', ''],
}

/** A database must have been opened, which registers the methods. */
export function has(mode: string, capability: string): boolean {
  return tableTraits.all.find(({ name }) => name === mode)!.capabilities.has(capability as TableCapability)
}
