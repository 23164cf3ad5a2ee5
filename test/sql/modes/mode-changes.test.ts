/** ALTER TABLE … SET (replication = …) beside other sessions, failures and other sites, in simulated time. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { open } from '../../../src/client/index.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { transact } from '../../../src/transaction/index.ts'
import { until } from '../../wait.ts'
import { meet, openHere } from '../local/open.ts'
import { rowsOf } from '../quorum/rows.ts'
import { scenario } from '../stream/peers.ts'

before(() => setKnobs({ modeChangeRows: 10 }))
after(() => setKnobs())

const change = (mode: string, table = 't') => `alter table ${table} set (replication = ${mode})`
const table = 'create table t (id int primary key, n bigint, note text); create index on t (note)'
const fill = "insert into t select i, i, 'n' || i from generate_series(1, 200) i"
const total = 'select count(*), sum(n) from t'
const modeOf =
  "select coalesce(substring(reloptions::text from 'replication=(\\w+)'), 'consensus') from pg_class where relname = 't'"
const running = "from lattice_jobs where kind = 'change mode' and state in ('running', 'reverting')"
const stateOf = (work: Promise<unknown>) =>
  work.then(
    () => 'done',
    (error) => error.sqlstate ?? error.message,
  )

async function start(mode?: string) {
  const cluster = await simCluster({ nodes: 3, seed: process.env.SEED ?? 1, callTimeout: '120s' })
  const on = (node: number) => rowsOf(cluster.connect(node))
  await cluster.connect(1).script(`${table}; ${fill}`)
  if (mode !== undefined) await on(2)(change(mode))
  cluster.delay('3ms')
  /** Returns once the job has copied some rows. */
  const begin = async (node: number, to: string) => {
    const outcome = stateOf(on(node)(change(to)))
    await cluster.until(async () => (await on(1)(`select 1 ${running} and rows_done > 0`)).length > 0)
    return { outcome }
  }
  const ended = () => cluster.until(async () => (await on(1)(`select 1 ${running}`)).length === 0, '120s')
  return { cluster, on, begin, ended, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

for (const mode of ['quorum', 'stream', 'local']) {
  test(`${mode}: reads go on, writes wait, and views, policies, grants and plans carry over`, async () => {
    await using world = await start()
    const { cluster, on, begin } = world
    await cluster
      .connect(1)
      .script(`create role app; create role reader; alter role app set lattice.ttl = '1 ms'; alter table t owner to app; grant select on t to reader;
      create view v as ${total}; alter table t enable row level security; create policy p on t using (id < 4)`)
    const as = async (role: string, sql: string) => {
      await using session = cluster.connect(3)
      await session.query(`set role ${role}`)
      return await rowsOf(session)(sql)
    }
    await assert.rejects(as('reader', change(mode)), { sqlstate: '42501' })
    const { outcome } = await begin(2, mode)
    const write = cluster
      .connect(3)
      .script("begin; select count(*) from t; insert into t values (201, 1, 'n7'); commit")
    assert.deepEqual([await on(3)('table v'), await on(3)(modeOf)], [['200 20100'], ['consensus']])
    assert.equal(await outcome, 'done')
    await write
    for (const now of [mode, 'consensus']) {
      await as('app', change(now))
      assert.deepEqual([await on(3)('table v'), await on(1)(modeOf)], [['201 20101'], [now]])
      assert.deepEqual(await as('reader', total), ['3 6'])
      assert.deepEqual(await on(3)("select id from t where note = 'n7' order by 1"), ['7', '201'])
    }
  })

  test(`${mode}: a cancelled change leaves the table as it was, and a crashed one resumes`, async () => {
    await using world = await start()
    const { cluster, on, begin, ended } = world
    const target = mode === 'stream' ? mode : `${mode}, "merge.n" = counter`
    for (const [from, to] of [['consensus', target], ...(mode === 'stream' ? [] : [[mode, 'consensus']])]) {
      const { outcome } = await begin(2, to)
      await on(3)(`select lattice_cancel_job(id) ${running}`)
      assert.deepEqual([await outcome, await on(3)(modeOf)], ['57014', [from]])
      await on(3)("update t set note = 'kept' where id = 1")
      await begin(2, to)
      await cluster.crash(2)
      await cluster.restart(2)
      // The lock has gone with its node. The first row has been copied.
      const late = await stateOf(cluster.connect(2).script('begin; update t set n = n + 1 where id = 1; commit'))
      await ended()
      assert.deepEqual([late, await on(3)(modeOf), await on(3)(total)], ['40001', [to.split(',')[0]], ['200 20100']])
      assert.deepEqual(
        await on(1)(
          "select attempts, rows_done from lattice_jobs where kind = 'change mode' order by created desc limit 1",
        ),
        ['2 200'],
      )
    }
  })
}

test('a runner with an old checkpoint saves nothing', async (t) => {
  const db = await openHere()
  t.after(() => db.close())
  const { jobs, store } = db.opened.database as Database
  const outcomes: string[] = []
  jobs.register('twice', {
    async run(job) {
      for (const checkpoint of [1, 2])
        outcomes.push(await stateOf(transact(store, (tx) => job.saveIn(tx, undefined, { checkpoint }))))
    },
  })
  await jobs.run({ id: 1, kind: 'twice', description: '', database: 0, owner: 0, payload: {} })
  assert.deepEqual(outcomes, ['done', '40001'])
})

test('a runner that has lost its job writes nothing more', async () => {
  await using world = await start()
  const { cluster, on, begin, ended } = world
  await begin(3, 'stream')
  cluster.pause(3)
  await ended()
  await on(1)('update t set n = 0')
  cluster.resume(3)
  await cluster.advance('10s')
  assert.deepEqual([await on(1)(modeOf), await on(1)(total)], [['stream'], ['200 0']])
})

for (const mode of ['quorum', 'local'])
  test(`${mode}: leaving keeps the writes that only one node has`, async () => {
    await using world = await start(mode)
    const { cluster, on } = world
    await using session = cluster.connect(3)
    await session.query("set lattice.consistency = 'one'")
    cluster.partition([1, 2], [3])
    await cluster.advance('20s')
    await session.query('insert into t select i, 1 from generate_series(201, 220) i')
    await session.query('select lattice_drop_hints()')
    await assert.rejects(on(1)(change('consensus')), { sqlstate: '08006', message: /needs all nodes.*3/ })
    cluster.heal()
    await cluster.until(async () => (await stateOf(on(1)(change('consensus')))) === 'done')
    assert.deepEqual(await on(2)(total), ['220 20120'])
  })

test('a change of a type during the copy fails the job, and a backup taken then has the old table', async () => {
  await using world = await start()
  const { cluster, on, begin } = world
  await cluster
    .connect(1)
    .script(
      "create type mood as enum ('sad'); alter table t add m mood default 'sad'; alter table t add check (case when id = 100 then pg_advisory_xact_lock_shared(1) is not null end)",
    )
  const gate = await cluster.connect(1).begin()
  await gate.query('select pg_advisory_xact_lock(1)')
  const { outcome } = await begin(2, 'local')
  await on(1)("select lattice_backup('s3://b/c')")
  await on(1)(`select lattice_restore('s3://b/c', '{"table": "t", "as": "u"}')`)
  await on(1)("alter type mood rename value 'sad' to 'glad'")
  await gate.commit()
  assert.equal(await outcome, '55000')
  await on(1)('delete from u where id > 200')
  assert.deepEqual(await on(1)("select count(*) from t join u using (id) where t.m = 'glad'"), ['200'])
})

test('all obstacles are listed, and nothing changes', async () => {
  await using db = await open(':memory:')
  const rows = rowsOf(db)
  await db.script(`create table t (id serial primary key, a int unique, b int, g int generated always as (b + 1) stored, constraint two check (a < b));
    create table child (id int references t); create index lowered on t ((a + b)); create publication pub for table t;
    create trigger tr before update on t for each row execute function suppress_redundant_updates_trigger();
    create view locking as select id from t for update`)
  const merging = ['"g"', 'lowered', '"pub"', '"tr"', 'locking']
  for (const [mode, own] of Object.entries({
    stream: ['serial'],
    quorum: [...merging, '"two"'],
    local: [...merging, 'serial'],
  })) {
    const { sqlstate, detail } = await db.query(change(mode)).catch((error) => error)
    assert.deepEqual(
      [sqlstate, ['t_a_key', 'child_id_fkey', ...own].filter((part) => !detail.includes(part))],
      ['0A000', []],
      detail,
    )
  }
  assert.deepEqual(
    [await rows(modeOf), await rows("select id from lattice_jobs where kind = 'change mode'")],
    [['consensus'], []],
  )
  await db.script("create table u (id int primary key, n bigint, tags text[]); insert into u values (1, null, '{a,a}')")
  for (const [mode, state] of Object.entries({
    gossip: '0A000',
    'quorum, nonsense = 1': '22023',
    'quorum, "merge.n" = counter': '23502',
    'local, "merge.tags" = \'set\'': '22000',
  }))
    assert.equal(await stateOf(db.query(change(mode, 'u'))), state, mode)
  assert.equal(await stateOf(db.transaction((tx) => tx.query(change('local', 'u')))), '25001')
  await db.script(
    "create table e (id int primary key) with (replication = quorum, ttl = '1 day'); insert into e values (1)",
  )
  await assert.rejects(db.query(change('consensus', 'e')), { detail: /ttl/ })
  await db.query('alter table e reset (ttl)')
  await assert.rejects(db.query('alter table e reset (replication)'), { message: /expire/ })
})

test('a live query follows its table through the modes, and ends where it cannot', async () => {
  await using db = await open(':memory:')
  await db.script(table)
  const live = db.live('select count(*)::int n from t')
  for (const [i, mode] of ['consensus', 'local', 'consensus', 'stream', 'consensus'].entries()) {
    await db.query(change(mode))
    await db.query(`insert into t values (${i})`)
    for (let n = i; n <= i;) assert.ok((n = (await live.next()).value.rows[0].n) >= i)
  }
  await db.query(change('quorum'))
  await assert.rejects(
    async () => {
      for await (const { rows } of live) assert.equal(rows[0].n, 5)
    },
    { sqlstate: '0A000' },
  )
})

test("a sync peer's writes fail the change or are reported, and equal keys are not merged", async (t) => {
  const [here, phone] = [await openHere(), await openHere()]
  t.after(() => Promise.all([here.close(), phone.close()]))
  const create = (name: string, more = '') =>
    `create table ${name} (id numeric primary key, n int) with (replication = local, "merge.n" = lww${more})`
  await here.client.script(`${create('t')}; insert into t values (1.0, 1)`)
  await phone.client.script(`${create('t')}; insert into t values (1.00, 2)`)
  await meet(here, phone, 't')
  assert.equal((await here.refusal(change('consensus'))).state, '23505')
  await here.rows('delete from t where n = 2')
  await phone.rows('insert into t values (0, 3)')
  const { views } = await here.store('t')
  const entries = views.entries.bind(views)
  t.mock.method(views, 'entries', (name, options) => entries(name, options).finally(() => meet(here, phone, 't')), {
    times: 1,
  })
  assert.equal((await here.refusal(change('consensus'))).state, '55000')
  await here.rows(change('consensus'))
  await phone.rows('insert into t values (5, 5)')
  await meet(here, phone, 't')
  const problems = () => here.rows("select cause from lattice_problems where subject = 'event database t'")
  await until('the problem', 20_000, async () => (await problems()).length === 1)
  await here.rows(create('late', ', event_database = t'))
  assert.deepEqual(await here.rows('select n from late except select n from t'), [{ n: 5 }])
})

test(
  "stream sites: rows are published, and leaving needs every peer's writes and no open conflict",
  scenario(async (world) => {
    const [a, b] = await world.peers('ab', table)
    await a.rows(fill)
    await b.rows('insert into t values (201, 1)')
    for (const peer of [a, b]) await peer.rows(change('stream, conflict = keep_both'))
    await world.expect([a, b], total, ['201 20101'])
    await world.apart(async () => {
      for (const peer of [a, b]) await peer.rows(`insert into t values (202, 1, '${peer.name}')`)
      await assert.rejects(a.rows(change('consensus')), { sqlstate: '55000' })
    })
    await world.expect([a, b], 'select count(*) from lattice_conflicts', ['2'])
    await assert.rejects(a.rows(change('consensus')), { detail: /conflicts/ })
    await b.rows('delete from t where id > 200')
    for (const peer of [a, b]) await peer.rows(change('consensus'))
    await a.rows('update t set n = 0 where id = 100')
    assert.deepEqual([await a.rows(total), await b.rows(total)], [['200 20000'], ['200 20100']])
    for (const peer of [b, a]) await peer.rows(change('stream'))
    await world.expect([a, b], total, ['200 20000'])
    await world.expect([a, b], 'select state from lattice_stream_tables', ['online'])
  }),
)

for (const mode of ['quorum', 'local'])
  test(`${mode}: after the clocks have stepped back, a change fails at once and blocks no writer`, async () => {
    await using world = await start()
    const { cluster, on, ended } = world
    await cluster
      .connect(1)
      .script(`create table u (id int primary key, n int) with (replication = local, "merge.n" = lww)`)
    for (const node of cluster.nodes) await on(node)(`insert into u values (${node}, 1)`)
    await cluster.advance('2s')
    for (const node of cluster.nodes) cluster.skew(node, '-10m')
    await cluster.advance('5s')
    const began = cluster.now
    assert.equal(await stateOf(on(2)(change(mode))), '55000')
    await ended()
    await on(3)("insert into t values (201, 1, 'late')")
    assert.ok(cluster.now - began < 20_000)
    assert.deepEqual([await on(1)(total), await on(1)(modeOf)], [['201 20101'], ['consensus']])
  })

test('a node joins after an event database was deleted', async () => {
  await using world = await start('local')
  const { cluster, on } = world
  await on(1)(change('consensus'))
  await on(1)("select lattice_drop_event_database('t')")
  await cluster.advance('3s')
  await cluster.add()
  assert.deepEqual(await on(4)(total), ['200 20100'])
})

test('a node stops cleanly while a change to local opens its event database', async () => {
  for (const ms of [1, 2, 3, 4, 6, 9]) {
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '120s' })
    await cluster.connect(1).script(`${table}; ${fill}`)
    cluster.delay('1ms')
    stateOf(cluster.connect(2).query(change('local')))
    await cluster.advance(`${ms}ms`)
    await cluster.stop(2)
    await cluster.advance('3s')
    assert.deepEqual(
      cluster.log.filter(({ event }) => event === 'fatal'),
      [],
      `after ${ms} ms`,
    )
  }
})

