/** The offline client and its handler through a device's life: restarts, refusals, logins, deployments and full storage. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { eq } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { Kysely, PostgresDialect } from 'kysely'
import { z } from 'zod'
import { open } from '../../../src/client/index.ts'
import { fileStorage } from '../../../src/client/offline/file-storage.ts'
import { createOfflineClient, type OfflineOptions } from '../../../src/client/offline/offline-client.ts'
import { createPool } from '../../../src/client/pg.ts'
import { deviceType } from '../../../src/client/web/device-protocol.ts'
import { createLiveHandler, MutationRefused, mutation, sql } from '../../../src/client/web/handler.ts'
import { until } from '../../wait.ts'
import { type Desk, deskEdits, deskHandler, deskSchema } from './desk.ts'
import { MemoryDevice, quotaExceeded } from './memory-storage.ts'

const origin = await open(':memory:')
await origin.script(`${deskSchema}; insert into membership values ('ada', 1), ('bob', 1);
  insert into ticket (id, owner) values ('a1', 'ada'), ('a2', 'ada'), ('b1', 'bob')`)
after(() => origin.close())

const patienceMs = 60_000

type Handler = { (request: Request): Promise<Response>; close(): Promise<void> }

/** The test may replace the fields of the result. */
async function setUp(t: TestContext) {
  const cleanup = new AsyncDisposableStack()
  t.after(() => cleanup.disposeAsync())
  const db = cleanup.use(await origin.fork())
  const world = {
    db,
    directory: cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'lattice-offline-'))).path,
    errors: [] as any[],
    handler: undefined as unknown as Handler,
    login: 'ada' as string | undefined,
    network: 'up' as 'up' | 'down' | 'loses responses',
    /** Of the bodies in both directions. */
    bytes: 0,
    async deploy(handler: Handler): Promise<void> {
      const former = world.handler
      world.handler = cleanup.adopt(handler, () => handler.close())
      await former?.close()
    },
    async send(url: string, init: RequestInit): Promise<Response> {
      if (world.network === 'down') throw new TypeError('offline')
      const headers = { ...init.headers, ...(world.login && { 'x-user': world.login }) }
      const response = await world.handler(new Request(url, { ...init, headers }))
      if (world.network === 'loses responses') throw new TypeError('offline', { cause: await response.body!.cancel() })
      world.bytes += Buffer.byteLength(init.body as string)
      const counter = new TransformStream({
        transform(chunk, out) {
          world.bytes += chunk.length
          out.enqueue(chunk)
        },
      })
      return new Response(response.body!.pipeThrough(counter), response)
    },
    start(options: Partial<OfflineOptions<any, any>> = {}) {
      const client = createOfflineClient<Desk>('http://localhost/live', {
        user: 'ada',
        optimistic: deskEdits('ada'),
        storage: fileStorage(world.directory),
        fetch: world.send,
        ...(options as object),
      })
      cleanup.defer(() => client.close())
      const tickets = client.query('tickets')
      tickets.subscribe(() => {})
      const shown = (): string =>
        [tickets.get().status, ...tickets.get().rows.map(({ id, marks }) => `${id}:${marks.trim()}`)].join()
      const shows = (wanted: string) => until(wanted, patienceMs, () => assert.equal(shown(), wanted) ?? true)
      const is = (connection: string) =>
        until(connection, patienceMs, () => client.device.get().connection === connection)
      const mark = (id: string, token: string) => client.mutate('mark', { id, token })
      return { client, tickets, shown, shows, is, mark }
    },
    effects: async (): Promise<string> =>
      (await db.sql`select token from effect order by seq`).map(({ token }) => token).join(),
  }
  await world.deploy(deskHandler(db, { onError: (error) => world.errors.push(error) }))
  return world
}

