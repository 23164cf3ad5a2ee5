/** Neon's serverless driver and Drizzle's two adapters for it, against a node's HTTP port. Prisma's is in test/sdk. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Client, neon, neonConfig, Pool } from '@neondatabase/serverless'
import { eq } from 'drizzle-orm'
import { drizzle as overHttp } from 'drizzle-orm/neon-http'
import { drizzle as overWebSocket } from 'drizzle-orm/neon-serverless'
import { integer, jsonb, pgTable, text, timestamp } from 'drizzle-orm/pg-core'
import WebSocket from 'ws'
import { MemoryAccount } from '../../src/base/memory-account.ts'
import { open } from '../../src/client/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, startNode } from '../../src/node/index.ts'
import { operatorFileName } from '../../src/node/operator-file.ts'
import { RequestSession } from '../../src/wire/http/sql/request-session.ts'
import { PgServer } from '../../src/wire/index.ts'
import { until } from '../wait.ts'
import { startOurs } from './server.ts'

const directory = mkdtempDisposableSync(join(tmpdir(), 'lattice-neon-'))
const io = nodeIo({ logLevel: 'error' })
const settings = { data: directory.path, pg: '127.0.0.1:0', http: '127.0.0.1:0', cors: ['https://app.example'] }
const node = await startNode(checkConfig(settings, 'the test'), { io })
const admin = await open(`postgres://lattice@127.0.0.1:${node.pgPort}/lattice`)
await admin.script(`create role edge login password 'p@ss/é'; create role nopass login;
  create table note (id int primary key, author text default current_user, body jsonb, at timestamptz);
  alter table note enable row level security; create policy own on note using (author = current_user);
  grant all on note to edge; insert into note (id) values (0)`)
after(async () => {
  await admin.close()
  await node.stop()
  await io.stop()
  directory.remove()
})

const address = `127.0.0.1:${node.httpPort}`
neonConfig.fetchEndpoint = `http://${address}/sql`
neonConfig.wsProxy = `${address}/v2`
neonConfig.useSecureWebSocket = false
const urlOf = (login: string): string => `postgres://${login}@${address}/lattice`
const url = urlOf(`edge:${encodeURIComponent('p@ss/é')}`)
const sql = neon(url)
const note = pgTable('note', {
  id: integer().primaryKey(),
  author: text(),
  body: jsonb(),
  at: timestamp({ withTimezone: true }),
})
const sessions = async (): Promise<number> =>
  (await admin.sql`select from pg_stat_activity where usename = 'edge'`).length

test('a query over HTTP has typed rows, fields and counts', async () => {
  const [at, bytes] = [new Date(1e12), Buffer.of(0, 255)]
  assert.deepEqual(
    await sql`select ${1}::int as n, ${"it's é"} as t, ${at}::timestamptz as at, ${[1, 2]}::int[] as a, ${bytes}::bytea as b,
      ${{ k: [1] }}::jsonb as j, ${null}::text as nothing, true as yes, current_user`,
    [{ n: 1, t: "it's é", at, a: [1, 2], b: bytes, j: { k: [1] }, nothing: null, yes: true, current_user: 'edge' }],
  )
  const full = await sql.query('select 1 as a, 2 as a', [], { fullResults: true, arrayMode: true })
  assert.deepEqual([full.rows, full.command, full.rowCount, full.fields[1].dataTypeID], [[[1, 2]], 'SELECT', 1, 23])
  assert.deepEqual([await sql`select id from note`, await sql``], [[], []])
  assert.deepEqual(await neon(`${url}?options=-c%20app.user%3D7`)`select current_setting('app.user') as v`, [
    { v: '7' },
  ])
  await assert.rejects(sql`select nope`, { name: 'NeonDbError', code: '42703', position: '8', severity: 'ERROR' })
  await assert.rejects(sql`do $$ begin raise 'mine' using errcode = 'ZZ123'; end $$`, {
    code: 'ZZ123',
    message: 'mine',
  })
  await assert.rejects(sql`select 1; select 2`, { code: '42601' })
  await assert.rejects(sql`copy (select 1) to stdout`, { code: '0A000' })
})

test('a batch is one transaction, with its options', async () => {
  const insert = (id: number) => sql`insert into note (id) values (${id})`
  await assert.rejects(sql.transaction([insert(1), insert(1)]), { code: '23505', constraint: 'note_pkey' })
  await assert.rejects(sql.transaction([insert(1)], { readOnly: true }), { code: '25006' })
  const batch = [insert(1), sql`delete from note returning id`, sql`show transaction_isolation`]
  assert.deepEqual(await sql.transaction(batch, { isolationLevel: 'Serializable', deferrable: false }), [
    [],
    [{ id: 1 }],
    [{ transaction_isolation: 'serializable' }],
  ])
  assert.deepEqual(await sql.transaction([]), [])
})

test('a result that is too large, or a client that leaves, commits nothing and frees the session', async () => {
  const large = sql`with added as (insert into note (id) values (2)) select repeat('x', 1000000) from generate_series(1, 40)`
  await assert.rejects(large, { code: '54000' })
  await assert.rejects(sql`select ${'x'.repeat(17 << 20)}`, /exceeds 16 MiB/)
  await until('the end of the sessions', 60_000, async () => (await sessions()) === 0)
  const leaving = new AbortController()
  const slow = [sql`insert into note (id) values (2)`, sql`select pg_sleep(600)`]
  const left = assert.rejects(sql.transaction(slow, { fetchOptions: { signal: leaving.signal } }))
  await until('the session', 60_000, sessions)
  leaving.abort()
  await left
  await until('the end of the session', 60_000, async () => (await sessions()) === 0)
  assert.deepEqual(await sql`select id from note`, [])
})

test("only a role's password admits a client, also on loopback", async () => {
  const secret = readFileSync(join(directory.path, operatorFileName), 'utf8').trim().split(':').at(-1)
  await (await open(`postgres://edge:${secret}@127.0.0.1:${node.pgPort}/lattice`)).close()
  for (const login of ['edge:wrong', 'lattice:x', 'nopass:x', 'nobody:x', `edge:${secret}`]) {
    await assert.rejects(neon(urlOf(login))`select 1`, { code: '28P01' }, login)
    const pool = new Pool({ connectionString: urlOf(login) })
    await assert.rejects(pool.query('select 1'), { code: '28P01' }, login)
    await pool.end()
  }
  await assert.rejects(neon(urlOf('nopass'))`select 1`, { code: '28P01' })
})

test('a client on another host needs TLS, and a request fails when the memory for results is used up', async (t) => {
  const { opened, close } = await startOurs(undefined)
  const server = await PgServer.start({ io, database: opened.database, host: '127.0.0.1', port: 0 })
  t.after(() => server.stop(0).then(close))
  const memory = new MemoryAccount(100_000)
  const run = async (isEncrypted: boolean, text: string): Promise<unknown> => {
    const session = new RequestSession('elsewhere:1', memory)
    server.acceptTunnel(session.socket, { isEncrypted, checkPassword() {} })
    return session
      .login(new Map([['user', 'lattice']]), '')
      .then(() => session.run([{ text, values: [] }]))
      .finally(() => session.close())
  }
  await assert.rejects(run(false, 'select 1'), /TLS connections only/)
  await assert.rejects(run(true, "select repeat('x', 50000)"), { sqlstate: '53200' })
  await run(true, 'select 1')
  assert.equal(memory.used, 0)
})

test('bad requests and foreign pages are refused', async () => {
  const post = (body: string, headers = {}) =>
    fetch(`http://${address}/sql`, { method: 'POST', body, headers: { 'neon-connection-string': url, ...headers } })
  const codeOf = async (body: string, headers = {}) =>
    ((await (await post(body, headers)).json()) as { code: string }).code
  const query = '{"query":"select 1 as n"}'
  for (const body of [
    '',
    '{',
    'null',
    '{"queries":1}',
    '{"queries":[null]}',
    '{"query":"\\u0000"}',
    '{"query":"select $1"}',
  ])
    assert.equal(await codeOf(body), '08P01', body)
  assert.equal(await codeOf('{"queries":[]}', { 'neon-batch-isolation-level': '; drop' }), '08P01')
  assert.equal(await codeOf(query, { 'neon-connection-string': 'edge' }), '28000')
  assert.equal(await codeOf(query, { origin: 'https://other.example' }), '42501')
  const listed = await post(query, { origin: 'https://app.example' })
  assert.equal(listed.headers.get('access-control-allow-origin'), 'https://app.example')
  assert.deepEqual(((await listed.json()) as { rows: unknown }).rows, [{ n: '1' }])
  const preflight = { origin: 'https://app.example', 'access-control-request-headers': 'neon-array-mode' }
  const { headers } = await fetch(`http://${address}/sql`, { method: 'OPTIONS', headers: preflight })
  assert.equal(headers.get('access-control-allow-headers'), 'neon-array-mode')
  const [error] = await once(new WebSocket(`ws://${address}/v2`, { origin: 'https://other.example' }), 'error')
  assert.match(error.message, /403/)
})

for (const pipelineConnect of ['password', false] as const)
  test(`a WebSocket carries sessions, notifications and large results (pipelineConnect: ${pipelineConnect})`, async (t) => {
    neonConfig.pipelineConnect = pipelineConnect
    t.after(() => (neonConfig.pipelineConnect = 'password'))
    const client = new Client(url)
    await client.connect()
    await client.query('begin; insert into note (id) values (3)')
    assert.deepEqual((await client.query('select id, author from note')).rows, [{ id: 3, author: 'edge' }])
    await client.query('rollback; listen news')
    const [[notification]] = await Promise.all([
      once(client as never, 'notification'),
      admin.query("notify news, 'hello'"),
    ])
    assert.equal(notification.payload, 'hello')
    const { rows } = await client.query('select $1::text as t from generate_series(1, 20)', ['x'.repeat(500_000)])
    assert.deepEqual([rows.length, rows[19].t.length], [20, 500_000])
    await client.end()
    await until('the end of the session', 60_000, async () => (await sessions()) === 0)
  })

test('Drizzle works over both', async () => {
  const pool = new Pool({ connectionString: url })
  const [http, socket] = [overHttp(sql), overWebSocket(pool)]
  const row = { id: 4, author: 'edge', body: { tags: ['a'] }, at: new Date(1e12) }
  assert.deepEqual(await http.insert(note).values(row).returning(), [row])
  const undone = socket.transaction(async (tx) => {
    await tx.delete(note)
    tx.rollback()
  })
  await assert.rejects(undone, /Rollback/)
  assert.deepEqual(await socket.select().from(note), [row])
  const [updated, rows] = await http.batch([
    http.update(note).set({ id: 5 }).where(eq(note.id, 4)),
    http.select().from(note),
  ])
  assert.deepEqual([updated.rowCount, rows], [1, [{ ...row, id: 5 }]])
  await pool.end()
})
