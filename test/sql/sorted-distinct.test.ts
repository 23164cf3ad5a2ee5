/** DISTINCT with ORDER BY sorts without hashing first when the rows are nearly unique. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('only nearly unique rows are sorted first, and both plans return the same rows', async () => {
  await using db = await open(':memory:')
  await db.script(`
    create table t (id int primary key, name text, amount numeric, kind int);
    insert into t select i, nullif(md5((i % 980)::text), md5('7')), round(i % 980, i / 980), i % 3 from generate_series(1, 1000) i;
    create view unknown as select * from t offset 0;
    analyze t`)
  const planOf = async (text: string) => JSON.stringify((await db.query(`explain ${text}`)).rows)
  for (const [text, sortsFirst] of [
    ['select distinct name from t order by name', true],
    ['select distinct name from t where id > 2 order by name desc nulls last offset 3', true],
    ['select distinct amount from t order by 1', true],
    ['select distinct kind % 2 as odd, name from t order by 1, 2', true],
    ['select distinct kind from t where id < 4 order by kind', false],
    ['select distinct name, kind from t where id < 900 order by name', false],
    ['select distinct name from t, generate_series(1, 3) order by name', false],
  ] as const) {
    assert.equal(!(await planOf(text)).includes('HashAggregate'), sortsFirst, text)
    assert.equal((await planOf(text)).includes('Limit'), text.includes('offset'), text)
    const hashed = text.replace('from t', 'from unknown')
    assert.match(await planOf(hashed), /HashAggregate/)
    const [{ rows }, expected] = [await db.query(text), await db.query(hashed)]
    assert.deepEqual(rows, expected.rows, text)
  }
})
