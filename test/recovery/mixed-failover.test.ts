/** Failover between the client of one release and the node of another. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { lastRelease } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { channelSessions } from '../../src/cluster/transport.ts'
import { simCluster } from '../../src/testing/index.ts'
import { startLossyProxy } from '../clients/lossy-proxy.ts'
import { startNode } from '../cluster/node-process.ts'
import { checkOutPrevious } from './previous-release.ts'

for (const earlier of ['client', 'node'])
  test(`a ${earlier} of ${lastRelease.commit}`, async () => {
    await using stack = new AsyncDisposableStack()
    const directory = stack.adopt(mkdtempSync(join(tmpdir(), 'lattice-mixed-')), (path) =>
      rmSync(path, { recursive: true }),
    )
    const launcher = checkOutPrevious(lastRelease.commit, directory)
    const node = await startNode(join(directory, 'data'), earlier === 'node' ? { launcher } : {})
    stack.defer(async () => void (await node.end('SIGKILL')))
    const { port, cuts, crash, close } = await startLossyProxy(node.pgPort)
    stack.defer(close)
    const admin = stack.use(await open(node.url))
    await admin.script('create role app; create table t (n int); grant all on t to app')
    const source = join(earlier === 'client' ? directory : join(import.meta.dirname, '../..'), 'src/client')
    const db = stack.use(
      await (await import(`${source}/index.ts`)).open(`postgres://lattice@127.0.0.1:${port}/lattice`),
    )
    const session = await (await import(`${source}/pg.ts`)).createPool(db).connect()
    session.on('error', () => {})
    const run = async (...texts: string[]) => {
      for (const text of texts) await session.query(text)
    }
    const state = { name: 'state', text: "select current_user::text as role, current_setting('app.tenant') as tenant" }

    await run("set app.tenant = '7'", 'set role app', 'prepare put (int) as insert into t values ($1)')
    await session.query(state)
    cuts.response.push('INSERT 0')
    assert.deepEqual((await session.query('insert into t values (1) returning n')).rows, [{ n: 1 }])
    assert.deepEqual((await session.query(state)).rows, [{ role: 'app', tenant: '7' }])

    cuts.response.push('COMMIT')
    await run('begin', 'execute put (2)', 'commit')

    cuts.request.push('put (3)')
    const interrupted = run('begin', 'execute put (3)', 'commit')
    if (earlier === 'client') await interrupted
    else {
      await assert.rejects(interrupted, { code: '40001' })
      await assert.rejects(run('execute put (-1)'), { code: '25P02' })
      await run('rollback', 'execute put (3)')
    }

    await run('begin', 'select pg_advisory_xact_lock(1)', 'execute put (-2)')
    await crash()
    await assert.rejects(run('commit'), earlier === 'node' ? { code: '40001' } : Error)
    assert.deepEqual(cuts, { request: [], response: [] })
    assert.deepEqual(await admin.sql`select array_agg(n order by n) as all from t`, [{ all: [1, 2, 3] }])
  })

test('the stream on which a gateway of 3efe44f1 offers a session is closed, without waiting for a timeout', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-mixed-'))
  t.after(() => rmSync(directory, { recursive: true }))
  checkOutPrevious('3efe44f1', directory)
  const { PeerStreams } = await import(join(directory, 'src/cluster/peer-streams.ts'))
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const { opened, database } = cluster.opened(1)
  const stream = new PeerStreams(database.io, opened.transport, channelSessions, assert.fail).open(2, Buffer.from('{}'))
  const onClose = t.mock.fn()
  stream.onClose(onClose)
  await cluster.advance('50ms')
  assert.equal(onClose.mock.callCount(), 1)
})
