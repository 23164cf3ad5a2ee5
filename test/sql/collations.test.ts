/** Collations in remote scans, index choice and dumps. scripts/collations.sql compares their results with PostgreSQL's. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { open } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { startTestServer } from '../clients/server.ts'

const table = 'create table w (id int primary key, n text collate "de_DE.utf8", plain text)'
const rows = `insert into w select g, s, s from generate_series(1, 4000) g,
  lateral (select ('{apple,Zest,Éclair,Banana}'::text[])[g % 4 + 1]) words(s)`

test('filters and partial aggregates keep their collation at a remote leaseholder', async () => {
  await using cluster = await simCluster()
  for (const statement of [table, rows, 'analyze']) await cluster.connect(1).query(statement)
  await cluster.splitAt('w', 2000)
  await cluster.transferLeader('w', 1)
  for (const column of ['n', 'plain collate "de-x-icu"']) {
    const query = `select count(*)::int, min(${column}), max(${column}) from w where ${column} between 'a' and 'f'`
    assert.match(JSON.stringify((await cluster.connect(2).query(`explain ${query}`)).rows), /Remote/)
    for (const node of [1, 2])
      assert.deepEqual((await cluster.connect(node).query(query)).rows, [{ count: 3000, min: 'apple', max: 'Éclair' }])
  }
})

for (const [index, served, others] of [
  ['index on w (n)', [`where n < 'A'`, 'order by n limit 1'], [`where n like 'x%'`, 'order by n collate "C" limit 1']],
  ['index on w (n text_pattern_ops)', [`where n like 'x%'`], [`where n < 'A'`, 'order by n limit 1']],
  [
    'unique index on w (n)',
    [`where n < 'A'`, 'order by n limit 1'],
    [`where n like 'x%'`, 'order by n collate "C" limit 1'],
  ],
] as const)
  test(`${index} of a collated column serves equality and one order`, async () => {
    await using db = await open(':memory:')
    for (const statement of [table, rows, 'update w set n = n || id', `create ${index}`, 'analyze'])
      await db.query(statement)
    const plan = async (clause: string) => JSON.stringify((await db.query(`explain select * from w ${clause}`)).rows)
    for (const clause of [`where n = 'x'`, ...served]) assert.match(await plan(clause), /w_n_idx/)
    for (const clause of others) assert.doesNotMatch(await plan(clause), /w_n_idx/)
  })

const skip = spawnSync('pg_dump', ['--version']).status === 0 ? false : 'pg_dump is not installed'

test('collations survive dump and restore', { skip }, async (t) => {
  const [source, target] = [await startTestServer('collated_source'), await startTestServer('collated_target')]
  t.after(() => Promise.all([source.close(), target.close()]))
  const run = promisify(execFile)
  const psql = (url: string, script: string) => {
    const running = run('psql', ['-XAtq', '-v', 'ON_ERROR_STOP=1', url])
    running.child.stdin!.end(script)
    return running
  }
  const dump = async (url: string) => (await run('pg_dump', [url])).stdout.replace(/^\\(un)?restrict.*$/gm, '')
  await psql(
    source.url,
    `${table}; ${rows};
    create domain word as text collate "sv-x-icu";
    create type pair as (n text collate "fr-x-icu");
    create index on w (lower(plain) collate "es-x-icu");
    create view v as select plain collate "it-x-icu" as n from w;
    create table parted (n text, list text[] collate "pl-x-icu") partition by range (n collate "da-x-icu");
    create table part partition of parted for values from ('a') to ('F');`,
  )
  const dumped = await dump(source.url)
  for (const locale of ['de-DE', 'sv', 'fr', 'es', 'it', 'pl', 'da'])
    assert.ok(dumped.includes(`"${locale}-x-icu"`), locale)
  await psql(target.url, dumped)
  assert.equal(await dump(target.url), dumped)
  assert.equal((await psql(target.url, 'select min(n) from w; select min(n) from v')).stdout, 'apple\napple\n')
})

test('a nondeterministic collation holds across nodes, in COPY, in index builds and in live queries', async () => {
  await using cluster = await simCluster()
  const db = cluster.connect(2)
  await db.script(`create collation ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    create table tag (id int primary key, name text collate ci);
    insert into tag select g, (array['red', 'RED', 'Red'])[g % 3 + 1] || g % 10 from generate_series(1, 3000) g; analyze`)
  await cluster.splitAt('tag', 1500)
  await cluster.transferLeader('tag', 1)
  const counts = async () =>
    (
      await db.query(`select (select count(*)::int from tag where name = 'rEd1') as equal,
        (select count(*)::int from (select count(*) from tag group by name) s) as groups,
        (select count(distinct name collate "C")::int from tag where name in ('rEd1', 'red1')) as spellings`)
    ).rows
  assert.deepEqual(await counts(), [{ equal: 300, groups: 10, spellings: 3 }])
  await db.query('create index concurrently on tag (name)')
  assert.deepEqual(await counts(), [{ equal: 300, groups: 10, spellings: 3 }])
  await assert.rejects(db.query('create unique index concurrently on tag (name)'), { code: 'unique_violation' })

  await db.query('create table word (text text collate ci primary key)')
  const results = db.live(`select text from word where text = 'ÉTÉ'`)[Symbol.asyncIterator]()
  assert.deepEqual((await results.next()).value.rows, [])
  await db.copyIn('copy word from stdin', [Buffer.from('Été\nete\n')])
  assert.deepEqual((await results.next()).value.rows, [{ text: 'Été' }])
  await results.return!()
  await assert.rejects(db.copyIn('copy word from stdin', [Buffer.from('ETE\n')]), { code: 'unique_violation' })

  for (const statement of [
    ...['quorum', 'local'].map(
      (mode) => `create table t (k text collate ci primary key) with (replication = '${mode}')`,
    ),
    'create table t (k text collate ci) partition by hash (k)',
  ])
    await assert.rejects(db.query(statement), { code: 'feature_not_supported', message: /nondeterministic/ })
  await assert.rejects(db.query('create table t (k text references word)'), { code: 'collation_mismatch' })
})
