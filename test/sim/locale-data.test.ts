/** Nodes restart with other collation, Unicode and time zone data, as after an upgrade of Node.js. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LocaleVersions } from '../../src/io/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import type { SimWorld } from '../../src/testing/sim-world.ts'
import { loadFixture, restoreDisks } from '../formats/archive.ts'

interface Upgradable {
  readonly cluster: SimCluster
  upgrade(node: number, versions: Partial<LocaleVersions>): Promise<void>
}

async function start(nodes: number): Promise<Upgradable> {
  let world: SimWorld
  const cluster = await simCluster({ nodes, onWorld: (made) => (world = made) })
  const upgrade = async (node: number, versions: Partial<LocaleVersions>): Promise<void> => {
    world.localeVersions.set(`node${node}`, versions)
    await cluster.restart(node)
  }
  return { cluster, upgrade }
}

async function planOf(cluster: SimCluster, node: number, sql: string): Promise<string> {
  return cluster.connect(node).transaction(async (tx) => {
    await tx.query('set local enable_seqscan = off')
    return JSON.stringify((await tx.query(`explain ${sql}`)).rows)
  })
}

async function column(cluster: SimCluster, node: number, sql: string): Promise<unknown[]> {
  return (await cluster.connect(node).query(sql)).rows.map((row) => Object.values(row)[0])
}

const rebuilds =
  "select split_part(replace(description, '_ccnew', ''), ' ', 1) from lattice_jobs where kind ~ 'index' order by 1"

test('a change rebuilds exactly the keys that depend on it', async () => {
  const { cluster, upgrade } = await start(1)
  await using _ = cluster
  await cluster.connect(1).script(`create extension citext; create extension pg_trgm;
    create collation loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false); create type tagged as (tag citext);
    create function quoted(int) returns int immutable language sql as 'select $1';
    create function bound(text) returns text immutable return upper($1);
    create table t (id int primary key, plain text, de text collate "de-x-icu", ci citext, loose text collate loose, at timestamptz, tags tagged[]);
    create index none_plain on t (plain, at, (id + 1), (at at time zone 'UTC'), md5(de)) where plain < 'm' and id > 0; create unique index none_unique on t (de text_pattern_ops);
    create unique index icu_unique on t (de);
    create index icu_order on t (de); create index icu_predicate on t (id) where de < 'm'; create index icu_unicode_loose on t using hash (loose);
    create index unicode_lower on t (lower(plain)); create index unicode_regexp on t (id) where plain ~ '\\w'; create index unicode_bound on t (bound(plain));
    create index unicode_nested on t (tags); create index unicode_trigrams on t using gin (plain gin_trgm_ops); alter table t add constraint unicode_key unique (ci);
    create index tz_expression on t ((at at time zone 'Europe/Kyiv')); create index tz_predicate on t (id) where extract(hour from at at time zone plain) > 8;
    create index icu_unicode_tz_quoted on t (quoted(id));
    create table icu_ranges (de text collate "de-x-icu") partition by range (de); create table early partition of icu_ranges for values from ('a') to ('m');
    create table keyed (ci citext constraint unicode_primary primary key); insert into keyed values ('A'); insert into icu_ranges values ('B');
    insert into t values (1, 'UTC', 'a', 'a', 'a', now(), array[row('a')::tagged])`)
  const names = (await column(
    cluster,
    1,
    "select relname from pg_class where relname ~ '^(icu|unicode|tz)_'",
  )) as string[]
  const versions: Record<string, string> = {}
  const expected: string[] = []
  await cluster.advance('10s')
  assert.deepEqual(await column(cluster, 1, rebuilds), [])
  for (const data of ['tz', 'icu', 'unicode']) {
    await upgrade(1, Object.assign(versions, { [data]: '2' }))
    await cluster.advance('60s')
    expected.push(...names.filter((name) => name.split('_').includes(data)))
    assert.deepEqual(await column(cluster, 1, rebuilds), expected.sort(), data)
  }
  assert.deepEqual(await column(cluster, 1, "select distinct state from lattice_jobs where kind ~ 'index'"), [
    'succeeded',
  ])
  assert.match(await planOf(cluster, 1, "select from t where de > 'b'"), /icu_(order|unique)/)
})

test('nodes with different versions never share the keys of an index', async () => {
  const { cluster, upgrade } = await start(3)
  await using _ = cluster
  await cluster.connect(1).script(`create table tag (name text collate "en-x-icu"); create index sorted on tag (name);
    create table login (mail text); create unique index small on login (lower(mail)); insert into login values ('Ann');
    create table ranges (name text collate "en-x-icu") partition by range (name);
    create table early partition of ranges for values from ('a') to ('m'); create table late partition of ranges default`)
  const uses = async (sql: string, pattern: RegExp): Promise<boolean[]> => {
    const found: boolean[] = []
    for (const node of [1, 2, 3]) found.push(pattern.test(await planOf(cluster, node, sql)))
    return found
  }
  const [byName, byMail, byRange] = [
    "tag where name = 'a'",
    "login where lower(mail) = 'ann'",
    "ranges where name = 'b'",
  ].map((from) => `select from ${from}`)
  const newer = { icu: '2', unicode: '2' }
  await upgrade(3, newer)
  await cluster.connect(3).script("insert into tag values ('a'); insert into ranges values ('b')")
  assert.deepEqual(await uses(byName, /sorted/), [false, false, false])
  assert.deepEqual(await uses(byRange, /late/), [true, true, true])
  assert.deepEqual(await uses(byMail, /small/), [true, true, false])
  await assert.rejects(cluster.connect(3).query("insert into login values ('ANN')"), {
    sqlstate: '55000',
    hint: /Node.js/,
  })
  await assert.rejects(cluster.connect(1).query("insert into login values ('ANN')"), { sqlstate: '23505' })
  assert.equal(
    (await column(cluster, 3, "select 1 from lattice_problems where subject = 'keys of lattice.public.small'")).length,
    1,
  )
  assert.deepEqual(await column(cluster, 1, rebuilds), [])

  await upgrade(2, newer)
  await upgrade(1, newer)
  await assert.rejects(cluster.connect(1).query("insert into login values ('ANN')"), { sqlstate: '23505' })
  await cluster.advance('60s')
  assert.deepEqual(await uses(byName, /sorted/), [true, true, true])
  assert.deepEqual(await uses(byRange, /late/), [false, false, false])
  assert.deepEqual(await uses(byMail, /small/), [true, true, true])
  assert.deepEqual(await column(cluster, 2, "select name from tag where name = 'a'"), ['a'])
  assert.deepEqual(await column(cluster, 2, "select subject from lattice_problems where kind = 'catalog'"), [])
})

test('a restored index keeps the versions of its backup', async () => {
  const { cluster, upgrade } = await start(1)
  await using _ = cluster
  await cluster
    .connect(1)
    .script(
      "create table tag (name text); create unique index small on tag (lower(name)); insert into tag values ('A')",
    )
  await cluster.connect(1).query("select lattice_backup('s3://sim/b')")
  await cluster.connect(1).query('drop table tag')
  await upgrade(1, { unicode: '2' })
  await cluster.connect(1).query(`select lattice_restore('s3://sim/b', '{"database": "lattice", "as": "restored"}')`)
  await cluster.advance('30s')
  assert.deepEqual(await column(cluster, 1, rebuilds), ['small'])
})

test('until an upgrade is finalized, queries avoid the keys that nothing can stamp, and writes go on', async () => {
  await using cluster = await simCluster({ nodes: 3, onWorld: restoreDisks(loadFixture('0.3.0', 'quorum')) })
  await cluster
    .connect(1)
    .script(
      "create table login (mail text); create unique index small on login (lower(mail)); insert into login values ('Ann')",
    )
  const search = "select from login where lower(mail) = 'ann'"
  await assert.rejects(cluster.connect(2).query("insert into login values ('ANN')"), { sqlstate: '23505' })
  assert.doesNotMatch(await planOf(cluster, 2, search), /small/)
  await cluster.connect(1).query('select lattice_finalize_upgrade()')
  await cluster.advance('30s')
  assert.match(await planOf(cluster, 2, search), /small/)
})

test('an index follows a change to its text search configuration', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  await cluster.connect(1).script(`create text search dictionary stems (template = snowball, language = english);
    create text search configuration own (copy = simple); create table post (body text); insert into post values ('the cats');
    create index words on post using gin (to_tsvector('own', body))`)
  for (const [change, word] of [
    ['alter text search configuration own alter mapping for asciiword with stems', 'cat'],
    ['alter text search dictionary stems (language = german)', 'cats'],
  ] as const) {
    const search = `select 1 from post where to_tsvector('own', body) @@ to_tsquery('own', '${word}')`
    await cluster.connect(1).query(change)
    assert.deepEqual(await column(cluster, 1, search), [1])
    await cluster.advance('10s')
    assert.match(await planOf(cluster, 1, search), /words/)
  }
  assert.deepEqual(await column(cluster, 1, rebuilds), ['words', 'words'])
})

for (const options of ['replication = quorum', `replication = local, "merge.town" = lww`])
  test(`a job rebuilds an index of a table with ${options}, once the nodes agree`, async () => {
    const { cluster, upgrade } = await start(3)
    await using _ = cluster
    await cluster
      .connect(1)
      .script(`create extension citext; create table t (id int primary key, town citext, zone int default 1) with (${options});
      create index by_town on t (zone, town); insert into t values (1, 'Oslo'), (2, 'Bern')`)
    const query = "select id from t where zone = 1 and town = 'OSLO'"
    const everywhere = async (isIndexed: boolean, ids: number[]): Promise<void> => {
      await cluster.advance('30s')
      for (const node of cluster.nodes) {
        assert.equal(/by_town/.test(await planOf(cluster, node, query)), isIndexed, `node ${node}`)
        assert.deepEqual((await column(cluster, node, query)).sort(), ids)
      }
    }
    await everywhere(true, [1])
    await upgrade(2, { unicode: '99' })
    await cluster.connect(2).query("insert into t values (3, 'oslo')")
    await everywhere(false, [1, 3])
    for (const node of [1, 3]) await upgrade(node, { unicode: '99' })
    await everywhere(true, [1, 3])
    assert.deepEqual(await column(cluster, 1, rebuilds), ['by_town'])
    assert.deepEqual(await column(cluster, 1, 'select subject from lattice_problems'), [])
  })
