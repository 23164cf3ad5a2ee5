/** Three regions, 80 ms apart: the round trips of an application in `west`, its constraints, and the loss of a region. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { knobs, probeCounts, setKnobs } from '../../src/base/index.ts'
import { Balancer } from '../../src/client/connection/balancer.ts'
import { unreadyReason } from '../../src/node/cluster/cluster-status.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { parseConnectionString } from '../../src/wire/pg-client/connection-string.ts'
import { column, send, session, sessions } from './transactions/sessions.ts'

const regions = ['east', 'west', 'south']
const regionOf = (node) => regions[Math.floor((node - 1) / 3)]
const byRegion = (table) =>
  regions
    .map((r) => `create table ${table}_${r} partition of ${table} for values in ('${r}') with (regions = '${r}');`)
    .join('')
let cluster: SimCluster
let key = 0

before(async () => {
  const localities = Array.from({ length: 9 }, (_, i) => `region=${regionOf(i + 1)},zone=z${i}`)
  cluster = await simCluster({ nodes: 9, seed: Number(process.env.SEED ?? 1), localities })
  await cluster.connect(1).script(`create role app; grant create on schema public to app; set role app;
    create table plan (id int primary key, fee int) with (read_lease_regions = '${regions}');
    create table rider (region text, id int, phone text, trips int default 0, primary key (region, id)) partition by list (region);
    create table trip (region text, id bigserial, rider int, plan int references plan, at timestamptz default '2024-05-06 07:00Z',
      primary key (region, id), foreign key (region, rider) references rider on delete cascade) partition by list (region);
    ${byRegion('rider')} ${byRegion('trip')}
    create table depot (id int primary key, name text unique, bikes int default 0) with (regions = 'east');
    create table bike (id uuid primary key default gen_random_uuid(), depot int references depot) with (regions = 'east');
    create index on rider (phone); create index on trip (region, rider); create index on bike (depot);
    insert into plan select g, g from generate_series(1, 300) g;
    insert into rider select r, g, r || g from unnest('{${regions}}'::text[]) r, generate_series(1, 200) g;
    insert into trip (region, rider, plan) select 'south', g, 1 from generate_series(1, 200) g;
    insert into depot select g, 'd' || g from generate_series(1, 200) g; analyze; reset role`)
  cluster.slow([1, 2, 3], [4, 5, 6, 7, 8, 9], '40ms')
  cluster.slow([4, 5, 6], [7, 8, 9], '40ms')
  await cluster.advance('40s')
})
after(() => cluster[Symbol.asyncDispose]())

/** The fewest of three runs. The first ones ask for read leases and sequence values. */
async function roundTrips(node, statements) {
  const [client, trips] = [await session(cluster, node), []]
  for (let run = 0; run < 3; run++) {
    const start = cluster.now
    key++
    for (const text of statements) await client.query(text.replaceAll('#', key))
    trips.push(Math.floor((cluster.now - start) / 80))
    await cluster.advance('150ms')
  }
  await client.end()
  return Math.min(...trips)
}

const count = "update rider set trips = trips + 1 where region = 'west' and id = #"
const ride = "insert into trip (region, rider, plan) values ('west', #, #)"
const local = [
  [count],
  [ride],
  ['begin', ride, count, 'notify trips', 'commit'],
  ["select * from rider where phone = 'west#' limit 1"],
  [ride, "delete from rider where region = 'west' and id = #"],
]

test('work on local rows stays in the region, through each of its nodes', async () => {
  for (const node of [4, 5, 6])
    for (const statements of local) assert.equal(await roundTrips(node, statements), 0, `${node}: ${statements}`)
})

const page = `select r.phone, (select json_agg(t.at) from trip t where t.region = 'south' and t.rider = r.id)
  from rider r where r.region = 'south' and r.id >= # order by r.id limit 3`

test("a statement on another region's rows takes one round trip", async () => {
  assert.equal(await roundTrips(5, [page]), 1)
  assert.equal(await roundTrips(5, ["select * from depot d left join bike b on b.depot = d.id where name = 'd#'"]), 1)
  const writes = [
    'begin',
    'insert into bike (depot) values (#)',
    'update depot set bikes = bikes + 1 where id = #',
    'commit',
  ]
  assert.equal(await roundTrips(5, writes), 3)
})

test("views, CTEs and policies go along, with the session's role and settings", async () => {
  await cluster.connect(1).script(`create role clerk; grant clerk to app;
    create table crew (who int, depot int, primary key (who, depot)) with (regions = 'east');
    create table shift (id int primary key, depot int, hours int) with (regions = 'east'); create index on shift (depot);
    insert into crew values (1, 1), (2, 2), (2, 3); insert into shift select g, g % 4, g % 4 from generate_series(1, 8) g;
    alter table crew enable row level security; alter table shift enable row level security;
    create policy own on crew using (who = nullif(current_setting('app.who', true), '')::int);
    create policy own on shift to app using (exists (select from crew c where c.depot = shift.depot));
    create view every_shift as table shift; create view own_shift with (security_invoker) as table shift;
    grant select on crew, shift, every_shift, own_shift, depot to public`)
  await cluster.advance('15s')
  const [near, far] = await sessions(cluster, 2, 5)
  const queries = [
    'select count(*)::int from depot d join shift s on s.depot = d.id where 6 / hours > 0',
    'with mine as materialized (table own_shift) select count(*)::int from mine',
    'select count(s.id)::int from every_shift e left join shift s using (id) having count(*) = 8',
  ]
  for (const [setting, count] of Object.entries({
    'app.who = 1': 2,
    "app.who = ''": 0,
    'app.who = 2': 4,
    'role clerk': 0,
  }))
    for (const client of [near, far]) {
      await client.query(`set ${setting}`)
      probeCounts.clear()
      for (const query of queries) assert.deepEqual(await column(client, query), [count], `${setting}: ${query}`)
      assert.equal(probeCounts.get('remoteQueries'), client === far ? queries.length : undefined)
    }
  for (const query of queries) assert.equal(await roundTrips(5, ['set app.who = 2', query]), 1, query)
})

