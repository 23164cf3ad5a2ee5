/** The HTTP broker with tokens, and in a cluster. Its conformance run is in test/conformance/http-broker.test.ts. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { brokerConnector } from '../../src/io/node/brokers/index.ts'
import { type NodeProcess, startNode } from '../cluster/node-process.ts'
import { freePort } from '../cluster/process-cluster.ts'
import { checks, type Subject } from './conformance.ts'
import { roundTrip, securitySuite } from './server-suite.ts'
import { writerToken } from './servers/lattice.ts'
import { password, userInfo } from './servers/launcher.ts'

securitySuite('http', ({ server, connect }) => {
  test('a token without the broker scope is rejected', async () => {
    const anonymous = server().url.replace(`${userInfo}@`, '')
    await assert.rejects(connect(anonymous), { code: 'invalid_password' })
    await assert.rejects(connect(`${anonymous}&token=${writerToken}`), { code: 'insufficient_privilege' })
    await roundTrip(await connect(`${anonymous}&token=${encodeURIComponent(password)}`))
  })
})

test('every node of a cluster serves the same log', { timeout: 120_000 }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-http-broker-'))
  const nodes: NodeProcess[] = []
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.end('SIGKILL')))
    rmSync(directory, { recursive: true })
  })
  const seed = `127.0.0.1:${await freePort()}`
  nodes.push(await startNode(join(directory, '1'), { args: ['--peer', seed] }))
  for (const name of ['2', '3'])
    nodes.push(
      await startNode(join(directory, name), { args: ['--peer', `127.0.0.1:${await freePort()}`, '--join', seed] }),
    )
  let turn = 0
  const through = (group: string) => {
    const connect = async () => {
      const broker = await brokerConnector(`http://127.0.0.1:${nodes[turn++ % 3].httpPort}?group=${group}`).connect()
      t.after(() => broker.close())
      return broker
    }
    return { connect } as Subject
  }
  await checks['subscribers see concurrent publishers in one order'](through('a'))
  await checks['messages arrive once, in order and unchanged'](through('b'))
  await checks['a backlog arrives in bounded batches'](through('c'))
})
