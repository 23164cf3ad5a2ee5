/** Generated code returns the rows and raises the errors of the interpreter. Replay with SEED=n. */

import assert from 'node:assert/strict'
import { after, before, mock, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { Source } from '../../src/sql/plan/expressions/generate.ts'
import { Queries } from '../../src/sql/plpgsql/queries.ts'
import { scaled } from '../scale.ts'
import { Draw } from './differential/random.ts'
import { routineScript } from './differential/routines.ts'

const seed = Number(process.env.SEED ?? 1)
const never = 2 ** 31 - 1

let db: Client
before(async () => {
  db = await open(':memory:')
})
after(() => db.close())

async function outcome(script: string, threshold: number): Promise<unknown> {
  await using tx = await db.begin()
  try {
    await tx.query(`set local lattice.compile_threshold = ${threshold}`)
    const [, ...statements] = script.split(/^begin;|;\s+(?=select g,)|; rollback$/)
    await tx.query(statements[0])
    return (await tx.query(statements[1])).rows
  } catch (error) {
    const { code, message, where } = error as Record<string, string>
    return { code, message, where }
  } finally {
    await tx.rollback()
  }
}

test('random functions give the same rows and errors, compiled or not', async (t) => {
  const finish = t.mock.method(Source.prototype, 'finish')
  const count = Number(process.env.ROUTINES ?? scaled(50, 150))
  let failures = 0
  for (let number = 0; number < count; number++) {
    const script = routineScript(new Draw(seed * 10_007 + number))
    const expected = await outcome(script, never)
    failures += Number(!Array.isArray(expected))
    for (const threshold of [0, 3])
      assert.deepEqual(await outcome(script, threshold), expected, `SEED=${seed} ${script}`)
  }
  assert.ok(finish.mock.callCount() > count && failures > count / 20 && failures < count / 2, `${failures} failures`)
})

test('an iteration that is handed back is undone first', async () => {
  const script = `begin; create function drawn() returns text language plpgsql as $$
    declare total int := 0; asked int := 0;
    begin
      for i in 1..50 loop
        total := total + i;
        if i % 10 = 0 then select asked + 1 into asked; end if;
      end loop;
      return total || ' ' || asked;
    end $$; select g, drawn() from generate_series(1, 1) g; rollback`
  assert.deepEqual(await outcome(script, 0), [{ g: 1, drawn: '1275 5' }])
})

test('names and literals do not reach the generated text', async (t) => {
  const finish = t.mock.method(Source.prototype, 'finish')
  const script = `begin; create function drawn("*/ marker" text) returns text language plpgsql as $$
    declare "marker\`}" text := '';
    begin
      <<"marker:">> for i in 1..2 loop "marker\`}" := lower("marker\`}" || "*/ marker" || '"); marker(' || i); end loop;
      return "marker\`}";
    end $$; select g, drawn('marker') as "marker" from generate_series(1, 2) g where g::text || 'marker' <> 'marker'''; rollback`
  assert.deepEqual(await outcome(script, 0), await outcome(script, never))
  assert.ok(finish.mock.callCount() >= 2)
  for (const { result } of finish.mock.calls) assert.doesNotMatch(String(result), /marker/)
})

for (const body of ['loop n := n + 1; n := n - 1; end loop', 'for i in 1..2 loop loop null; end loop; end loop'])
  test(`a compiled loop ends at the statement timeout: ${body}`, async () => {
    await using tx = await db.begin()
    await tx.script(`set local lattice.compile_threshold = 0;
      create function endless(n int) returns int language plpgsql as $$ begin if n > 1 then ${body}; end if; return n; end $$;
      set local statement_timeout = 50`)
    await assert.rejects(tx.query('select endless(g) from generate_series(1, 2) g'), /statement timeout/)
    await tx.rollback()
  })

test('compiled and inlined functions follow a new definition and a revoked privilege', async () => {
  await db.script(`create role caller; create function rate() returns int language sql stable as 'select 2';
    create function scaled(n int) returns int language plpgsql as $$ begin return n * rate(); end $$`)
  const sum = async (role = 'lattice') => {
    await using tx = await db.begin()
    await tx.query(`set local role ${role}`)
    const { rows } = await tx.query<{ sum: number }>(
      'select sum(scaled(g) + rate())::int as sum from generate_series(1, 1000) g',
    )
    await tx.commit()
    return rows[0].sum
  }
  assert.equal(await sum('caller'), 2 * 500_500 + 2000)
  await db.query("create or replace function rate() returns int language sql stable as 'select 3'")
  assert.equal(await sum('caller'), 3 * 500_500 + 3000)
  await db.query('revoke execute on function rate from public')
  await assert.rejects(sum('caller'), /permission denied for function rate/)
  assert.equal(await sum(), 3 * 500_500 + 3000)
})

test('the interpreter evaluates as many expressions for 2,000 iterations or calls as for 20,000', async () => {
  await db.query(`create function sign_of(n int) returns int language plpgsql as
    $$ begin if n % 2 = 0 then return 1; end if; return -1; end $$`)
  const evaluate = mock.method(Queries.prototype, 'evaluate')
  for (const count of [2000, 20_000])
    for (const sql of [
      `do $$ declare s bigint := 0; begin for i in 1..${count} loop s := s + i % 7; end loop; end $$`,
      `select sum(sign_of(g)) from generate_series(1, ${count}) g`,
    ]) {
      evaluate.mock.resetCalls()
      await db.query(sql)
      assert.ok(evaluate.mock.callCount() <= 1002, `${evaluate.mock.callCount()} for ${sql}`)
    }
  evaluate.mock.restore()
})
