/** crypt() hashes in a worker: others are answered meanwhile, it is cancelled, and what takes for ever is refused. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serve } from '../held-workers.fixture.ts'

const salt = '$2a$08$abcdefghijklmnopqrstuu'
const hashing = `select crypt('a', '${salt}') as hash`

test('others are answered while a password is hashed; the statement is cancelled and times out', {
  timeout: 60_000,
}, async () => {
  const held: (() => void)[] = []
  const connect = await serve(held)
  const [slow, other] = [await connect(), await connect()]
  await slow.query('create extension pgcrypto')
  const { rows } = await slow.query<{ pid: number }>('select pg_backend_pid() as pid')
  const first = slow.query<{ hash: string }>(hashing)
  while (held.length === 0) await other.query('select 1')
  held.shift()!()
  assert.match((await first).rows[0].hash, /^\$2a\$08\$abcdefghijklmnopqrstuu.{31}$/)

  const cancelled = assert.rejects(slow.query(hashing), { code: 'query_canceled', message: /user request/ })
  while (held.length === 0) await other.query('select 1')
  await other.query('select pg_cancel_backend($1)', [rows[0].pid])
  await cancelled
  await slow.query("set statement_timeout = '5ms'")
  await assert.rejects(slow.query(hashing), { code: 'query_canceled', message: /statement timeout/ })
  await slow.query('reset statement_timeout')
  // The worker has the first of them; the other has left the queue.
  const last = slow.query<{ hash: string }>(hashing)
  held.shift()!()
  while (held.length === 0) await other.query('select 1')
  held.shift()!()
  assert.equal((await last).rows.length, 1)
  assert.equal(held.length, 0)
})

test('what is not there of pgcrypto is refused with what is', { timeout: 60_000 }, async () => {
  const db = await (await serve(undefined))()
  await db.query('create extension pgcrypto')
  const refused = async (sql: string, code: string, hint: RegExp | undefined) =>
    assert.rejects(db.query(`select ${sql}`), (error: { code: string; hint?: string }) => {
      assert.equal(error.code, code, sql)
      assert.match(error.hint ?? '', hint ?? /^$/)
      return true
    })
  await refused("crypt('a', 'ab')", 'feature_not_supported', /\$2a\$/)
  await refused("crypt('a', '$2a$17$abcdefghijklmnopqrstuu')", 'program_limit_exceeded', undefined)
  await refused("gen_salt('des')", 'feature_not_supported', /bf/)
  await refused("encrypt('a', 'b', 'bf')", 'feature_not_supported', /aes/)
  await refused("pgp_sym_encrypt('a', 'b')", 'feature_not_supported', /PGP/)
  await assert.rejects(db.query('create extension timescaledb'), { code: 'feature_not_supported' })
})