test('the regional fast paths are taken while their switches are on, and only then', async () => {
  for (const isOn of [false, true]) {
    setKnobs({ ...knobs, remoteQueries: isOn, referenceGuards: isOn })
    probeCounts.clear()
    await roundTrips(4, [`select ${isOn} as ${isOn}, name from depot where name = 'd#'`, ride])
    assert.deepEqual([probeCounts.has('remoteQueries'), probeCounts.has('referenceGuards')], [isOn, isOn])
  }
})

test("a node's first block of a sequence lasts for hundreds of rows", async () => {
  const client = await session(cluster, 6)
  await client.query('create sequence ticket')
  await client.query("select nextval('ticket')")
  const start = cluster.now
  for (let i = 0; i < 5; i++) await client.query("select nextval('ticket') from generate_series(1, 40)")
  assert.ok(cluster.now - start < 80)
})

test("a remote query has the session's settings, snapshot, writes and errors", async () => {
  const [near, far] = await sessions(cluster, 8, 5)
  const rows = async (client) => (await client.query(page.replace('#', '1'))).rows
  for (const client of [near, far]) await client.query("set timezone = 'Asia/Tokyo'")
  probeCounts.clear()
  const first = await rows(far)
  assert.deepEqual([first, probeCounts.get('remoteQueries')], [await rows(near), 1])
  await far.query('begin isolation level repeatable read')
  await rows(far)
  await near.query("update rider set phone = 'new' where region = 'south' and id = 1")
  assert.deepEqual(await rows(far), first)
  await far.query("update rider set phone = 'own' where region = 'south' and id = 2")
  assert.equal((await rows(far))[1].phone, 'own')
  await far.query('rollback')
  assert.equal((await rows(far))[0].phone, 'new')
  assert.equal(await send(far, "select 1 / bikes from depot where name = 'd1'").ended, '22012')
})

for (const [i, change] of ['delete from plan', 'update plan set id = -id', 'select from plan'].entries()) {
  const [text, outcome] = i < 2 ? [`${change} where id = #`, '23503'] : [`${change} where id = # for update`, 'ok']
  const insert = "insert into trip (region, rider, plan) values ('west', 200, #)"
  test(`${text} and a child's insert exclude each other`, async () => {
    const [parent, child] = await sessions(cluster, 2, 5)
    for (const [j, [first, second]] of [
      [
        [parent, text],
        [child, insert],
      ],
      [
        [child, insert],
        [parent, text],
      ],
    ].entries()) {
      const id = 250 + 2 * i + j
      await first[0].query(`begin; ${first[1].replace('#', id)}`)
      const waiting = send(second[0], second[1].replace('#', id))
      await cluster.advance('1s')
      assert.equal(waiting.state, 'waiting')
      await first[0].query('commit')
      assert.equal(await waiting.ended, outcome)
    }
  })
}

test('a client prefers the nodes of its region', async () => {
  const io = cluster.world.node(cluster.world.disk('app'), 'node4')
  const balancer = new Balancer(io, parseConnectionString('postgres://lattice@node1:7432/lattice?sslmode=disable'), {})
  const settled = async (work) => (await Promise.all([work, cluster.advance('1500ms')]))[0]
  await settled(balancer.refresh())
  await settled(balancer.connect())
  const channels = await settled(Promise.all([1, 2, 3, 4, 5, 6].map(() => balancer.connect())))
  assert.deepEqual(
    new Set(channels.map((one) => balancer.addressOf(one))),
    new Set([4, 5, 6].map((n) => `node${n}:7432`)),
  )
  io.kill()
})

test('a write through the partitioned table is fenced by DDL that its gateway has missed', async () => {
  const [writer, owner] = await sessions(cluster, 9, 5)
  await writer.query("begin; insert into rider values ('west', 999, 'none', -1)")
  // A lost table lock stands for a gateway that the DDL could not reach.
  const { store } = cluster.opened(9).opened
  for (const { owner } of [...store.tables.held()]) store.tables.releaseAll(owner)
  await owner.query('alter table rider add check (trips >= 0)')
  assert.equal(await send(writer, 'commit').ended, '40001')
})

test('a region goes on, and stays ready, while another is lost', async () => {
  for (const node of [1, 2, 3]) await cluster.vanish(node)
  await cluster.advance('12s')
  for (const statements of local) assert.equal(await roundTrips(6, statements), 0, `${statements}`)
  assert.equal(unreadyReason(cluster.opened(6).opened), undefined)
  await assert.rejects(column(await session(cluster, 6), 'select from depot'), { code: '08006' })
})
