/** TLS versions, ciphers and certificate reloads on the SQL, HTTP and peer ports. */

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { type ConnectionOptions, connect } from 'node:tls'
import { nodeIo } from '../../src/io/node/index.ts'
import { type Credentials, issueAuthority, issueCertificate } from '../../src/security/index.ts'
import { startNode } from '../cluster/node-process.ts'
import { until } from '../wait.ts'
import { newPath, start } from './at-rest-helpers.ts'

const io = nodeIo({ logLevel: 'silent' })
const authority = await issueAuthority('test', 1, io)
const issue = (issuer = authority, ports: Parameters<typeof issueAuthority>[2] = io) =>
  issueCertificate({ name: 'node', kind: 'node', hosts: ['127.0.0.1'], days: 1 }, issuer, ports)
const serialOf = ({ certificate }: Credentials) => new X509Certificate(certificate).serialNumber
const own = await issue()

function newFiles() {
  const files = { certificate: newPath('crt'), key: newPath('key'), authority: newPath('ca') }
  const install = ({ certificate, key }: Credentials) => {
    writeFileSync(files.certificate, certificate)
    writeFileSync(files.key, key)
  }
  writeFileSync(files.authority, authority.certificate)
  install(own)
  return { files, install }
}

async function startWith(files: ReturnType<typeof newFiles>['files'], policy = {}) {
  const tls = { certificate: files.certificate, key: files.key, ...policy }
  const settings = { data: newPath('data'), tls, httpTls: tls, peer: '127.0.0.1:0', peerTls: { ...files, ...policy } }
  const started = await start(settings, { ca: authority.certificate })
  const { pgPort, httpPort, peerPort } = started.node
  const ports = [
    [pgPort, 'postgresql'],
    [httpPort, 'http/1.1'],
    [peerPort!, 'peer'],
  ] as const
  const shake = async ([port, protocol]: (typeof ports)[number], options: ConnectionOptions) => {
    const identity = { ca: authority.certificate, cert: own.certificate, key: own.key }
    const socket = connect({ host: '127.0.0.1', port, ALPNProtocols: [protocol], ...identity, ...options })
    try {
      await once(socket, 'secureConnect')
      return `${socket.getCipher().name} ${socket.getPeerCertificate().serialNumber}`
    } catch {
      return 'refused'
    } finally {
      socket.destroy()
    }
  }
  /** The cipher and certificate, if all three ports agree. */
  const offered = async (options: ConnectionOptions = {}) =>
    [...new Set(await Promise.all(ports.map((port) => shake(port, options))))].join(' | ')
  return { ...started, offered }
}

test('versions and ciphers apply to all ports', async () => {
  const { files } = newFiles()
  const modern = await startWith(files, { minVersion: 'TLSv1.3', ciphers: 'TLS_CHACHA20_POLY1305_SHA256' })
  assert.equal(await modern.offered(), `TLS_CHACHA20_POLY1305_SHA256 ${serialOf(own)}`)
  assert.equal(await modern.offered({ maxVersion: 'TLSv1.2' }), 'refused')
  assert.equal(await modern.offered({ ciphers: 'TLS_AES_128_GCM_SHA256' }), 'refused')
  const older = await startWith(files, { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES256-GCM-SHA384' })
  assert.equal(await older.offered(), `ECDHE-ECDSA-AES256-GCM-SHA384 ${serialOf(own)}`)
  const impossible = [
    { ciphers: 'nonsense' },
    { minVersion: 'TLSv1.3', maxVersion: 'TLSv1.2' },
    { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-RSA-AES256-GCM-SHA384' },
  ]
  for (const policy of impossible) await assert.rejects(startWith(files, policy), /allows no TLS connection/)
  await assert.rejects(startWith(files, { minVersion: 'TLSv1' }), /invalid configuration/)
})

test('certificates reload, and a bad one keeps the old', async () => {
  const { files, install } = newFiles()
  const { node, offered, value, events } = await startWith(files)
  const serves = async (credentials: Credentials) => new RegExp(`^\\S+ ${serialOf(credentials)}$`).test(await offered())
  const [second, third] = [await issue(), await issue()]
  install(second)
  await node.reloadCertificates()
  assert.ok(await serves(second))
  const lastWeek = { wallMicros: () => io.clock.wallMicros() - 7 * 86_400e6, monotonicMicros: () => 0 }
  const expired = await issue(authority, { clock: lastWeek, random: io.random })
  for (const bad of [{ ...third, key: own.key }, { ...third, certificate: 'garbage' }, expired]) {
    events.length = 0
    install(bad)
    await node.reloadCertificates()
    assert.ok(await serves(second))
    assert.ok(events.some((event) => event.startsWith('certificate-rejected')))
  }
  install(await issue(await issueAuthority('other', 1, io)))
  await node.reloadCertificates()
  assert.ok((await offered()).includes(serialOf(second)), 'the peer port keeps a certificate that its peers trust')
  install(third)
  await until('the changed files are noticed', 120_000, () => serves(third))
  assert.equal(await value('select 1'), 1)
  const joined = await start({
    data: newPath('data'),
    peer: '127.0.0.1:0',
    join: `127.0.0.1:${node.peerPort}`,
    peerTls: files,
  })
  assert.equal(await joined.value('select 1'), 1)
})

test('SIGHUP reloads certificates instead of ending the node', async (t) => {
  const { files, install } = newFiles()
  const config = newPath('config')
  writeFileSync(config, JSON.stringify({ tls: files }))
  const node = await startNode(newPath('data'), { args: ['--config', config] })
  t.after(() => node.end())
  await until('the node serves', 120_000, () => node.log().includes('"ready"'))
  install(await issue())
  process.kill(node.pid, 'SIGHUP')
  await until('the certificate is reloaded', 120_000, () => node.log().includes('certificate-reloaded'))
  assert.equal(await node.end('SIGTERM'), 0)
})
