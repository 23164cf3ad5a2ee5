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

test('an index on a collated column serves equality and code point order, but no ICU range', async () => {
  await using db = await open(':memory:')
  for (const statement of [table, rows, 'create index on w (n)', 'update w set n = n || id', 'analyze'])
    await db.query(statement)
  const plan = async (clause: string) => JSON.stringify((await db.query(`explain select * from w ${clause}`)).rows)
  for (const clause of [`where n = 'x'`, `where n like 'x%'`, 'order by n collate "C" limit 1'])
    assert.match(await plan(clause), /w_n_idx/)
  for (const clause of [`where n < 'A'`, 'order by n limit 1']) assert.doesNotMatch(await plan(clause), /w_n_idx/)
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
