/** Tables of the cluster whose changes are published to an event database and applied from one. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { nodeIo } from '../../../src/io/node/index.ts'
import { TableChanges } from '../../../src/modes/local/bridge/apply-change.ts'
import { LocalSession } from '../../../src/modes/local/local-session.ts'
import { Outbox } from '../../../src/modes/local/outbox.ts'
import { SimRandom, SimWorld } from '../../../src/testing/index.ts'
import { scaled } from '../../scale.ts'
import { until } from '../../wait.ts'
import { meet, openHere, openOn, type TestDatabase } from './open.ts'

const both = `with ("publish.to" = 'account_changes', "apply.from" = 'account_changes')`
let one: TestDatabase

before(async () => {
  one = await openHere()
})
after(() => one.close())

async function changes(db: TestDatabase, name: string): Promise<any[]> {
  const { store } = await db.store(name)
  const events = []
  for (let page = await store.changes(0, 10_000); page.events.length > 0; page = await store.changes(page.next, 10_000))
    events.push(...page.events)
  return events.filter((e) => !e.redacted).map((e) => ({ id: e.key, ...JSON.parse(new TextDecoder().decode(e.value)) }))
}

/** What happened, without keys and times. */
async function history(db: TestDatabase, name: string): Promise<unknown[]> {
  return (await changes(db, name)).map(({ op, key, row }) => [op, key, row])
}

const accounts = (db: TestDatabase) => db.rows('select * from account order by id')

/** Two databases with the table, whose stores have met. */
async function pair(): Promise<[TestDatabase, TestDatabase]> {
  const dbs: [TestDatabase, TestDatabase] = [await openHere(), await openHere()]
  for (const db of dbs)
    await db.client.script(`create table account (id int primary key, name text, cents bigint) ${both}`)
  return dbs
}

/** The stores meet until the tables are alike. */
async function alike(a: TestDatabase, b: TestDatabase): Promise<void> {
  await meet(a, b, 'account_changes')
  await until(
    'the appliers',
    60_000,
    async () => JSON.stringify(await accounts(a), big) === JSON.stringify(await accounts(b), big),
  )
}

const big = (_: string, v: unknown) => (typeof v === 'bigint' ? String(v) : v)

test('what is committed is published: rows, as they are in the end, and keys', async () => {
  await one.client.script('create table item (id int primary key, name text, n numeric)')
  await one.rows(`insert into item values (0, 'before', 0)`)
  await one.client.script(`alter table item set ("publish.to" = 'items')`)
  await one.rows(`insert into item values (1, 'a', 1.10), (2, null, 12345678901234567890)`)
  await one.rows(`update item set name = 'b' where id < 2`)
  await one.rows('delete from item where id = 0')
  await one.client.script(`begin; insert into item values (3, 'x', 1); savepoint s; insert into item values (4, 'x', 1);
    rollback to s; update item set name = 'y' where id = 3; insert into item values (5, 'x', 1); delete from item where id = 5; commit`)
  await one.client.script(`insert into item values (2, 'again', 2) on conflict (id) do update set name = excluded.name`)
  const all = await history(one, 'items')
  assert.deepEqual(
    all,
    [
      ['insert', { id: 1 }, { id: 1, name: 'a', n: 1.1 }],
      ['insert', { id: 2 }, { id: 2, n: 12345678901234567000 }],
      ['update', { id: 0 }, { id: 0, name: 'b', n: 0 }],
      ['update', { id: 1 }, { id: 1, name: 'b', n: 1.1 }],
      ['delete', { id: 0 }, null],
      ['insert', { id: 3 }, { id: 3, name: 'y', n: 1 }],
      ['update', { id: 2 }, { id: 2, name: 'again', n: 12345678901234567000 }],
    ].map((e) => all.find((a) => JSON.stringify(a) === JSON.stringify(e)) ?? e),
  )
  assert.equal(all.length, 7)
  const [first] = await changes(one, 'items')
  assert.equal(first.table, 'item')
  await assert.rejects(one.client.script(`begin; insert into item values (6); insert into item values (6); commit`))
  await one.client.script('begin; insert into item values (7); rollback')
  await one.client.script(`alter table item reset ("publish.to"); insert into item values (8)`)
  assert.equal((await changes(one, 'items')).length, 7)
})

