/** Starts a SeaweedFS S3 server on loopback. Set SEAWEEDFS to the `weed` program, or put it on the PATH. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { S3mini } from 's3mini'
import { freePort } from '../cluster/process-cluster.ts'

const program = [
  process.env.SEAWEEDFS,
  join(import.meta.dirname, '../../.tmp/seaweedfs/bin/weed'),
  ...(process.env.PATH ?? '').split(delimiter).map((directory) => join(directory, 'weed')),
].find((path) => path !== undefined && existsSync(path))

/** The `skip` option of tests that need the server. */
export const withoutSeaweedFs = program === undefined && 'seaweedfs is not installed'

export interface S3Server {
  readonly endpoint: string
  readonly secret: string
  /** A location in the bucket `test`, with the endpoint and the credentials as parameters. */
  location(prefix: string): string
  stop(): Promise<void>
}

export async function startSeaweedFs(): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-s3-'))
  const [accessKey, secret] = ['test', 'test-secret-4711']
  const identity = { name: 'test', credentials: [{ accessKey, secretKey: secret }], actions: ['Admin'] }
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }))
  const ports = await Promise.all(Array.from({ length: 8 }, freePort))
  const flags = [
    ...['s3', 'master', 'volume', 'filer'].flatMap((part, at) => [
      `-${part}.port=${ports[2 * at]}`,
      `-${part}.port.grpc=${ports[2 * at + 1]}`,
    ]),
    ...['-s3', '-s3.port.iceberg=0', `-s3.config=${directory}/s3.json`, `-s3.localSocket=${directory}/s3.sock`],
    ...[`-dir=${directory}`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1', `-filer.localSocket=${directory}/filer.sock`],
    ...['-master.telemetry=false', '-master.volumeSizeLimitMB=64', '-volume.max=100'],
  ]
  const child = spawn(program!, ['-logtostderr=true', 'server', ...flags], { stdio: 'ignore' })
  const exited = once(child, 'exit')
  const stop = async () => {
    // A graceful stop takes 25 seconds.
    child.kill('SIGKILL')
    await exited
    rmSync(directory, { recursive: true, force: true })
  }
  const endpoint = `http://127.0.0.1:${ports[0]}`
  const credentials = { accessKeyId: accessKey, secretAccessKey: secret }
  const client = new S3mini({ ...credentials, region: 'us-east-1', endpoint: `${endpoint}/test` })
  for (const deadline = Date.now() + 120_000; ; await sleep(100)) {
    try {
      if (!(await client.bucketExists())) await client.createBucket()
      await client.putObject('ready', 'ready')
      break
    } catch (cause) {
      if (child.exitCode === null && Date.now() < deadline) continue
      await stop()
      throw new Error('SeaweedFS did not start', { cause })
    }
  }
  const parameters = `endpoint=${endpoint}&access_key_id=${accessKey}&secret_access_key=${secret}`
  return { endpoint, secret, location: (prefix) => `s3://test/${prefix}?${parameters}`, stop }
}
