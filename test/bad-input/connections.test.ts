/** Passwords, TLS files and connection limits of a whole node. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { EmbeddedChannel } from '../../src/client/connection/embedded-channel.ts'
import { open } from '../../src/client/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, type RunningNode, startNode } from '../../src/node/index.ts'
import { issueAuthority, makeVerifier } from '../../src/security/index.ts'

const io = nodeIo({ logLevel: 'silent' })
const directory = mkdtempSync(join(tmpdir(), 'lattice-connections-'))

function start(settings: Record<string, unknown>): Promise<RunningNode> {
  const data = mkdtempSync(join(directory, 'data-'))
  return startNode(checkConfig({ data, pg: '127.0.0.1:0', http: '127.0.0.1:0', ...settings }, 'the test'), { io })
}

const node = await start({ loopbackPasswords: true, limits: { connections: 1100, messageBytes: '1MiB' } })
const connect = () => new EmbeddedChannel(io, node.opened.database, 'lattice', 'lattice', '')
const admin = connect()
await admin.script('create role ada login superuser')
const setPassword = (password: string) => admin.script(`alter role ada password '${password}'`)
const login = (password: string) => open(`postgres://ada@127.0.0.1:${node.pgPort}/lattice`, { password })
const md5 = (password: string) => `md5${createHash('md5').update(`${password}ada`).digest('hex')}`

after(async () => {
  await admin.close()
  await node.stop()
  await io.stop()
  rmSync(directory, { recursive: true })
})

test('an empty password clears the password, also when hashed', async () => {
  for (const empty of ['', md5(''), makeVerifier('', io.random)]) {
    await setPassword('secret')
    await setPassword(empty)
    assert.equal(node.opened.database.verifier('ada'), undefined)
    await assert.rejects(login(''), { code: 'invalid_password' })
  }
})

test('an MD5 hash is stored and is not a password', async () => {
  await setPassword(md5('secret'))
  assert.equal(node.opened.database.verifier('ada'), md5('secret'))
  await assert.rejects(login(md5('secret')), { code: 'invalid_password' })
})

test('passwords go through SASLprep unless it prohibits them', async () => {
  await setPassword('pa\u00adss')
  for (const typed of ['pa\u00adss', 'pass']) await (await login(typed)).close()
  for (const prohibited of ['\u00aa😀', '\u00aa\u05d0']) {
    await setPassword(prohibited)
    await (await login(prohibited)).close()
    await assert.rejects(login(prohibited.normalize('NFKC')), { code: 'invalid_password' })
  }
})

test('an oversized message fails its statement and the session continues', async () => {
  await setPassword('secret')
  await using db = await login('secret')
  await db.query('create temp table t (v text)')
  const long = 'x'.repeat(2 << 20)
  for (const send of [
    () => db.script(`select '${long}'`),
    () => db.query(`select '${long}'`),
    () => db.query('insert into t values ($1)', [long]),
    () =>
      db.copyIn(
        'copy t from stdin',
        ['a\n', long, long].map((text) => Buffer.from(text)),
      ),
  ]) {
    await assert.rejects(send(), { sqlstate: '54000', hint: /limits.messageBytes/ })
    assert.deepEqual(await db.sql`select count(*) from t`, [{ count: 0 }])
  }
})

test('limits.connections applies above 1,000', async () => {
  const sessions = Array.from({ length: 1050 }, connect)
  assert.deepEqual((await admin.script('show max_connections'))[0].rows, [{ max_connections: '1100' }])
  assert.throws(
    () => {
      while (sessions.length < 1100) sessions.push(connect())
    },
    { sqlstate: '53300' },
  )
  for (const session of sessions) await session.close()
})

test('a node does not start with unusable TLS files', async () => {
  const [certificate, key, otherKey] = ['a.crt', 'a.key', 'b.key'].map((name) => join(directory, name))
  const issued = await issueAuthority('a', 1, io)
  writeFileSync(certificate, issued.certificate)
  writeFileSync(key, issued.key)
  writeFileSync(otherKey, (await issueAuthority('b', 1, io)).key)
  for (const [wrong, message] of [
    [{ key: otherKey }, /b\.key\) does not match/],
    [{ certificate: key }, /the certificate of .* cannot be read/],
    [{ authority: key }, /the authority of .* cannot be read/],
  ] as const) {
    const files = { certificate, key, authority: certificate, ...wrong }
    await assert.rejects(start({ tls: files }), message)
    await assert.rejects(start({ peer: '127.0.0.1:0', peerTls: files }), message)
  }
})