test('edits show at once, survive a restart, and are applied in order or undone with their reason', async (t) => {
  const world = await setUp(t)
  const first = world.start()
  await first.shows('live,a1:,a2:')
  world.network = 'down'
  const stored = first.mark('a1', 'one')
  assert.equal(first.shown(), 'live,a1:one,a2:')
  await Promise.all([stored, first.mark('a1', 'bad'), first.mark('a2', 'revoked'), first.mark('a1', 'two')])
  await first.client.mutate('create', { id: 'a3', team: 9, token: 'foreign' })
  await first.client.mutate('mark', { id: 7 } as never)
  await first.client.close()
  await world.db.sql`update ticket set owner = 'bob' where id = 'a2'`

  const second = world.start()
  await second.shows('offline,a1:one bad two,a2:revoked,a3:')
  assert.deepEqual([typeof second.tickets.get().syncedAt, second.client.device.get().pending], ['number', 6])
  world.network = 'loses responses'
  second.client.reconnect()
  await until(
    'the effects',
    patienceMs,
    async () => (await world.db.sql`table lattice_offline.devices`)[0].queued === 0 && (await world.effects()),
  )
  await second.client.close()

  world.network = 'up'
  const third = world.start()
  await third.client.settled()
  await third.shows('live,a1:one two')
  await third.client.close()
  const { client, is } = world.start()
  await is('online')
  const { refusals } = client.device.get()
  assert.deepEqual(
    refusals.map(({ name, args, code, constraint }) => [name, args.token, code, constraint]),
    [
      ['mark', 'bad', 'constraint_violation', 'no_bad_mark'],
      ['mark', 'revoked', 'no_row_changed', undefined],
      ['create', 'foreign', 'permission_denied', undefined],
      ['mark', undefined, 'invalid_arguments', undefined],
    ],
  )
  await client.dismiss(refusals[1].id)
  assert.deepEqual([client.device.get().refusals.length, await world.effects()], [3, 'one,two'])
})

test('only the differences travel, through any process and in any order', async (t) => {
  const world = await setUp(t)
  const { db } = world
  await db.sql`insert into ticket (id, owner, marks) select 'n' || n, 'ada', upper(md5(n::text)) from generate_series(1, 9998) n`
  const sync = async (): Promise<number> => {
    await world.deploy(deskHandler(db))
    world.bytes = 0
    const { client, tickets } = world.start()
    await until('the rows', patienceMs, () => tickets.get().status === 'live')
    assert.deepEqual(tickets.get().rows, await db.sql`select * from ticket where owner = 'ada' order by id`)
    await client.close()
    return world.bytes
  }
  const download = await sync()
  await db.sql`update ticket set marks = 'changed' where id in (select 'n' || 997 * n from generate_series(1, 10) n)`
  const resumed = await sync()
  t.diagnostic(`10 of 10,000 rows: ${resumed} of ${download} bytes`)
  assert.ok(resumed < 0.005 * download, `${resumed} of ${download} bytes`)
  await db.script(
    `update ticket set owner = 'bob' where id like 'n%77'; update ticket set id = 'z' || id where id like 'n%333'`,
  )
  assert.ok((await sync()) < 0.03 * download)
  await db.sql`update ticket set marks = 'all'`
  assert.ok((await sync()) < download)
})

test('a query without a listener stays current, and the least recently used ones are removed', async (t) => {
  const world = await setUp(t)
  const device = new MemoryDevice()
  const stored = (): string => JSON.stringify([...device.stores.values()].map((values) => [...values]))
  const { client, shows } = world.start({ storage: (name) => device.open(name), keepQueries: 2 })
  const stop = client.query('team', 1).subscribe(() => {})
  await until('the rows', patienceMs, () => client.query('team', 1).get().rows.length === 2)
  stop()
  await world.db.sql`update ticket set owner = 'bob' where id = 'a2'`
  await shows('live,a1:')
  await until(
    'the removal',
    patienceMs,
    () => client.query('team', 1).get().rows.length === 1 && !stored().includes('"a2"'),
  )
  for (const team of [2, 3]) client.query('team', team).subscribe(() => {})
  await until('the eviction', patienceMs, () => !/args\\":1/.test(stored()) && /args\\":3/.test(stored()))
  await world.db.query('revoke select on ticket from agent')
  await shows('error')
  assert.doesNotMatch(stored(), /"a1"/)
})

