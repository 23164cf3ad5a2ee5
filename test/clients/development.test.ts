/** An embedded database during development: listening, attaching, reopening, and the messages for common mistakes. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { EventStore } from '../../src/client/events/index.ts'
import { type Client, open, RawSession } from '../../src/client/index.ts'
import { createPool } from '../../src/client/pg.ts'
import { Programs } from './programs.ts'
import { startTestServer } from './server.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-development-'))
after(() => rmSync(root, { recursive: true }))

const cli = join(import.meta.dirname, '../../src/cli/main.ts')
const shell = (...args: string[]) => promisify(execFile)(process.execPath, [cli, 'sql', ...args], { cwd: root })

test('listen() serves SQL and the console until the database closes', async () => {
  const db = await open(':memory:')
  await db.query('create table t as select 1 as a')
  const addresses = await db.listen()
  assert.match(addresses.url, /^postgres:\/\/lattice@127\.0\.0\.1:\d+\/lattice$/)
  assert.deepEqual(await db.listen(), addresses)
  const remote = await open(addresses.url)
  assert.deepEqual(await remote.sql`table t`, [{ a: 1 }])
  const post = async (name: string, body: object, headers = {}) =>
    fetch(`${addresses.consoleUrl}_console/${name}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    })
  const login = await post('login', { user: 'lattice', database: 'lattice' })
  const session = { cookie: login.headers.get('set-cookie')!, 'x-csrf-token': ((await login.json()) as any).csrfToken }
  assert.deepEqual(((await (await post('query', { sql: 'table public.t', values: [] }, session)).json()) as any).rows, [
    ['1'],
  ])
  assert.equal((await post('greeting', {}, { origin: 'http://example.test' })).status, 403)

  const port = Number(new URL(addresses.url).port)
  await using other = await db.fork()
  await assert.rejects(other.listen({ port }), { code: 'object_in_use', hint: /Choose another "port"/ })
  await assert.rejects(other.listen({ consolePort: port }), { code: 'object_in_use', hint: /"consolePort"/ })
  await assert.rejects(db.listen({ consolePort: port }), /already listening/)
  await assert.rejects(other.listen({ host: '0.0.0.0' } as never), /unsupported listen option "host"/)
  await assert.rejects(other.listen({ port: 70000 }), /from 0 to 65535/)
  await assert.rejects(other.listen(undefined), /not undefined/)
  await assert.rejects(remote.listen(), { code: 'feature_not_supported' })
  await remote.close()
  await db.close()
  assert.equal(new URL((await other.listen({ port })).url).port, String(port))
})

test('the shell opens a directory, or attaches to its holder through a socket of the owner', async () => {
  const path = `./${'long-'.repeat(25)}data`
  assert.match((await shell(path, '-c', 'create table t as select 1 as a')).stderr, /Creating a database/)
  const db = await open(join(root, path))
  await db.query('insert into t values (2)')
  assert.equal((await shell(path, '--format', 'csv', '-c', 'select sum(a) from t')).stdout.trim(), 'sum\n3')
  assert.equal(statSync(join(root, path, 'LOCK')).mode & 0o077, 0)
  const attached = await RawSession.open(join(root, path))
  const sleeping = assert.rejects(attached.script('select pg_sleep(600)'), { code: 'query_canceled' })
  attached.cancel()
  await sleeping
  await db.close()
  await assert.rejects(attached.script('select 1'))
  await attached.close()
  await using _events = await EventStore.open('e', { at: join(root, path) })
  await assert.rejects(RawSession.open(join(root, path)), /does not serve SQL/)
  await assert.rejects(shell('shop', '-c', 'select'), { stderr: /Write \.\/shop to create it/ })
})

test('another user cannot attach', {
  skip: process.getuid?.() !== 0 && 'setuid: it needs root',
}, async () => {
  const path = join(root, 'private')
  await using _db = await open(path)
  for (const directory of [root, path]) chmodSync(directory, 0o755)
  const script = `const { RawSession } = await import(${JSON.stringify(import.meta.resolve('../../src/client/index.ts'))})
    process.setuid(65534)
    await RawSession.open(${JSON.stringify(path)}).then((session) => session.close(), (error) => console.log(error.code))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script])
  assert.equal(stdout.trim(), 'insufficient_privilege')
})

test('clients of one directory share it until the last one closes', async () => {
  const path = join(root, 'shared')
  const [first, second] = await Promise.all([open(path), open(path)])
  symlinkSync(path, join(root, 'link'))
  const copy = await import(`../../src/client/open/open-local.ts${'?reloaded'}`)
  const third: Client = await copy.openLocal(join(root, 'link'), {})
  await first.script("create table t as select 1 as a; set application_name = 'first'")
  const { url } = await first.listen()
  await first.close()
  await first.close()
  await assert.rejects(first.query('select'), /closed/)
  assert.deepEqual(await second.sql`select a, current_setting('application_name') as name from t`, [{ a: 1, name: '' }])
  await assert.rejects(open(path, { peerName: 'other' }), /other broker options/)
  await second.close()
  assert.equal((await third.listen()).url, url)

  const leaked: Client[] = []
  for (let reload = 0; reload < 30; reload++) {
    const db = await open(path)
    const pool = createPool(db)
    await Promise.all(Array.from({ length: 10 }, () => [db.query('select'), pool.query('select')]).flat())
    leaked.push(db)
  }
  const [reopened] = await Promise.all([open(path), ...[third, ...leaked].map((db) => db.close())])
  assert.deepEqual(await reopened.sql`table t`, [{ a: 1 }])
  await reopened.close()
  assert.ok(!readdirSync(path).includes('LOCK'))
})

test('a mistaken target gets a message without its password, and no directory', async (t) => {
  const [before, empty] = [process.cwd(), mkdtempSync(join(root, 'cwd-'))]
  process.chdir(empty)
  t.after(() => process.chdir(before))
  const url = 'postgres://ann:hunter2@db/shop'
  const mistakes: [unknown, RegExp][] = [
    ...[undefined, null, '', 'undefined'].map((target): [unknown, RegExp] => [target, /no database was named/]),
    [{ url }, /must be a string/],
    ['memory://', /misspelled/],
    [':memory', /misspelled/],
    [`"${url}"`, /in quotes/],
    [`'${url}'`, /in quotes/],
    [` ${url}`, /malformed/],
    [`DATABASE_URL=${url}`, /malformed/],
    [`jdbc:${url}`, /malformed/],
    [url.replace('postgres', 'mysql'), /not supported/],
    ['file:./data', /not supported/],
    ['ann:hunter2@db/shop', /not a URL/],
    ['host=db password=hunter2', /not a URL/],
  ]
  for (const [target, message] of mistakes) {
    const error = await open(target as string).then(assert.fail as never, (thrown) => thrown)
    assert.match(error.message, message)
    assert.doesNotMatch(`${error.stack} ${error.hint}`, /hunter2/)
  }
  await assert.rejects(EventStore.open('e', { at: `"${url}"` }), /in quotes/)
  assert.deepEqual(readdirSync('.'), [])
  mkdirSync('memory:')
  await (await open('memory://')).close()
})

for (const kind of ['embedded', 'remote']) {
  describe(kind, { skip: process.env.PGURL !== undefined }, async () => {
    const server = kind === 'remote' ? await startTestServer('mistakes') : undefined
    const db = await open(server?.url ?? ':memory:')
    await db.script(
      'create table t (id int primary key, n int unique deferrable initially deferred); insert into t values (1, 0)',
    )
    after(async () => {
      await db.close()
      await server?.close()
    })

    test("errors carry the caller's stack", async () => {
      const failing = [
        () => db.query('select 1 / 0'),
        () => db.sql`selec`,
        () => db.script('table missing'),
        () => db.cursor('select 1 / 0').next(),
        () => db.live('table missing').next(),
        () => db.bulkInsert('t', [{ id: 1 }]),
        () => db.transaction((tx) => tx.query('insert into t values (2, 0)')),
        () => db.collection('c').insertMany([{ _id: 1 }, { _id: 1 }]),
        () => open(join(import.meta.filename, 'below-a-file')),
      ]
      async function checkout(call: () => Promise<unknown>): Promise<void> {
        await call()
      }
      for (const call of failing) await assert.rejects(checkout(call), { stack: /at async checkout/ }, String(call))
    })

    test('a transaction that awaits its own lock through the client fails once, and others may wait', async () => {
      const update = 'update t set n = n + 1'
      let runs = 0
      const nested = [() => db.query(update), () => Promise.all([db.transaction((tx) => tx.query(update))])]
      for (const call of nested) {
        const stuck = db.transaction(async (tx) => {
          runs++
          await tx.query(update)
          await call()
        })
        await assert.rejects(stuck, { sqlstate: '40P01', message: /self-deadlock: the call waits for a lock/ })
      }
      let started: Promise<unknown> | undefined
      await db.transaction(async (tx) => {
        await tx.query(update)
        started = db.query(update)
        await db.query('select pg_sleep(0.4)')
      })
      await started
      assert.deepEqual([runs, await db.sql`select n from t`], [2, [{ n: 2 }]])
    })
  })
}

test('a transaction that awaits the only session fails', async () => {
  await using db = await open(':memory:', { maxSessions: 1 })
  await assert.rejects(
    db.transaction(() => db.query('select')),
    /self-deadlock: the call waits for the session/,
  )
  await db.query('select')
})

test('a program that awaits its only session gets that error, instead of exiting', async () => {
  await using programs = new Programs()
  const source = `const db = await open(':memory:', { maxSessions: 1 })
    await db.transaction(() => db.query('select')).catch(({ sqlstate }) => console.log(sqlstate))`
  assert.equal(await programs.run(source), '40P01')
})