test('closed event databases take no write', async () => {
  const db = await openHere()
  await db.client.script('create table t (n int) with (replication = local)')
  const [events, { derived }] = [await db.opened.events(), await db.store('t')]
  await events.create('unopened', {})
  await db.close()
  await assert.rejects(events.open('unopened'), { code: 'store_closed' })
  await assert.rejects(derived.write([{ key: Uint8Array.of(9), value: undefined }]), { code: 'store_closed' })
})

test('a change lists the stored statements that the new mode would reject', async () => {
  await using db = await open(':memory:')
  await db.script(`${table}; create table other (id int); create view v as select * from t;
    create function locks() returns int begin atomic select id from v where id = 1 for update; end;
    create function adds(k int) returns void begin atomic update v set n = n + 1 where id = k; end;
    create function quoted(k int) returns void language sql as 'delete from t where n = k';
    create function merges() returns void begin atomic merge into t using other on true when matched then delete; end;
    create function fires() returns trigger language plpgsql as $$ declare k int; begin
      if exists (select from t where id = new.id for share) then update t set id = k where id = new.id; end if;
      truncate t; return new; end $$;
    create function harmless(k int) returns void language plpgsql as $$ begin
      update t set note = 'x' where id = k; perform from other for update; raise notice 'truncate t'; end $$;
    create rule r as on insert to other do also update t set id = id + 10 where id = new.id;
    create policy p on other using (exists (select from t tablesample system (1)))`)
  const both = [
    'MERGE in routine "merges"',
    'TABLESAMPLE in policy "p" of "other"',
    'a change of the primary key in routine "fires"',
    'a change of the primary key in rule "r" of "other"',
    'row locks in routine "fires"',
    'row locks in routine "locks"',
  ]
  const truncation = 'TRUNCATE in routine "fires"'
  const expected = {
    stream: [truncation],
    local: [...both, truncation],
    quorum: [...both, 'this form of DELETE in routine "quoted"', 'this form of UPDATE in routine "adds"'],
  }
  for (const [mode, lines] of Object.entries(expected)) {
    const error = await db.query(change(mode)).catch((refusal) => refusal)
    assert.deepEqual([error.sqlstate, error.detail.split('\n').sort()], ['0A000', lines.sort()], mode)
  }
})

for (const mode of ['quorum', 'local'])
  test(`${mode}: adding NULL to a counter is refused`, async () => {
    await using db = await open(':memory:')
    await db.script(`create table t (id int primary key, n bigint, note text) with (replication = ${mode}, "merge.n" = counter);
      insert into t values (1, 5)`)
    for (const start of ['update t set', 'insert into t values (1) on conflict (id) do update set']) {
      await assert.rejects(db.query(`${start} n = t.n + null`), { sqlstate: '0A000' })
      await assert.rejects(db.query(`${start} n = t.n + $1`, [null]), { sqlstate: '0A000' })
      await db.query(`${start} note = 'x'`)
    }
    assert.deepEqual(await rowsOf(db)('select n from t'), ['5'])
  })