test("an expired login keeps the queue, which never runs as another user's, and a sign-out erases it", async (t) => {
  const world = await setUp(t)
  const { client, shows, is, mark } = world.start()
  await shows('live,a1:,a2:')
  for (const [login, message] of [
    [undefined, /expired/],
    ['bob', /another user/],
  ] as const) {
    world.login = login
    await mark('b1', `${login}`)
    client.reconnect()
    await until('the refusal', patienceMs, () => message.test(client.device.get().error!.message))
    await is('unauthenticated')
  }
  await mark('a1', 'secret')
  await shows('offline,a1:secret,a2:')
  await assert.rejects(client.signOut(), { code: 'unsent_mutations', message: /^3 of/ })
  assert.equal(await world.effects(), '')
  world.login = 'ada'
  client.reconnect()
  assert.equal((await client.settled()).length, 2)
  await shows('live,a1:secret,a2:')
  await client.signOut()
  await shows('error')
  await assert.rejects(mark('a1', 'late'), { code: 'closed' })
  for (const file of readdirSync(world.directory))
    assert.doesNotMatch(readFileSync(join(world.directory, file), 'latin1'), /secret|owner/)
  await world.start().shows('live,a1:secret,a2:')
})

test('a device returns after a deployment that removed its query and its mutation', async (t) => {
  const world = await setUp(t)
  const old = world.start()
  await old.shows('live,a1:,a2:')
  world.network = 'down'
  await old.client.mutate('remove', { id: 'a1', token: 'gone' })
  await old.mark('a2', 'kept')
  await old.client.close()
  const renewed = world.start({ version: 2 })
  await renewed.shows('offline')
  await world.deploy(deskHandler(world.db, { canRemove: false }))
  world.network = 'up'
  renewed.client.reconnect()
  const former = renewed.client.query('former' as 'tickets')
  former.subscribe(() => {})
  const [{ code, message }] = await renewed.client.settled()
  assert.deepEqual([code, message], ['unknown_mutation', 'the server has no mutation "remove"'])
  await renewed.shows('live,a1:,a2:kept')
  await until('the error', patienceMs, () => former.get().error?.message === 'unknown query')
})

test('operators see devices, and only a record whose outcomes are confirmed expires', async (t) => {
  const world = await setUp(t)
  const devices = () =>
    world.db.sql`select user_id, applied, queued, unconfirmed, lag > '99 days' as old from lattice_offline.devices`
  const absence = async (): Promise<void> => {
    await world.handler.close()
    await world.db.sql`update lattice_offline.device_records set seen_at = seen_at - interval '100 days'`
    await world.deploy(deskHandler(world.db))
    const device = { id: 'x', user: 'bob', acknowledged: 0, mutations: [], queued: 0, waitedMs: 0, seed: 0 }
    const body = JSON.stringify({ version: 2, client: 'x', queries: [], device })
    await world.handler(
      new Request('http://localhost', {
        method: 'POST',
        body,
        headers: { 'content-type': deviceType, 'x-user': 'bob' },
      }),
    )
    await world.deploy(deskHandler(world.db))
    await world.db.sql`delete from lattice_offline.device_records where user_id = 'bob'`
  }
  world.network = 'loses responses'
  const first = world.start()
  await first.mark('a1', 'one')
  await until('the effect', patienceMs, world.effects)
  await first.client.close()
  await absence()
  assert.deepEqual(await devices(), [{ user_id: 'ada', applied: 1, queued: 0, unconfirmed: 1, old: true }])
  world.network = 'up'
  const second = world.start()
  await until('the confirmation', patienceMs, async () => (await devices())[0].unconfirmed === 0)
  world.network = 'down'
  await second.mark('a1', 'two')
  await second.client.close()
  await absence()
  assert.deepEqual(await devices(), [])
  world.network = 'up'
  await world.start().client.settled()
  assert.equal(await world.effects(), 'one,two')
  await assert.rejects(
    world.db.transaction((tx) => tx.script('set local role agent; table lattice_offline.devices')),
    { sqlstate: '42501' },
  )
})

test('a storage that is restored from a copy neither repeats nor loses an edit silently', async (t) => {
  const world = await setUp(t)
  const [storage, copy] = ['device', 'copy'].map((name) => fileStorage(join(world.directory, name)))
  const first = world.start({ storage })
  await first.shows('live,a1:,a2:')
  await first.client.close()
  cpSync(join(world.directory, 'device'), join(world.directory, 'copy'), { recursive: true })
  const second = world.start({ storage })
  await second.mark('a1', 'one')
  await second.client.settled()
  world.network = 'down'
  const restored = world.start({ storage: copy })
  await restored.mark('a1', 'same number')
  world.network = 'up'
  assert.equal((await restored.client.settled())[0].code, 'outcome_unknown')
  await restored.mark('a2', 'two')
  await restored.shows('live,a1:one,a2:two')
})

