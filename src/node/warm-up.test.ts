import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import pg from 'pg'
import { until } from '../../test/wait.ts'
import { probeCounts, setKnobs } from '../base/index.ts'
import { nodeIo } from '../io/node/index.ts'
import { checkConfig, startNode } from './index.ts'
import { WarmUp } from './warm-up.ts'

const warmUps = () => probeCounts.get('nodeWarmedUp') ?? 0

async function start(t: TestContext, warmsUpWhenIdle: boolean) {
  setKnobs({ warmUpDelayMs: 10, warmUpMs: 600_000 })
  const [io, data] = [nodeIo({ logLevel: 'error' }), mkdtempSync(join(tmpdir(), 'lattice-warm-up-'))]
  const config = checkConfig({ data, pg: '127.0.0.1:0', http: '127.0.0.1:0' }, 'test')
  const node = await startNode(config, { io, warmsUpWhenIdle })
  t.after(async () => {
    await node.stop()
    await io.stop()
    setKnobs()
    rmSync(data, { recursive: true })
  })
  return node
}

test('an idle server warms up after it is ready, and keeps no lock', async (t) => {
  const before = warmUps()
  const node = await start(t, true)
  assert.equal(warmUps(), before)
  await until('the warm-up', 120_000, () => warmUps() === before + 1)
  const client = new pg.Client({ host: '127.0.0.1', port: node.pgPort, user: 'lattice', database: 'lattice' })
  await client.connect()
  const { rows } = await client.query('select mode from pg_locks where pid is distinct from pg_backend_pid()')
  await client.end()
  assert.deepEqual(rows, [])
})

test('a new session interrupts the warm-up, which starts again later, and a stop ends it', async (t) => {
  const before = warmUps()
  const { opened } = await start(t, false)
  const warmUp = new WarmUp(opened)
  const interrupted = warmUp.run()
  const session = opened.database.connect({ user: 'lattice', database: 'lattice', parameters: new Map(), client: '' })
  await interrupted
  await warmUp.run()
  assert.equal(warmUps(), before)
  session.close()
  await warmUp.run()
  await warmUp.run()
  assert.equal(warmUps(), before + 1)
  const stopped = new WarmUp(opened)
  await Promise.all([stopped.run(), stopped.stop()])
  assert.equal(warmUps(), before + 1)
})
