/** Three real nodes behind a proxy that leads to a non-leaseholder, and records the errors that clients receive. */
import { mkdtempSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BodyReader, backend, FrameReader, readReport, requestCode } from '../../src/wire/index.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { rowsAt } from '../recovery/postgres-source.ts'

export async function watchedCluster() {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-apps-')))
  await cluster.form(3)
  const gateway = cluster.node(((await cluster.leader(1)) % 3) + 1)
  await rowsAt(gateway.url, 'alter system set lattice.auto_rebalance = off')
  const faults: string[] = []
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: gateway.pgPort, host: '127.0.0.1', noDelay: true })
    const [frames, body] = [new FrameReader(), new BodyReader()]
    frames.typed()
    frames.limit = 1 << 30
    for (const [one, other] of [
      [client, server],
      [server, client],
    ])
      one.on('error', () => {}).on('close', () => other.end())
    client.on('data', (chunk: Buffer) => {
      // The proxy reads the server's messages, so it declines encryption.
      const isEncryptionRequest =
        chunk.length === 8 && [requestCode.tls, requestCode.gssEncryption].includes(chunk.readUInt32BE(4) as never)
      if (isEncryptionRequest) client.write('N')
      else server.write(chunk)
    })
    server.on('data', (chunk: Buffer) => {
      client.write(chunk)
      for (frames.feed(chunk); frames.next();) {
        if (frames.type !== backend.error) continue
        body.open(frames)
        const { sqlstate, error } = readReport(body)
        if (sqlstate === 'XX000' || sqlstate === '0A000') faults.push(`${sqlstate} ${error.message}`)
      }
    })
  })
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
  const { port } = proxy.address() as AddressInfo
  return {
    port,
    url: (database: string, user = database): string => `postgres://${user}@127.0.0.1:${port}/${database}`,
    /** Returns and forgets the internal errors and unsupported features so far. */
    takeFaults: (): string[] => [...new Set(faults.splice(0))],
    async close(): Promise<void> {
      proxy.close()
      await cluster.close()
    },
  }
}