test('a full or evicted storage and an oversized queue give clear errors', async (t) => {
  const world = await setUp(t)
  const device = new MemoryDevice()
  const options: Partial<OfflineOptions> = { storage: (name) => device.open(name), maxQueued: 2 }
  const { client, shows, mark } = world.start(options)
  await shows('live,a1:,a2:')
  world.network = 'down'
  device.onWrite = quotaExceeded
  await assert.rejects(mark('a1', 'full'), { code: 'storage_full' })
  assert.equal(client.device.get().error?.code, 'storage_full')
  device.onWrite = () => {}
  await assert.rejects(mark('a1', 'x'.repeat(600_000)), { code: 'mutation_too_large' })
  await Promise.all([mark('a1', 'one'), mark('a1', 'two'), assert.rejects(mark('a1', 'three'), { code: 'queue_full' })])
  await shows('offline,a1:one two,a2:')
  device.evict()
  await until('the notice', patienceMs, () => client.device.get().error?.code === 'storage_evicted')
  world.network = 'up'
  client.reconnect()
  await shows('live,a1:one two,a2:')
  await client.dismiss()
  assert.equal(client.device.get().error, undefined)
  await client.close()
  device.evict()
  const later = world.start(options)
  await later.shows('live,a1:one two,a2:')
  assert.equal(later.client.device.get().error?.code, 'storage_evicted')
})

test('a result that does not fit is reported, and the queue and the other queries go on', async (t) => {
  const world = await setUp(t)
  await world.db.script(`insert into membership values ('ada', 2);
    insert into ticket (id, owner, team, marks) select 'n' || n, 'ada', 2, repeat('x', 1000) from generate_series(1, 200) n`)
  const { client, tickets, mark } = world.start({ storage: fileStorage(world.directory, { maxBytes: 100_000 }) })
  const small = client.query('team', 1)
  small.subscribe(() => {})
  await until('the error', patienceMs, () => tickets.get().error?.status === 507)
  await mark('a1', 'one')
  await client.settled()
  assert.deepEqual([small.get().rows.map(({ marks }) => marks), await world.effects()], [['', 'one '], 'one'])
  const other = world.start()
  await assert.rejects(other.mark('a1', 'two'), { code: 'storage_failed', message: /locked/ })
})

test('a long queue takes several requests, and queries beyond the quota fail alone', async (t) => {
  const world = await setUp(t)
  world.network = 'down'
  const device = new MemoryDevice()
  const { client, mark } = world.start({ storage: (name) => device.open(name) })
  const teams = Array.from({ length: 101 }, (_, team) => client.query('team', team + 2))
  const tokens = Array.from({ length: 130 }, (_, i) => `t${i}`)
  await Promise.all(tokens.map((token) => mark('a1', token)))
  for (const team of teams) team.subscribe(() => {})
  world.network = 'up'
  client.reconnect()
  assert.deepEqual([await client.settled(), await world.effects()], [[], tokens.join()])
  const statuses = () =>
    [...teams, client.query('tickets')].map((store) => store.get().error?.status ?? store.get().status)
  await until('the results', patienceMs, () => statuses().filter((status) => status === 'live').length === 100)
  assert.equal(statuses().filter((status) => status === 429).length, 2)
})

