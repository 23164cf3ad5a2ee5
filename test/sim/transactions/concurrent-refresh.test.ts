/** REFRESH MATERIALIZED VIEW CONCURRENTLY beside older snapshots and other refreshes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accounts, column, send, sessions, start } from './sessions.ts'

const schema = `${accounts};
  create materialized view shown as select *, repeat(md5(balance::text), case id when 1 then 9000 else 1 end) as note from account;
  create unique index on shown (id); create index on shown (balance)`
const refresh = 'refresh materialized view concurrently shown'
const raise = 'update account set balance = balance + 1'
const repeatable = 'begin isolation level repeatable read; select 1'

for (const nodes of [1, 3])
  test(`a snapshot keeps the rows of a view that is refreshed concurrently, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, schema, { maxInPlaceRefreshRows: 30 }, nodes)
    const [reader, first, second] = await sessions(cluster, nodes, 1, nodes)
    await reader.query('set enable_seqscan = off')
    const shows = async (balance: number, rows = 30) => {
      for (const where of ['true', 'id >= 0', 'balance > 0', `note like md5('${balance}') || '%'`])
        assert.deepEqual(await column(reader, `select balance from shown where ${where}`), Array(rows).fill(balance))
    }
    await reader.query(repeatable)
    await first.query(`begin; ${raise}; ${refresh}; ${raise}; ${refresh}`)
    const waiting = send(second, `begin; ${refresh}; commit`)
    await cluster.advance('1s')
    await first.query('commit')
    assert.equal(await waiting.ended, 'ok')
    await cluster.advance('10s')
    await shows(100)
    await reader.query('commit')
    await first.query(`begin; ${raise}; ${refresh}; rollback`)
    await shows(102)

    await first.query(`insert into account values (30, 102); ${refresh}`)
    await reader.query(repeatable)
    await first.query(`${raise}; ${refresh}`)
    await shows(102, 31)
    await reader.query('rollback')
    await shows(103, 31)
  })