test('refused: without a key, where rows are replicated otherwise, and what would write all rows anew', async () => {
  const refusal = async (text: string) => (await one.refusal(text)).state
  assert.equal(await refusal(`create table k (n int) with ("publish.to" = 'k')`), '0A000')
  assert.equal(await refusal(`create table k with ("publish.to" = 'k') as select 1 as n`), '0A000')
  assert.equal(await refusal(`create table k (n int) with (replication = local, "publish.to" = 'k')`), '0A000')
  assert.equal(await refusal(`create temporary table k (n int primary key) with ("apply.from" = 'k')`), '0A000')
  await one.client.script(`create table kept (id int primary key, n int); insert into kept values (0)`)
  assert.notEqual(await refusal(`alter table kept set ("publish.to" = 'no such name!')`), '')
  await one.client.script(`alter table kept set ("publish.to" = 'kept')`)
  assert.equal(await refusal('truncate kept'), '0A000')
  assert.equal(await refusal('alter table kept drop constraint kept_pkey'), '0A000')
  assert.equal(await refusal('alter table kept alter n type bigint'), '0A000')
  assert.equal(await refusal(`create table k (n int) with ("apply.from" = 'k')`), '0A000')
  await one.client.script('alter table kept add m int default 5; insert into kept values (1)')
  await one.client.script('alter table kept reset ("publish.to"); truncate kept')
  assert.deepEqual(await history(one, 'kept'), [['insert', { id: 1 }, { id: 1, m: 5 }]])
})

test('tables of two databases that meet end alike, and nothing goes round', async () => {
  const [a, b] = await pair()
  try {
    await a.client.script(`insert into account values (1, 'ada', 9007199254740995), (2, 'bob', 2), (3, 'cy', 3)`)
    await alike(a, b)
    assert.equal((await accounts(b)).length, 3)
    // Of one row both have changed, the later commit counts, wherever it was made.
    await a.rows(`update account set name = 'of a' where id = 1`)
    await b.rows(`update account set name = 'of b', cents = 7 where id = 1`)
    await b.rows(`update account set name = 'of b' where id = 2`)
    await a.rows(`delete from account where id = 2`)
    await b.rows(`delete from account where id = 3`)
    await a.rows(`update account set cents = 33 where id = 3`)
    await b.rows(`insert into account values (4, 'of b', 1)`)
    await a.rows(`insert into account values (4, 'of a', 2)`)
    await alike(a, b)
    assert.deepEqual(await accounts(a), [
      { id: 1, name: 'of b', cents: 7 },
      { id: 3, name: 'cy', cents: 33 },
      { id: 4, name: 'of a', cents: 2 },
    ])
    await alike(a, b)
    assert.equal((await changes(a, 'account_changes')).length, 11)
    assert.equal((await changes(b, 'account_changes')).length, 11)
    await a.rows('delete from account')
    await alike(a, b)
    assert.deepEqual(await accounts(b), [])
  } finally {
    await a.close()
    await b.close()
  }
})

/** How many events there are after two databases have met some times with a change of one row. */
async function events(): Promise<number> {
  const [a, b] = await pair()
  try {
    await a.rows(`insert into account values (1, 'ada', 1)`)
    for (let i = 0; i < 4; i++) {
      await alike(a, b)
      await a.rows(`insert into account values (${i + 10}, 'x', 1)`)
    }
    await alike(a, b)
    return (await changes(a, 'account_changes')).length
  } finally {
    await a.close()
    await b.close()
  }
}

test('values of all kinds come as they were, and a changed key is another row', async () => {
  const [a, b] = [await openHere(), await openHere()]
  try {
    for (const db of [a, b])
      await db.client.script(`create schema shop; create table shop.line (o uuid, n int generated always as identity, at timestamptz,
        tags text[], doc jsonb, b bytea, p numeric(10, 2), f float8, d date, sum numeric generated always as (p * 2) stored,
        "Odd one" text, primary key (n, o)) with ("publish.to" = 'lines', "apply.from" = 'lines')`)
    await a.rows(`insert into shop.line (o, at, tags, doc, b, p, f, d, "Odd one") values (gen_random_uuid(), now(),
      '{a,"b c"}', '{"x": [1.10]}', '\\xdeadbeef', 1.10, 'NaN', 'infinity', 'q"uote')`)
    await a.rows('insert into shop.line (o, f) values (gen_random_uuid(), 1e300)')
    const text = async (db: TestDatabase) => JSON.stringify(await db.rows('select l::text from shop.line l order by l'))
    for (const change of ['select', 'update shop.line set n = default', 'delete from shop.line where f = 1e300']) {
      await a.rows(change)
      await meet(a, b, 'lines')
      await until('the appliers', 60_000, async () => (await text(a)) === (await text(b)))
    }
    assert.deepEqual(await b.rows('select b, p::text, sum::text, n from shop.line'), [
      { b: Buffer.from('deadbeef', 'hex'), p: '1.10', sum: '2.20', n: 3 },
    ])
  } finally {
    await a.close()
    await b.close()
  }
})

