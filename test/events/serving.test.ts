/** Tokens for one event database, deleting a database, and a program that serves its own store. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { test } from 'node:test'
import { EventStore, view } from '../../src/client/events/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, startNode } from '../../src/node/index.ts'
import { issueAuthority, issueCertificate } from '../../src/security/certificates.ts'
import { simCluster } from '../../src/testing/index.ts'
import { rowsOf } from '../sql/quorum/rows.ts'
import { ask } from './port.ts'

const token = <const Scope>(name: string, ...scopes: Scope[]) => ({
  name,
  scopes,
  sha256: createHash('sha256').update(name).digest('hex'),
})
const bearer = (name: string) => ({ authorization: `Bearer ${name}` })

test('a limited token reaches only its database, and an admin deletes one', async (t) => {
  const [data, io] = [mkdtempSync(join(tmpdir(), 'lattice-tokens-')), nodeIo({ logLevel: 'error' })]
  const tokens = [token('all', 'read', 'write'), { ...token('ann', 'read', 'write', 'admin'), databases: ['ann'] }]
  const node = await startNode(checkConfig({ data, pg: '127.0.0.1:0', http: '127.0.0.1:0', tokens }, 'test'), { io })
  t.after(() =>
    node
      .stop()
      .then(() => io.stop())
      .then(() => rmSync(data, { recursive: true })),
  )
  const url = `http://127.0.0.1:${node.httpPort}`
  const as = (name: string, request: string) =>
    ask(url + request.split(' ')[1], { method: request.split(' ')[0], headers: bearer(name) })
  assert.deepEqual([(await as('ann', 'PUT /db/ann')).status, (await as('all', 'PUT /db/bob')).status], [201, 201])
  for (const request of [
    'GET /db/bob/e',
    'GET /bob/total',
    'PUT /db/eve',
    'DELETE /db/bob',
    'GET /broker/v1/topics',
    'POST /decommission',
  ])
    assert.equal((await as('ann', request)).status, 403, request)
  assert.deepEqual((await as('ann', 'GET /db')).body, { databases: ['ann'] })
  await using phone = await EventStore.open('ann')
  await phone.append({ n: 1 })
  await assert.rejects(phone.sync(`${url}/db/bob`, { token: 'ann', live: true }), { sqlstate: '42501' })
  assert.equal((await phone.sync(`${url}/db/ann`, { token: 'ann' })).sent, 1)
  assert.deepEqual([(await as('all', 'DELETE /db/ann')).status, (await as('ann', 'DELETE /db/ann')).status], [403, 204])
  await assert.rejects(phone.sync(`${url}/db/ann`, { token: 'ann' }), { sqlstate: '3D000' })
  assert.equal((await as('ann', 'PUT /db/ann')).body.count, 0)
})

test('the events of a deleted database return from no node and no later backup', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '120s' })
  const on = (node: number) => rowsOf(cluster.connect(node))
  const [create, drop] = [
    'create table t (v int) with (replication = local)',
    "select lattice_drop_event_database('t')",
  ]
  await cluster.connect(1).script(`${create}; insert into t values (1); create role app`)
  await on(1)("select lattice_backup('s3://b/c')")
  await assert.rejects(on(2)(drop), { sqlstate: '55006' })
  await on(2)('drop table t')
  await assert.rejects(cluster.connect(2).script(`set local role app; ${drop}`), { sqlstate: '42501' })
  await cluster.crash(3)
  await assert.rejects(on(2)(drop), { sqlstate: '08006' })
  await cluster.restart(3)
  await cluster.settle()
  assert.deepEqual(await on(2)(drop), ['true'])
  await cluster.crash(3)
  await cluster.restart(3)
  await cluster.advance('10s')
  assert.deepEqual(await on(3)(drop), ['false'])
  await cluster.connect(3).script(`${create}; insert into t values (2)`)
  await cluster.advance('10s')
  await on(1)("select lattice_backup('s3://b/c')")
  await on(1)(`select lattice_restore('s3://b/c', '{"table": "t", "as": "u"}')`)
  await cluster.advance('10s')
  for (const node of cluster.nodes)
    assert.deepEqual(await on(node)('select v from t union all select v from u'), ['2', '2'])
})

test('a program serves its own view with tokens and TLS, and deletes its store', async (t) => {
  const [at, io] = [mkdtempSync(join(tmpdir(), 'lattice-serve-')), nodeIo({ logLevel: 'error' })]
  t.after(() => io.stop().then(() => rmSync(at, { recursive: true })))
  await using orders = await EventStore.open('orders', { at, schema: { type: 'number' } })
  await orders.view(view<number>()({ name: 'total', version: 1, initial: 0, reduce: (sum, { value }) => sum + value }))
  const tokens = [token('till', 'read', 'write'), token('screen', 'read')]
  await assert.rejects(orders.serve({ host: '0.0.0.0', tokens }), /without TLS/)
  const { url } = await orders.serve({ tokens })
  await using till = await EventStore.open('orders')
  await till.append([3, 4])
  await assert.rejects(till.sync(url, { token: 'screen' }), { sqlstate: '42501' })
  await till.sync(url, { token: 'till' })
  assert.equal(
    (await ask(`${url}/e`, { method: 'POST', json: 'text', headers: bearer('till') })).body.code,
    'event_schema_violation',
  )
  assert.equal((await ask(`${url}/v/total`, { method: 'DELETE', headers: bearer('till') })).status, 403)
  const authority = await issueAuthority('test', 1, io)
  const tls = await issueCertificate({ name: 'shop', kind: 'node', hosts: ['127.0.0.1'], days: 1 }, authority, io)
  const secure = await orders.serve({ tls, tokens })
  const read = (headers) =>
    new Promise((done, fail) =>
      get(`${secure.url}/v/total`, { ca: authority.certificate, headers }, (r) =>
        done(r.statusCode === 200 ? json(r) : r.resume().statusCode),
      ).on('error', fail),
    )
  assert.deepEqual([await read({}), await read(bearer('screen'))], [401, { value: 7 }])
  await orders.close()
  await EventStore.delete('orders', { at })
  await using again = await EventStore.open('orders', { at })
  assert.equal(again.count, 0)
})
