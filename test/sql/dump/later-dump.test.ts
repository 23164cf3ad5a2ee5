/** pg_dump 18 carries the features of later-objects.sql between PostgreSQL 18 and LatticeDB, in each direction. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { startMember, startTestServer } from '../../clients/server.ts'
import { needsPostgres18, postgres18Bin, startSource } from '../../recovery/postgres-source.ts'

const run = async (program: string, ...args: string[]): Promise<string> =>
  (await promisify(execFile)(join(postgres18Bin, program), args)).stdout
const psql = (url: string, ...args: string[]) => run('psql', '-XqAt', '-v', 'ON_ERROR_STOP=1', ...args, url)
const objects = join(import.meta.dirname, 'later-objects.sql')

const observations = `begin;
  select conrelid::regclass::text, conname, contype, contype = 'n' and conislocal, coninhcount, pg_get_constraintdef(oid), obj_description(oid) from pg_constraint
    where connamespace = 2200 and conname !~ '_not_null$' order by 1, 2;
  alter table base drop constraint has_n, drop constraint has_m, drop constraint base_k_not_null;
  select relname, attname, attnotnull, attgenerated from pg_attribute join pg_class c on c.oid = attrelid
    where relnamespace = 2200 and relkind in ('r', 'p') and attnum > 0 order by 1, 2;
  select indexdef from pg_indexes where schemaname = 'public' order by indexname;
  create table fresh ();
  select tablename, has_table_privilege('ann', tablename::text, 'maintain') from pg_tables where schemaname = 'public' order by 1;
  select cfgowner::regrole, obj_description('app.stops'::regdictionary) from pg_ts_config where cfgname = 'words';
  select * from item where count > 0; select count(*) from item; table log; table numbers; select recount();
  select n, home::regclass, is_root from origin order by n;
  rollback`
const observe = async (url: string) => (await psql(url, '-c', observations)).split('\n')

test('pg_dump 18 and pg_restore -1', needsPostgres18, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-dump-'))
  t.after(() => rmSync(directory, { recursive: true }))
  using postgres = await startSource(18)
  const [standalone, member] = [await startTestServer('later-dump'), await startMember()]
  t.after(() => Promise.all([standalone.close(), member.close()]))
  const urls = { PostgreSQL: postgres.url('postgres'), LatticeDB: standalone.url, 'a cluster': member.url }
  for (const url of Object.values(urls)) await psql(url, '-c', 'create role ann')
  const inDatabase = (url: string, pathname: string): string =>
    Object.assign(new URL(url), { pathname, username: 'postgres' }).href
  for (const url of [urls.PostgreSQL, urls.LatticeDB]) await psql(inDatabase(url, 'postgres'), '-f', objects)
  const expected = await observe(urls.PostgreSQL)
  assert.deepEqual(await observe(inDatabase(urls.LatticeDB, 'postgres')), expected)

  const file = join(directory, 'dump')
  for (const [from, database, to, copy] of [
    ['PostgreSQL', 'postgres', 'a cluster', 'moved'],
    ['LatticeDB', 'postgres', 'LatticeDB', 'copied'],
    ['a cluster', 'moved', 'LatticeDB', 'again'],
    ['a cluster', 'moved', 'PostgreSQL', 'returned'],
  ] as const)
    await t.test(`from ${from} to ${to}`, async () => {
      await run('pg_dump', '-Fc', '-f', file, inDatabase(urls[from], database))
      await psql(urls[to], '-c', `create database ${copy}`)
      await run('pg_restore', '-1', '-d', inDatabase(urls[to], copy), file)
      assert.deepEqual(await observe(inDatabase(urls[to], copy)), expected)
    })

  await t.test('the objects that only LatticeDB has', async () => {
    await psql(standalone.url, '-c', 'create role anon', '-f', join(import.meta.dirname, 'objects.sql'))
    await run('pg_dump', '-Fc', '-f', file, standalone.url)
    await psql(member.url, '-c', 'create role anon')
    await run('pg_restore', '-1', '-d', member.url, file)
    const dump = async (url: string) => (await run('pg_dump', '--restrict-key=k', url)).split('\n')
    assert.deepEqual(await dump(member.url), await dump(standalone.url))
  })

  await t.test('pg_dumpall keeps membership options', async () => {
    await psql(
      standalone.url,
      '-c',
      'create role "a, b"; grant "a, b" to ann with inherit false, set false, admin true; grant pg_maintain to ann',
    )
    await run('pg_dumpall', '--roles-only', '-f', file, '-d', standalone.url)
    await run('psql', '-Xq', '-f', file, member.url)
    const members =
      "select admin_option, inherit_option, set_option from pg_auth_members where member = 'ann'::regrole order by roleid"
    assert.equal(await psql(member.url, '-c', members), 'f|t|t\nt|f|f\n')
  })

  await t.test('pg_dumpall keeps the grant of each grantor', async () => {
    await psql(
      urls.PostgreSQL,
      '-c',
      `create role books; create role lead; create role aide; grant books to lead with admin option;
      grant books to aide with inherit true, set false granted by lead; grant books to aide with admin option, inherit false`,
    )
    const state = `select bool_or(admin_option), bool_or(inherit_option), bool_or(set_option) from pg_auth_members where member = 'aide'::regrole`
    for (const [from, to] of [
      [urls.PostgreSQL, standalone.url],
      [standalone.url, member.url],
    ]) {
      await run('pg_dumpall', '--roles-only', '-f', file, '-d', from)
      await run('psql', '-Xq', '-f', file, to)
      const found = await psql(to, '-c', `${state}; begin; revoke books from aide; ${state}; rollback`)
      assert.equal(found, 't|t|t\nf|t|f\n')
    }
  })

  await t.test("pg_dump keeps an owner's revoked MAINTAIN", async () => {
    await psql(
      standalone.url,
      '-c',
      'create table own (); alter table own owner to lead; revoke maintain on own from lead',
    )
    await run('pg_dump', '-t', 'own', '-f', file, standalone.url)
    for (const url of [member.url, urls.PostgreSQL]) {
      const held =
        "select has_table_privilege('lead', 'public.own', 'maintain'), has_table_privilege('lead', 'public.own', 'select')"
      assert.match(await psql(url, '-f', file, '-c', held), /f\|t\n$/)
    }
  })
})