test('rows that were applied are not published; when they are, it is found', async () => {
  assert.equal(await events(), 5)
  const { prepare } = LocalSession.prototype
  LocalSession.prototype.prepare = function (tx) {
    this.applies = false
    return prepare.call(this, tx)
  }
  try {
    assert.ok((await events()) > 5)
  } finally {
    LocalSession.prototype.prepare = prepare
  }
})

test('what cannot be applied stops its table alone, and goes on when it can', async () => {
  const [a, b] = await pair()
  try {
    await b.client.script(`alter table account add constraint small check (cents < 100)`)
    await a.rows(`insert into account values (1, 'small', 1)`)
    await a.rows(`insert into account values (2, 'large', 1000)`)
    await a.rows(`insert into account values (3, 'small', 1)`)
    await meet(a, b, 'account_changes')
    await until('the appliers', 60_000, async () => (await accounts(b)).length === 1)
    const { store } = await b.store('account_changes')
    await store.append([{ value: new TextEncoder().encode('no change'), contentType: 'text/plain' }])
    await b.rows(`insert into account values (9, 'own', 9)`)
    assert.deepEqual(
      (await accounts(b)).map((r) => r.id),
      [1, 9],
    )
    const problems = () => b.rows("select from lattice_problems where subject like 'bridge%' and cause like '%small%'")
    await until('the appliers', 60_000, async () => (await problems()).length === 1)
    await b.client.script('alter table account drop constraint small')
    await until('the appliers', 60_000, async () => (await accounts(b)).length === 4 && (await problems()).length === 0)
  } finally {
    await a.close()
    await b.close()
  }
})

test('rows of one commit that refer to each other are applied in whatever order their events have', async () => {
  const [a, b] = await pair()
  try {
    for (const db of [a, b]) await db.client.script('alter table account add parent int references account')
    const rows = Array.from({ length: 20 }, (_, i) => `(${i}, 'x', 1, ${i === 19 ? 'null' : i + 1})`)
    await a.rows(`insert into account values ${rows.join(', ')}`)
    await alike(a, b)
    assert.equal((await accounts(b)).length, 20)
  } finally {
    await a.close()
    await b.close()
  }
})

test('a change from a clock that is ahead waits, and is reported if that takes long', async () => {
  const io = nodeIo({ logLevel: 'error' })
  const db = await openOn(io, undefined)
  try {
    await db.client.script(`create table account (id int primary key, name text) ${both}`)
    const { store } = await db.store('account_changes')
    const say = (id: number, ahead: number) => {
      const value = { op: 'insert', table: 'account', key: { id }, row: { id, name: 'x' }, origin: 'elsewhere' }
      const commit = io.clock.wallMicros() + ahead
      const bytes = new TextEncoder().encode(JSON.stringify({ ...value, commit }))
      return store.append([{ value: bytes, contentType: 'application/json' }])
    }
    const distant = await say(1, 3_600e6)
    await say(2, 100e3)
    await until(
      'the problem',
      60_000,
      async () => (await db.rows("select from lattice_problems where cause ~ 'ahead'")).length === 1,
    )
    await store.redact(distant)
    await until('the appliers', 60_000, async () => (await accounts(db)).length === 1)
    assert.deepEqual(await accounts(db), [{ id: 2, name: 'x' }])
    // What is done here afterwards is later.
    await db.rows(`update account set name = 'y' where id = 2`)
    const [applied, own] = await changes(db, 'account_changes')
    assert.ok(own.commit > applied.commit)
  } finally {
    await db.close()
    await io.stop()
  }
})

/** Two databases that are changed at random and meet now and then. The number of rows in which they differ in the end. */
async function differences(seed: number): Promise<number> {
  const random = new SimRandom(seed)
  const [a, b] = await pair()
  try {
    for (let i = 0; i < 60; i++) {
      const db = random.below(2) === 0 ? a : b
      const id = random.below(6)
      const put = `insert into account values (${id}, 'n${i}', ${i}) on conflict (id) do update set name = excluded.name`
      await db.client.script(
        [put, `update account set cents = ${i} where id <= ${id}`, `delete from account where id = ${id}`][
          random.below(3)
        ],
      )
      if (random.below(8) === 0) await meet(a, b, 'account_changes')
    }
    await meet(a, b, 'account_changes')
    const published = (await changes(a, 'account_changes')).length
    // The last changes of all: once they are there, so is everything before them.
    for (const [i, db] of [a, b].entries()) await db.rows(`insert into account values (${100 + i}, 'last', 0)`)
    await meet(a, b, 'account_changes')
    for (const db of [a, b])
      await until(
        'the appliers',
        60_000,
        async () => (await db.rows('select from account where id >= 100')).length === 2,
      )
    assert.equal((await changes(a, 'account_changes')).length, published + 2)
    const texts = new Set((await accounts(a)).map((r) => JSON.stringify(r, big)))
    return (await accounts(b)).filter((r) => !texts.delete(JSON.stringify(r, big))).length + texts.size
  } finally {
    await a.close()
    await b.close()
  }
}