test('a mutation runs Drizzle, Kysely and SQL in one transaction, as its user', async (t) => {
  const world = await setUp(t)
  const ticket = pgTable('ticket', { id: text().primaryKey(), owner: text(), team: integer() })
  type Tables = { ticket: { id: string; owner: string; marks: string } }
  let attempts = 0
  const handler = createLiveHandler(world.db, {
    onError: (error) => world.errors.push(error),
    authenticate: () => ({ id: 'ada', role: 'agent', settings: { 'app.user': 'ada' }, greeting: 'hi' }),
    queries: { tickets: () => sql`select * from ticket order by id` },
    mutations: {
      all: mutation(z.object({ id: z.string(), fails: z.boolean() }), async (tx, { id, fails }, { greeting }) => {
        const orm = drizzle(createPool(tx))
        assert.deepEqual(await orm.insert(ticket).values({ id }).returning(), [{ id, owner: 'ada', team: 1 }])
        await assert.rejects(
          orm.transaction((inner) => inner.insert(ticket).values({ id })),
          ({ cause }) => cause.code === '23505',
        )
        const kysely = new Kysely<Tables>({ dialect: new PostgresDialect({ pool: createPool(tx) }) })
        await kysely.transaction().execute((inner) => inner.updateTable('ticket').set({ marks: greeting }).execute())
        if (attempts++ === 0) await orm.execute('do $$ begin raise serialization_failure; end $$')
        if (fails) throw new MutationRefused('Not today.')
      }),
      taken: (tx) => drizzle(createPool(tx)).update(ticket).set({ id: 'b1' }).where(eq(ticket.id, 'a1')),
      raises: (tx) => tx.sql`do $$ begin raise 'Closed for %', current_user; end $$`,
      throws: () => assert.fail('a secret'),
      ends: (tx) => tx.query('rollback'),
      nothing: mutation(
        () => undefined,
        async (tx) => {
          await tx.sql`delete from ticket where false`
          assert.deepEqual(await tx.sql`show transaction_isolation`, [{ transaction_isolation: 'serializable' }])
        },
        { mayChangeNothing: true, isolation: 'serializable' },
      ),
    },
  })
  await world.deploy(handler)
  const client = createOfflineClient<typeof handler>('http://localhost/', {
    user: 'ada',
    fetch: world.send,
    storage: fileStorage(world.directory),
  })
  t.after(() => client.close())
  await client.mutate('all', { id: 'undone', fails: true })
  for (const name of ['taken', 'raises', 'throws', 'ends', 'nothing'] as const) await client.mutate(name)
  await client.mutate('all', { id: 'kept', fails: false })
  // @ts-expect-error: the handler has no such mutation
  await client.mutate('constructor')
  assert.deepEqual(
    (await client.settled()).map(({ message }) => message),
    [
      'Not today.',
      'the change violates the constraint "ticket_pkey"',
      'Closed for agent',
      'the mutation failed',
      'the mutation failed',
      'the server has no mutation "constructor"',
    ],
  )
  assert.deepEqual((await world.db.sql`select id from ticket where marks = 'hi' order by id`).flatMap(Object.values), [
    'a1',
    'a2',
    'kept',
  ])
  assert.deepEqual([attempts, world.errors.length], [3, 3])
})

test('bad options and requests are refused', async (t) => {
  const { db, handler } = await setUp(t)
  for (const options of [{}, { user: 1, users: 2 }, { user: 1, maxQueued: 0 }])
    assert.throws(() => createOfflineClient('/live', options as never), { code: 'invalid_option' })
  await assert.rejects(createOfflineClient('/live', { user: 1 }).mutate('add'), { code: 'storage_failed' })
  for (const options of [{ mutations: { add: 1 } }, { deviceExpiryDays: 0 }])
    assert.throws(() => createLiveHandler(db, { authenticate() {}, queries: {}, ...options } as never), {
      sqlstate: '22023',
    })
  const device = { id: 'x', user: 'ada', acknowledged: 0, mutations: [], queued: 0, waitedMs: 0, seed: 0 }
  const post = (change: object, sketch?: string) => {
    const body = JSON.stringify({
      version: 2,
      client: 'x',
      queries: [{ name: 'tickets', sketch }],
      device: { ...device, ...change },
    })
    return handler(
      new Request('http://localhost', {
        method: 'POST',
        body,
        headers: { 'content-type': deviceType, 'x-user': 'ada' },
      }),
    )
  }
  for (const change of [{ id: '\0' }, { acknowledged: -1 }, { queued: 1e300 }, { mutations: [null] }, { user: 1 }])
    assert.equal((await post(change)).status, 400)
  assert.equal((await post({}, '$xAAAA')).status, 400)
  assert.equal((await post({ id: 'x'.repeat(2 << 20) })).status, 413)
  const response = await post({ mutations: [{ id: 'm', name: 'mark', args: '{' }] }, `$x${'/'.repeat(64)}`)
  let text = ''
  for await (const chunk of response.body!) if ((text += Buffer.from(chunk)).includes('a2')) break
  assert.match(text, /"decided":1,"refusals":\[\{"code":"failed"/)
})
