/** Discovery under verify-full, where nodes list IP addresses and certificates have host names. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, type RunningNode, startNode } from '../../src/node/index.ts'
import { issueAuthority, issueCertificate } from '../../src/security/certificates.ts'
import { until } from '../wait.ts'

test("a discovered node is used if its certificate has a seed's name, and reported if not", async (t) => {
  await using cleanup = new AsyncDisposableStack()
  const { path } = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'lattice-discovery-')))
  const file = (name: string, text: string): string => {
    writeFileSync(join(path, name), text, { mode: 0o600 })
    return join(path, name)
  }
  const newIo = () => cleanup.adopt(nodeIo({ logLevel: 'error' }), (io) => io.stop())
  const authority = await issueAuthority('test', 1, newIo())
  const nodes: RunningNode[] = []
  for (const name of ['localhost', 'other.invalid']) {
    const [io, any] = [newIo(), '127.0.0.1:0']
    const { certificate, key } = await issueCertificate({ name, kind: 'node', hosts: [name], days: 1 }, authority, io)
    const tls = { certificate: file(`${name}.crt`, certificate), key: file(`${name}.key`, key) }
    const seeds = nodes.map(({ peerPort }) => `127.0.0.1:${peerPort}`)
    const config = checkConfig({ data: join(path, name), pg: any, http: any, peer: any, join: seeds, tls }, 'the test')
    nodes.push(cleanup.adopt(await startNode(config, { io }), (node) => node.stop()))
  }
  const warnings = t.mock.method(process, 'emitWarning', () => {}).mock
  const verified = `sslmode=verify-full&sslrootcert=${file('ca.crt', authority.certificate)}`
  await using db = await open(`postgres://localhost:${nodes[0].pgPort}?${verified}`, { discovery: { refreshMs: 100 } })
  const requestsAt = ({ pgPort }: RunningNode) =>
    db.nodes().find(({ address }) => address === `127.0.0.1:${pgPort}`)?.requests
  await until('a request and a warning', 30_000, async () => {
    await Promise.all([1, 2, 3].map(() => db.query('select')))
    return (
      requestsAt(nodes[0]) &&
      warnings.calls.some(({ arguments: [text] }) => String(text).includes(`:${nodes[1].pgPort}`))
    )
  })
  assert.equal(requestsAt(nodes[1]), 0)
})
