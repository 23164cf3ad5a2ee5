/** The smoke suite of the installed package. It needs no test runner, so every runtime runs the same file. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import cluster from 'node:cluster'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from 'latticedb'
import { EventStore } from 'latticedb/events'
import { createLiveHandler, sql } from 'latticedb/live'
import { createLiveClient } from 'latticedb/live/client'

const manifest = createRequire(import.meta.url).resolve('latticedb/package.json')
const value = async (db, text) => (await db.query(text, [], { arrays: true })).rows[0][0]
/** Node's fetch cannot connect under Wine. */
const download = async (url) => (await (await once(get(url, { agent: false }), 'response'))[0].toArray()).join('')
const fill = 'create table t as select i, repeat(md5(i::text), 4) as text from generate_series(1, 2000) i'
const intact = 'select count(*) from t where text = repeat(md5(i::text), 4)'

async function using(target, options, body) {
  const db = await open(target, options)
  await body(db).finally(() => db.close())
}

/** Returns the command's output. @param watch receives the output so far, and the process */
async function lattice(args, watch = () => {}) {
  const child = fork(join(manifest, '../bin/lattice.cjs'), args, { silent: true })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => watch((output += text), child))
  const [[status]] = await Promise.all([once(child, 'exit'), once(child.stdout, 'end')])
  assert.equal(status, 0, output)
  return output.trim()
}

const checks = {
  async 'encrypted storage and key rotation'() {
    writeFileSync('key', randomBytes(32), { mode: 0o600 })
    await using('sealed', { keyFile: 'key' }, async (db) => {
      for (const text of [fill, 'checkpoint', 'select lattice_rotate_data_key()']) await db.query(text)
      while ((await value(db, 'select lattice_encryption_status()')).state !== 'encrypted') await sleep(50)
    })
    await using('sealed', { keyFile: 'key' }, async (db) => assert.equal(await value(db, intact), 2000))
  },

  async 'a shared directory whose owner is killed'() {
    const owner = fork(import.meta.filename, ['--hold', 'shared'])
    assert.equal((await once(owner, 'message'))[0], 'held')
    await assert.rejects(open('shared'), { code: 'lock_file_exists' })
    await using('shared', { shared: true }, async (db) => {
      await db.query(fill)
      const live = db.live('select count(*) from t')
      await live.next()
      const tx = await db.begin()
      owner.kill('SIGKILL')
      await once(owner, 'exit')
      await assert.rejects(tx.query('delete from t'), { code: 'connection_failure' })
      await db.query('delete from t where i > 5')
      assert.deepEqual((await live.next()).value.rows, [{ count: 5 }])
    })
  },

  async 'one holder among the workers of node:cluster'() {
    cluster.setupPrimary({ exec: import.meta.filename, args: ['--hold', `workers${'/deep'.repeat(12)}`] })
    const workers = [cluster.fork(), cluster.fork()]
    const outcomes = await Promise.all(workers.map((worker) => once(worker, 'message')))
    for (const worker of workers) worker.process.kill('SIGKILL')
    assert.deepEqual(outcomes.map(([outcome]) => outcome).sort(), ['held', 'lock_file_exists'])
  },

  'live queries for a browser': () =>
    using(':memory:', {}, async (db) => {
      await db.script(`create role ada; create table n (who name); grant select on n to ada;
        alter table n enable row level security; create policy own on n using (who = current_user)`)
      const authenticate = () => ({ id: 1, role: 'ada' })
      const handler = createLiveHandler(db, { authenticate, queries: { all: () => sql`table n` } })
      const client = createLiveClient('http://localhost/', { fetch: (url, init) => handler(new Request(url, init)) })
      const stop = client.query('all').subscribe(() => {})
      await client.visible(db.query("insert into n values ('ada'), ('bob')"))
      assert.deepEqual(client.query('all').get().rows, [{ who: 'ada' }])
      stop()
    }),

  'a self-deadlock': () =>
    using(':memory:', {}, async (db) => {
      await db.query('create table one as select 1 as x')
      const body = async (tx) => {
        await tx.query('delete from one')
        await db.query('delete from one')
      }
      await assert.rejects(db.transaction(body), /self-deadlock/)
    }),

  'ports, worker threads and the shell': () =>
    using('served', { threads: 2 }, async (db) => {
      const { url, consoleUrl } = await db.listen()
      await using(url, {}, (remote) => remote.query(`${fill} -- ${'long '.repeat(20_000)}`))
      assert.match(await download(`${consoleUrl}_console/app.js`), /Add row/)
      assert.match(await download(`${consoleUrl}metrics`), /lattice_/)
      assert.match(await lattice(['sql', 'served', '-c', intact]), /2000/)
      assert.equal(await lattice(['--version']), JSON.parse(readFileSync(manifest, 'utf8')).version)
    }),

  'libraries that load on first use': () =>
    using('libraries', {}, async (db) => {
      await db.script("create extension pgcrypto; create extension postgis; create role r password 'é'")
      assert.equal(await value(db, "select length(crypt('x', gen_salt('bf', 4)))"), 60)
      assert.equal(await value(db, "select to_tsvector('german', 'Katzen')"), "'katz':1")
      assert.equal(
        await value(db, "select timestamptz '2030-07-01Z' at time zone 'Europe/Paris'"),
        '2030-07-01 02:00:00',
      )
      assert.equal(await value(db, "select st_area(st_buffer('POINT(180 0)'::geography, 10))::int"), 312)
      const store = await EventStore.open('numbers', { at: 'libraries', schema: { type: 'integer' } })
      await assert.rejects(store.append('x'), { detail: /integer/ }).finally(() => store.close())

      // S3 requests use fetch.
      if (process.env.WINEPREFIX !== undefined) return
      writeFileSync('credentials', '[default]\naws_access_key_id = FROMFILE\naws_secret_access_key = secret\n')
      for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
      const files = { AWS_SHARED_CREDENTIALS_FILE: 'credentials', AWS_CONFIG_FILE: 'credentials' }
      Object.assign(process.env, files, { AWS_EC2_METADATA_DISABLED: 'true' })
      let signature = ''
      const s3 = createServer((request, response) => {
        signature = request.headers.authorization
        response.writeHead(403, { connection: 'close' }).end()
      })
      await once(s3.listen(0, '127.0.0.1'), 'listening')
      await assert
        .rejects(db.backup(`s3://bucket/x?endpoint=http://127.0.0.1:${s3.address().port}`))
        .finally(() => s3.close())
      assert.match(signature, /FROMFILE/)
    }),

  async 'the demo starts and quits'() {
    const ports = ['pg', 'http', 'peer'].flatMap((name) => [`--${name}`, '127.0.0.1:0'])
    const quit = (output, child) => output.includes('Try:') && child.connected && child.disconnect()
    assert.match(await lattice(['demo', '--empty', ...ports], quit), /postgres:\/\//)
  },

  async 'exit without close'() {
    assert.equal(await value(await open('unclosed'), 'select 1 from pg_sleep(0.01)'), 1)
  },
}

if (process.argv[2] === '--hold') {
  process.on('message', () => {})
  process.send(
    await open(process.argv[3]).then(
      () => 'held',
      ({ code }) => code,
    ),
  )
} else {
  // An argument selects checks by a pattern.
  for (const [name, check] of Object.entries(checks)) {
    if (!new RegExp(process.argv[2] ?? '').test(name)) continue
    console.log(name)
    await check()
  }
  console.log('passed')
}
