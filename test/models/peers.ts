/** Starts MongoDB or Valkey on loopback. Their programs are on the PATH or in .tmp/models/bin. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { ensureInstalled } from '../../tools/side-packages.ts'
import { freePort } from '../cluster/process-cluster.ts'

export function findProgram(name: string): string | undefined {
  const directories = [join(import.meta.dirname, '../../.tmp/models/bin'), ...(process.env.PATH ?? '').split(delimiter)]
  return directories.map((directory) => join(directory, name)).find((path) => existsSync(path))
}

export function driver(name: string): any {
  ensureInstalled(import.meta.dirname, [name])
  return createRequire(import.meta.url)(name)
}

const peers = {
  mongod: { flags: '--bind_ip 127.0.0.1 --nounixsocket --dbpath .', ready: 'Waiting for connections' },
  'valkey-server': { flags: '--bind 127.0.0.1 --appendonly yes --appendfsync always', ready: 'Ready to accept' },
}

export async function startPeer(name: keyof typeof peers): Promise<{ port: number } & AsyncDisposable> {
  const port = await freePort()
  const cwd = mkdtempSync(join(tmpdir(), 'lattice-peer-'))
  const child = spawn(findProgram(name)!, ['--port', String(port), ...peers[name].flags.split(' ')], { cwd })
  process.once('exit', () => child.kill('SIGKILL'))
  const ended = once(child, 'exit')
  await new Promise<void>((resolve, reject) => {
    let log = ''
    child.stdout.on('data', (chunk) => {
      log = log.slice(-2000) + chunk
      if (log.includes(peers[name].ready)) resolve()
    })
    ended.then(() => reject(new Error(`${name} ended: ${log}`)), reject)
  })
  return {
    port,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await ended
      rmSync(cwd, { recursive: true })
    },
  }
}