test('at random: both end alike, and what knows no newest is found', async () => {
  for (const seed of process.env.SEED === undefined ? scaled([1, 2], [1, 2, 3, 4, 5, 6]) : [Number(process.env.SEED)])
    assert.equal(await differences(seed), 0, `replay: SEED=${seed} node --test test/sql/local/bridge.test.ts`)
  const { newest } = TableChanges.prototype
  TableChanges.prototype.newest = async () => undefined
  try {
    let found = 0
    for (let seed = 1; seed <= 6 && found === 0; seed++) found = await differences(seed)
    assert.ok(found > 0)
  } finally {
    TableChanges.prototype.newest = newest
  }
})

/** One life of a node on a simulated disk: rows until the power is cut. */
async function life(world: SimWorld, disk: ReturnType<SimWorld['disk']>, n: number): Promise<string[]> {
  const io = world.node(disk)
  const problems: string[] = []
  let [cut, made] = [false, 0]
  const work = async () => {
    const db = await openOn(io, '/data')
    if (n === 0)
      await db.client.script(
        `create table account (id int primary key, name text) with ("publish.to" = 'account_changes')`,
      )
    const rows = await db.rows('select id, name from account')
    // Something that opens the stores, after which nothing is left in the outbox.
    await db.rows(`update account set name = 'seen' where id = -1`)
    await db.client.script(`create table if not exists log (n int) with (replication = local)`)
    await db.rows('select count(*) from log')
    const counts = new Map<string, number>()
    for (const { op, key } of await changes(db, 'account_changes')) {
      const change = `${op} ${key.id}`
      counts.set(change, (counts.get(change) ?? 0) + 1)
    }
    for (const [change, count] of counts) if (count !== 1) problems.push(`${change} is published ${count} times`)
    for (const { id } of rows) if (!counts.delete(`insert ${id}`)) problems.push(`${id} is not published`)
    for (const change of counts.keys()) if (change.startsWith('insert')) problems.push(`${change} was never committed`)
    const worker = async (w: number) => {
      for (let i = 0; i < 30; i++) {
        await db.rows(`insert into account values (${n * 1000 + w * 100 + i}, 'x')`)
        made++
      }
    }
    await Promise.all([worker(0), worker(1), worker(2)])
  }
  world.schedule(5_000 + world.random.fork(`cut ${n}`).below(150_000), () => {
    cut = n > 0 || made > 0
  })
  await world.run(work, () => cut)
  io.crash()
  return problems
}

async function lives(seed: number | string): Promise<string[]> {
  const world = new SimWorld(seed)
  const disk = world.disk()
  const problems: string[] = []
  for (let n = 0; n < 6 && problems.length === 0; n++) problems.push(...(await life(world, disk, n)))
  return problems
}

/** About one seed in five cuts the power between a commit and its delivery. */
const crashSeeds = Array.from({ length: 16 }, (_, i) => i + 1)

test('through crashes whatever was committed is published, once', async () => {
  for (const seed of process.env.SEED === undefined ? crashSeeds : [process.env.SEED])
    assert.deepEqual(await lives(seed), [], `replay: SEED=${seed} node --test test/sql/local/bridge.test.ts`)
})

test('changes that a crash left in the outbox and nobody delivers are found', async () => {
  const { drain } = Outbox.prototype
  Outbox.prototype.drain = async () => {}
  try {
    let found = 0
    for (const seed of crashSeeds) found ||= (await lives(seed)).length
    assert.ok(found > 0)
  } finally {
    Outbox.prototype.drain = drain
  }
})

test("what applying calls has the rights of the table's owner, and can get no others", async () => {
  const [a, b] = await pair()
  await b.client.script(`create role keeper; alter table account owner to keeper;
    create function signed() returns trigger language plpgsql as $$
      begin reset session authorization; return new;
      exception when insufficient_privilege then new.name := current_user; return new; end $$;
    create trigger signed before insert on account for each row execute function signed();
    alter table account enable replica trigger signed`)
  await a.rows(`insert into account values (1, 'ada', 0)`)
  await meet(a, b, 'account_changes')
  await until('the appliers', 60_000, async () => (await accounts(b)).length > 0)
  assert.deepEqual((await b.client.query('select name from account')).rows, [{ name: 'keeper' }])
  for (const db of [a, b]) await db.close()
})
