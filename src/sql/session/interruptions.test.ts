/** A session driven step by step, with something coming between two steps. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { END, ROW, type Step, WAIT } from '../../base/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { openDatabase } from '../../node/index.ts'
import type { Portal, SqlSession } from '../session-api.ts'
import type { Session } from './session.ts'

async function twoSessions(t: TestContext): Promise<Session[]> {
  const io = nodeIo({ logLevel: 'error' })
  const directory = mkdtempSync(join(tmpdir(), 'lattice-interruptions-'))
  const opened = await openDatabase({ io, directory })
  t.after(async () => {
    await opened.close()
    await io.stop()
    rmSync(directory, { recursive: true })
  })
  const options = { user: 'lattice', database: 'lattice', parameters: new Map(), client: 'test' }
  return [opened.database.connect(options), opened.database.connect(options)] as Session[]
}

function step(portal: Portal, rows: unknown[] = [], maxRows = 0): Step {
  const slot = portal.fields?.[0].slot
  return portal.run({ row: (r) => rows.push(r[slot!]) > 0, copyOut: () => true }, maxRows)
}

/** To the portal's end, or to so many rows. */
async function finish(portal: Portal, maxRows = 0): Promise<unknown[]> {
  const rows: unknown[] = []
  for (;;) {
    const at = step(portal, rows, maxRows)
    if (at === END || at === ROW) return rows
    if (at === WAIT) await portal.ready()
  }
}

async function run(session: SqlSession, text: string): Promise<void> {
  const script = session.script(text)
  for (let portal = script.next(); portal !== undefined; portal = script.next()) await finish(portal)
}

test('a cancel that comes during a large commit does not call it failed', async (t) => {
  const [session] = await twoSessions(t)
  session.database.store.largeBytes = 1000
  await run(session, 'begin; create table t as select generate_series(1, 1000)')
  const commit = session.script('commit').next()!
  assert.equal(step(commit), WAIT)
  session.cancel()
  await commit.ready()
  await finish(commit)
  assert.equal(commit.tag, 'COMMIT')
})

test('listeners hear of a commit whose client has gone meanwhile', async (t) => {
  const [session, listener] = await twoSessions(t)
  const heard = Promise.withResolvers<string>()
  listener.events = { ...listener.events, notification: (_process, channel) => heard.resolve(channel) }
  await run(listener, 'create table t (n int); listen news')
  await run(session, 'begin; insert into t values (1); notify news')
  assert.equal(step(session.script('commit').next()!), WAIT)
  session.close()
  assert.equal(await heard.promise, 'news')
})

test('closing a portal that is through leaves its plan to who runs it by then', async (t) => {
  const [session] = await twoSessions(t)
  const statement = session.prepare('values (1), (2), (3)', [])
  const first = session.bind(statement, [])
  await finish(first)
  const second = session.bind(statement, [])
  await finish(second, 1)
  first.close()
  await finish(session.bind(statement, []))
  assert.deepEqual(await finish(second), [2, 3])
})

test('a portal that gives some rows at a time keeps its snapshot, and the versions in it', async (t) => {
  const [session, other] = await twoSessions(t)
  await run(other, 'create table t (id int primary key, v int); insert into t values (1, 0), (2, 0), (3, 0)')
  await run(session, 'begin')
  const portal = session.bind(
    session.prepare('select (select v from t where id = i) from generate_series(1, 3) i', []),
    [],
  )
  await finish(portal, 1)
  const { snapshot, store } = session.block.tx!
  await run(other, 'update t set v = 1 where id = 2')
  await run(session, 'update t set v = 1 where id = 3; select 1')
  store.retentionMs = 0
  store.collect()
  assert.ok(store.engine.collectedBefore <= snapshot)
  assert.deepEqual(await finish(portal), [0, 0])
})

test('nextval and setval are answered when their record is durable, though nothing else is written', async (t) => {
  const [session] = await twoSessions(t)
  const { store } = session.database
  await run(session, 'create sequence s')
  for (const call of ["nextval('s')", "setval('s', 99, false)"]) {
    const visible = store.latest()
    await run(session, `select ${call}`)
    assert.ok(store.latest() > visible, call)
  }
})
