/** A vector search keeps its recall under any filter, wherever the filter runs and whatever the planner expected of it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Draw } from './differential/random.ts'
import { connect, examined, places } from './search-work.ts'

const seed = Number(process.env.SEED ?? 1)
const rows = 6000
const topics = 60

/** Tenant 1 has half of the rows, 2 a tenth, 3 a hundredth and 4 twelve. Tenants 5 and 6 have only topics of their own. */
function tenantOf(id: number): number {
  const [topic, rank] = [id % topics, Math.floor(id / topics)]
  if (topic >= 50) return topic === 59 ? 6 : 5
  return rank < 60 ? 1 : rank < 72 ? 2 : rank === 72 ? 3 : rank === 73 && topic < 12 ? 4 : 7
}

const nearest = 'order by v <=> $1 limit 10'
const shapes = [
  `select id from chunk ${nearest}`,
  // No index finds these rows, and the planner cannot estimate them.
  `select id from open_chunk where owner + 0 = current_setting('app.tenant')::int ${nearest}`,
  `select id from open_chunk c where exists (select from member where tenant = c.owner and tenant + 0 = current_setting('app.tenant')::int) ${nearest}`,
]

for (const place of places)
  test(`recall for tenants of every size, ${place}`, async () => {
    await using node = await connect(place, true)
    const { db } = node
    const draw = new Draw(seed)
    const noise = (): number[] => Array.from({ length: 16 }, () => draw.next() - draw.next())
    const middles = Array.from({ length: topics }, noise)
    const near = (topic: number): string => `[${noise().map((x, i) => (middles[topic][i] + 0.6 * x).toFixed(3))}]`
    await db.script(`create extension vector; create role reader; create table member (tenant int primary key);
      insert into member select generate_series(1, 7); create table open_chunk (id int primary key, tenant int, owner int, v vector(16));
      create index on open_chunk (tenant)`)
    const vectors = Array.from({ length: rows }, (_, id) => near(id % topics))
    await db.query(
      'insert into open_chunk select n - 1, 1, t, v::vector from unnest($1::int[], $2::text[]) with ordinality u (t, v, n)',
      [vectors.map((_, id) => tenantOf(id)), vectors],
    )
    // The statistics give all rows to one tenant.
    await db.script(`create index by_distance on open_chunk using ${place === 'on one node' ? 'hnsw' : 'ivfflat'} (v vector_cosine_ops); analyze;
      update open_chunk set tenant = owner where owner > 1;
      create view chunk as select * from open_chunk where tenant + 0 = tenant and tenant = (select current_setting('app.tenant')::int)`)
    const ids = async (sql: string, question: string): Promise<number[]> =>
      (await db.query<{ id: number }>(sql, [question])).rows.map(({ id }) => id)
    const questions = Array.from({ length: place === 'on one node' ? 10 : 2 }, () => near(draw.below(50)))
    for (let tenant = 1; tenant <= 6; tenant++) {
      await db.query(`set app.tenant = '${tenant}'`)
      const found = shapes.map(() => 0)
      for (const question of questions) {
        const exact = await ids(
          `select id from open_chunk where owner = ${tenant} order by (v <=> $1) + 0 limit 10`,
          question,
        )
        for (const [i, shape] of shapes.entries()) {
          const result = await ids(shape, question)
          const right = exact.filter((id) => result.includes(id))
          assert.equal(result.length, 10, shape)
          assert.deepEqual(
            result.filter((id) => exact.includes(id)),
            right,
            `SEED=${seed}: the order of ${shape}`,
          )
          found[i] += right.length
        }
      }
      const recalls = found.map((count) => count / questions.length / 10)
      assert.ok(Math.min(...recalls) >= 0.95, `SEED=${seed}: tenant ${tenant} has recalls ${recalls}`)
      if (tenant === 3 || tenant === 4) assert.equal(recalls[0], 1)
    }
    await db.script(`alter table open_chunk enable row level security; grant select on open_chunk to reader;
      create policy own on open_chunk using (tenant = current_setting('app.tenant')::int); set role reader`)
    const work = async (tenant: number, where = 'true'): Promise<number> => {
      await db.query(`set app.tenant = '${tenant}'`)
      return examined(() => ids(`select id from open_chunk where ${where} ${nearest}`, questions[0]))
    }
    assert.ok((await work(4)) < 100, 'a small tenant reads only its own rows')
    for (const where of ['true', 'v <=> $1 < 1e-9', '1 - (v <=> $1) > 0.9999', '(select 1e-9) >= v <=> $1']) {
      const count = await work(1, where)
      // Remote cursors read ahead, by up to 1,024 entries each.
      assert.ok(count < (place === 'on one node' ? rows / 2 : rows / 2 + 2048), `${count} entries for ${where}`)
    }
  })
