/** pg_stat_statements shows no literal, whichever cache has served the statement. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { column, session, start } from '../sim/transactions/sessions.ts'

test('literals become parameters after multibyte text and in long lists', async (t) => {
  const db = await session(await start(t, 'create table t (a int, b text)', {}, 1), 1)
  await db.query('reset role; create extension pg_stat_statements; set role app')
  const list = (item) => Array.from({ length: 16 }, (_, i) => item(i)).join(', ')
  for (const [text, shown] of [
    ["select a from t where b = '東京都' or b = 'secret'", 'select a from t where b = $1 or b = $2'],
    [`delete from t where b in (${list((i) => `'é${i}'`)}) and a = 7`, 'delete from t where b in ($1, $2) and a = $3'],
    [`insert into t values ${list((i) => `(${i}, 'ü')`)}`, 'insert into t values ($1, $2), ($3, $4)'],
  ]) {
    await db.query(text)
    const texts = await column(db, 'select query from pg_stat_statements')
    assert.ok(texts.includes(shown), texts.join('\n'))
  }
})
