/** Both clients on our own database: embedded in memory and in a directory, and remote over a socket. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { nodeIo } from '../io/node/index.ts'
import { openDatabase } from '../node/index.ts'
import { PgServer } from '../wire/index.ts'
import { clientConformance } from './client.conformance.ts'
import { EmbeddedChannel } from './connection/embedded-channel.ts'
import { open } from './open/open.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-embedded-'))
const cleanups: (() => Promise<void>)[] = []

after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup()
  rmSync(directory, { recursive: true })
})

clientConformance('embedded in memory', () => open(':memory:'))
clientConformance('embedded in a directory', () => open(join(directory, 'data')))
clientConformance('remote', async () => {
  const io = nodeIo({ logLevel: 'warn' })
  const opened = await openDatabase({ io, directory: undefined })
  const server = await PgServer.start({ io, database: opened.database, host: '127.0.0.1', port: 0 })
  cleanups.push(async () => {
    await server.stop(1000)
    await opened.close()
    await io.stop()
  })
  return open(`postgres://lattice@127.0.0.1:${server.port}/lattice`)
})

test('a directory keeps what was committed', async () => {
  const path = join(directory, 'kept')
  {
    await using db = await open(path)
    await db.script('create table t (a int primary key); insert into t values (1), (2)')
  }
  await using again = await open(path)
  assert.deepEqual((await again.query('select a from t order by a')).rows, [{ a: 1 }, { a: 2 }])
})

test('a script is there whole or not at all, whenever its session is closed', async () => {
  const io = nodeIo({ logLevel: 'warn' })
  const opened = await openDatabase({ io, directory: join(directory, 'closed') })
  cleanups.push(() => opened.close().then(() => io.stop()))
  const connect = () => new EmbeddedChannel(io, opened.database, 'lattice', 'lattice', '')
  const other = connect()
  await other.script('create table t (a int)')
  for (let turns = 0; turns < 20; turns++) {
    const session = connect()
    const work = `insert into t values (1); create table n as values (1); insert into t values (-1)`
    const running = session.script(work).catch(() => {})
    for (let i = 0; i < turns; i++) await undefined
    await session.close()
    await running
    await other.script('create table if not exists n as values (1); insert into n values (2)')
    const [{ rows }] = await other.script(
      'select coalesce(sum(a), 0) as sum, (select count(*) from n) from t; drop table n',
    )
    assert.deepEqual(rows, [{ sum: 0, count: 2 }])
  }
})

test('a directory can change its compaction strategy, and other targets reject one', async () => {
  const path = join(directory, 'strategies')
  const compaction = 'size-tiered'
  {
    await using db = await open(path, { compaction })
    await db.script('create table t as select 1 as a; checkpoint')
  }
  await assert.rejects(open(path, { compaction: 'tiered' as never }), { code: 'invalid_parameter_value' })
  await assert.rejects(open(':memory:', { compaction }), { code: 'invalid_parameter_value' })
  await using db = await open(path, { compaction: 'leveled' })
  assert.deepEqual((await db.query('select a from t')).rows, [{ a: 1 }])
})
